//! Renders text that contains inline code.

use askama::Template;

use crate::problems::Code;

/// Text in which backticks enclose code. A problem code links to its page.
#[derive(Template)]
#[template(path = "reader/inline_text.html")]
pub(super) struct InlineText<'a>(pub(super) &'a str);

enum TextSpan<'a> {
    Text(&'a str),
    Code(&'a str),
    Problem(&'a str, Code),
}

impl<'a> InlineText<'a> {
    fn parts(&self) -> impl Iterator<Item = TextSpan<'a>> + use<'a> {
        self.0.split('`').enumerate().map(|(place, part)| match Code::of_name(part) {
            _ if place % 2 == 0 => TextSpan::Text(part),
            Some(code) => TextSpan::Problem(part, code),
            None => TextSpan::Code(part),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_is_highlighted_and_html_is_escaped() {
        let shown = InlineText("send `<b>` & `x`, or not-found").render().unwrap();
        assert_eq!(shown, "send <code>&#60;b&#62;</code> &#38; <code>x</code>, or not-found");
    }

    #[test]
    fn problem_codes_link_to_their_pages() {
        let shown = InlineText("`not-found`: it is gone").render().unwrap();
        assert_eq!(shown, "<a href=\"/api/v2.0/problems/not-found\"><code>not-found</code></a>: it is gone");
    }
}
