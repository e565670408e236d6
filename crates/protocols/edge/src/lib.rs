//! An Edge: a relay in the DMZ that accepts partners and passes their bytes to the nodes.
//!
//! The nodes dial it, so that no firewall has to allow inbound connections. Each node keeps some ready connections; a partner takes one of them, and
//! the node opens a replacement. TLS and SSH terminate on the nodes, so the Edge holds no accounts, server keys or files.
//!
//! | file | subject |
//! |---|---|
//! | `relay` | the process in the DMZ |
//! | `ports` | its ports for partners |
//! | `admission` | bans, allowed networks and connection limits |
//! | `idle_connections` | the nodes' waiting connections, and how a partner gets one |
//! | `splice` | forwarding of a partner's bytes |
//! | `folder` | on-disk state: the relay's key and its owner |
//! | `refused_clusters` | other clusters that have its key and are refused |
//! | `tunnels` | the nodes' connections to all Edges |
//! | `control` | how a node pairs with an Edge, sends its settings and renews the keys |
//! | `identity` | the keys and certificates with which both sides authenticate |
//! | `wire` | the protocol that precedes a partner's bytes |
//! | `fuzzing` | entry points for the fuzz targets |

mod admission;
mod control;
mod folder;
pub mod fuzzing;
mod identity;
mod idle_connections;
mod ports;
mod refused_clusters;
mod relay;
mod splice;
mod tunnels;
mod wire;

pub use admission::EdgeCounts;
pub use folder::{Folder, FolderError};
pub use identity::{Identity, IdentityError, PairingCode};
pub use relay::{Relay, RelayError};
pub use tunnels::{EdgeError, Edges, KIND, OwnPorts};
