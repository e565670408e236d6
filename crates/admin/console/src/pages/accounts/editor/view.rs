//! The page of a draft, and its review.

use actix_web::http::StatusCode;
use askama::Template;
use flotilla_api::{ChangeView, ConfigurationReport};
use flotilla_config::parameters::Parameters;

use super::draft::{PartnerDraft, text_of, texts_of};
use super::folder_rows::{self, PreviewCard};
use super::parts::{PartnerInput, SUGGESTED_MAX, SetUpBlock, Widget};
use super::{flows, general, keys, logins, mails};
use crate::changes::ChangeList;
use crate::error::ApiError;
use crate::listing::Part;
use crate::pages::accounts::tabs::PartnerTabs;
use crate::pages::routes::ZONES;
use crate::problems::Code;
use crate::refusal::html;
use crate::resources::account_search::{self, PartnerFilter};
use crate::{Answer, Frame, Section, page};

#[derive(Template)]
#[template(path = "partner.html")]
struct PartnerPage<'a> {
    frame: Frame,
    draft: &'a PartnerDraft,
    is_fresh: bool,
    tabs: Option<PartnerTabs>,
    general: Vec<PartnerInput>,
    original: Option<PartnerInput>,
    blocks: Vec<SetUpBlock>,
    cards: Vec<PreviewCard>,
    zones: &'static [&'static str],
}

pub(super) fn error_text(error: &ApiError) -> String {
    error.remedy.as_ref().map_or_else(|| error.detail.clone(), |remedy| format!("{}: {remedy}", error.detail))
}

impl PartnerPage<'_> {
    fn is_changed(&self) -> bool {
        !self.is_fresh && self.draft.typed != self.draft.initial
    }

    fn is_stale(&self) -> bool {
        self.draft.errors.iter().any(|error| error.code == Code::VersionConflict)
    }

    fn state(&self) -> String {
        let ready = self.blocks.iter().filter(|block| block.lack.is_none()).count();
        let start = if self.draft.saved.is_none() || self.is_changed() { "Draft: " } else { "" };
        format!("{start}{ready} of {} ready", self.blocks.len())
    }

    fn is_ready(&self) -> bool {
        self.blocks.iter().all(|block| block.lack.is_none())
    }

    /// The field, its label and the text of each error. The label is empty if the page has no such field.
    fn summary(&self) -> Vec<(String, String, String)> {
        let rows = self.blocks.iter().flat_map(|block| &block.rows);
        let of_rows = rows.flat_map(|row| row.inputs.iter().chain(&row.switches));
        let inputs: Vec<&PartnerInput> = self.general.iter().chain(&self.original).chain(of_rows).collect();
        let line = |error: &ApiError| {
            let field = error.field.clone().unwrap_or_default();
            let label =
                inputs.iter().find(|input| input.name == field).map(|input| input.label.replace(", optional", ""));
            (field, label.unwrap_or_default(), error_text(error))
        };
        self.draft.errors.iter().map(line).collect()
    }

    fn is_disabled(&self) -> bool {
        self.draft.base.account.contains_key("is_enabled")
    }

    fn review_label(&self) -> &'static str {
        if self.draft.needs_approval() { "Review and ask for approval" } else { "Review and save" }
    }

    /// The first panel, for a visitor who may not edit it.
    fn facts(&self) -> Vec<(&'static str, String)> {
        let account = &self.draft.base.account;
        let or_none = |text: &str| if text.is_empty() { "none".to_owned() } else { text.to_owned() };
        let groups = texts_of(account, "groups").join(", ");
        vec![
            ("Contact", or_none(text_of(account, "contact"))),
            ("Groups", or_none(&groups)),
            ("Notes", or_none(text_of(account, "notes"))),
        ]
    }

    fn company(&self) -> String {
        Parameters(|name: &str| self.parameter(name)).company_name().unwrap_or_else(|| self.frame.cluster.clone())
    }

    fn company_colour(&self) -> Option<String> {
        Parameters(|name: &str| self.parameter(name)).partner_colour()
    }

    fn company_contact(&self) -> Option<String> {
        Parameters(|name: &str| self.parameter(name)).partner_contact()
    }

    fn parameter(&self, name: &str) -> Option<String> {
        self.draft.state.parameters.effective(name, None).map(|row| row.value.clone())
    }
}

async fn blocks_of(draft: &PartnerDraft) -> (Vec<SetUpBlock>, Vec<PreviewCard>) {
    let flows = flows::flows(draft);
    let deadlines = flows::deadlines(draft);
    let of_keys = keys::block(draft, &flows).await;
    let blocks = vec![
        logins::block(draft),
        folder_rows::block(draft, &flows, &deadlines),
        of_keys,
        mails::block(draft, &flows, &deadlines),
        logins::hand_over(draft),
    ];
    (blocks, folder_rows::preview(draft, &deadlines))
}

/// The field that names the partner to copy. `None` if there is none.
fn original_input(draft: &PartnerDraft) -> Result<Option<PartnerInput>, ApiError> {
    let filter = PartnerFilter { text: draft.typed.get("original").to_owned(), ..PartnerFilter::default() };
    let found =
        account_search::search(&draft.visitor.admin, &draft.visitor.read_of()?, &filter, &Part::first(SUGGESTED_MAX));
    let is_offered = found.total > 0 || !filter.text.is_empty();
    let names = found.items.into_iter().map(|row| (row.account.name, row.account.contact));
    Ok(is_offered.then(|| draft.input(Widget::Search, "original", "Partner to copy").options(names)))
}

pub(super) async fn show(draft: &PartnerDraft, is_fresh: bool) -> Answer {
    let (blocks, cards) = blocks_of(draft).await;
    let title = draft.saved.as_ref().map_or_else(|| "Add partner".to_owned(), ToString::to_string);
    let shown = PartnerPage {
        frame: draft.visitor.frame(title, Section::Accounts),
        draft,
        is_fresh,
        tabs: draft.saved.as_ref().map(|name| PartnerTabs::new(&draft.visitor, name.as_str(), "")),
        general: general::inputs(draft),
        original: if draft.saved.is_none() { original_input(draft)? } else { None },
        blocks,
        cards,
        zones: ZONES.as_slice(),
    };
    Ok(html(draft.errors.first().map_or(StatusCode::OK, |error| error.status), &shown))
}

#[derive(Template)]
#[template(path = "partner_review.html")]
struct PartnerReview<'a> {
    frame: Frame,
    draft: &'a PartnerDraft,
    changes: Vec<ChangeView>,
    warnings: Vec<String>,
}

impl PartnerReview<'_> {
    fn change_list(&self) -> String {
        ChangeList::of(&self.changes).to_string()
    }
}

/// A warning of the planner begins with a table of the configuration file, and may end with a flag of the command line.
fn in_words(warning: &str) -> String {
    let text = warning.split(": set it with --").next().unwrap_or_default();
    let of_route =
        text.split_once(": ").filter(|(item, _)| item.starts_with("routes.") || item.starts_with("shared_routes."));
    let Some((item, rest)) = of_route else { return text.to_owned() };
    format!("Route “{}”: {rest}.", item.trim_end_matches('"').rsplit('.').next().unwrap_or_default())
}

pub(super) async fn review(draft: &PartnerDraft, report: ConfigurationReport) -> Answer {
    let lacks =
        blocks_of(draft).await.0.into_iter().filter(|block| block.id != "hand-over").filter_map(|block| block.lack);
    let remarks = draft.remarks.iter().chain(&draft.base.remarks).cloned();
    let warnings = lacks.chain(report.warnings.iter().map(String::as_str).map(in_words)).chain(remarks).collect();
    let frame = draft.visitor.frame(draft.name(), Section::Accounts);
    let changes = report.descriptions.into_values().flatten().collect();
    Ok(page(&PartnerReview { frame, draft, changes, warnings }))
}
