//! Determines the cluster to which each record belongs. A restored cluster delivers the records from its backup under the original
//! cluster's id, so that readers recognise the ones they already have.

use flotilla_model::{RestorePoint, State, recovery};

/// A cluster and the clusters from which it was restored.
pub struct Lineage<'a> {
    own: &'a str,
    /// Oldest first, each with its name.
    former: Vec<(RestorePoint, String)>,
}

impl<'a> Lineage<'a> {
    pub fn new(own: &'a str, state: &State) -> Self {
        let named = |point: RestorePoint| (point, format!("{:032x}", point.cluster));
        Self { own, former: recovery::restore_points(state).into_iter().map(named).collect() }
    }

    pub(crate) fn own(&self) -> &'a str {
        self.own
    }

    /// The cluster that wrote this position of the feed.
    pub fn of_position(&self, position: u64) -> &str {
        self.owner(|point| position <= point.feed_position)
    }

    /// The first cluster whose backup contains the record.
    pub(crate) fn owner(&self, has_record: impl Fn(&RestorePoint) -> bool) -> &str {
        self.former().find(|(point, _)| has_record(point)).map_or(self.own, |(_, name)| name)
    }

    /// Oldest first.
    pub(crate) fn former(&self) -> impl DoubleEndedIterator<Item = (&RestorePoint, &str)> {
        self.former.iter().map(|(point, name)| (point, name.as_str()))
    }
}
