//! Finds, kills and restarts all nodes of a zone.

use anyhow::{Result, ensure};

use crate::cluster::LocalCluster;

impl LocalCluster {
    /// The indexes of the nodes that were created in this zone. Fails if there are none.
    pub fn nodes_in(&self, zone: &str) -> Result<Vec<usize>> {
        let is_in_zone = |index: &usize| self.nodes[*index].place.zone.as_deref() == Some(zone);
        let indexes: Vec<usize> = (0..self.nodes.len()).filter(is_in_zone).collect();
        ensure!(!indexes.is_empty(), "no node was created in the zone {zone}");
        Ok(indexes)
    }

    /// Kills all nodes of a zone at the same moment, as a power cut would.
    pub fn kill_zone(&mut self, zone: &str) -> Result<()> {
        let indexes = self.nodes_in(zone)?;
        // Killing waits for the process to end. Without the freeze, the next node could react to the loss of the first.
        indexes.iter().try_for_each(|index| self.nodes[*index].pause())?;
        indexes.iter().try_for_each(|index| self.nodes[*index].kill())
    }

    /// Starts all nodes of a zone, and waits until they are ready.
    pub async fn start_zone(&mut self, zone: &str) -> Result<()> {
        let indexes = self.nodes_in(zone)?;
        indexes.iter().try_for_each(|index| self.start_node(*index))?;
        for index in indexes {
            self.wait_ready(index).await?;
        }
        Ok(())
    }
}
