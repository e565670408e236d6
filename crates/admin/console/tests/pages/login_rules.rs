//! The pages of an administrator whose password expires, or who needs a second factor.

use flotilla_model::parameter_names::{ADMINISTRATOR_PASSWORD_AGE, REQUIRE_SECOND_FACTOR};
use flotilla_model::{Command, ParameterChange, Release};
use flotilla_rest::server::now_ms;

use crate::forms::Console;
use crate::harness::{Harness, NOW_MS};

const NEW_PASSWORD: [(&str, &str); 2] = [("password", "another password"), ("again", "another password")];

async fn start() -> (Harness, Console) {
    let harness = Harness::start().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let console = Console::of(&harness, "root").await;
    (harness, console)
}

fn set(harness: &Harness, parameter: &str, value: &str, days_ago: u64) {
    let name = parameter.to_owned();
    let value = Some(value.to_owned());
    let now_ms = now_ms() - days_ago * 86_400_000;
    let changed_by = "root".to_owned();
    harness.log.apply(Command::set_parameter(
        ParameterChange { name, node: None, value, expected_version: None },
        changed_by,
        now_ms,
    ));
}

#[actix_web::test]
async fn without_the_required_factor_every_page_leads_to_its_set_up() {
    let (harness, console) = start().await;
    set(&harness, REQUIRE_SECOND_FACTOR, "true", 0);
    assert_eq!(console.open("/console/accounts").await.url().path(), "/console/password");
    let page = console.read("/console/password").await;
    assert!(page.contains("This cluster requires a second factor") && !page.contains("Change password"), "{page}");
    assert_eq!(console.send("/console/password", &NEW_PASSWORD).await.url().path(), "/console/password");
    let enrolment = console.send("/console/second-factor", &[]).await.text().await.unwrap();
    assert!(enrolment.contains("Then log in again"), "{enrolment}");
    harness.stop().await;
}

#[actix_web::test]
async fn pages_warn_before_the_password_expires_and_then_lead_to_its_change() {
    let (harness, console) = start().await;
    set(&harness, ADMINISTRATOR_PASSWORD_AGE, "7776000", 30);
    let page = console.read("/console/administrators/root").await;
    assert!(page.contains("Password expires") && !page.contains("Your password expires on"), "{page}");
    set(&harness, ADMINISTRATOR_PASSWORD_AGE, "3456000", 0);
    assert!(console.read("/console/accounts").await.contains("Your password expires on 20"));
    set(&harness, ADMINISTRATOR_PASSWORD_AGE, "86400", 0);
    assert_eq!(console.open("/console/accounts").await.url().path(), "/console/password");
    assert!(console.read("/console/password").await.contains("Your password has expired"));
    assert_eq!(console.send("/console/password", &NEW_PASSWORD).await.url().path(), "/console/login");
    harness.with_password("root", "another password").cluster().await.unwrap();
    harness.stop().await;
}
