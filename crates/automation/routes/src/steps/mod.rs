//! A step of a route in all its forms. The single kinds are in `kinds`.
//!
//! | file | subject |
//! |---|---|
//! | `declaration`, `effects` | the facts that each kind declares |
//! | `stored` | the conversion to and from the form in the state |
//! | `json`, `schema`, `pairs` | steps in JSON, in the OpenAPI document and as users type them |

mod declaration;
mod effects;
mod json;
mod pairs;
mod schema;
mod stored;
#[cfg(test)]
mod tests;

use flotilla_model::Step;

use crate::{StepChange, WebhookStep};
pub(crate) use declaration::{Declaration, StepTarget, refuse_if};
pub use declaration::{InTest, MenuEntry, MenuGroup, StepKind};
pub use effects::{Deletes, NextFiles, StepEffects};
pub use pairs::settings_of_kind;
pub(crate) use stored::name_at;
pub use stored::step_of;

impl StepKind {
    /// Does not read the settings, so it is cheap.
    pub fn of(step: &Step) -> &'static Self {
        Self::named(step.kind())
    }
}

impl StepChange {
    /// Whether the step is stored in a variant of its own, and has no placeholders.
    pub(crate) fn is_basic(&self) -> bool {
        StepKind::named(self.kind()).is_basic && !self.declaration().outgrows_basic_form()
    }

    pub(crate) fn effects(&self) -> StepEffects {
        self.declaration().effects(StepKind::named(self.kind()).effects)
    }

    /// Completes "a real run would" for a step that a test does not run.
    pub fn real_effect(&self) -> String {
        self.declaration().real_effect()
    }

    pub fn webhook(&self) -> Option<&WebhookStep> {
        if let Self::Webhook(webhook) = self { Some(webhook) } else { None }
    }
}

/// A step in a response. It holds the change that saves the step unmodified, in which `keep_key` takes the place of a webhook's key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepView(StepChange);

impl StepView {
    pub fn as_change(&self) -> &StepChange {
        &self.0
    }

    /// The step in one line: its kind, and the object that it works on.
    pub fn summary(&self) -> (&'static str, String) {
        (self.0.kind(), self.0.declaration().summary().unwrap_or_else(|| self.0.in_words()))
    }

    /// The step's settings, as `route show` prints them.
    pub fn in_words(&self) -> String {
        self.0.declaration().in_words().unwrap_or_else(|| self.0.in_words())
    }
}

/// Removes the key of a webhook, so that no view can show it.
impl From<StepChange> for StepView {
    fn from(mut step: StepChange) -> Self {
        if let StepChange::Webhook(webhook) = &mut step {
            webhook.keep_key |= webhook.key.take().is_some();
        }
        Self(step)
    }
}

impl From<StepView> for StepChange {
    fn from(view: StepView) -> Self {
        view.0
    }
}
