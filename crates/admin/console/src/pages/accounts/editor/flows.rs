//! The routes and deadlines that apply to a draft, as lines of its rows.

use flotilla_api::{ExpectationSettings, StepChange, StepView};
use flotilla_model::administrators::UnitView;
use flotilla_model::{EventKind, ExpectationOwner, KindPattern, SharedRoute};
use flotilla_routes::{StepKind, expectation_of, expectation_settings, expectation_summary};
use serde_json::{Value, json};

use super::draft::{Keys, PartnerDraft, list_of};
use super::parts::RowLine;
use crate::server::now_ms;

/// How a route or a deadline comes to apply to the partner.
#[derive(PartialEq, Eq)]
pub(super) enum Tie {
    Own,
    /// A shared route names the partner.
    Listed,
    Group(String),
}

pub(super) struct Flow {
    pub(super) kind: String,
    pub(super) tie: Tie,
    pub(super) steps: Vec<Value>,
}

fn folder_in(keys: &Value) -> &str {
    keys["folder"].as_str().unwrap_or_default().trim_matches('/')
}

/// Whether `inner` is the folder `outer` or lies below it.
fn is_within(inner: &str, outer: &str) -> bool {
    outer.is_empty() || inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Whether something for the folder `own` concerns the folder at `path`. Uploads also meet what is set for a folder above.
fn concerns(own: &str, path: &str, gets_uploads: bool) -> bool {
    (!own.is_empty() && is_within(own, path)) || (gets_uploads && is_within(path, own))
}

pub(super) fn joined(list: &Value) -> String {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).collect::<Vec<_>>().join(", ")
}

impl Flow {
    pub(super) fn own(kind: &str, keys: &Keys) -> Self {
        Self { kind: kind.to_owned(), tie: Tie::Own, steps: list_of(keys, "steps").to_vec() }
    }

    pub(super) fn shared(kind: &KindPattern, row: &SharedRoute, tie: Tie) -> Self {
        let steps = row.route.steps.iter().filter_map(StepChange::of).map(|step| json!(StepView::from(step))).collect();
        Self { kind: kind.to_string(), tie, steps }
    }

    pub(super) fn is_of_files(&self) -> bool {
        self.kind.starts_with(EventKind::FILE_RECEIVED)
    }

    pub(super) fn works_on(&self, path: &str, gets_uploads: bool) -> bool {
        if self.is_of_files() {
            let own = self.steps.first().filter(|step| step["type"] == "when").map_or("", folder_in);
            return concerns(own, path, gets_uploads);
        }
        self.steps.iter().any(|step| step["type"] == "select" && concerns(folder_in(step), path, false))
    }

    /// Whether a step has this placeholder.
    pub(super) fn uses(&self, placeholder: &str) -> bool {
        self.steps.iter().any(|step| step.to_string().contains(placeholder))
    }

    pub(super) fn title(&self) -> String {
        let shared = if self.tie == Tie::Own { "" } else { "shared " };
        match (self.kind.strip_prefix(KindPattern::NAMED_ROUTE), self.kind.strip_prefix(KindPattern::SCHEDULE)) {
            (Some(name), _) => format!("{shared}route “{name}”"),
            (_, Some(name)) => format!("{shared}schedule “{name}”"),
            _ if self.is_of_files() => "route for all files".to_owned(),
            _ => format!("route for {}", self.kind),
        }
    }

    pub(super) fn line(&self, draft: &PartnerDraft) -> RowLine {
        let chip = |step: &Value| {
            let kind = step["type"].as_str()?;
            let text = |key: &str| step[key].as_str();
            let verb = Some(StepKind::named(kind).verb).filter(|verb| !verb.is_empty()).unwrap_or(kind);
            match (kind, text("site")) {
                ("afterwards" | "schedule", _) => None,
                ("when", _) => Some(joined(&step["names"])).filter(|names| !names.is_empty()),
                ("select", _) => {
                    Some(text("older_than").map_or_else(|| verb.to_owned(), |age| format!("Older than {age}")))
                }
                ("send", Some("{partner.site}")) => Some("Send to their site".to_owned()),
                ("send", Some(site)) => Some(format!("Send to {site}")),
                _ if text("account").is_some_and(|account| !account.is_empty()) => {
                    let account = text("account")?;
                    let is_hidden =
                        draft.visitor.read_of().ok()?.into_scope().view(&draft.state).hides_account(account);
                    Some(format!("{verb} to {}", if is_hidden { UnitView::NAME } else { account }))
                }
                _ => Some(verb.to_owned()),
            }
        };
        let chips = self.steps.iter().take_while(|step| step["type"] != "on-failure").filter_map(chip).collect();
        let from = if let Tie::Group(group) = &self.tie { format!(", from the group {group}") } else { String::new() };
        let line = RowLine { chips, ..RowLine::muted(format!("The {}{from}.", self.title())) };
        let kind = self.kind.replace('*', "%2A");
        match (&self.tie, &draft.saved) {
            (Tie::Own, Some(name)) if draft.base.routes.contains_key(&self.kind) => {
                line.linked(format!("/console/routes/edit?account={name}&kind={kind}"), "Open its steps")
            }
            (Tie::Own, _) => line,
            _ => line.linked(format!("/console/routes/edit?kind={kind}"), "Open its steps"),
        }
    }
}

/// The routes and schedules of the draft, own ones first.
pub(super) fn flows(draft: &PartnerDraft) -> Vec<Flow> {
    let mut all: Vec<Flow> = draft.wanted.routes.iter().map(|(kind, keys)| Flow::own(kind, keys)).collect();
    let groups = draft.groups();
    // The route for all files is tried after the named ones.
    all.sort_by_key(|flow| flow.kind == EventKind::FILE_RECEIVED);
    for (kind, row) in draft.state.routes.shared_routes().iter() {
        let by_group =
            groups.iter().find(|(name, _)| row.groups.contains_key(name)).map(|(name, _)| Tie::Group(name.to_string()));
        let tie = by_group.or_else(|| draft.wanted.shared_routes.contains(kind.as_str()).then_some(Tie::Listed));
        all.extend(tie.map(|tie| Flow::shared(kind, row, tie)));
    }
    all
}

pub(super) struct DueFiles {
    pub(super) name: String,
    pub(super) tie: Tie,
    pub(super) settings: Value,
    /// Empty if the settings are invalid.
    summary: String,
}

impl DueFiles {
    pub(super) fn works_on(&self, path: &str, gets_uploads: bool) -> bool {
        concerns(folder_in(&self.settings), path, gets_uploads && self.settings["kind"] != "fetch")
    }

    pub(super) fn line(&self, draft: &PartnerDraft) -> RowLine {
        let name = &self.name;
        let summary = &self.summary;
        let (text, owner) = match &self.tie {
            _ if summary.is_empty() => return RowLine::warning(format!("The deadline {name} is not complete.")),
            Tie::Group(group) => (format!("Deadline of the group {group}: {summary}."), Some(format!("group={group}"))),
            _ => {
                let saved = draft.saved.as_ref().filter(|_| draft.base.expectations.contains_key(name));
                (format!("Deadline: {summary}."), saved.map(|account| format!("account={account}")))
            }
        };
        let owner = owner.filter(|_| !draft.visitor.is_delegate());
        RowLine {
            link: owner.map(|owner| (format!("/console/expectations/edit?{owner}&name={name}"), "All its settings")),
            ..RowLine::muted(text)
        }
    }
}

/// The expectations of the draft and of its groups.
pub(super) fn deadlines(draft: &PartnerDraft) -> Vec<DueFiles> {
    let mut all = Vec::new();
    for (name, keys) in &draft.wanted.expectations {
        let settings = Value::Object(keys.clone());
        let read = serde_json::from_value::<ExpectationSettings>(settings.clone()).ok();
        let row = read.and_then(|read| expectation_of(&draft.state, &read, None, now_ms()).ok());
        all.push(DueFiles {
            name: name.clone(),
            tie: Tie::Own,
            settings,
            summary: row.as_ref().map(expectation_summary).unwrap_or_default(),
        });
    }
    for (group, _) in draft.groups() {
        for (key, row) in draft.state.expectations.expectations_of(ExpectationOwner::Group(group.clone())) {
            let name = key.name.to_string();
            let tie = Tie::Group(group.to_string());
            all.push(DueFiles {
                name,
                tie,
                settings: json!(expectation_settings(row)),
                summary: expectation_summary(row),
            });
        }
    }
    all
}
