//! Parts that all protocols for partners share: log-in, the file space, the upload pipe, and the record of what partners do.
//!
//! A protocol's crate reads requests and writes answers. Whether a partner may log in, which names are the same, when a file may be
//! stored and when it is, is decided here, once for all protocols.
//!
//! | file | subject |
//! |---|---|
//! | `partners` | [`Partners`]: the log, the files and the limits that the protocols of a node share |
//! | `partner` | a partner who is logged in over SFTP or FTPS |
//! | `login`, `guard` | names and passwords, and the limit for wrong ones |
//! | `second_factor` | one-time codes |
//! | `rights` | from where and until when a partner logs in, and what they may do in which folder |
//! | `spelling`, `locks` | which names are the same, and which are locked |
//! | `port` | connections of SFTP and FTPS, and limits for them before the log-in |
//! | `admission`, `slots`, `pressure` | whether a file may be uploaded now |
//! | `limits` | how many connections and transfers an account has at a time, and how fast they are |
//! | `storage` | an upload's bytes to the disks of several nodes, then its command to the log |
//! | `download` | a file's bytes from a node that has them |
//! | `commit` | a command is proposed until its outcome is known |
//! | `activity` | log-ins, downloads and changes of names on their way into the log |
//! | `problem`, `codes`, `refusals` | errors that partners see |
//! | `counters` | figures that the protocols share |

pub mod activity;
pub mod admission;
pub mod codes;
pub mod commit;
mod counters;
mod download;
mod guard;
mod limits;
mod locks;
mod login;
pub mod partner;
mod partners;
pub mod port;
pub mod pressure;
pub mod problem;
pub mod refusals;
mod rights;
pub mod second_factor;
pub mod slots;
mod spelling;
pub mod storage;

pub use counters::{Counters, OwnedGauge, add};
pub use download::{open, open_parts};
pub use guard::Attempt;
pub use limits::{Direction, Presence, paced};
pub use locks::{Touched, check_locks};
pub use login::{Client, check_password, refused};
pub use partners::{Partners, PartnersConfig, Services, Standby, new_id, now_ms};
pub use problem::Problem;
pub use refusals::BodyError;
pub use rights::{check_right, check_right_within, is_from, shut_out};
pub use spelling::spelled;
