//! The parts of a host that both a node and the commands use. None of them needs a running node.
//!
//! | file | subject |
//! |---|---|
//! | `data_dir`, `addresses` | the node's data folder, and the addresses of the other nodes in it |
//! | `pki`, `secret` | the certificates and the cluster secret in that folder |
//! | `set_aside` | logs that contradicted the cluster's, with their contents |
//! | `root_key` | the key that protects the cluster secret |
//! | `hang_up` | whether the process ignores the hang-up of its terminal |

pub mod addresses;
pub mod data_dir;
pub mod hang_up;
pub mod pki;
pub mod root_key;
pub mod secret;
mod set_aside;
