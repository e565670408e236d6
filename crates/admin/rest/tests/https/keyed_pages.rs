//! Lists that continue from a key skip no row when an earlier one is removed between two pages.

use flotilla_api::{
    AccessQuery, DeadlinesQuery, ExpectationOwnerQuery, ExpectationSettings, ExpectationsQuery, ExpiryQuery,
    GuardSeriesChange, GuardSeriesQuery, GuardsQuery, from_ms,
};
use flotilla_client::Client;
use flotilla_clock::now_ms;
use flotilla_model::Release;
use serde_json::json;

use crate::harness::{Harness, NOW_MS, code};
use crate::partner_settings::document;

const DAY_MS: u64 = 86_400_000;
const ACCOUNTS: [&str; 3] = ["ann", "bob", "cid"];

/// The accounts expire at the same time, tomorrow.
async fn three_accounts() -> (Harness, Client) {
    let harness = Harness::start().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let client = harness.local();
    let settings = json!({"password": "Correct horse 17", "expires_at": from_ms(now_ms() + DAY_MS)});
    for name in ACCOUNTS {
        client.put_account(name, &document(settings.clone()), None).await.unwrap();
    }
    (harness, client)
}

#[actix_web::test]
async fn reviews_continue_after_a_removed_account() {
    let (harness, client) = three_accounts().await;
    let access = AccessQuery { only: Some("partners".to_owned()), limit: Some(1), ..Default::default() };
    let access = AccessQuery { after: client.login_reviews(&access).await.unwrap().next_after, ..access };
    let expiry = ExpiryQuery { kind: Some("account".to_owned()), limit: Some(1), ..Default::default() };
    let expiry = ExpiryQuery { after: client.expiries(&expiry).await.unwrap().next_after, ..expiry };
    assert!(access.after.is_some() && expiry.after.is_some());

    client.delete_account("ann").await.unwrap();
    assert_eq!(client.expiries(&expiry).await.unwrap().items[0].name, "bob");
    let second = client.login_reviews(&access).await.unwrap();
    assert_eq!((second.items[0].name.as_str(), second.next_cursor), ("bob", None));
    let last = client.login_reviews(&AccessQuery { after: second.next_after, ..access.clone() }).await.unwrap();
    assert_eq!((last.items[0].name.as_str(), last.next_after), ("cid", None));

    let both = AccessQuery { cursor: Some(1), ..access };
    assert_eq!(code(client.login_reviews(&both).await), "invalid-value");
    let of_another_list = AccessQuery { after: expiry.after, ..Default::default() };
    assert_eq!(code(client.login_reviews(&of_another_list).await), "invalid-value");
    harness.stop().await;
}

#[actix_web::test]
async fn expectations_and_deadlines_continue_after_a_removed_expectation() {
    let (harness, client) = three_accounts().await;
    let owner = ExpectationOwnerQuery { account: Some("ann".to_owned()), group: None };
    let settings = ExpectationSettings { by: Some("06:00".to_owned()), ..ExpectationSettings::default() };
    for name in ["orders", "payments", "returns"] {
        client.put_expectation(&owner, name, &settings, None).await.unwrap();
    }
    let expected = ExpectationsQuery { limit: Some(1), ..Default::default() };
    let expected = ExpectationsQuery { after: client.expectations(&expected).await.unwrap().next_after, ..expected };
    let due = DeadlinesQuery { limit: Some(1), ..Default::default() };
    let due = DeadlinesQuery { after: client.deadlines(&due).await.unwrap().next_after, ..due };
    assert_eq!(client.expectations(&expected).await.unwrap().items[0].name, "payments");
    assert_eq!(client.deadlines(&due).await.unwrap().items[0].name, "payments");

    client.delete_expectation(&owner, "orders").await.unwrap();
    assert_eq!(client.expectations(&expected).await.unwrap().items[0].name, "payments");
    assert_eq!(client.deadlines(&due).await.unwrap().items[0].name, "payments");
    harness.stop().await;
}

#[actix_web::test]
async fn guards_continue_after_a_removed_memory_or_an_added_series() {
    let (harness, client) = three_accounts().await;
    let create = async |account: &str, series: &str| {
        let change = GuardSeriesChange {
            account: Some(account.to_owned()),
            series: series.to_owned(),
            next_number: Some(1),
            creates: true,
            ..Default::default()
        };
        client.set_guard_series(&change).await.unwrap();
    };
    for account in ACCOUNTS {
        create(account, "payments").await;
    }
    create("bob", "returns").await;
    let memories = GuardsQuery { limit: Some(1), ..Default::default() };
    let memories = GuardsQuery { after: client.guard_memories(&memories).await.unwrap().next_after, ..memories };
    let series = GuardSeriesQuery { account: Some("bob".to_owned()), limit: Some(1), ..Default::default() };
    let series = GuardSeriesQuery { after: client.guard_series(&series).await.unwrap().next_after, ..series };
    assert!(memories.after.is_some());

    client.delete_account("ann").await.unwrap();
    create("bob", "orders").await;
    assert_eq!(client.guard_memories(&memories).await.unwrap().items[0].account.as_deref(), Some("bob"));
    assert_eq!(client.guard_series(&series).await.unwrap().items[0].series, "returns");
    harness.stop().await;
}
