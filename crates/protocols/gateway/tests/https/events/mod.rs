//! Application events.
//!
//! | file | subject |
//! |---|---|
//! | `publish`, `batch`, `one` | one event, an array of them, lookup and cancellation |
//! | `stream`, `follow` | streams for publishing and for following |
//! | `pressure`, `unsettled`, `stop` | a full queue, fail-overs and changed accounts, gateway shutdown |
//! | `client` | a publisher on a raw connection |

mod batch;
mod client;
mod follow;
mod one;
mod pressure;
mod publish;
mod stop;
mod stream;
mod unsettled;
