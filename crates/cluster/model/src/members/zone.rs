//! Zones: the places, usually data centres, whose members can all be lost at the same time.
//!
//! The zone rules for votes and copies apply only while the cluster [spans zones](crate::Members::spans_zones). A witness needs no zone; without
//! one it counts as a place of its own.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, de};

use super::Members;
use super::member::Member;
use crate::contents;
use crate::ids::NodeId;
use crate::state::State;

/// The name of a zone: 1 to 32 lower-case ASCII letters, digits or `-`, with no `-` at either end.
///
/// Upper case is rejected, because `DC1` and `dc1` would be two zones, and both copies of a file could end up in one building.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct ZoneName(Arc<str>);

/// The text is not a [`ZoneName`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the name of a zone has 1 to {} lower-case letters, digits or '-', and no '-' at either end; for example 'frankfurt-1'",
    ZoneName::MAX_LENGTH
)]
pub struct ZoneNameError;

impl ZoneName {
    /// The maximum length in bytes.
    pub const MAX_LENGTH: usize = 32;

    /// Validates `text` as the name of a zone.
    pub fn parse(text: &str) -> Result<Self, ZoneNameError> {
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        let is_valid = (1..=Self::MAX_LENGTH).contains(&text.len())
            && text.bytes().all(is_allowed)
            && !text.starts_with('-')
            && !text.ends_with('-');
        if is_valid { Ok(Self(text.into())) } else { Err(ZoneNameError) }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for ZoneName {
    type Err = ZoneNameError;

    fn from_str(text: &str) -> Result<Self, ZoneNameError> {
        Self::parse(text)
    }
}

impl fmt::Display for ZoneName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, formatter)
    }
}

impl fmt::Debug for ZoneName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, formatter)
    }
}

impl<'de> Deserialize<'de> for ZoneName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse(&String::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

impl Members {
    pub fn zone_of(&self, node: NodeId) -> Option<&ZoneName> {
        self.rows.get(&node)?.zone.as_ref()
    }

    /// Whether any member has a zone.
    pub fn has_zones(&self) -> bool {
        self.rows.values().any(|member| member.zone.is_some())
    }

    /// The zones of the full members that are not leaving, whether or not they are running.
    pub fn data_zones(&self) -> BTreeSet<&ZoneName> {
        self.staying_full_members().filter_map(|member| member.zone.as_ref()).collect()
    }

    /// The full members that are not leaving and have no zone. A single one switches the zone rules off.
    pub fn members_without_zone(&self) -> impl Iterator<Item = &Member> {
        self.staying_full_members().filter(|member| member.zone.is_none())
    }

    /// Whether the zone rules apply: every full member that is not leaving has a zone, and these members are in at least two zones.
    pub fn spans_zones(&self) -> bool {
        // This runs for every upload, so it does not allocate.
        let mut zones = self.staying_full_members().map(|member| member.zone.as_ref());
        let Some(Some(first)) = zones.next() else { return false };
        zones.try_fold(false, |differs, zone| Some(zone? != first || differs)).unwrap_or(false)
    }

    fn staying_full_members(&self) -> impl Iterator<Item = &Member> {
        self.rows.values().filter(|member| member.is_full() && member.leaving.is_none())
    }

    /// The number of zones that these nodes are in. Former members and members that are leaving do not count.
    pub fn zones_among(&self, nodes: &[NodeId]) -> usize {
        let staying = nodes.iter().filter(|node| self.keeps_contents(**node));
        staying.filter_map(|node| self.zone_of(*node)).collect::<std::collections::BTreeSet<_>>().len()
    }
}

/// The zones with a full member that is running, according to the log, and not leaving.
pub fn running_zones(state: &State) -> BTreeSet<&ZoneName> {
    contents::zones_of_keepers(state, Member::is_up)
}
