//! Joins the page of `paxos play` into one HTML file, which works from a web server and from the disk.
//!
//! The page consists of modules, a style sheet, and the engine. The file contains the engine as WebAssembly, compressed
//! and as text. Each module becomes a function that returns what the module exports.

use std::fs;
use std::iter::successors;
use std::num::NonZeroU64;
use std::path::Path;

use anyhow::{Context as _, Result};
use zopfli::{Format, Options};

/// Returns the HTML file. `page` is the folder with the files of the page, and `wasm` is its engine.
pub(crate) fn join(page: &Path, wasm: &Path) -> Result<String> {
    let read = |name: &str| fs::read_to_string(page.join(name)).with_context(|| format!("cannot read {name}"));
    let mut modules = Vec::new();
    visit("main.js", &read, &mut modules)?;
    let scripts: Vec<String> = modules.iter().map(|(name, text)| as_function(name, text)).collect();
    let engine = fs::read(wasm).with_context(|| format!("cannot read {}", wasm.display()))?;
    let engine = sorted(&engine).with_context(|| format!("cannot parse the code section of {}", wasm.display()))?;
    let engine = as_text(&packed(&engine)?);
    // The text of a script must not contain the end of its element.
    let scripts = scripts.concat().replace("</", "<\\/");
    let head = format!(
        "<meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n<style>\n{}</style>",
        read("style.css")?
    );
    let body = format!(
        "<script type=\"text/plain\" id=\"program\">{engine}</script>\n<script type=\"module\">\nconst modules = {{}};\n\
         {scripts}</script>\n</body>"
    );
    let page = read("index.html")?;
    let page = page.replace("<link rel=\"stylesheet\" href=\"style.css\">", &head);
    Ok(page.replace("<script type=\"module\" src=\"main.js\"></script>\n", "").replace("</body>", &body))
}

/// Cuts the WebAssembly between its functions, and sorts the pieces. Each generic function has a similar copy for each
/// protocol, but gzip finds only copies within 32 kB. So this saves a third of the file.
///
/// Each piece follows its position and its length, as two `u32` in little-endian order. `program.js` puts it back.
fn sorted(wasm: &[u8]) -> Option<Vec<u8>> {
    // Sections and functions begin with their length, in LEB128. This returns the number, and the position after it.
    let number = |at: usize| {
        let digits = wasm.get(at..)?.split_inclusive(|byte| *byte < 128).next()?;
        Some((digits.iter().rfold(0, |number, byte| number << 7 | usize::from(byte & 127)), at + digits.len()))
    };
    let skip = |at| number(at).map(|(length, start)| start + length);
    let code = successors(Some(WASM_HEADER), |at| skip(at + 1)).find(|at| wasm.get(*at) == Some(&CODE_SECTION))?;
    let (functions, first) = number(number(code + 1)?.1)?;
    let between = successors(Some(first), |at| skip(*at)).take(functions + 1);
    let cuts: Vec<usize> = [0].into_iter().chain(between).chain([wasm.len()]).collect();
    let mut pieces =
        cuts.windows(2).map(|cut| Some((cut[0], wasm.get(cut[0]..cut[1])?))).collect::<Option<Vec<_>>>()?;
    pieces.sort_by_key(|(_, piece)| piece.get(2..)); // similar functions differ in their length
    let bytes = |number: usize| (number as u32).to_le_bytes();
    Some(pieces.into_iter().flat_map(|(at, piece)| [&bytes(at), &bytes(piece.len()), piece].concat()).collect())
}

fn packed(bytes: &[u8]) -> Result<Vec<u8>> {
    let (options, mut packed) = (Options { iteration_count: NonZeroU64::MIN, ..Options::default() }, Vec::new());
    zopfli::compress(options, Format::Gzip, bytes, &mut packed)?;
    Ok(packed)
}

/// Writes four bytes as five digits of base 85, like Ascii85, which is 6 % shorter than base64. The digits begin at
/// `(`, and `~` replaces `<`, so the text cannot end its element. `program.js` reads it.
fn as_text(bytes: &[u8]) -> String {
    let digits = bytes.chunks(4).flat_map(|chunk| {
        let number = (0..4).fold(0, |number, at| number << 8 | u32::from(chunk.get(at).copied().unwrap_or(0)));
        (0..5).rev().map(move |place| number / 85_u32.pow(place) % 85).take(chunk.len() + 1)
    });
    digits.map(|digit| char::from(b'(' + digit as u8)).collect::<String>().replace('<', "~")
}

/// Adds the module `name`, after all modules that it imports.
fn visit(name: &str, read: &impl Fn(&str) -> Result<String>, modules: &mut Vec<(String, String)>) -> Result<()> {
    if modules.iter().any(|(known, _)| known == name) {
        return Ok(());
    }
    let text = read(name)?;
    for imported in text.lines().filter_map(import) {
        visit(imported.1, read, modules)?;
    }
    modules.push((name.to_owned(), text));
    Ok(())
}

/// The names in an import, and the module that they come from.
fn import(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("import ")?.strip_suffix("\";")?.split_once(" from \"./")
}

/// The module as a function that is called at once. Its result contains the exported names.
fn as_function(name: &str, text: &str) -> String {
    let mut exported = Vec::new();
    let lines = text.lines().map(|line| {
        if let Some((names, module)) = import(line) {
            return format!("const {names} = modules[\"{module}\"];\n");
        }
        let Some(item) = line.strip_prefix("export ") else { return format!("{line}\n") };
        let words = item.split([' ', '(']).filter(|word| !["async", "function", "class", "const"].contains(word));
        exported.extend(words.take(1).map(str::to_owned));
        format!("{item}\n")
    });
    let body: String = lines.collect();
    format!("modules[\"{name}\"] = await (async () => {{\n{body}return {{ {} }};\n}})();\n", exported.join(", "))
}

/// The length of the header, and the ID of the section with the functions (WebAssembly specification, §5.5).
const WASM_HEADER: usize = 8;
const CODE_SECTION: u8 = 10;

/// The file makes no request, not even to its own server.
const POLICY: &str = "default-src 'none'; script-src 'unsafe-inline' 'wasm-unsafe-eval' blob:; worker-src blob:; \
                      style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_becomes_a_function() {
        let text = "import { el } from \"./dom.js\";\nexport const one = 1;\nexport function two() {}\n";
        let expected = "modules[\"a.js\"] = await (async () => {\nconst { el } = modules[\"dom.js\"];\nconst one = 1;\n\
                        function two() {}\nreturn { one, two };\n})();\n";
        assert_eq!(as_function("a.js", text), expected);
    }
}
