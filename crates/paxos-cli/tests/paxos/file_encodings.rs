//! Tests input files as editors, Windows programs and spreadsheets save them, for example with a byte order mark or
//! CRLF line endings. Each variant must give the same result as the original file, or an error that explains the
//! problem. The last test covers an output file that is too long for the program that displays it.

use std::{fs, path::Path};

use paxos_testbed::write_private;

use crate::local::transcript::run_transcript;
use crate::support::{paxos, run, succeeds};

const STORED_FILES_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stored/v1/");

const SCRIPT: &str = "protocol basic\nnodes 3\n\nrequest n1 propose a\nstabilize\ncrash n3\nrestart n3\n";
const DISK_SCRIPT: &str = "protocol store\nmutant D1\n\nprepare 1\nstop\ndamage 0\nrestart\n";
const HISTORY: &str = r#"{"client":1,"op":"put","key":"k","value":"a, b","invoke_ns":1,"return_ns":2,"outcome":"ok"}
{"client":1,"op":"get","key":"k","result":"a, b","invoke_ns":3,"return_ns":4,"outcome":"ok"}
"#;
const FAULT_SCHEDULE: &str = "500ms crash-leader\n1500ms restart\n";
const CONFIGURATION: &str = "id = 1\nkey = \"FILE.key\"\n[peers]\n1 = \"127.0.0.1:0\"\n";

/// A sample of one file format, and the arguments that make the program read it. In both, `FILE` stands for the file's
/// name.
struct SampleFile {
    name: &'static str,
    text: String,
    arguments: &'static str,
    is_json: bool,
}

/// Returns a sample of each text format that the program reads. One of them is generated in `directory`.
fn sample_files(directory: &Path) -> Vec<SampleFile> {
    let read_stored = |name: &str| fs::read_to_string(Path::new(STORED_FILES_PATH).join(name)).unwrap();
    let totals_path = directory.join("totals");
    succeeds(paxos("sweep --protocol basic --seeds 0..2 --out").arg(&totals_path));

    let text_file = |name, text: &str, arguments| SampleFile { name, text: text.to_owned(), arguments, is_json: false };
    let json_file = |name, text: &str, arguments| SampleFile { is_json: true, ..text_file(name, text, arguments) };
    vec![
        text_file("script", SCRIPT, "run FILE"),
        text_file("script of a disk", DISK_SCRIPT, "run FILE"),
        json_file("history", HISTORY, "judge FILE"),
        json_file("trace", &read_stored("trace.ndjson"), "judge FILE"),
        json_file("run", &read_stored("world.run"), "trace FILE --format script"),
        json_file("totals", &fs::read_to_string(totals_path).unwrap(), "merge FILE"),
        text_file(
            "fault schedule",
            FAULT_SCHEDULE,
            "bench compare --protocols multi --scenario crash --quick --runs 1 --json --schedule FILE",
        ),
        text_file(
            "configuration",
            CONFIGURATION,
            "node --stop-with-stdin --new-cluster --data FILE.data --config FILE",
        ),
    ]
}

/// Returns the ways in which other programs might save `text`, each with a description.
fn saved_variants(text: &str, is_json: bool) -> Vec<(&'static str, Vec<u8>)> {
    let map_lines = |transform: &dyn Fn(&str) -> String| text.lines().map(transform).collect::<String>();
    let mut variants = vec![
        ("byte order mark", format!("\u{feff}{text}")),
        ("CRLF", map_lines(&|line| format!("{line}\r\n"))),
        ("indented", map_lines(&|line| format!("    {line}\n"))),
        ("indented with tabs", map_lines(&|line| format!("\t{line}\t\n"))),
        ("blank lines", map_lines(&|line| format!("{line}\n \n"))),
        ("no newline at the end", text.trim_end().to_owned()),
    ];
    if is_json {
        variants.push(("a comma at the end", format!("{},\n", text.trim_end())));
    }

    let encode_utf16 =
        |to_bytes: fn(u16) -> [u8; 2]| format!("\u{feff}{text}").encode_utf16().flat_map(to_bytes).collect();
    let utf16_variants =
        [("UTF-16", encode_utf16(u16::to_le_bytes)), ("UTF-16, high bytes first", encode_utf16(u16::to_be_bytes))];
    variants.into_iter().map(|(name, text)| (name, text.into_bytes())).chain(utf16_variants).collect()
}

#[test]
fn a_file_gives_the_same_result_however_it_is_saved() {
    let directory = tempfile::tempdir().unwrap();
    for SampleFile { name, text, arguments, is_json } in sample_files(directory.path()) {
        let file = directory.path().join("saved");
        let run_with_contents = |bytes: &[u8]| {
            fs::write(&file, bytes).unwrap();
            // The configuration's key file is in an unusual form too, with a byte order mark, a tab and line endings
            // around its digits.
            write_private(directory.path().join("saved.key"), format!("\u{feff}\t{}\r\n\r\n", "5a".repeat(32)));
            _ = fs::remove_dir_all(directory.path().join("saved.data"));

            let (code, stdout, stderr) = run(&mut paxos(&arguments.replace("FILE", &file.display().to_string())));
            // Ignore blank lines, which a script preserves, and ports, which differ each time a node starts.
            let lines = stdout.lines().filter(|line| !line.is_empty());
            let output: Vec<String> = lines.map(|line| line.split("127.0.0.1:").next().unwrap().to_owned()).collect();
            (code, output, stderr)
        };

        let text = text.replace("FILE", "saved");
        let (expected_code, expected_output, stderr) = run_with_contents(text.as_bytes());
        // Exit codes 0 and 1 are verdicts, so the program has accepted the original file.
        assert!(expected_code < 2 && !expected_output.is_empty(), "{name}: {expected_code} {stderr}");

        for (variant, bytes) in saved_variants(&text, is_json) {
            let (code, output, stderr) = run_with_contents(&bytes);
            assert!(
                (code, &output) == (expected_code, &expected_output),
                "{name}, {variant}: {code} {output:#?}\n{stderr}"
            );
        }

        // A UTF-16 file that ends in the middle of a code unit must be rejected.
        let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let (code, _, stderr) = run_with_contents(&utf16[..utf16.len() - 1]);
        assert!(
            code == 2 && stderr.contains("saved") && stderr.contains("not valid UTF-16"),
            "{name}: {code} {stderr}"
        );
    }
}

/// Runs the commands in `tests/transcripts/mermaid.txt` and checks their results.
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_diagram_too_long_for_mermaid_causes_a_warning() {
    run_transcript("mermaid");
}
