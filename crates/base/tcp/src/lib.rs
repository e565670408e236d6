//! TCP for the whole process: resolving and connecting to hosts, and opening ports.
//!
//! The name lookup and each address have separate timeouts, addresses are tried concurrently (RFC 8305), and the last working address is
//! used while DNS is unavailable. An unresponsive name server, or an address that drops packets, therefore costs a fraction of a second
//! instead of failing the connection.
//!
//! | file | subject |
//! |---|---|
//! | `dialler` | connecting to a host by its resolved and remembered addresses |
//! | `names` | name lookups, and the last working address of each name |
//! | `race` | trying several addresses concurrently |
//! | `listener` | listening sockets, for IPv4 and IPv6 |
//! | `client_socket` | socket options for client connections |
//! | `proxy_protocol` | the client behind a load balancer |
//! | `own_port` | clients that an Edge has passed on |

mod client_socket;
mod dialler;
mod listener;
mod names;
mod own_port;
mod proxy_protocol;
mod race;

pub use client_socket::prepare;
pub use dialler::{Dialler, connect, look_up};
pub use listener::{canonical, listen};
pub use names::LookupError;
pub use own_port::{OwnConnection, dial_own_port, take_over};
pub use proxy_protocol::proxied_client;
