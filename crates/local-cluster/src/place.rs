//! The role and the zone of a node.

use serde::{Deserialize, Serialize};

/// The role with which a node joins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    #[default]
    Full,
    Witness,
    Reserve,
}

/// The role and the zone with which a node is created. The default is a full node without a zone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Place {
    pub role: Role,
    pub zone: Option<String>,
}

impl Place {
    /// The zones of [`Self::two_zones_and_a_witness`].
    pub const ZONES: [&str; 2] = ["east", "west"];

    /// A full node in this zone.
    pub fn in_zone(zone: &str) -> Self {
        Self { role: Role::Full, zone: Some(zone.to_owned()) }
    }

    /// A node without a zone.
    pub fn of_role(role: Role) -> Self {
        Self { role, zone: None }
    }

    /// Nodes 1 and 2 in `east`, nodes 3 and 4 in `west`, and node 5 as a witness without a zone.
    pub fn two_zones_and_a_witness() -> Vec<Self> {
        let full = Self::ZONES.into_iter().flat_map(|zone| [Self::in_zone(zone), Self::in_zone(zone)]);
        full.chain([Self::of_role(Role::Witness)]).collect()
    }

    pub fn is_full(&self) -> bool {
        self.role == Role::Full
    }

    /// The options of `init` or `join`. A default place has none, so that earlier releases can be set up too.
    pub(crate) fn options(&self) -> Vec<&str> {
        let mut options = match self.role {
            Role::Full => Vec::new(),
            Role::Witness => vec!["--role", "witness"],
            Role::Reserve => vec!["--reserve"],
        };
        options.extend(self.zone.iter().flat_map(|zone| ["--zone", zone.as_str()]));
        options
    }
}
