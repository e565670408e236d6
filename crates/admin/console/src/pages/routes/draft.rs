//! The draft of a route in the form. It holds the user's input, valid or not, until the route is saved.

use flotilla_api::{RouteView, StepChange, StepView};

use crate::error::ApiError;
use crate::form::{SettingsForm, filled};
use crate::resources::steps::at_step;

#[derive(Clone, Default)]
pub(super) struct Draft {
    pub(super) account: String,
    pub(super) kind: String,
    pub(super) lane: String,
    pub(super) priority: String,
    /// The version of the existing route; 0 if there is none.
    pub(super) version: u64,
    pub(super) steps: Vec<DraftStep>,
}

#[derive(Clone, Default)]
pub(super) struct DraftStep {
    pub(super) kind: String,
    /// The fields as the user typed them. They may include a new key, so a draft does not implement `Debug`.
    settings: Vec<(String, String)>,
}

/// The maximum number of steps in a route.
const STEPS_MAX: usize = 32;

impl DraftStep {
    pub(super) fn new(kind: &str) -> Self {
        Self { kind: kind.to_owned(), settings: Vec::new() }
    }

    pub(super) fn form(&self, place: &usize) -> SettingsForm<'_> {
        SettingsForm::new(&self.kind, &self.settings, format!(".{place}"))
    }

    fn of_view(view: &StepView) -> Self {
        Self { kind: view.as_change().kind().to_owned(), settings: view.pairs() }
    }

    fn set(&mut self, field: &str, value: String) {
        match field {
            "kind" => self.kind = value,
            _ => self.settings.push((field.to_owned(), value)),
        }
    }

    pub(super) fn change(&self, position: usize) -> Result<StepChange, ApiError> {
        StepChange::from_pairs(&self.kind, &self.settings).map_err(|error| at_step(position, error))
    }
}

impl Draft {
    pub(super) fn of_view(view: &RouteView) -> Self {
        Self {
            account: view.account.clone(),
            kind: view.kind.clone(),
            lane: view.lane.clone().unwrap_or_default(),
            priority: view.priority.map_or_else(String::new, |priority| priority.to_string()),
            version: view.version,
            steps: view.steps.iter().map(DraftStep::of_view).collect(),
        }
    }

    /// Builds a draft from form fields. For example, `url.2` belongs to the third step.
    pub(super) fn of_fields(fields: &[(String, String)]) -> Self {
        let mut draft = Self::default();
        for (name, value) in fields {
            let value = value.clone();
            match name.split_once('.') {
                Some((field, place)) => {
                    let Some(place) = place.parse().ok().filter(|place: &usize| *place < STEPS_MAX) else { continue };
                    if draft.steps.len() <= place {
                        draft.steps.resize(place + 1, DraftStep::default());
                    }
                    draft.steps[place].set(field, value);
                }
                None => match name.as_str() {
                    "account" => draft.account = value,
                    "kind" => draft.kind = value,
                    "lane" => draft.lane = value,
                    "priority" => draft.priority = value,
                    "version" => draft.version = value.parse().unwrap_or(0),
                    _ => {}
                },
            }
        }
        draft
    }

    /// Applies a form button that changes only the draft: `add webhook`, `up 2`, `down 2`, `drop 2`.
    pub(super) fn rearrange(&mut self, deed: &str) {
        let (deed, on) = deed.split_once(' ').unwrap_or((deed, ""));
        if deed == "add" && StepChange::kinds().contains(&on) && self.steps.len() < STEPS_MAX {
            let place = if matches!(on, "when" | "schedule") { 0 } else { self.steps.len() };
            self.steps.insert(place, DraftStep::new(on));
        }
        let Some(place) = on.parse().ok().filter(|place: &usize| *place < self.steps.len()) else { return };
        match deed {
            "up" if place > 0 => self.steps.swap(place - 1, place),
            "down" if place + 1 < self.steps.len() => self.steps.swap(place, place + 1),
            "drop" => drop(self.steps.remove(place)),
            _ => {}
        }
    }

    pub(super) fn changes(&self) -> Result<Vec<StepChange>, ApiError> {
        self.steps.iter().enumerate().map(|(position, step)| step.change(position)).collect()
    }

    pub(super) fn lane(&self) -> Option<String> {
        filled(&self.lane)
    }

    pub(super) fn priority(&self) -> Result<Option<u8>, ApiError> {
        let number = |text: String| {
            text.parse().map_err(|_| ApiError::invalid("priority", "the priority must be between 0 and 9"))
        };
        filled(&self.priority).map(number).transpose()
    }
}

#[cfg(test)]
mod tests {
    use flotilla_api::settings::{FieldKind, Settings};
    use flotilla_api::{CommandStep, LogStep, Password, WebhookStep};

    use super::*;

    fn fields(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn kinds(draft: &Draft) -> Vec<&str> {
        draft.steps.iter().map(|step| step.kind.as_str()).collect()
    }

    #[test]
    fn steps_are_read_by_index_and_can_be_rearranged() {
        let mut draft = Draft::of_fields(&fields(&[
            ("account", "a"),
            ("kind.1", "log"),
            ("message.1", "came in"),
            ("kind.0", "command"),
            ("program.0", " scan.sh "),
            ("arguments.0", "--deep\r\na b"),
            ("timeout_ms.0", "5"),
            ("url.99", "beyond"),
        ]));
        let arguments = vec!["--deep".to_owned(), "a b".to_owned()];
        let command = StepChange::Command(CommandStep { arguments, timeout_ms: 5, ..CommandStep::new("scan.sh") });
        let log = StepChange::Log(LogStep { message: "came in".to_owned() });
        assert_eq!(draft.changes(), Ok(vec![command, log]));
        draft.rearrange("add webhook");
        draft.rearrange("up 1");
        assert_eq!(kinds(&draft), ["log", "command", "webhook"]);
        draft.rearrange("down 2");
        draft.rearrange("drop 0");
        draft.rearrange("drop 7");
        draft.rearrange("add nonsense");
        assert_eq!(kinds(&draft), ["command", "webhook"]);
    }

    /// The fields that a browser submits for the form of the first step.
    fn submitted(step: &DraftStep) -> Vec<(String, String)> {
        fn between<'a>(text: &'a str, start: &str, end: char) -> Option<&'a str> {
            text.split_once(start)?.1.split(end).next()
        }
        let html = step.form(&0).to_string();
        let controls = html.split(" name=\"").skip(1).filter_map(|control| {
            let (name, tag) = (control.split('"').next()?, control.split('>').next()?);
            let value = if control.contains("</textarea>") {
                between(control, ">", '<')?.replace('\n', "\r\n")
            } else if control.contains("</select>") {
                between(control, " selected>", '<').unwrap_or_default().to_owned()
            } else {
                between(tag, " value=\"", '"')?.to_owned()
            };
            let is_unchecked = value == "true" && !tag.ends_with(" checked");
            (!is_unchecked).then(|| (name.to_owned(), value.replace("&#34;", "\"").replace("&#39;", "'")))
        });
        [("kind.0".to_owned(), step.kind.clone())].into_iter().chain(controls).collect()
    }

    #[test]
    fn every_kind_of_step_round_trips_through_its_form() {
        for kind in StepChange::kinds() {
            let samples = Settings::of(kind).unwrap().fields.into_iter().map(|field| {
                let text = match &field.kind {
                    FieldKind::Switch | FieldKind::KeepSecret(_) => "true",
                    FieldKind::Number | FieldKind::Milliseconds => "7",
                    FieldKind::Choice(choices) => &choices[1],
                    FieldKind::Arguments => " a, 'b' \n\"\"\n\"\\\"two\\nlines\\\"\"",
                    FieldKind::Secret => "",
                    _ if field.name.ends_with("size") => "7MB",
                    _ => "7s",
                };
                (field.name.clone(), text.to_owned())
            });
            let step = StepChange::from_pairs(kind, &samples.collect::<Vec<_>>()).unwrap();
            let sent = submitted(&DraftStep::of_view(&step.clone().into()));
            assert_eq!(Draft::of_fields(&sent).changes(), Ok(vec![step]));
        }
    }

    #[test]
    fn keeping_a_key_is_offered_only_if_one_is_stored() {
        let offers = |step: &DraftStep| step.form(&0).to_string().contains("name=\"keep_key.0\"");
        assert!(!offers(&DraftStep::new("webhook")));
        let signed = WebhookStep { key: Some(Password::new("hush")), ..WebhookStep::new("http://a/") };
        let step = DraftStep::of_view(&StepChange::Webhook(signed).into());
        assert!(offers(&step) && !step.form(&0).to_string().contains("hush"));

        let mut sent = submitted(&step);
        sent.retain(|(name, _)| name != "keep_key.0");
        let unchecked = Draft::of_fields(&sent);
        assert!(offers(&unchecked.steps[0]), "the user cannot change their mind");
        assert_eq!(unchecked.changes(), Ok(vec![StepChange::Webhook(WebhookStep::new("http://a/"))]));
    }

    #[test]
    fn certificates_keep_their_lines_in_the_form() {
        let webhook = WebhookStep { ca_pem: Some("one\ntwo".to_owned()), ..WebhookStep::new("https://a/") };
        let sent = submitted(&DraftStep::of_view(&StepChange::Webhook(webhook).into()));
        assert!(sent.contains(&("ca_pem.0".to_owned(), "one\r\ntwo".to_owned())), "{sent:?}");
    }

    #[test]
    fn an_error_names_its_step_and_setting() {
        let draft = Draft::of_fields(&fields(&[
            ("kind.0", "checksum"),
            ("reads_file.0", "on"),
            ("kind.1", "webhook"),
            ("url.1", "http://a/"),
            ("timeout_ms.1", "soon"),
        ]));
        assert_eq!(draft.changes().unwrap_err().field.as_deref(), Some("steps[1].timeout_ms"));
    }
}
