//! WebDAV bodies, `If` headers, and paths in URLs.

use flotilla_gateway::fuzzing::{read_if_header, read_url_path, repeat_elements};
use flotilla_model::{LockToken, State};
use roxmltree::{Document, Node};

use super::{account, assert_storable, texts};

/// Doubling a longer `If` header could produce more conditions than the gateway accepts.
const DOUBLED_BYTES_MAX: usize = 256;
const DEPTH_MAX: usize = 32;

pub(super) fn bodies() -> Vec<Vec<u8>> {
    texts(&[
        r#"<?xml version="1.0" encoding="utf-8"?><propfind xmlns="DAV:"><allprop/></propfind>"#,
        r#"<D:propfind xmlns:D="DAV:"><D:prop><D:getetag/><o:sums xmlns:o="urn:o"/><plain/></D:prop></D:propfind>"#,
        r#"<propertyupdate xmlns="DAV:" xmlns:z="urn:z"><set><prop><z:note>a &amp; b&#228;<![CDATA[<c>]]><!-- d -->e<z:by z:role='"x"' n="1">Jörg</z:by><bare xmlns=""/></z:note></prop></set><remove><prop><z:old/></prop></remove></propertyupdate>"#,
        r#"<D:lockinfo xmlns:D="DAV:"><D:lockscope><D:shared/></D:lockscope><D:owner><D:href>mailto:a@example.com</D:href><?note x?></D:owner></D:lockinfo>"#,
    ])
}

/// Checks that a response echoing the elements of an accepted body is well-formed and has the same names, attributes and text.
pub(super) fn check_body(input: &[u8]) -> bool {
    let Ok(body) = str::from_utf8(input) else { return false };
    let Some(answer) = repeat_elements(body) else { return false };
    let sent = Document::parse(body).expect("an accepted body is XML");
    let depth = |node: Node<'_, '_>| node.ancestors().filter(Node::is_element).count();
    assert!(sent.descendants().all(|node| depth(node) <= DEPTH_MAX), "the limit on nesting was bypassed");
    let shown = Document::parse(&answer).unwrap_or_else(|error| panic!("the answer is not XML: {error}\n{answer}"));
    assert_eq!(meaning(&shown), meaning(&sent), "the answer differs from the request\n{answer}");
    true
}

/// The elements below the root, without prefixes, comments and escapes. Attributes of these elements themselves are not stored.
fn meaning(document: &Document<'_>) -> String {
    let mut text = String::new();
    for element in document.root_element().children().filter(Node::is_element) {
        write_meaning(element, &mut text);
    }
    text
}

fn write_meaning(element: Node<'_, '_>, text: &mut String) {
    let name = element.tag_name();
    text.extend(["\0(", name.namespace().unwrap_or_default(), "\0", name.name(), "\0"]);
    for child in element.children() {
        if child.is_text() {
            text.push_str(child.text().unwrap_or_default());
        } else if child.is_element() {
            for attribute in child.attributes() {
                let namespace = attribute.namespace().unwrap_or_default();
                text.extend(["\0@", namespace, "\0", attribute.name(), "\0", attribute.value()]);
            }
            write_meaning(child, text);
        }
    }
    text.push_str("\0)");
}

pub(super) fn if_headers() -> Vec<Vec<u8>> {
    let token = LockToken(7);
    texts(&[
        &format!("(<{token}>)"),
        &format!(r#"(<{token}> ["abc"]) (Not <DAV:no-lock> [W/"x"])"#),
        &format!("<https://example.com/files/a%20b> (<{token}>) </files/c/> (not <urn:uuid:1>), (Not <{token}>)"),
    ])
}

/// The lists in a header are alternatives, so repeating the header must change nothing. Each returned lock must be named in the header.
pub(super) fn check_if_header(input: &[u8]) -> bool {
    let state = State::default();
    let account = account();
    let Some((tokens, holds)) = read_if_header(&[input], &state, &account) else { return false };
    if input.len() <= DOUBLED_BYTES_MAX {
        assert_eq!(read_if_header(&[input, input], &state, &account), Some((tokens.repeat(2), holds)));
    }
    let header = String::from_utf8_lossy(input).to_ascii_lowercase();
    for token in tokens {
        assert_eq!(LockToken::parse(&token.to_string()), Some(token));
        // Skip the first digit of the ULID, because two of its bits are ignored.
        let shown = token.to_string().to_ascii_lowercase();
        assert!(header.contains(&shown[shown.len() - 25..]), "the header does not name {token}");
    }
    // Without locks and files, only a negated condition can be true.
    assert!(!holds || header.contains("not"));
    true
}

pub(super) fn paths() -> Vec<Vec<u8>> {
    texts(&[
        "/files",
        "/files/in/report%202026.csv",
        "/files/.../a%252e%252e/",
        "/files/%C3%A4/a%CC%88/\u{212b}\u{1100}\u{1161}/",
        &format!("/files/{}/", "x".repeat(255)),
        &format!("/files/{}y", "folder/".repeat(585)),
    ])
}

/// Checks that an accepted path can be stored, and that the URL used for it in responses refers to the same path.
pub(super) fn check_path(input: &[u8]) -> bool {
    let state = State::default();
    let account = account();
    let read = |raw| read_url_path(raw, &state, &account);
    let Some((path, url)) = str::from_utf8(input).ok().and_then(read) else { return false };
    assert_storable(&path);
    assert!(url.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~/%".contains(&byte)), "{url}");
    assert_eq!(read_url_path(&url, &state, &account), Some((path, url.clone())));
    true
}

pub(super) fn link_inputs() -> Vec<Vec<u8>> {
    texts(&["files/0", "files/99", "Rechnung März.pdf", "C:\\Users\\ann\\a.txt", "../../out/a.txt"])
}

/// Checks that a linked file has one address, and that no name leads out of a request's folder.
pub(super) fn check_link_input(input: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(input) else { return false };
    let folder = flotilla_model::FilePath::parse("in/request-1").expect("the folder is valid");
    let (position, path) = flotilla_gateway::fuzzing::read_link_input(text, &folder);
    assert!(position.is_none_or(|position| text == format!("files/{position}")), "{text:?} is a second address");
    let Some(path) = path else { return false };
    assert_storable(&path);
    let name = path.strip_prefix("in/request-1/").expect("the file has left its folder");
    assert!(!name.contains(['/', '\\']) && !matches!(name, "" | "." | ".."), "{name:?} is no plain name");
    true
}
