//! The text of an answer. Editors save other encodings than UTF-8, which is the only one that the compiler reads.

/// The text as the compiler needs it. Reads UTF-8, UTF-16 and Latin-1.
///
/// # Errors
///
/// If the bytes are no such text. The error continues a sentence that begins with the name of the file.
pub(super) fn decode(bytes: &[u8]) -> Result<String, &'static str> {
    // Source code begins with an ASCII character, so its zero byte shows UTF-16 without a byte order mark.
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf16(bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf16(bytes, u16::from_be_bytes)?,
        _ => utf8_or_latin1(bytes),
    };
    // A zero can be in a literal, but hardly anything else than a binary file has more.
    if ZEROS < text.matches('\0').count() || FORMATS.iter().any(|start| text.starts_with(start)) {
        return Err(NO_TEXT);
    }
    let text = text.trim_start_matches('\u{feff}').trim_end_matches(['\u{1a}', '\0']);
    // With only carriage returns, the first comment would never end.
    Ok(if text.contains('\n') { text.to_owned() } else { text.replace('\r', "\n") })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, &'static str> {
    let (pairs, []) = bytes.as_chunks() else { return Err(NO_TEXT) };
    char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<_, _>>().map_err(|_| NO_TEXT)
}

/// A file that two editors have changed can have both encodings.
pub(super) fn utf8_or_latin1(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text += chunk.valid();
        text.extend(chunk.invalid().iter().copied().map(char::from));
    }
    text
}

const NO_TEXT: &str = "is not plain text in UTF-8, UTF-16 or Latin-1. Save it as UTF-8";
const ZEROS: usize = 3;
/// The beginnings of documents that look like text.
const FORMATS: [&str; 2] = ["{\\rtf", "%PDF"];

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "// für\nfn f() {}\n";

    #[test]
    fn each_encoding_gives_the_same_text() {
        let marked = format!("\u{feff}{TEXT}");
        for text in [TEXT, &marked] {
            for unit in [u16::to_le_bytes, u16::to_be_bytes] {
                let bytes: Vec<u8> = text.encode_utf16().flat_map(unit).collect();
                assert_eq!(decode(&bytes).as_deref(), Ok(TEXT));
            }
            assert_eq!(decode(text.as_bytes()).as_deref(), Ok(TEXT));
        }
        assert_eq!(decode(b"// f\xfcr\nfn f() {}\n").as_deref(), Ok(TEXT));
        assert_eq!(decode(b"// f\xfcr\rfn f() {}\r\x1a").as_deref(), Ok(TEXT));
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn other_files_are_refused() {
        let utf32: Vec<u8> = TEXT.chars().flat_map(|letter| u32::from(letter).to_le_bytes()).collect();
        for bytes in [&utf32[..], b"\xff\xfea", b"PK\x03\x04\x14\0\0\0\x08\0", b"{\\rtf1 fn f() {}}"] {
            assert_eq!(decode(bytes), Err(NO_TEXT));
        }
    }
}
