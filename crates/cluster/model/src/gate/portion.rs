//! The share of a received file that some contents stand for, whatever their name and form.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::short_digest_of;

/// This number sorts after all cuts.
const END: u64 = u64::MAX;

/// Two numbers for each cut that leads from the whole file to the portion: the way of cutting, and the piece. The pieces of one way are
/// disjoint, and those of two ways may overlap. A signature begins with [`END`], which puts it outside the whole file.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Portion(Vec<u64>);

impl Portion {
    pub(super) const WHOLE: Self = Self(Vec::new());

    pub(super) fn is_whole(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_signature(&self) -> bool {
        self.0.first() == Some(&END)
    }

    /// One piece of the portions for each name. The same names give the same pieces, in any order.
    pub(super) fn cut(portions: &[Self], names: &[&str]) -> Vec<Self> {
        let mut numbered = BTreeSet::new();
        let mut counts = BTreeMap::new();
        let mut pieces = Vec::new();
        for name in names {
            let count = counts.entry(name).or_insert(0_u32);
            let piece = short_digest_of(&format!("{count}/{name}")) >> 1;
            *count += 1;
            numbered.insert(piece);
            pieces.push(piece);
        }

        let way = short_digest_of(&format!("{portions:?} {numbered:?}")) >> 1;
        let whole = Self::around(portions);
        pieces.into_iter().map(|piece| Self([&whole.0[..], &[way, piece]].concat())).collect()
    }

    /// The detached signature that a step makes of these portions.
    pub(super) fn signature_of(signed: &[Self], step: u32) -> Self {
        Self(vec![END, short_digest_of(&format!("{step} {signed:?}")) >> 1])
    }

    /// The smallest portion that contains all of these.
    fn around(portions: &[Self]) -> Self {
        let Some((first, others)) = portions.split_first() else { return Self::WHOLE };
        let shared = |other: &Self| first.0.iter().zip(&other.0).take_while(|(own, theirs)| own == theirs).count();
        let length = others.iter().map(shared).min().unwrap_or(first.0.len());
        Self(first.0[..length - length % 2].to_vec())
    }

    /// The portions of contents that join these. Signatures count only if there is nothing else.
    pub(super) fn joined(portions: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let sorted: BTreeSet<_> = portions.into_iter().collect();
        let mut joined: Vec<Self> = Vec::new();
        for portion in sorted {
            let is_covered =
                |last: &Self| portion.0.starts_with(&last.0) || (portion.is_signature() && !last.is_signature());
            if !joined.last().is_some_and(is_covered) {
                joined.push(portion);
            }
        }
        joined
    }

    /// Whether two of the portions may share a payment.
    pub(super) fn have_overlap<'a>(portions: impl IntoIterator<Item = &'a Self>) -> bool {
        let mut earlier = BTreeSet::new();
        portions.into_iter().filter(|one| !one.is_signature()).any(|portion| {
            let overlaps = portion.overlaps().into_iter().any(|range| earlier.range(range).next().is_some());
            earlier.insert(portion.clone());
            overlaps
        })
    }

    /// All portions that may share a payment with this one, as disjoint ranges. An archive has too many parts to compare each pair.
    pub(super) fn overlaps(&self) -> Vec<Range<Self>> {
        let after = |depth: usize, next: &[u64]| Self([&self.0[..depth], next].concat());
        let mut ranges = Vec::new();
        for depth in (0..self.0.len()).step_by(2).skip(usize::from(self.is_signature())) {
            let way = self.0[depth];
            ranges.push(after(depth, &[])..after(depth, &[way]));
            ranges.push(after(depth, &[way.saturating_add(1)])..after(depth, &[END]));
        }
        ranges.push(self.clone()..after(self.0.len(), &[END]));
        ranges
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn overlap(one: &Portion, other: &Portion) -> bool {
        let times = |own: &Portion, theirs| own.overlaps().iter().filter(|range| range.contains(theirs)).count();
        assert_eq!(times(one, other), times(other, one));
        times(one, other) == 1
    }

    #[test]
    fn only_the_pieces_of_one_cut_are_disjoint() {
        let outer = Portion::cut(&[Portion::WHOLE], &["a", "b", "b"]);
        let inner = Portion::cut(&outer[..1], &["a", "b"]);
        let otherwise = Portion::cut(&[Portion::WHOLE], &["a", "c"]);
        let signature = Portion::signature_of(&[Portion::WHOLE], 1);

        assert_eq!(Portion::cut(&[Portion::WHOLE], &["b", "a", "b"])[1], outer[0]);
        assert!(!overlap(&outer[0], &outer[1]) && !overlap(&outer[1], &outer[2]));
        assert!(!overlap(&inner[0], &inner[1]) && !overlap(&inner[1], &outer[1]));
        assert!(overlap(&inner[1], &outer[0]) && overlap(&inner[1], &Portion::WHOLE) && overlap(&inner[1], &inner[1]));
        assert!(overlap(&otherwise[1], &outer[1]) && overlap(&otherwise[1], &inner[0]));
        assert!(!overlap(&signature, &Portion::WHOLE) && !overlap(&signature, &inner[0]));
        assert!(overlap(&signature, &signature));
    }

    #[test]
    fn joined_contents_stand_for_each_of_their_portions_once() {
        let outer = Portion::cut(&[Portion::WHOLE], &["a", "b"]);
        let signature = Portion::signature_of(&outer, 1);
        let inner = Portion::cut(&outer[..1], &["x"; 3]);

        assert_eq!(Portion::joined([signature.clone(), inner[0].clone(), outer[0].clone()]), outer[..1]);
        assert_eq!(Portion::joined([signature.clone()]), [signature]);
        assert_eq!(Portion::joined([inner.clone(), inner].concat()).len(), 3);
    }
}
