use super::*;

const NODES_MAX: u32 = 10_000;

fn outcome(text: &str) -> Result<(), XmlError> {
    parse(text, NODES_MAX).map(drop)
}

fn numbered(count: usize, each: impl Fn(usize) -> String) -> String {
    (0..count).map(each).collect()
}

/// Checks that a document is accepted at the limit and refused just past it.
#[track_caller]
fn check_limit(limit: usize, error: XmlError, document: impl Fn(usize) -> String) {
    assert_eq!(outcome(&document(limit)), Ok(()));
    assert_eq!(outcome(&document(limit + 1)), Err(error));
}

#[test]
fn markup_tricks_cannot_bypass_the_nesting_limit() {
    for level in [
        "<a>",
        "<a\n>",
        "<a b='/>'>",
        "<a b=\"'/>\" c='\"/'>",
        "<a><!-- </a> -->",
        "<a><!--></a>-->",
        "<a><![CDATA[</a>]]>",
        "<a><![CDATA[<!--]]>",
        "<a><?p </a> ?>",
        "<a><?p '?>",
        "<a>'/>\"",
    ] {
        let nested = |depth: usize| format!("<?xml version='?>'?>{}{}", level.repeat(depth), "</a>".repeat(depth));
        check_limit(DEPTH_MAX, XmlError::TooDeep, nested);
        assert_eq!(outcome(&level.repeat(3000)), Err(XmlError::TooDeep), "{level}");
    }
    assert_eq!(outcome(&format!("{}{}", "</a>".repeat(100), "<a>".repeat(100))), Err(XmlError::TooDeep));
}

#[test]
fn siblings_and_quoted_tags_do_not_count_as_nesting() {
    let siblings = "<b/><b c='>' /><b></b><!-- <b> --><![CDATA[<b>]]><?p <b>?>".repeat(100);
    assert_eq!(outcome(&format!("\u{feff}<a>{siblings}</a>")), Ok(()));
}

#[test]
fn limits_apply_to_names_attributes_and_cdata_sections() {
    check_limit(NAME_BYTES_MAX, XmlError::NameTooLong, |bytes| format!("<{}/>", "a".repeat(bytes)));
    check_limit(NAME_BYTES_MAX, XmlError::NameTooLong, |bytes| format!("<a {}=''/>", "b".repeat(bytes)));
    check_limit(ATTRIBUTES_MAX, XmlError::TooManyAttributes, |count| {
        format!("<a{}/>", numbered(count, |number| format!(" b{number}='>'")))
    });
    check_limit(CDATA_SECTIONS_MAX, XmlError::TooManySections, |count| {
        format!("<a>{}</a>", "<![CDATA[x]]>y".repeat(count))
    });
}

#[test]
fn namespaces_are_limited() {
    for declaration in ["xmlns=", "xmlns:n=", "xmlns:n\n= ", "xmlns:n='u' n:xmlns="] {
        check_limit(NAMESPACE_BYTES_MAX, XmlError::NamespaceTooLong, |bytes| {
            format!("<a {declaration}'{}'/>", "u".repeat(bytes))
        });
    }
    let declared = |prefix: &str, count| numbered(count, |number| format!(" xmlns:{prefix}{number}='u'"));
    check_limit(NAMESPACES_MAX, XmlError::TooManyNamespaces, |count| {
        format!("<a{}><a{}><a{}/></a></a>", declared("p", 30), declared("q", 30), declared("r", count - 60))
    });
    check_limit(399, XmlError::TooManyNodes(NODES_MAX), |count| {
        format!("<a{}>{}</a>", declared("p", 24), "<b xmlns='v'/>".repeat(count))
    });
}

#[test]
fn the_number_of_nodes_is_limited() {
    for filling in ["<b/>".repeat(10_000), "<b/>x".repeat(5000), "=".repeat(10_001)] {
        assert_eq!(outcome(&format!("<a>{filling}</a>")), Err(XmlError::TooManyNodes(NODES_MAX)));
    }
}

#[test]
fn entities_cannot_be_declared() {
    assert_eq!(outcome("<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>"), Err(XmlError::Declaration));
    assert_eq!(outcome("<a>&amp;&#228;</a>"), Ok(()));
}

#[test]
fn malformed_documents_get_a_short_error() {
    let long_end = format!("<a></{}>", "ä".repeat(5000));
    for text in ["", "<", "<a", "<a b='", "<a><!--", "<a><![CDATA[", "<?", "<a></a", "<a>&b;</a>", &long_end] {
        assert!(matches!(outcome(text), Err(XmlError::Malformed(why)) if why.len() <= 400), "{text:.20}");
    }
}
