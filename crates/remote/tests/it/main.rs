//! The clients against real servers on loopback.
//!
//! | file | subject |
//! |---|---|
//! | `combined_habits` | combinations that could cut or double a file, against imitations |
//! | `sftp`, `http`, `folder` | each kind of site |
//! | `http_errors` | errors and restrictions of S3 and WebDAV, against imitations |
//! | `logins` | algorithms, logins and proxies |
//! | `conformance`, `support` | checks and helpers that they share |

mod combined_habits;
mod conformance;
mod folder;
mod http;
mod http_errors;
mod logins;
mod sftp;
mod support;
