//! The publishers and the queue of one measurement.

use anyhow::Result;

use super::driver::{Driver, DriverResult, Pace};
use super::{DRAIN_DEADLINE, KIND, Queue};
use crate::arguments::StreamArguments;
use crate::publisher::EventLines;
use crate::testbed::Testbed;

pub(crate) struct EventLoad<'a> {
    pub(super) queue: Queue<'a>,
    pub(super) driver: Driver,
    pub(super) arguments: &'a StreamArguments,
}

impl<'a> EventLoad<'a> {
    pub(crate) async fn of(testbed: &'a Testbed, arguments: &'a StreamArguments) -> Result<Self> {
        Ok(Self { queue: Queue::of(testbed)?, driver: Driver::new(testbed, arguments).await?, arguments })
    }

    /// Publishes events while the workers process them, and waits until all are completed.
    pub(super) async fn publish_and_complete(&self, pace: Pace) -> Result<DriverResult> {
        let lines = EventLines::new(KIND, self.arguments.data_bytes as usize, None);
        let before = self.queue.statistics().await?;
        let driven = self.driver.run(&lines, pace).await?;
        self.queue.wait_completed(before.completed_total + driven.acknowledged, DRAIN_DEADLINE).await?;
        Ok(driven)
    }
}
