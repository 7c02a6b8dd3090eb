//! Decodes a student's answer file. The compiler reads only UTF-8, but editors also save files in other encodings.

/// Decodes UTF-8 or UTF-16 into text that the compiler accepts. Invalid UTF-8 is replaced, so that a comment in an
/// encoding such as Latin-1 does no harm.
///
/// # Errors
///
/// Fails if the bytes aren't plain text. The message is meant to follow the file's name.
pub(super) fn decode(bytes: &[u8]) -> Result<String, &'static str> {
    let text = paxos_text::read_lossy(bytes, u64::MAX).map_err(|_| NOT_TEXT_ERROR)?;

    // A literal may contain the odd NUL character, but more than a few almost always mean a binary file.
    let is_binary = text.matches('\0').count() > MAX_NUL_CHARS;
    let is_document = DOCUMENT_SIGNATURES.iter().any(|signature| text.starts_with(signature));
    if is_binary || is_document {
        return Err(NOT_TEXT_ERROR);
    }

    // Strip any trailing DOS end-of-file markers or NULs.
    let text = text.trim_end_matches(['\u{1a}', '\0']);
    // If lines ended in bare carriage returns, the first comment would swallow the whole file.
    Ok(if text.contains('\n') { text.to_owned() } else { text.replace('\r', "\n") })
}

const NOT_TEXT_ERROR: &str = "is not plain text in UTF-8, or in UTF-16 with a byte order mark. Save it as UTF-8";
const MAX_NUL_CHARS: usize = 3;
/// The first characters of document formats that could pass for plain text.
const DOCUMENT_SIGNATURES: [&str; 2] = ["{\\rtf", "%PDF"];

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "// für\nfn f() {}\n";

    #[test]
    fn the_code_is_the_same_in_all_encodings() {
        let with_bom = format!("\u{feff}{TEXT}");
        for to_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
            let bytes: Vec<u8> = with_bom.encode_utf16().flat_map(to_bytes).collect();
            assert_eq!(decode(&bytes).as_deref(), Ok(TEXT));
            assert_eq!(decode(&bytes[2..]), Err(NOT_TEXT_ERROR));
        }
        for text in [TEXT, &with_bom] {
            assert_eq!(decode(text.as_bytes()).as_deref(), Ok(TEXT));
        }

        for latin1 in [&b"// f\xfcr\nfn f() {}\n"[..], b"// f\xfcr\rfn f() {}\r\x1a"] {
            assert_eq!(decode(latin1).as_deref(), Ok("// f\u{fffd}r\nfn f() {}\n"));
        }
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
