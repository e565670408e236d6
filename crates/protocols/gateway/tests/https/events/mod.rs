//! Application events.
//!
//! | file | subject |
//! |---|---|
//! | `publish`, `batch`, `by_id` | one event, an array of them, lookup and cancellation |
//! | `stream`, `follow` | streams for publishing and for following |
//! | `pressure`, `disruptions`, `stop` | a full queue, fail-overs and changed accounts, gateway shutdown |
//! | `encryption` | data that cannot be opened |
//! | `client` | a publisher on a raw connection |

mod batch;
mod by_id;
mod client;
mod disruptions;
mod encryption;
mod follow;
mod pressure;
mod publish;
mod stop;
mod stream;
