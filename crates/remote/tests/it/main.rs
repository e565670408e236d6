//! The clients against real servers on loopback.

mod conformance;
mod folder;
mod http;
mod sftp;
mod support;

mod servers {
    pub(crate) mod moto;
    pub(crate) mod nginx;
    pub(crate) mod sshd;
    pub(crate) mod tinyproxy;
}
