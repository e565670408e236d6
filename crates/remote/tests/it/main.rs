//! The clients against real servers on loopback.
//!
//! | file | subject |
//! |---|---|
//! | `sftp`, `http`, `folder` | the kinds of site |
//! | `logins` | algorithms, logins and proxies |
//! | `conformance`, `support` | checks and tools that the kinds share |

mod conformance;
mod folder;
mod http;
mod logins;
mod sftp;
mod support;
