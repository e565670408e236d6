//! Cuts a file into pieces that are parsed one after the other. The parser needs up to a thousand times the size of its input, so this
//! also refuses a piece that is too large, before anything is allocated for it.

use std::ops::Range;

use toml_parser::Source;
use toml_parser::lexer::TokenKind;

use super::limits::ITEM_MAX;

/// A piece ends at the first item's header after this many tokens, which are about 1 MB of an export.
const TOKENS_WANTED: usize = 200_000;
/// The limits for a piece that has no such header. Each token takes 48 bytes, and each table about 1 KiB.
const TOKENS_MAX: usize = 2_000_000;
const CONTAINERS_MAX: usize = 150_000;
/// A file that is written as one inline table has six levels.
const DEPTH_MAX: usize = 10;
/// The longest name of a parameter has six.
const KEY_DOTS_MAX: usize = 16;
/// The dots in the header of an item, such as `[routes.ann.orders]`. A longer header continues the item before it.
const HEADER_DOTS_MAX: usize = 2;

/// A byte offset in the file, and the problem there.
pub(super) type Flaw = (usize, String);

/// The header that is being read.
struct Header {
    start: usize,
    dots: usize,
}

/// Returns the bytes of each piece.
pub(super) fn pieces(text: &str) -> Result<Vec<Range<usize>>, Flaw> {
    let mut pieces = Vec::new();
    let mut start = 0;
    let mut tokens = 0;
    let mut containers = 0;
    let mut depth = 0_usize;
    let mut begins_line = true;
    let mut header = None::<Header>;
    let mut key_dots = 0;
    for token in Source::new(text).lex() {
        let kind = token.kind();
        let offset = token.span().start();
        tokens += 1;
        match kind {
            TokenKind::LeftSquareBracket | TokenKind::LeftCurlyBracket => {
                // The second bracket of `[[` cancels the header, because that adds to an earlier table.
                let is_header = kind == TokenKind::LeftSquareBracket && depth == 0 && begins_line;
                header = is_header.then_some(Header { start: offset, dots: 0 });
                (depth, containers) = (depth + 1, containers + 1);
            }
            TokenKind::RightSquareBracket | TokenKind::RightCurlyBracket => {
                depth = depth.saturating_sub(1);
                if let Some(header) = header.take().filter(|one| one.dots <= HEADER_DOTS_MAX && tokens > TOKENS_WANTED)
                {
                    pieces.push(start..header.start);
                    start = header.start;
                    tokens = 0;
                    containers = 0;
                }
            }
            TokenKind::Dot => {
                containers += 1;
                header.iter_mut().for_each(|header| header.dots += 1);
            }
            TokenKind::Newline if header.take().is_some() => depth = 0,
            _ => {}
        }
        begins_line = kind == TokenKind::Newline || (begins_line && kind == TokenKind::Whitespace);
        key_dots = match kind {
            TokenKind::Dot => key_dots + 1,
            TokenKind::Atom | TokenKind::Whitespace | TokenKind::BasicString | TokenKind::LiteralString => key_dots,
            _ => 0,
        };
        let problem = if depth > DEPTH_MAX {
            format!("more than {DEPTH_MAX} brackets are open here")
        } else if key_dots > KEY_DOTS_MAX {
            format!("a key can have at most {KEY_DOTS_MAX} dots, and a text needs quotes")
        } else if token.span().len() > ITEM_MAX.bytes {
            format!("a text, a key or a comment can have at most {} MiB", ITEM_MAX.bytes >> 20)
        } else if tokens > TOKENS_MAX || containers > CONTAINERS_MAX {
            "too many values precede this line without a new table: give each item a header such as [accounts.NAME], \
            and close all brackets"
                .to_owned()
        } else {
            continue;
        };
        return Err((offset, problem));
    }
    pieces.push(start..text.len());
    Ok(pieces)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_file_is_cut_only_before_the_header_of_an_item() {
        let item = "[accounts.a]\nnotes = '''\n[accounts.b]\n'''\nx = [\n[1],\n]\n[[accounts.a.ssh_keys]]\n[routes.a.k.steps.x]\n";
        let text = item.repeat(TOKENS_WANTED / 20);
        let pieces = pieces(&text).unwrap();
        assert!(pieces.len() > 1);
        assert!(pieces.iter().all(|piece| text[piece.clone()].starts_with(item)));
        assert_eq!(pieces.iter().map(Range::len).sum::<usize>(), text.len());
    }
}
