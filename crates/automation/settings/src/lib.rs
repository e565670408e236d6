//! The settings of services and expectations, and the way in which users enter any settings. The REST API and the automation share these
//! types. The settings of steps are in `flotilla-routes`.
//!
//! | file | subject |
//! |---|---|
//! | `form`, `argument_lines` | settings as users type them, derived from their schemas |
//! | `stored` | settings as the state stores them |
//! | `service`, `secret` | the settings of a service, and the parts of its secret |
//! | `reports` | the reports of a node about a service |
//! | `expectation` | the settings of expected files |
//! | `names`, `rights` | the syntax that the settings of accounts share with those of steps |

mod argument_lines;
mod expectation;
mod form;
mod names;
mod reports;
mod rights;
mod secret;
mod service;
mod stored;

pub use expectation::{ExpectationSettings, ExpectedMove};
pub use form::{Field, FieldKind, SettingError, Settings, pairs_in_words, pairs_of};
pub use names::{VARIABLE_NAME_BYTES_MAX, composed, is_variable_name};
pub use reports::{IntegrationProblem, SiteHabits};
pub use rights::{RIGHT_SETS, RuleInFolder, check_rule_folder, contains_rule, right_named, right_set_named};
pub use secret::{Password, SecretChanges, SecretPart, UnknownSecretPart};
pub use service::Service;
pub use stored::{read_stored, without_defaults};
