//! Backpressure from the event queue. Clients that fill the queue are first slowed down and then refused, so that it is rarely full.

use std::time::Duration;

use flotilla_model::{AccountName, Room, State, partners, routes};
use tokio::time::sleep;

use crate::codes;
use crate::counters::add;
use crate::error_mapping::RETRY_AFTER_S;
use crate::partners::Partners;
use crate::problem::Problem;

/// The longest delay, applied just before the queue is full. Client timeouts are longer than this.
pub const DELAY_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pressure {
    None,
    Slow(Duration),
    Full,
}

impl Pressure {
    pub fn of(state: &State) -> Self {
        Self::from_room(state.queue_room())
    }

    fn from_room(room: Room) -> Self {
        match room {
            Room::Ample => Self::None,
            Room::Tight { urgency_per_mille } => {
                Self::Slow(DELAY_MAX.mul_f64(urgency_per_mille.min(1000) as f64 / 1000.0))
            }
            Room::Full => Self::Full,
        }
    }

    /// The pressure on an upload. Only uploads that start an event fill the queue.
    fn of_upload(state: &State, account: &AccountName) -> Self {
        let is_held = partners::scanner_of(state, account).is_some();
        if is_held || routes::file_routes(state, account).next().is_some() { Self::of(state) } else { Self::None }
    }
}

pub fn full() -> Problem {
    let problem = Problem::new(&codes::QUEUE_FULL, "the event queue has reached its limit on events or data");
    problem.retry_after_s(RETRY_AFTER_S)
}

/// Refuses an upload whose event could not be queued.
pub fn check_upload(state: &State, account: &AccountName) -> Result<(), Problem> {
    if Pressure::of_upload(state, account) == Pressure::Full { Err(full()) } else { Ok(()) }
}

/// Delays an upload before its body is read.
pub async fn slow_upload(partners: &Partners, account: &AccountName) {
    let pressure = Pressure::of_upload(&partners.state(), account);
    if let Pressure::Slow(delay) = pressure {
        add(&partners.counters.slowed, 1);
        sleep(delay).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_grows_as_the_queue_fills() {
        let slow = |urgency_per_mille| Pressure::from_room(Room::Tight { urgency_per_mille });
        assert_eq!(Pressure::from_room(Room::Ample), Pressure::None);
        assert_eq!(slow(0), Pressure::Slow(Duration::ZERO));
        assert_eq!(slow(250), Pressure::Slow(Duration::from_millis(250)));
        assert_eq!(slow(999), Pressure::Slow(Duration::from_millis(999)));
        assert_eq!(Pressure::from_room(Room::Full), Pressure::Full);
    }
}
