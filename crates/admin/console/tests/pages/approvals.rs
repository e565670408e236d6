//! Four eyes in the console: switching it on, a held form, and the page with the difference.

use flotilla_api::AdministratorChange;
use flotilla_model::AdministratorRole;
use reqwest::StatusCode;

use crate::forms::Console;
use crate::harness::PASSWORD;
use crate::scenes::upgraded;

#[actix_web::test]
async fn a_held_form_says_so_and_a_second_administrator_approves_its_difference() {
    let harness = upgraded().await;
    let (password, role) = (Some(PASSWORD.to_owned()), Some(AdministratorRole::Administrator));
    let change = AdministratorChange { password, role, ..AdministratorChange::default() };
    harness.local().put_administrator("bob", &change).await.unwrap();
    let (root, bob) = (Console::of(&harness, "root").await, Console::of(&harness, "bob").await);
    assert!(root.read("/console/approvals").await.contains("Four eyes is off"));
    root.send("/console/approvals", &[("accounts", "on"), ("lifetime_s", "8h")]).await;
    assert!(root.read("/console/approvals").await.contains("access, accounts"));

    let answer = root.send("/console/accounts", &[("name", "ann"), ("quota_files", "77")]).await;
    assert_eq!(answer.status(), StatusCode::PRECONDITION_REQUIRED);
    let text = answer.text().await.unwrap();
    assert!(text.contains("request 1") && text.contains("will not be shown again"), "{text}");
    assert!(harness.log.state().partners.accounts().is_empty());

    let (own, other) = (root.read("/console/approvals/1").await, bob.read("/console/approvals/1").await);
    assert!(own.contains("value=\"withdraw\"") && !own.contains("value=\"approve\""), "{own}");
    assert!(other.contains("<ins>77</ins>") && other.contains("value=\"approve\""), "{other}");
    assert_eq!(root.send("/console/approvals/1", &[("verdict", "approve")]).await.status(), StatusCode::FORBIDDEN);
    bob.send("/console/approvals/1", &[("verdict", "approve")]).await;
    assert_eq!(harness.log.state().partners.accounts().len(), 1);
    harness.stop().await;
}
