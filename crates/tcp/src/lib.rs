//! TCP as every part of the process uses it: how a host is found and reached, and how a port is opened.
//!
//! The lookup of a name and each address have a time of their own, addresses are tried beside each other (RFC 8305), and an address
//! that has worked is used while no name server answers. A silent name server or an address that drops packets then costs a part of
//! a second instead of the connection.
//!
//! | file | subject |
//! |---|---|
//! | `dialler` | a connection to a host, by all that is known of it |
//! | `names` | lookups of names, and the address of each that worked last |
//! | `race` | several addresses tried beside each other |
//! | `listener` | listening sockets, for IPv4 and IPv6 |
//! | `client_socket` | the settings of a client's connection |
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
