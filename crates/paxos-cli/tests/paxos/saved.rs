//! Tests of files in the forms in which editors, Windows programs and spreadsheets save them. Each form must give the
//! same result as the original file, or an error that names the cause.

use std::{fs, path::Path};

use crate::local::transcript::follow;
use crate::support::{paxos, run, succeeds};

const STORED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stored/v1/");

const SCRIPT: &str = "protocol basic\nnodes 3\n\nrequest n1 propose a\nstabilize\ncrash n3\nrestart n3\n";
const DISK: &str = "protocol store\nmutant D1\n\nprepare 1\nstop\ndamage 0\nrestart\n";
const HISTORY: &str = r#"{"client":1,"op":"put","key":"k","value":"a, b","invoke_ns":1,"return_ns":2,"outcome":"ok"}
{"client":1,"op":"get","key":"k","result":"a, b","invoke_ns":3,"return_ns":4,"outcome":"ok"}
"#;
const FAULTS: &str = "500ms crash-leader\n1500ms restart\n";
const CONFIGURATION: &str = "id = 1\nkey = \"FILE.key\"\n[peers]\n1 = \"127.0.0.1:0\"\n";

/// A file that the program reads, and the arguments that read it. In both, `FILE` stands for the name of the file.
struct Format {
    name: &'static str,
    text: String,
    arguments: &'static str,
    is_json: bool,
}

fn formats(place: &Path) -> Vec<Format> {
    let stored = |name: &str| fs::read_to_string(Path::new(STORED).join(name)).unwrap();
    let totals = place.join("totals");
    succeeds(paxos("sweep --protocol basic --seeds 0..2 --out").arg(&totals));
    let format = |name, text: &str, arguments| Format { name, text: text.to_owned(), arguments, is_json: false };
    let json = |name, text: &str, arguments| Format { is_json: true, ..format(name, text, arguments) };
    vec![
        format("script", SCRIPT, "run FILE"),
        format("script of a disk", DISK, "run FILE"),
        json("history", HISTORY, "judge FILE"),
        json("trace", &stored("trace.ndjson"), "judge FILE"),
        json("run", &stored("world.run"), "trace FILE --format script"),
        json("totals", &fs::read_to_string(totals).unwrap(), "merge FILE"),
        format(
            "fault schedule",
            FAULTS,
            "bench compare --protocols multi --scenario crash --quick --seeds 1 --json --faults FILE",
        ),
        format("configuration", CONFIGURATION, "node --stop-with-stdin --new-cluster --data FILE.data --config FILE"),
    ]
}

/// The text in the forms in which other programs save it.
fn forms(text: &str, is_json: bool) -> Vec<(&'static str, Vec<u8>)> {
    let lines = |change: &dyn Fn(&str) -> String| text.lines().map(change).collect::<String>();
    let mut forms = vec![
        ("byte order mark", format!("\u{feff}{text}")),
        ("CRLF", lines(&|line| format!("{line}\r\n"))),
        ("indented", lines(&|line| format!("    {line}\n"))),
        ("indented with tabs", lines(&|line| format!("\t{line}\t\n"))),
        ("blank lines", lines(&|line| format!("{line}\n \n"))),
        ("no newline at the end", text.trim_end().to_owned()),
    ];
    if is_json {
        forms.push(("a comma at the end", format!("{},\n", text.trim_end())));
    }
    let wide = |order: fn(u16) -> [u8; 2]| format!("\u{feff}{text}").encode_utf16().flat_map(order).collect();
    let wide = [("UTF-16", wide(u16::to_le_bytes)), ("UTF-16, high bytes first", wide(u16::to_be_bytes))];
    forms.into_iter().map(|(name, text)| (name, text.into_bytes())).chain(wide).collect()
}

#[test]
fn a_file_gives_the_same_result_however_it_is_saved() {
    let place = tempfile::tempdir().unwrap();
    for Format { name, text, arguments, is_json } in formats(place.path()) {
        let file = place.path().join("saved");
        let told = |bytes: &[u8]| {
            fs::write(&file, bytes).unwrap();
            // The key file of the configuration also has an unusual form: a byte order mark, and a tab and line ends
            // around its digits.
            fs::write(place.path().join("saved.key"), format!("\u{feff}\t{}\r\n\r\n", "5a".repeat(32))).unwrap();
            _ = fs::remove_dir_all(place.path().join("saved.data"));
            let (code, stdout, stderr) = run(&mut paxos(&arguments.replace("FILE", &file.display().to_string())));
            // Blank lines and ports are not compared: a script keeps its blank lines, and each node has a new port.
            let lines = stdout.lines().filter(|line| !line.is_empty());
            let told: Vec<String> = lines.map(|line| line.split("127.0.0.1:").next().unwrap().to_owned()).collect();
            (code, told, stderr)
        };
        let text = text.replace("FILE", "saved");
        let (code, expected, stderr) = told(text.as_bytes());
        assert!(code < 2 && !expected.is_empty(), "{name}: {code} {stderr}");
        for (form, bytes) in forms(&text, is_json) {
            let (found, told, stderr) = told(&bytes);
            assert!((found, &told) == (code, &expected), "{name}, {form}: {found} {told:#?}\n{stderr}");
        }
        // Half of a code unit is missing at the end.
        let damaged: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let (found, _, stderr) = told(&damaged[..damaged.len() - 1]);
        assert!(
            found == 2 && stderr.contains("saved") && stderr.contains("not valid UTF-16"),
            "{name}: {found} {stderr}"
        );
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_drawing_that_is_too_long_for_mermaid_has_a_warning() {
    follow("mermaid");
}
