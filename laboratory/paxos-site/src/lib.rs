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

/// Serves the page until `stop` is set, passing the page's requests to `handler`. When run in a terminal, it also opens
/// the page in a browser, unless `options` disables that.
///
/// # Errors
///
/// Fails if it can't listen on the requested port, for example because the port is in use.
pub fn serve(options: &PageOptions, stop: &AtomicBool, handler: impl RequestHandler) -> anyhow::Result<()> {
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    // Unless the user chose a port, fall back to port 0, which lets the system pick a free one.
    let listener = match options.port {
        Some(port) => bind(port).map_err(|error| {
            anyhow!("cannot serve the page on port {port}: {error}\nhelp: choose another port with --port")
        })?,
        None => bind(DEFAULT_PORT).or_else(|_| bind(0)).map_err(|error| anyhow!("cannot serve the page: {error}"))?,
    };

    let address = listener.local_addr()?;
    let _server = Server::start(listener, MAX_REQUEST_BYTES, move |request| route(&handler, request))?;

    let url = format!("http://{address}/");
    if options.json {
        say(json!({ "url": url }));
    } else if !io::stdout().is_terminal() {
        say(&url);
    } else {
        say(format!("Serving the page at {url}\nPress Ctrl-C to stop."));
        if !options.no_browser && open::that_detached(&url).is_err() {
            on_stderr("warning: cannot start a browser\nhelp: open the address above yourself");
        }
    }

    while !stop.load(Ordering::Relaxed) {
        thread::sleep(STOP_POLL_INTERVAL);
    }
    Ok(())
}

/// A function that handles the page's requests. It takes the body of a request and returns either a JSON response or an
/// error message for the student.
///
/// The second argument returns whether the browser is still waiting. Once it returns false, the handler may give up.
pub trait RequestHandler: Fn(&str, &dyn Fn() -> bool) -> Result<String, String> + Send + Sync + 'static {}
impl<F: Fn(&str, &dyn Fn() -> bool) -> Result<String, String> + Send + Sync + 'static> RequestHandler for F {}

/// Responds to an HTTP request, either by calling `handler` or by serving a static file.
fn route(handler: &impl RequestHandler, request: &Request<'_>) -> Response {
    if !is_from_own_page(request) {
        return response(
            "403 Forbidden",
            "text/plain",
            "this server only accepts requests from its own page, opened at 127.0.0.1 or localhost",
        );
    }

    match (request.method.as_str(), request.path.as_str()) {
        ("POST", "/ask") => {
            let result = handler(&String::from_utf8_lossy(&request.body), &|| request.is_awaited());
            match result {
                Ok(json) => response("200 OK", "application/json", &json),
                Err(error) => response("400 Bad Request", "text/plain", &error),
            }
        }
        ("GET", "/invent.html") => {
            Response { headers: ESSAY_HEADERS, ..response("200 OK", "text/html; charset=utf-8", ESSAY) }
        }
        ("GET", path) => match FILES.iter().find(|(file_path, ..)| *file_path == path) {
            Some((_, content_type, content)) => response("200 OK", content_type, content),
            None => response("404 Not Found", "text/plain", "page not found"),
        },
        _ => response("405 Method Not Allowed", "text/plain", "method not allowed: use GET"),
    }
}

/// Returns whether a request comes from the page itself, or from a user who is navigating to it.
///
/// The `Host` header may name any port, because a tunnel may forward a different port to ours. A page served from
/// another port of this machine is still rejected, because its `Origin` doesn't match the `Host`.
fn is_from_own_page(request: &Request<'_>) -> bool {
    let header = |name| request.headers.get(name).map(String::as_str);
    let Some(host) = header("host") else { return false };

    // Browsers omit the default port, 80.
    let (hostname, port) = host.split_once(':').unwrap_or((host, "80"));
    let is_local_host = ["127.0.0.1", "localhost"].contains(&hostname) && port.parse::<u16>().is_ok();
    let is_same_origin = header("origin").is_none_or(|origin| origin.strip_prefix("http://") == Some(host));

    // Another site may link to the page, but it may not load the page's files.
    let is_cross_site_load =
        header("sec-fetch-site") == Some("cross-site") && header("sec-fetch-mode") != Some("navigate");

    is_local_host && is_same_origin && !is_cross_site_load
}

fn response(status: &'static str, content_type: &'static str, content: &str) -> Response {
    Response { status, kind: content_type, headers: PAGE_HEADERS, body: content.to_owned() }
}

/// The response headers for everything except the essay. They forbid resources from other hosts and inline scripts.
/// Inline styles are allowed because the SVG diagram contains its own.
const PAGE_HEADERS: &str = "Content-Security-Policy: default-src 'none'; script-src 'self'; \
                            style-src 'self' 'unsafe-inline'; connect-src 'self'; img-src 'self' data:; \
                            base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n\
                            X-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\n";

/// The essay "Invent Paxos", which the page recommends to beginners.
const ESSAY: &str = include_str!("../../../docs/invent.html");

/// The response headers for the essay. They have to allow its inline script, and the essay's own content security
/// policy already forbids all connections.
const ESSAY_HEADERS: &str =
    "Content-Security-Policy: frame-ancestors 'none'\r\nX-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\n";

/// The preferred port. A stable port lets the browser remember which lessons are finished, and keeps copied links
/// working.
const DEFAULT_PORT: u16 = 7290;

const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The maximum size of a request body (2 MiB). This is twice the maximum size of a script, because JSON escapes some
/// characters as two bytes.
const MAX_REQUEST_BYTES: usize = 2 << 20;

/// Builds [`FILES`] from file names grouped by content type. It embeds each file, and adds `index.html` as `/`.
macro_rules! files {
    ($($kind:literal: $($name:literal)*;)*) => {
        &[("/", "text/html; charset=utf-8", include_str!("../../paxos-play/page/index.html")),
          $($((concat!("/", $name), concat!($kind, "; charset=utf-8"), include_str!(concat!("../../paxos-play/page/", $name)))),*),*]
    };
}

/// The page's static files, each as its URL path, content type and content.
const FILES: &[(&str, &str, &str)] = files! {
    "text/javascript": "address.js" "background.js" "banner.js" "basic-lessons.js" "client.js" "clock-lessons.js"
        "clock.js" "cluster.js" "controls.js" "diagram.js" "dom.js" "envelopes.js" "goals.js" "guide.js" "history.js"
        "invariants.js" "keyboard.js" "layout.js" "lesson-menu.js" "lessons.js" "log-lessons.js" "main.js"
        "membership-lesson.js" "motion.js" "mouse.js" "new-run.js" "outcomes.js" "panels.js" "partition-lesson.js"
        "presets.js" "program.js" "refusal.js" "ring.js" "run.js" "script.js" "search.js" "sharing.js" "slots.js"
        "splitter.js" "state.js" "steps.js" "storage.js" "task-goals.js" "task.js" "timeline.js" "tutor.js" "values.js"
        "view.js";
    "text/css": "style.css";
};
