//! A number of bytes that concurrent requests share.

use tokio::sync::{Semaphore, SemaphorePermit};

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("this node is busy with other large requests")]
pub struct BudgetFull;

pub struct MemoryBudget {
    permits: Semaphore,
    total_bytes: u32,
    /// The first bytes of each reservation do not count, so that a small request never waits and is never refused.
    uncounted_bytes: usize,
}

/// Returns its bytes to the budget when it is dropped.
pub struct MemoryReservation {
    budget: &'static MemoryBudget,
    permit: Option<SemaphorePermit<'static>>,
}

impl MemoryBudget {
    pub(crate) const fn new(total_bytes: u32, uncounted_bytes: usize) -> Self {
        Self { permits: Semaphore::const_new(total_bytes as usize), total_bytes, uncounted_bytes }
    }

    pub fn empty_reservation(&'static self) -> MemoryReservation {
        MemoryReservation { budget: self, permit: None }
    }

    /// Waits for room, in the order of arrival. A size above the budget takes all of it.
    pub async fn reserve(&'static self, bytes: usize) -> MemoryReservation {
        match self.counted(bytes).min(self.total_bytes) {
            0 => self.empty_reservation(),
            // The semaphore is never closed.
            counted => MemoryReservation { budget: self, permit: self.permits.acquire_many(counted).await.ok() },
        }
    }

    /// Like `reserve`, but never waits. This suits memory that is already in use, which would pile up during a wait.
    pub fn try_reserve(&'static self, bytes: usize) -> Result<MemoryReservation, BudgetFull> {
        let mut reservation = self.empty_reservation();
        reservation.grow_to(bytes.min(self.total_bytes as usize + self.uncounted_bytes))?;
        Ok(reservation)
    }

    fn counted(&self, bytes: usize) -> u32 {
        u32::try_from(bytes.saturating_sub(self.uncounted_bytes)).unwrap_or(u32::MAX)
    }
}

impl MemoryReservation {
    /// Never waits, because bodies that each hold a part of the budget would wait for each other.
    pub fn grow_to(&mut self, bytes: usize) -> Result<(), BudgetFull> {
        let held = self.permit.as_ref().map_or(0, SemaphorePermit::num_permits);
        let missing = self.budget.counted(bytes.saturating_sub(held));
        if missing == 0 {
            return Ok(());
        }
        let more = self.budget.permits.try_acquire_many(missing).map_err(|_| BudgetFull)?;
        match &mut self.permit {
            Some(permit) => permit.merge(more),
            None => self.permit = Some(more),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_full_budget_stops_only_large_bodies() {
        static BUDGET: MemoryBudget = MemoryBudget::new(100, 10);
        let whole = BUDGET.reserve(1000).await;
        let mut small = BUDGET.reserve(10).await;
        assert_eq!(small.grow_to(10), Ok(()));
        assert_eq!(small.grow_to(11), Err(BudgetFull));
        drop(whole);
        assert_eq!([50, 110, 111].map(|bytes| small.grow_to(bytes)), [Ok(()), Ok(()), Err(BudgetFull)]);
    }

    #[test]
    fn a_size_above_the_budget_fits_only_alone() {
        static BUDGET: MemoryBudget = MemoryBudget::new(100, 10);
        let other = BUDGET.try_reserve(11).unwrap();
        assert!(BUDGET.try_reserve(1000).is_err());
        drop(other);
        let _whole = BUDGET.try_reserve(1000).unwrap();
        assert_eq!([10, 11].map(|bytes| BUDGET.try_reserve(bytes).is_ok()), [true, false]);
    }
}
