//! Runs each tidy check on small fake workspaces, to show what it accepts and what it rejects.

use super::workspace::fixtures::{fake_crate, file};
use super::workspace::{Crate, Dependency};
use super::*;

/// Asserts that there is exactly one failure for each of `expected_texts`, in order, and that it contains that text.
#[track_caller]
fn assert_failures(failures: Vec<Failure>, expected_texts: &[&str]) {
    let all_match = failures.iter().zip(expected_texts).all(|(failure, text)| failure.to_string().contains(text));
    assert!(all_match && failures.len() == expected_texts.len(), "{failures:?} instead of {expected_texts:?}");
}

#[test]
fn a_failure_shows_the_location_the_rule_and_the_fix() {
    let failures = width::check(&[file("a.md", &"word ".repeat(30))]);
    let rule = "a.md: comments and Markdown must be wrapped at 120 columns";
    assert_eq!(failures[0].to_string(), format!("{rule}\nhelp: wrap the line \"{}…\"", "word ".repeat(8)));
}

#[test]
fn a_crate_missing_from_architecture_md_fails() {
    let example = Crate { dir: "examples/paxos".to_owned(), ..fake_crate("paxos", &[]) };
    let crates = [example, fake_crate("paxos-kv", &[])];
    let check = |text| architecture::check(&crates, &[file("ARCHITECTURE.md", text)]);
    assert_failures(check("paxos-sim and `paxos`"), &[]);
    assert_failures(check("paxos-sim, multipaxos, paxos_basic"), &["add paxos (examples/paxos)"]);
}

#[test]
fn a_readme_must_list_exactly_the_crates_in_its_directory() {
    let check = |text| {
        let manifests = ["crates/kv/Cargo.toml", "laboratory/labs/Cargo.toml"].map(|path| file(path, ""));
        let files: Vec<_> = manifests.into_iter().chain([file("laboratory/README.md", text)]).collect();
        architecture::check_readme("laboratory", &files)
    };

    assert_failures(check("| crate | what it is |\n| `labs` | the labs |"), &[]);
    assert_failures(check("| `kv` | uses `labs` |"), &["add a row for labs", "there is no crate in laboratory/kv"]);
}

#[test]
fn unreleased_changes_need_a_higher_development_version() {
    let program = |name, version: &str| Crate { version: version.to_owned(), ..fake_crate(name, &[]) };
    let check = |versions: [&str; 2], unreleased_changes| {
        let changelog =
            format!("# Changelog\n\n## Unreleased\n{unreleased_changes}\n## 0.10.0 (date)\n\n## 0.4.0-dev (c, d)\n");
        let crates = [program("paxos-cli", versions[0]), program("paxos-kv", versions[1])];
        version::check(&crates, &[file("CHANGELOG.md", &changelog)], &["v0.9.0".to_owned()])
    };

    for (version, unreleased_changes) in [("0.11.0-dev", "- A change"), ("0.10.1-dev", ""), ("0.10.0", "")] {
        assert_failures(check([version; 2], unreleased_changes), &[]);
    }
    for version in ["0.4.0-dev", "0.9.0-dev", "0.10.0-dev", "0.10.0", "0.11.0"] {
        assert_failures(check([version; 2], "- A change"), &["unreleased changes need a version that is higher"]);
    }

    // A tag on an earlier commit, or a commit in the changelog's heading, shows that 0.10.0 has already been released.
    for (heading, tag) in [("\n## 0.10.0 (date)", "v0.10.0"), ("\n## 0.10.0 (commit, date)", "")] {
        let crates = [program("paxos-cli", "0.10.0")];
        let files = [file("CHANGELOG.md", heading)];
        assert_failures(
            version::check(&crates, &files, &[tag.to_owned()]),
            &["unreleased changes need a version that is higher"],
        );
    }

    assert_failures(check(["0.11.0-dev", "0.10.0"], ""), &["paxos-kv/Cargo.toml: paxos-kv must have the same version"]);
}

#[test]
fn a_published_crate_must_list_categories_and_document_all_features() {
    let check = |text| published::check(&[fake_crate("kv", &[])], &[file("crates/kv/Cargo.toml", text)]);
    assert_failures(check("[package]\npublish = false"), &[]);
    assert_failures(check("categories = [\"no-std\"]\n[package.metadata.docs.rs]\nall-features = true"), &[]);
    assert_failures(check("[package]"), &["categories", "docs.rs"]);
}

#[test]
fn a_missing_chapter_fails() {
    let summary = file("docs/src/SUMMARY.md", "# Summary\n[](lab.md) [](a/log.md) []()\n# Manual\n[](./other.md)");
    let book = [summary, file("docs/src/lab.md", ""), file("docs/src/a/log.md", "")];
    assert_failures(book_links::check_links(&book), &["links to ./other.md"]);
}

#[test]
fn only_tutorial_pages_link_to_a_next_page() {
    let summary_text = "# Summary\n# Learning Paxos: 1\n[](a.md)\n# Learning Paxos: 2\n[](b.md)\n# Manual\n[](c.md)";
    let summary = || file("docs/src/SUMMARY.md", summary_text);
    let check = |page_a, page_c| {
        book_links::check_next_links(&[
            summary(),
            file("docs/src/a.md", page_a),
            file("docs/src/b.md", ""),
            file("docs/src/c.md", page_c),
        ])
    };

    assert_failures(check("**Next:** [](b.md)", ""), &[]);
    assert_failures(check("", ""), &["so that it links to b.md"]);
    assert_failures(
        check("**Next:** [](c.md)", "**Next:** [](a.md)"),
        &["so that it links to b.md", "c.md: only pages in"],
    );
}

#[test]
fn a_figure_without_a_source_fails() {
    let claims = || file("docs/src/claims.md", "| 1,234 |");
    let check =
        |page, exemptions| figures::check(&[file("docs/src/a.md", page), claims(), file("docs/given.txt", exemptions)]);

    assert_failures(check("3 nodes, b1.1, `--seed 99`, section 2.3 of 2001, [1,234 states](claims.md)", ""), &[]);
    assert_failures(
        check("[](claims.md)\n\n1,234 states, 2.5, 5% and 7 ms.", ""),
        &["1,234 has", "2.5 has", "5 has", "7 has"],
    );
    assert_failures(check("7 ms\n```console\n$ a\n7 ms\n```\n```text\n8 ms\n```", ""), &["8 has no source"]);
    assert_failures(check("300 ms", "a.md 300 400 # 2 timeouts"), &["remove 400 from the line for a.md"]);
}

#[test]
fn a_link_to_a_missing_file_or_heading_fails() {
    let linked_page = || file("docs/src/b.md", "## The `mark`: no-ops\n```sh\n# comment\n```\n");
    let check = |path, text| book_links::check_links(&[file(path, text), linked_page()]);

    assert_failures(
        check("docs/src/a.md", "# A\n[](#a) [](b.md#the-mark-no-ops) [](https://a.b)\n```\na[0](b)\n```"),
        &[],
    );
    assert_failures(
        check("docs/src/a.md", "[](play.html) [](b.md#comment) [](../src)"),
        &["play.html", "#comment", "../src"],
    );
    assert_failures(check("README.md", "[](docs/src) [](docs/book)"), &["docs/book"]);
}

/// Wraps `text` in the markers for an excerpt of `source`.
fn excerpt(source: &str, text: &str) -> String {
    format!("<!-- excerpt: {source} -->\n\n{text}\n\n<!-- end of excerpt -->\n")
}

#[test]
fn an_excerpt_fails_if_it_is_outdated_or_cannot_be_refreshed() {
    let code = "a\n// ANCHOR: vote\nb\n// ANCHOR: open\nc\n// ANCHOR_END: vote\nd\n";
    let check = |page: &str| book_links::check_excerpts(&[file("docs/src/all.md", page), file("a.rs", code)]);
    let rendered = |code| format!("```rust,ignore\n{code}\n```\n\n<sub>From [a.rs](../../a.rs)</sub>");
    let page =
        ["Before\n", &excerpt("a.rs:vote", &rendered("b\nc")), &excerpt("a.rs", &rendered("a\nb\nc\nd")), "After"]
            .concat();

    assert_failures(check(&page), &[]);

    // Each case breaks the page with a single replacement.
    for (original, replacement, expected_failure) in [
        ("b\nc", "b", "no longer matches its source file\nhelp: run `cargo xtask excerpts`"),
        ("a.rs", "gone.rs", "cannot find gone.rs"),
        (":vote", ":open", "`ANCHOR_END: open`"),
        (":vote", ":vot", "`ANCHOR: vot`"),
        ("excerpt:", "except:", "has no matching"),
        (" -->", "", "must end with"),
        ("end of", "", "after the excerpt of a.rs:vote"),
        ("After", "{{#include ../../a.rs}}", "git hosts don't render them"),
    ] {
        assert_failures(check(&page.replacen(original, replacement, 1)), &[expected_failure]);
    }
}

#[test]
fn only_a_script_can_be_shown_without_its_effects() {
    let script = "# A comment.\nsync n1\n    disk     n1 syncs\ncrash n1\n";
    let check = |path: &str, passage: &str| {
        let rendered = format!("```text\n{passage}```\n\n<sub>From [{path}](../../{path})</sub>");
        let page = excerpt(&format!("{path} without effects"), &rendered);
        book_links::check_excerpts(&[file("docs/src/all.md", &page), file(path, script)])
    };

    assert_failures(check("a.script", "# A comment.\nsync n1\ncrash n1\n"), &[]);
    assert_failures(check("a.script", script), &["no longer matches its source file"]);
    assert_failures(check("a.txt", script), &["a.txt is not a script"]);
}

#[test]
fn a_debug_assertion_that_tests_would_skip_fails() {
    let check = |code, table| {
        let manifest = format!("\n[{table}]\nsim = {{ opt-level = 1, debug-assertions = true }}\n");
        assertions::check(
            &[fake_crate("sim", &[])],
            &[file("Cargo.toml", &manifest), file("crates/sim/src/lib.rs", code)],
        )
    };

    assert_failures(check("debug_assert_eq!(1, 1);", "profile.dev.package"), &[]);
    assert_failures(check("assert!(true);", "profile.quick.package"), &[]);
    assert_failures(check("debug_assert!(true);", "profile.quick.package"), &["`sim = { debug-assertions = true }`"]);
}

#[test]
fn only_the_codec_may_mention_bincode() {
    let paths = ["crates/paxos-codec/src/lib.rs", "Cargo.toml", "Cargo.lock", "wal/Cargo.toml", "node/src/lib.rs"];
    assert_failures(byte_format::check(&paths.map(|path| file(path, "bincode"))), &paths[3..]);
}

#[test]
fn an_import_cycle_fails_and_lists_its_files() {
    let check = |modules: &[(&str, &str)]| {
        let files = modules.iter().map(|(path, text)| file(&format!("crates/sim/src/{path}.rs"), text));
        cycles::check(&[fake_crate("sim", &[])], &files.collect::<Vec<_>>())
    };

    for modules in [
        &[("a", "use crate::b::B;"), ("b", "fn b() -> crate::a::A {}")][..],
        &[("a", "use super::b::{self, B};"), ("b", "use std::fmt;\nuse crate::{\n    a::A,\n};")],
        &[("lib", "pub use a::{A, x::X as Y};"), ("a", "use crate::b;"), ("a/x", ""), ("b", "use crate::Y;")],
        &[("a", "use crate::c;"), ("b", "use crate::a::x;"), ("a/x", ""), ("c/y", "use crate::b;"), ("c", "")],
    ] {
        for file_name in ["src/a.rs", "src/b.rs"] {
            assert_failures(check(modules), &[file_name]);
        }
    }

    // A chain of imports is allowed.
    assert_failures(check(&[("a", "use crate::b::B;"), ("b", "use crate::c::C;"), ("c", "")]), &[]);

    // A parent and its children count as one module.
    assert_failures(
        check(&[("lib", "pub use a::A;"), ("a", "use crate::B;\nuse self::x::X;"), ("a/x", "use super::A;")]),
        &[],
    );

    // Comments and tests may refer to any module.
    let comment_and_test = "// crate::a\n#[cfg(test)]\nmod tests {\n    use crate::a;\n}";
    assert_failures(check(&[("a", "use crate::b;"), ("b", comment_and_test), ("b/tests", "use crate::a;")]), &[]);
}

#[test]
fn laboratory_dependencies_and_incorrect_default_members_fail() {
    let mutants = |is_default| Crate {
        dir: "laboratory/mutants".into(),
        is_default_member: is_default,
        ..fake_crate("mutants", &[])
    };
    for is_dev in [false, true] {
        let mut crates = [fake_crate("paxos-kv", &["mutants"]), fake_crate("paxos-cli", &["mutants"]), mutants(false)];
        crates[0].dependencies[0].is_dev = is_dev;
        assert_failures(
            default_members::check_dependencies(&crates),
            &["paxos-kv is a user-facing crate, so it must not depend on mutants"],
        );
    }

    let multi_paxos = |is_default| Crate { is_default_member: is_default, ..fake_crate("paxos-multi", &[]) };
    assert_failures(default_members::check_members(&[multi_paxos(true), mutants(false)]), &[]);
    assert_failures(
        default_members::check_members(&[multi_paxos(false), mutants(true)]),
        &["add it to", "remove it from"],
    );
}

#[test]
fn a_script_with_the_short_spelling_fails() {
    let files = [file("short.script", "a, chosen s0"), file("long.script", "a, chosen below s0")];
    assert_failures(leftovers::check_script_spelling(&files), &["short.script"]);
}

#[test]
fn each_leftover_is_reported_once_with_its_line_number() {
    let check = |path, line| leftovers::check(&[file(path, &format!("fn a() {{\n{line}\n}}\n"))]);
    for line in ["todo!()", "let a = dbg!(b);", "/// unimplemented!(\"b\")", "a(); // TODO: b", "/* XXX // a */"] {
        assert_failures(check("lib.rs", line), &["lib.rs:2: "]);
        assert_failures([check("xtask/src/main.rs", line), check("notes.md", line)].concat(), &[]);
    }
    assert_failures(check("lib.rs", "let todo = \"XXX\"; mytodo!() // TODOS of others"), &[]);
}

#[test]
fn a_test_that_returns_early_fails() {
    let check =
        |body| skipped_tests::check_early_returns(&[file("a.rs", &format!("#[test]\nfn a() {{\n{body}\n}}\n"))]);

    assert_failures(check("    if is_short() {\n        return;\n    }"), &["a.rs:4: "]);
    assert_failures(check("    let Ok(b) = var(\"B\") else { return };"), &["a.rs:3: "]);
    assert_failures(check("    if b\n    {\n        c();\n    } else if d {\n        return;\n    }"), &["a.rs:7: "]);
    assert_failures(check("    match b {\n        0 => {\n            return;\n        }\n    }"), &["a.rs:5: "]);
    assert_failures(check("    let watch = |b| {\n        let Some(b) = b else { return };\n    };"), &[]);
    assert_failures(check("}\nfn other() {\n    if b {\n        return;\n    }"), &[]);
}

#[test]
fn a_long_test_that_ci_never_runs_fails() {
    let long_test = |path| file(path, "#[test]\n#[ignore = \"long\"]\nfn a() {}");
    let ci_steps = file("xtask/src/ci.rs", "--test one -- --ignored\n--test two ");
    let files = [ci_steps, long_test("a/tests/one/b.rs"), long_test("a/tests/two.rs"), long_test("a/src/one.rs")];
    assert_failures(skipped_tests::check_long_tests(&files), &["a/tests/two.rs", "a/src/one.rs"]);
}

#[test]
fn a_unit_test_in_a_crate_that_skips_unit_tests_fails() {
    let crates = [Crate { skips_unit_tests: true, ..fake_crate("a", &[]) }, fake_crate("b", &[])];
    let files = [
        file("crates/a/src/lib.rs", "fn untested() {}"),
        file("crates/a/src/sync.rs", "mod tests {\n    #[test]"),
        file("crates/a/src/async.rs", "mod tests {\n    #[tokio::test]"),
        file("crates/a/tests/integration.rs", "#[test]"),
        file("crates/b/src/lib.rs", "#[test]"),
    ];
    assert_failures(skipped_tests::check_unit_tests(&crates, &files), &["a/src/sync.rs", "a/src/async.rs"]);
}

#[test]
fn a_file_fails_one_line_above_its_limit_and_tests_comments_and_blank_lines_do_not_count() {
    let check = |path, prefix, line_count| {
        length::check(&[file(path, &format!("{prefix}{}", "fn a() {}\n".repeat(line_count)))])
    };
    let path = "crates/paxos-sim/src/world.rs";
    let limit = 400;

    assert_failures(check(path, "#[cfg(test)]\nmod tests {\n    fn a() {\n    }\n}\n", limit), &[]);
    assert_failures(check(path, "//! A file.\n    // A reason.\n", limit), &[]);
    assert_failures(check(path, "\n    \n", limit), &[]);
    assert_failures(check(path, "#[cfg(test)]\nmod tests;\n", limit - 1), &[path]);
    assert_failures(check(path, "#[cfg(test)]\nfn only_for_tests() {\n}\n", limit - 2), &[path]);
    assert_failures(
        ["src/single/tests.rs", "tests/scripts.rs", "book.md"].map(|path| check(path, "", 1000)).concat(),
        &[],
    );
}

#[test]
fn comments_and_prose_are_wrapped_but_tables_code_and_generated_pages_are_not() {
    // `é` takes two bytes, which shows that the check counts characters.
    let line_of_width = |columns: usize| format!("{} x", "é".repeat(columns - 2));
    let check = |path, text: String| width::check(&[file(path, &text)]);

    assert_failures(check("a.md", line_of_width(120)), &[]);
    assert_failures(check("a.md", line_of_width(121)), &["at 120 columns"]);
    assert_failures(check("a.rs", format!("    /// {}", line_of_width(112))), &[]);
    assert_failures(check("a.rs", format!("    /// {}", line_of_width(113))), &["at 120 columns"]);

    let long_line = line_of_width(130);
    assert_failures(check("a.md", format!("| {long_line}\n```\n{long_line}\n```\n{long_line} https://a.b")), &[]);
    assert_failures(check("a.md", format!("```\n```\n{long_line}")), &["at 120 columns"]);
    assert_failures(check("a.rs", format!("//! ```\n//! {long_line}\n//! ```\nlet a = \"{long_line}\";")), &[]);
    assert_failures(
        ["docs/src/claims.md", "docs/src/invent-paxos.md"].map(|path| check(path, long_line.clone())).concat(),
        &[],
    );
}

#[test]
fn a_pure_crate_must_be_re_exported_and_depend_only_on_optional_serde() {
    let check = |name, dependency: &str, optional| {
        let mut krate = fake_crate(name, &["paxos-process"]);
        krate.dependencies.push(Dependency { name: dependency.into(), in_workspace: false, optional, is_dev: false });
        purity::check_dependencies(&[krate])
    };

    assert_failures(check("paxos-messages", "serde", true), &[]);
    assert_failures(check("paxos-messages", "serde", false), &["add `optional = true`"]);
    assert_failures(check("paxos-messages", "rand", true), &["remove rand"]);
    assert_failures(check("paxos-node", "tokio", false), &[]);

    let all_but_first = purity::required_re_exports().skip(1).collect::<Vec<_>>().join("\n");
    assert_failures(
        purity::check_re_exports(&[file("crates/paxos-protocols/src/lib.rs", &all_but_first)]),
        &["paxos_process"],
    );
}

#[test]
fn a_crate_without_the_workspace_lints_fails() {
    let check = |lint_level, manifest| {
        let root_manifest = file("Cargo.toml", &format!("[workspace.lints.rust]\nunsafe_code = \"{lint_level}\"\n"));
        purity::check_lints(&[fake_crate("sim", &[])], &[root_manifest, file("crates/sim/Cargo.toml", manifest)])
    };

    assert_failures(check("forbid", "[lints]\nworkspace = true\n"), &[]);
    assert_failures(check("forbid", "[package]\nname = \"sim\"\n"), &["must inherit the workspace's lints"]);
    assert_failures(
        check("forbid", "[lints]\n[dependencies]\nworkspace = true\n"),
        &["must inherit the workspace's lints"],
    );
    assert_failures(check("warn", "[lints]\nworkspace = true\n"), &["must forbid unsafe code"]);
}
