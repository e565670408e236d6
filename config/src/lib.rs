//! Configuration: the settings that a node reads at start, and the cluster parameters that can change at run time.
//!
//! Three texts that people write and read: the node file (TOML, one node, read once at start), the `servers` file (the
//! order of promotion, in the reference product's format) and the parameter catalogue (what may be set, live, for the
//! whole cluster or one node). This crate parses, checks and renders them, and reads what people write anywhere else: text in any usual
//! encoding, sizes and times with their units. It opens no port and knows no other crate.
//!
//! | file | subject |
//! |---|---|
//! | `node_config`, `node_keys`, `layers`, `node_file` | the node file: typed values, its keys, defaults and environment, writing it |
//! | `telemetry_settings`, `host` | checks of its values |
//! | `servers` | the `servers` file |
//! | `parameters` | the catalogue of the cluster's parameters |
//! | `directory`, `edge`, `services` | settings of integrations |
//! | `text`, `toml_text`, `duration`, `size`, `quantity` | text, times and sizes as people write them |
//! | `problem` | reports of mistakes |

mod directory;
mod duration;
mod edge;
mod host;
mod layers;
mod node_config;
mod node_file;
mod node_keys;
pub mod parameters;
mod problem;
mod quantity;
pub mod servers;
mod services;
mod size;
mod telemetry_settings;
pub mod text;
mod toml_text;

pub use directory::{
    DirectoryKind, DirectoryServer, DirectorySettings, PartnerMapping, RoleMapping, SignOnSettings, check_dn,
};
pub use duration::{has_months, parse_duration, parse_milliseconds, parse_seconds};
pub use edge::{EdgeNetwork, EdgePort, EdgeService, EdgeSettings};
pub use host::{HostPort, check_host, check_https_url};
pub use node_config::{
    AdminSection, ClusterSection, FtpsSection, GatewaySection, LimitsSection, LogSection, NodeConfig, NodeSection,
    SftpSection, TelemetrySection,
};
pub use node_file::NodeFile;
pub use problem::{ConfigError, Mismatch, Problem};
pub use quantity::{Size, TimeSpan};
pub use services::{
    CalendarSettings, MailSettings, PgpKeySettings, ScannerSettings, SiteSettings, StoreSettings, TrackingSettings,
};
pub use size::{parse_rate, parse_size};
pub use telemetry_settings::LogFormat;
pub use toml_text::{TomlProblem, parse_toml};
