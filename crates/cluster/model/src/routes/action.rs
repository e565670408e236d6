//! Steps whose settings only the workers read, and the names of an account's additional routes.

use serde::{Deserialize, Serialize};

use super::Step;
use crate::formats::Feature;
use crate::integrations::Integration;
use crate::names::KindPattern;
use crate::queue::EventKind;

/// The settings of a step or an integration that name another item, each with the kind of the integration. `None` stands for an account.
pub(crate) type NamingFields = &'static [(&'static str, Option<&'static str>)];

/// The facts about a kind of step that `apply` reads. Changing those of an existing kind needs a feature.
pub(crate) struct ActionFacts {
    /// Set while nodes of the previous release cannot run the step.
    pub(crate) feature: Option<Feature>,
    pub(crate) names: NamingFields,
    /// The step passes a file, or news of it, to another system.
    pub(crate) is_delivery: bool,
}

const USUAL: ActionFacts = ActionFacts { feature: None, names: &[], is_delivery: false };
const KEY: Option<&str> = Some(Integration::PGP_KEY);
const SITE: Option<&str> = Some(Integration::SITE);

macro_rules! action_kinds {
    ($($(#[$doc:meta])* $variant:ident $name:literal $(, $fact:ident: $value:expr)*;)*) => {
        /// The kind of a [`crate::Step::Action`]. `flotilla-routes` declares its settings and its effects on files.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum ActionKind {
            $($(#[$doc])* $variant,)*
        }

        impl ActionKind {
            /// The user-facing name.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            pub fn named(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$variant),)*
                    _ => None,
                }
            }

            #[allow(clippy::needless_update, reason = "a row may state every fact")]
            pub(crate) fn facts(self) -> ActionFacts {
                match self {
                    $(Self::$variant => ActionFacts { $($fact: $value,)* ..USUAL },)*
                }
            }
        }
    };
}

// Persisted: kinds are only added, at the end.
action_kinds! {
    Schedule "schedule", names: &[("calendar", Some(Integration::CALENDAR))];
    Select "select";
    WaitFor "wait-for";
    Copy "copy", names: &[("account", None)];
    Move "move", names: &[("account", None)];
    Rename "rename", names: &[("account", None)];
    Delete "delete";
    Compress "compress";
    Decompress "decompress";
    Encrypt "encrypt", names: &[("to", KEY), ("sign_with", KEY)];
    Decrypt "decrypt", names: &[("keys", KEY), ("signed_by", KEY)];
    Sign "sign", names: &[("key", KEY)];
    Verify "verify", names: &[("signed_by", KEY)];
    Send "send", names: &[("site", SITE), ("sites", SITE), ("accounts", None), ("extras_for", SITE), ("main", SITE)], is_delivery: true;
    Fetch "fetch", names: &[("site", SITE)];
    Notify "notify", names: &[("mail", Some(Integration::MAIL))], is_delivery: true;
    Convert "convert";
    Afterwards "afterwards";
    /// Sends our receipt for an AS2 message. Only the cluster creates this step.
    As2Receipt "as2-receipt";
    Read "read";
    Hold "hold";
    Fail "fail";
    /// A `publish` step that does not fit [`crate::Step::Publish`].
    Publish "publish", names: &[("account", None)], is_delivery: true;
    Guard "guard", names: &[("calendar", Some(Integration::CALENDAR))];
    /// Sends a [`crate::ProductMail`]. Only the cluster creates this step.
    ProductMail "product-mail";
    Share "share", is_delivery: true;
    Reconcile "reconcile", feature: Some(Feature::BalancedDays);
    Answer "answer", feature: Some(Feature::BalancedDays);
}

/// Applications cannot publish kinds that begin with `file.`, so they cannot start these routes.
impl KindPattern {
    /// The kind prefix of an account's additional file routes.
    pub const NAMED_ROUTE: &str = "file.received.";
    /// The kind prefix of routes that a schedule starts.
    pub const SCHEDULE: &str = "file.scheduled.";

    pub fn schedule_name(&self) -> Option<&str> {
        self.as_str().strip_prefix(Self::SCHEDULE)
    }

    pub fn route_name(&self) -> Option<&str> {
        self.as_str().strip_prefix(Self::NAMED_ROUTE)
    }

    /// Names the shared route or schedule of this kind in a message.
    pub fn shared_in_words(&self) -> String {
        match self.schedule_name() {
            Some(name) => format!("shared schedule {name}"),
            None => format!("shared route {}", self.route_name().unwrap_or(self.as_str())),
        }
    }

    /// Whether the arrival of a file starts the route.
    pub fn is_of_files(&self) -> bool {
        self.as_str() == EventKind::FILE_RECEIVED || self.route_name().is_some()
    }
}

/// Whether the outcomes of files start the route, instead of their arrival.
pub fn is_answer_route(steps: &[Step]) -> bool {
    answer_settings(steps).is_some()
}

/// Only a `when` can precede the step.
pub(crate) fn answer_settings(steps: &[Step]) -> Option<&str> {
    steps.iter().take(2).find_map(|step| match step {
        Step::Action { kind: ActionKind::Answer, settings } => Some(settings.as_str()),
        _ => None,
    })
}

/// The delivery records of `send` are only as recent as the state.
pub(crate) fn is_unsafe_to_repeat(step: &Step) -> bool {
    !step.is_idempotent() || matches!(step, Step::Action { kind: ActionKind::Send, .. })
}
