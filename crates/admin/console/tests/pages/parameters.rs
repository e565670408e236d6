//! Exporting and importing parameter values as a file.

use crate::scenes::upgraded;
use crate::user::WebUser;

const RETRIES: &str = "EventQueue.maxRetryCount";

#[actix_web::test]
async fn exported_values_can_be_compared_and_applied_in_one_change() {
    let harness = upgraded().await;
    let client = harness.local();
    client.set_parameter(RETRIES, Some("8"), None).await.unwrap();
    let page = WebUser::of(&harness, "root").await.open("parameters").await;
    let exported = String::from_utf8(page.follow("Export changes").await.download(".toml")).unwrap();
    let line = |value: &str| format!("\"{RETRIES}\" = \"{value}\"");
    assert!(exported.contains(&line("8")), "{exported}");
    let compare = async |value: &str| {
        let file = exported.replace(&line("8"), &line(value));
        page.form("Compare").attach("File", file.as_bytes()).submit().await
    };

    let refused = compare("many").await;
    refused.reads("[role=alert]", "Nothing was changed");
    assert!(!refused.has("main form"), "an invalid file can be applied");

    let compared = compare("9").await;
    compared.reads("[role=status]", "Nothing has been changed yet");
    assert_eq!([compared.part("del").text(), compared.part("ins").text()], ["8", "9"]);
    // The change applies only to the values that were compared: it does not overwrite a concurrent change.
    client.set_parameter(RETRIES, Some("7"), None).await.unwrap();
    compared.form("Change 1 setting").submit().await.reads(".reasons", "Somebody else has changed this");

    let applied = compare("9").await.form("Change 1 setting").submit().await;
    applied.reads("[role=status]", "The settings were changed");
    assert_eq!(client.parameter(RETRIES).await.unwrap().value, "9");
    harness.stop().await;
}
