//! The revoked serial numbers, one per line. A node needs them when it starts without its cluster.

use super::{Store, StoreError};
use crate::revocation::{RevokedSerials, SerialNumber};

const FILE: &str = "revoked";

impl Store {
    /// Writes the serial numbers if they have changed.
    pub fn save_revoked(&self, revoked: &RevokedSerials) -> Result<(), StoreError> {
        let _turn = self.turn();
        if self.load_revoked()? == *revoked {
            return Ok(());
        }
        let lines: String = revoked.iter().map(|serial| format!("{serial}\n")).collect();
        self.write_public(FILE, &lines)
    }

    /// Reads the serial numbers. The set is empty if nothing was ever revoked.
    pub fn load_revoked(&self) -> Result<RevokedSerials, StoreError> {
        let text = self.read_text(FILE)?;
        let lines = text.iter().flat_map(|text| text.lines());
        Ok(lines.map(|line| SerialNumber::from(line.to_owned())).collect())
    }
}
