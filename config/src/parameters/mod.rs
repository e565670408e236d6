//! The parameter catalogue: the settings that operators can change while the cluster is running.
//!
//! A parameter is replicated as text under its name. Only [`validate`] converts text to a value, and the admin server calls it before
//! proposing a change. Components read values through [`Parameters`], which falls back to the default. A value that a newer version has
//! set, and that this version cannot parse, therefore never stops a node.

mod catalogue;
mod tls_port;
mod typed;
mod validate;

pub use catalogue::{
    ADMIN_CRYPTO_ALIAS, CATALOGUE, CLUSTER_CRYPTO_ALIAS, GATEWAY_CRYPTO_ALIAS, Kind, Parameter, Scope, Unit, defaults,
    find, names,
};
pub use tls_port::TlsPort;
pub use typed::{ClusterMode, FailBack, GmpSizing, Parameters};
pub use validate::{ParameterError, Value, validate};
