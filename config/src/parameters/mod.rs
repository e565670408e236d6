//! The parameter catalogue: the settings that operators can change while the cluster is running.
//!
//! A parameter is replicated as text under its name. Only [`validate`] converts text to a value, and the admin server calls it before
//! proposing a change. Components read values through [`Parameters`], which falls back to the default. A value that a newer version has
//! set, and that this version cannot parse, therefore never stops a node.
//!
//! | file | subject |
//! |---|---|
//! | `definition` | the kind, unit and scope of a parameter |
//! | `keys` | the parameters' names |
//! | `catalogue` | the table of all parameters, with their ranges, defaults and help texts |
//! | `history` | the rows of the parameters `History.*` |
//! | `stricter` | the values that new clusters get in place of a default |
//! | `validate` | the conversion of text to a value |
//! | `ssh_algorithms` | the algorithms that can be disabled |
//! | `typed` | typed access for components |
//! | `tls_port` | the parameter that selects each port's certificate |

mod catalogue;
mod definition;
mod history;
mod keys;
mod ssh_algorithms;
mod stricter;
mod tls_port;
mod typed;
mod validate;

pub use catalogue::{CATALOGUE, defaults, find, names};
pub use definition::{Kind, Parameter, Scope, Unit};
pub use keys::{ADMIN_CRYPTO_ALIAS, CLUSTER_CRYPTO_ALIAS, GATEWAY_CRYPTO_ALIAS};
pub use ssh_algorithms::SSH_ALGORITHMS;
pub use stricter::{STRICTER_VALUES, StricterValue, of_new_cluster, stricter_value};
pub use tls_port::TlsPort;
pub use typed::{ClusterMode, FailBack, GmpSizing, Parameters, RebalanceMode};
pub use validate::{ParameterError, Value, abridged, validate};
