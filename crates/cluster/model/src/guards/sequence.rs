//! The numbers that a series has seen. A number is in order if it is new and its predecessor has been seen. That one rule covers the next
//! file, a late file that fills a gap, and the files after a mistyped number.
//!
//! Numbers are kept as *positions*, which keep rising when the numbers wrap around.

use serde::{Deserialize, Serialize};

use super::NumberRange;

/// Beyond this, the oldest gap counts as seen, so that its files are held.
const RANGES_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Sequence {
    /// Rises when the positions get another meaning.
    pub(super) generation: u32,
    /// The first and the last number, if the numbers wrap around.
    pub(super) cycle: Option<(u64, u64)>,
    /// The highest position that was in order.
    current: u64,
    /// Inclusive, ascending, and separated by gaps.
    seen: Vec<(u64, u64)>,
}

/// The place of a number in its sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Expected,
    /// The numbers from the first to the second are missing before it.
    Gap(u64, u64),
    /// The number has been seen, or precedes all that have been.
    Behind,
}

impl Sequence {
    /// A sequence in which only `next` is in order.
    pub(super) fn expecting(next: u64, cycle: Option<(u64, u64)>, generation: u32) -> Self {
        let next = next.min(NumberRange::NUMBER_MAX + 1);
        // Both forms leave room for the numbers before `next`.
        let current = match cycle {
            Some((first, last)) if (first..=last).contains(&next) => last - first + (next - first),
            Some((first, last)) => last - first,
            None => next,
        };
        Self { generation, cycle, current, seen: vec![(current, current)] }
    }

    /// The same sequence with another wrap-around. Its gaps are closed.
    pub(super) fn with_cycle(self, cycle: Option<(u64, u64)>) -> Self {
        if self.cycle == cycle {
            return self;
        }
        let highest = self.seen.last().map_or(self.current, |(_, end)| *end);
        let next = if self.cycle.is_some() { self.number_at(highest) + 1 } else { highest };
        Self::expecting(next, cycle, self.generation.wrapping_add(1))
    }

    fn number_at(&self, position: u64) -> u64 {
        match self.cycle {
            Some((first, last)) => first + position % (last - first + 1),
            None => position.saturating_sub(1),
        }
    }

    /// The end of the unbroken numbers around `current`.
    fn reached(&self) -> u64 {
        self.seen.iter().find(|(_, end)| *end >= self.current).map_or(self.current, |(_, end)| *end)
    }

    pub(super) fn next_number(&self) -> u64 {
        self.number_at(self.reached().saturating_add(1))
    }

    /// The first and the last number of each gap, oldest first.
    pub(super) fn gaps(&self) -> impl Iterator<Item = (u64, u64)> {
        let pairs = self.seen.iter().zip(self.seen.iter().skip(1));
        pairs.map(|((_, end), (start, _))| (self.number_at(end + 1), self.number_at(start - 1)))
    }

    /// In a cycle, the nearest position that has the number. `None` if the sequence has no such number.
    pub(super) fn position_of(&self, number: u64) -> Option<u64> {
        let Some((first, last)) = self.cycle else { return (number <= NumberRange::NUMBER_MAX).then(|| number + 1) };
        let length = last - first + 1;
        let reached = self.reached();
        let offset = (first..=last).contains(&number).then(|| number - first)?;
        let ahead = (offset + length - reached % length) % length;
        if ahead <= length / 2 { reached.checked_add(ahead) } else { reached.checked_sub(length - ahead) }
    }

    /// `is_own` says that the same run has added this position before, so it is no repetition.
    pub(super) fn order_of(&self, position: u64, is_own: bool) -> Order {
        let is_seen = self.seen.iter().any(|(start, end)| (*start..=*end).contains(&position));
        match self.seen.iter().rfind(|(start, _)| *start < position) {
            _ if is_seen && !is_own => Order::Behind,
            None => Order::Behind,
            Some((_, end)) if *end >= position - 1 => Order::Expected,
            Some((_, end)) => Order::Gap(self.number_at(end + 1), self.number_at(position - 1)),
        }
    }

    /// Records a position. One that is behind changes nothing, so all files of a restarted sequence are held.
    pub(super) fn add(&mut self, position: u64, order: Order) {
        if order != Order::Behind {
            self.add_ranges(&[(position, position)]);
        }
        if order == Order::Expected {
            self.current = self.current.max(position);
        }
    }

    fn add_ranges(&mut self, ranges: &[(u64, u64)]) {
        self.seen.extend(ranges);
        self.seen.sort_unstable();
        self.seen.dedup_by(|later, earlier| {
            let touches = later.0 <= earlier.1.saturating_add(1);
            if touches {
                earlier.1 = earlier.1.max(later.1);
            }
            touches
        });
        let surplus = self.seen.len().saturating_sub(RANGES_MAX);
        if surplus > 0 {
            self.seen[surplus].0 = self.seen[0].0;
            self.seen.drain(..surplus);
        }
    }

    /// Adds what another site has seen. Of two sequences that differ in their positions, the one that was restarted more often stays.
    pub(super) fn merge(&mut self, other: &Self) {
        if (self.generation, self.cycle) == (other.generation, other.cycle) {
            self.add_ranges(&other.seen);
            self.current = self.current.max(other.current);
        } else if other.generation > self.generation {
            self.clone_from(other);
        }
    }

    pub(super) fn is_sound(&self) -> bool {
        let mut pairs = self.seen.iter().zip(self.seen.iter().skip(1));
        self.cycle.is_none_or(|(first, last)| first < last && last <= NumberRange::NUMBER_MAX)
            && self.seen.len() <= RANGES_MAX
            && self.seen.iter().all(|(start, end)| start <= end)
            && pairs.all(|((_, end), (start, _))| end.saturating_add(1) < *start)
            && self.seen.iter().any(|(start, end)| (*start..=*end).contains(&self.current))
    }
}

#[cfg(test)]
mod tests {
    use super::Order::{Behind, Expected, Gap};
    use super::*;

    fn orders(sequence: &mut Sequence, numbers: impl IntoIterator<Item = u64>) -> Vec<Order> {
        let judge = |number| {
            let position = sequence.position_of(number).unwrap();
            let order = sequence.order_of(position, false);
            sequence.add(position, order);
            assert!(sequence.is_sound(), "{sequence:?}");
            order
        };
        numbers.into_iter().map(judge).collect()
    }

    #[test]
    fn a_number_is_in_order_if_it_is_new_and_follows_a_seen_one() {
        for (case, next, cycle, numbers, expected) in [
            ("from zero", 0, None, vec![0, 1, 1], vec![Expected, Expected, Behind]),
            ("a late file", 5, None, vec![5, 7, 8, 6, 6], vec![Expected, Gap(6, 6), Expected, Expected, Behind]),
            ("a mistyped number", 5, None, vec![900, 5, 8], vec![Gap(5, 899), Expected, Gap(6, 7)]),
            ("a restart", 50, None, vec![1, 2, 50], vec![Behind, Behind, Expected]),
            ("around the end", 98, Some((1, 99)), vec![98, 99, 1, 99], vec![Expected, Expected, Expected, Behind]),
            ("a gap at the end", 99, Some((0, 99)), vec![1, 99, 0, 2], vec![Gap(99, 0), Expected, Expected, Expected]),
            ("two numbers", 1, Some((1, 2)), vec![1, 2, 2, 1], vec![Expected, Expected, Behind, Expected]),
        ] {
            assert_eq!(orders(&mut Sequence::expecting(next, cycle, 0), numbers), expected, "{case}");
        }
    }

    #[test]
    fn numbers_repeat_in_each_cycle() {
        let mut sequence = Sequence::expecting(1, Some((1, 9)), 0);
        assert_eq!(orders(&mut sequence, (1..=9).cycle().take(40)), [Expected; 40]);
        assert_eq!((sequence.next_number(), sequence.position_of(10)), (5, None));
    }

    #[test]
    fn the_oldest_of_too_many_gaps_is_closed() {
        let mut sequence = Sequence::expecting(1, None, 0);
        orders(&mut sequence, (1..200).step_by(2));
        assert_eq!(sequence.gaps().count(), RANGES_MAX - 1);
        assert_eq!(orders(&mut sequence, [2, 198]), [Behind, Expected]);
    }

    #[test]
    fn another_cycle_keeps_the_next_number() {
        let with_cycle = |next| Sequence::expecting(next, None, 0).with_cycle(Some((1, 99)));
        assert_eq!([with_cycle(42).next_number(), with_cycle(100).next_number()], [42, 1]);
        assert_eq!(with_cycle(100).with_cycle(Some((1, 999))).next_number(), 100);
    }
}
