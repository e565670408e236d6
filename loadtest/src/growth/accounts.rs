//! Creates a large number of accounts.

use anyhow::Result;
use flotilla_api::AccountChange;
use flotilla_credentials::{Limits, Passwords};

use super::shares::share_out;
use crate::testbed::{PASSWORD, Testbed};

/// Each account change needs a commit. Concurrent clients let several changes share one.
const CLIENTS: usize = 32;

/// Creates the accounts through all nodes. Their password is hashed only once, because 100,000 hashes would take half an hour.
pub(super) async fn add(testbed: &Testbed, count: u64) -> Result<()> {
    let hash = Passwords::new(Limits::default())?.hash(PASSWORD).await?;
    let clients = (0..CLIENTS).map(|index| testbed.administrator(index));
    share_out("accounts", count, clients, move |client, number| {
        let change = AccountChange { password_hash: Some(hash.clone()), ..AccountChange::default() };
        async move {
            client.put_account(&format!("partner-{number}"), &change, None).await?;
            Ok(())
        }
    })
    .await
}
