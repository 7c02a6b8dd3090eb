//! Decodes a student's answer file. The compiler reads only UTF-8, but editors also save files in other encodings.

/// Decodes UTF-8, UTF-16 or Latin-1 into text that the compiler accepts.
///
/// # Errors
///
/// Fails if the bytes aren't plain text in one of these encodings. The message is meant to follow the file's name.
pub(super) fn decode(bytes: &[u8]) -> Result<String, &'static str> {
    // Source code starts with an ASCII character, so a zero byte reveals UTF-16 even without a byte order mark.
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => decode_utf16(bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => decode_utf16(bytes, u16::from_be_bytes)?,
        _ => decode_utf8_or_latin1(bytes),
    };

    // A literal may contain the odd NUL character, but more than a few almost always mean a binary file.
    let is_binary = text.matches('\0').count() > MAX_NUL_CHARS;
    let is_document = DOCUMENT_SIGNATURES.iter().any(|signature| text.starts_with(signature));
    if is_binary || is_document {
        return Err(NOT_TEXT_ERROR);
    }

    // Strip a byte order mark, and any trailing DOS end-of-file markers or NULs.
    let text = text.trim_start_matches('\u{feff}').trim_end_matches(['\u{1a}', '\0']);
    // If lines ended in bare carriage returns, the first comment would swallow the whole file.
    Ok(if text.contains('\n') { text.to_owned() } else { text.replace('\r', "\n") })
}

fn decode_utf16(bytes: &[u8], to_code_unit: fn([u8; 2]) -> u16) -> Result<String, &'static str> {
    let (byte_pairs, []) = bytes.as_chunks() else { return Err(NOT_TEXT_ERROR) };
    let code_units = byte_pairs.iter().copied().map(to_code_unit);
    char::decode_utf16(code_units).collect::<Result<_, _>>().map_err(|_| NOT_TEXT_ERROR)
}

/// Decodes UTF-8, treating invalid bytes as Latin-1. A file that has been through two editors may mix both.
pub(super) fn decode_utf8_or_latin1(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text += chunk.valid();
        text.extend(chunk.invalid().iter().copied().map(char::from));
    }
    text
}

const NOT_TEXT_ERROR: &str = "is not plain text in UTF-8, UTF-16 or Latin-1. Save it as UTF-8";
const MAX_NUL_CHARS: usize = 3;
/// The first characters of document formats that could pass for plain text.
const DOCUMENT_SIGNATURES: [&str; 2] = ["{\\rtf", "%PDF"];

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "// für\nfn f() {}\n";

    #[test]
    fn all_encodings_decode_to_the_same_text() {
        let with_bom = format!("\u{feff}{TEXT}");
        for text in [TEXT, &with_bom] {
            for to_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
                let bytes: Vec<u8> = text.encode_utf16().flat_map(to_bytes).collect();
                assert_eq!(decode(&bytes).as_deref(), Ok(TEXT));
            }
            assert_eq!(decode(text.as_bytes()).as_deref(), Ok(TEXT));
        }

        assert_eq!(decode(b"// f\xfcr\nfn f() {}\n").as_deref(), Ok(TEXT));
        assert_eq!(decode(b"// f\xfcr\rfn f() {}\r\x1a").as_deref(), Ok(TEXT));
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn binary_files_and_documents_are_rejected() {
        let utf32: Vec<u8> = TEXT.chars().flat_map(|letter| u32::from(letter).to_le_bytes()).collect();
        for bytes in [&utf32[..], b"\xff\xfea", b"PK\x03\x04\x14\0\0\0\x08\0", b"{\\rtf1 fn f() {}}"] {
            assert_eq!(decode(bytes), Err(NOT_TEXT_ERROR));
        }
    }
}
