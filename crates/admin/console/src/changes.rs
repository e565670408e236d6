//! Changes in the sentences that their approver reads, for the review before a change is saved.

use askama::Template;
use flotilla_api::ChangeView;
use flotilla_api::sentences::{ChangeWords, partners_affected};

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<div class="changes">{% for change in changes %}<h3>{{ change.heading }}</h3>
{%- if !change.sentences.is_empty() %}<ul>{% for sentence in change.sentences %}<li>{{ sentence }}</li>{% endfor %}</ul>{% endif %}{% endfor %}
{%- if let Some(partners) = partners %}<p class="muted">In all, this affects {{ partners }}.</p>{% endif %}</div>"#
)]
pub(crate) struct ChangeList {
    changes: Vec<ChangeWords>,
    partners: Option<String>,
}

impl ChangeList {
    pub(crate) fn of(changes: &[ChangeView]) -> Self {
        Self { changes: changes.iter().map(ChangeView::in_words).collect(), partners: partners_affected(changes) }
    }
}
