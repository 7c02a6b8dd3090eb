//! Serves the `paxos play` page at a local address.
//!
//! The page's files are in `laboratory/paxos-play/page`, and its requests are handled by `paxos play` or
//! `paxos lab play`.
//!
//! Only the page itself is allowed to use the server. Browsers send the server's address in the `Host` header and the
//! requesting page's address in the `Origin` header, which lets the server reject requests triggered by other sites.

use std::{
    io::{self, IsTerminal as _},
    net::{Ipv4Addr, TcpListener},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use anyhow::anyhow;
use paxos_node::http::{Request, Response, Server};
use paxos_quick::{
    flags::play::PageOptions,
    output::{on_stderr, say},
};
use serde_json::json;

/// Serves the page, and opens it in a browser, until `stop` is set. `ask` answers a question of the page. It can stop
/// early if its second argument returns false.
///
/// # Errors
///
/// If the port is in use.
pub fn serve(page: &PageOptions, stop: &AtomicBool, ask: impl Ask) -> anyhow::Result<()> {
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    let listener = page.port.map_or_else(|| bind(PORT).or_else(|_| bind(0)), bind);
    let listener = listener.map_err(|error| match page.port {
        Some(port) => anyhow!("cannot serve the page on port {port}: {error}\nhelp: choose another port with --port"),
        None => anyhow!("cannot serve the page: {error}"),
    })?;
    let address = listener.local_addr()?;
    let _server = Server::start(listener, MOST_BYTES, move |request| answer(&ask, request))?;
    let url = format!("http://{address}/");
    if page.json {
        say(json!({ "url": url }));
    } else if !io::stdout().is_terminal() {
        say(&url);
    } else {
        say(format!("Serving the page at {url}\nPress Ctrl-C to stop."));
        if !page.no_browser && open::that_detached(&url).is_err() {
            on_stderr("warning: cannot start a browser\nhelp: open the address above yourself");
        }
    }
    while !stop.load(Ordering::Relaxed) {
        thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}

/// Answers a question of the page, or returns a sentence for the student.
pub trait Ask: Fn(&str, &dyn Fn() -> bool) -> Result<String, String> + Send + Sync + 'static {}
impl<F: Fn(&str, &dyn Fn() -> bool) -> Result<String, String> + Send + Sync + 'static> Ask for F {}

fn answer(ask: &impl Ask, request: &Request<'_>) -> Response {
    if !is_from_the_page(request) {
        return response(
            "403 Forbidden",
            "text/plain",
            "this server only accepts requests from its own page, opened at 127.0.0.1 or localhost",
        );
    }
    match (request.method.as_str(), request.path.as_str()) {
        ("POST", "/ask") => {
            let answer = ask(&String::from_utf8_lossy(&request.body), &|| request.is_awaited());
            match answer {
                Ok(answer) => response("200 OK", "application/json", &answer),
                Err(problem) => response("400 Bad Request", "text/plain", &problem),
            }
        }
        ("GET", "/invent.html") => {
            Response { headers: ESSAY_HEADERS, ..response("200 OK", "text/html; charset=utf-8", ESSAY) }
        }
        ("GET", path) => match FILES.iter().find(|(name, ..)| *name == path) {
            Some((_, kind, content)) => response("200 OK", kind, content),
            None => response("404 Not Found", "text/plain", "page not found"),
        },
        _ => response("405 Method Not Allowed", "text/plain", "method not allowed: use GET"),
    }
}

/// Any port counts, because a tunnel can forward another one. A page on another port of this machine has another
/// origin.
fn is_from_the_page(request: &Request<'_>) -> bool {
    let value = |name| request.headers.get(name).map(String::as_str);
    let Some(host) = value("host") else { return false };
    // Browsers leave out the port 80.
    let (name, port) = host.split_once(':').unwrap_or((host, "80"));
    // Another site may link to the page, but not load its files.
    let is_loaded = value("sec-fetch-site") == Some("cross-site") && value("sec-fetch-mode") != Some("navigate");
    !is_loaded
        && ["127.0.0.1", "localhost"].contains(&name)
        && port.parse::<u16>().is_ok()
        && value("origin").is_none_or(|origin| origin.strip_prefix("http://") == Some(host))
}

fn response(status: &'static str, kind: &'static str, content: &str) -> Response {
    Response { status, kind, headers: HEADERS, body: content.to_owned() }
}

/// The browser loads nothing from other hosts, and runs no script that is written into the page. Styles in the page are
/// allowed, because the drawing contains its own.
const HEADERS: &str = "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; \
                       connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; \
                       frame-ancestors 'none'\r\nX-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\n";
/// The essay "Invent Paxos", to which the page leads a beginner. Its script is inside, and its own policy allows no
/// connection.
const ESSAY: &str = include_str!("../../../docs/invent.html");
const ESSAY_HEADERS: &str =
    "Content-Security-Policy: frame-ancestors 'none'\r\nX-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\n";
/// The usual port. If it stays the same, the browser remembers the finished lessons, and copied links still work.
const PORT: u16 = 7290;
/// The maximum length of a question in bytes. It is twice the maximum length of a script, because JSON writes some
/// characters with two bytes.
const MOST_BYTES: usize = 2 << 20;

macro_rules! files {
    ($($kind:literal: $($name:literal)*;)*) => {
        &[("/", "text/html; charset=utf-8", include_str!("../../paxos-play/page/index.html")),
          $($((concat!("/", $name), concat!($kind, "; charset=utf-8"), include_str!(concat!("../../paxos-play/page/", $name)))),*),*]
    };
}

/// The files of the page.
const FILES: &[(&str, &str, &str)] = files! {
    "text/javascript": "main.js" "run.js" "program.js" "dom.js" "truth.js" "drawing.js" "start.js" "search.js"
        "guide.js" "cluster.js" "ring.js" "places.js" "slots.js" "client.js" "buttons.js"
        "lessons.js" "predictions.js" "outcomes.js" "tutor.js" "trials.js"
        "clock.js" "motion.js" "timeline.js" "living.js"
        "address.js" "ground.js" "splitter.js" "panels.js" "split.js";
    "text/css": "style.css";
};
