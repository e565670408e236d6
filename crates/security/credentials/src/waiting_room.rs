//! Limits the number of unauthenticated connections, in total and per address. Each one can cost a key exchange before the client has
//! authenticated.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

/// The number of unauthenticated connections that one address may always have on a port, even if the port is busy.
pub const WAITING_BY_ADDRESS_MAX: usize = 64;

#[derive(Clone, Default)]
pub struct WaitingRoom(Arc<Mutex<ConnectionCounts>>);

#[derive(Default)]
struct ConnectionCounts {
    all: usize,
    by_address: HashMap<IpAddr, usize>,
}

/// The slot of an unauthenticated connection, which is freed on drop.
pub struct PreLoginSlot {
    room: WaitingRoom,
    address: IpAddr,
    is_taken: AtomicBool,
}

impl WaitingRoom {
    /// Admits a connection within fixed limits.
    pub fn enter(&self, address: IpAddr, all_max: usize, address_max: usize) -> Option<PreLoginSlot> {
        self.enter_if(address, |all, own| all < all_max && own < address_max)
    }

    /// Admits a connection to an HTTPS port. HTTP clients open hundreds of connections at a time, and many clients can share an address. An
    /// address may therefore exceed its limit while unauthenticated connections use less than half of the port's capacity.
    pub fn enter_https(&self, address: IpAddr, connections_max: usize) -> Option<PreLoginSlot> {
        let address_max = (connections_max / 4).clamp(2, WAITING_BY_ADDRESS_MAX);
        self.enter_if(address, |all, own| own < address_max || all < connections_max / 2)
    }

    /// `has_room` gets the total number of waiting connections, and the number from this address.
    fn enter_if(&self, address: IpAddr, has_room: impl FnOnce(usize, usize) -> bool) -> Option<PreLoginSlot> {
        let address = network(address);
        let mut waiting = self.0.lock();
        let own = waiting.by_address.get(&address).copied().unwrap_or(0);
        if !has_room(waiting.all, own) {
            return None;
        }
        waiting.all += 1;
        waiting.by_address.insert(address, own + 1);
        drop(waiting);
        Some(PreLoginSlot { room: self.clone(), address, is_taken: AtomicBool::new(true) })
    }
}

/// An IPv6 client owns a whole /64.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6((u128::from(v6) & !u128::from(u64::MAX)).into()),
        v4 => v4,
    }
}

impl PreLoginSlot {
    /// Frees the slot of a connection that has logged in. Further calls do nothing.
    pub fn leave(&self) {
        if !self.is_taken.swap(false, Ordering::Relaxed) {
            return;
        }
        let mut waiting = self.room.0.lock();
        waiting.all -= 1;
        let own = waiting.by_address.get(&self.address).copied().unwrap_or(0);
        if own > 1 {
            waiting.by_address.insert(self.address, own - 1);
        } else {
            waiting.by_address.remove(&self.address);
        }
    }
}

impl Drop for PreLoginSlot {
    fn drop(&mut self) {
        self.leave();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_cannot_take_all_slots() {
        let room = WaitingRoom::default();
        let enter = |address: &str| room.enter(address.parse().unwrap(), 3, 2);
        let first = enter("2001:db8::1").unwrap();
        let _second = enter("2001:db8::2").unwrap();
        assert!(enter("2001:db8::3").is_none());
        let _third = enter("192.0.2.1").unwrap();
        assert!(enter("192.0.2.2").is_none());
        drop(first);
        assert!(enter("::ffff:192.0.2.2").is_some());
        assert_eq!(room.0.lock().by_address.len(), 2);
    }

    #[test]
    fn one_address_is_limited_to_half_of_the_https_connections() {
        for (connections_max, first, second) in [(4096, 2048, 64), (200, 100, 50), (8, 4, 2)] {
            let room = WaitingRoom::default();
            let enter = |host: u8| room.enter_https(IpAddr::from([192, 0, 2, host]), connections_max);
            let fill = |host: u8| std::iter::from_fn(|| enter(host)).collect::<Vec<_>>();
            let slots = (fill(1), fill(2));
            assert_eq!((slots.0.len(), slots.1.len()), (first, second));
            slots.1[0].leave();
            slots.1[0].leave();
            assert_eq!(fill(2).len(), 1);
            drop(slots);
            assert_eq!(room.0.lock().all, 0);
        }
    }
}
