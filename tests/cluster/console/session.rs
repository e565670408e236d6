//! The end of a session: the warning, and the form that comes back after the next login.

use anyhow::{Result, ensure};
use serde_json::json;

use super::{at, log_in};
use crate::browser::Browser;
use crate::common::{ADAS_PASSWORD, Scene};

/// Fills in the form for a mail server, and ends the session behind the page's back.
async fn lose_session(browser: &Browser) -> Result<()> {
    for (field, text) in [("name", "relay"), ("from", "files@bank.example"), ("password", "a secret password")] {
        browser.fill(&format!("main [name={field}]"), text).await?;
    }
    browser.run("fetch('/console/logout', {method: 'POST', body: new URLSearchParams(new FormData(document.querySelector('.who form')))})").await?;
    browser.arrives_at("/console/login").await?;
    browser.reads("[role=status]", "Your session has ended").await?;
    let stored = browser.run("return JSON.stringify(sessionStorage)").await?.to_string();
    ensure!(stored.contains("files@bank.example") && !stored.contains("a secret password"), "{stored}");
    Ok(())
}

#[tokio::test]
async fn a_form_outlasts_its_session_but_only_for_the_same_administrator() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    let add = ["admin", "add", "bob", "--role", "administrator", "--password-stdin"];
    scene.cluster.command_with_input(0, &add, &format!("{ADAS_PASSWORD}\n")).await?;
    let browser = at(&scene, 0, "services/mail").await?;
    // The page warns two minutes before the end. It asks the node at that time, which this test does not wait for.
    scene.run("param set Access.sessionIdleTimeout 100").await?;
    // An answer that breaks off must cause no script error.
    let with_broken_answer = "const real = fetch; fetch = async () => new Response('{'); \
                              const checked = checkSession(); fetch = real; return checked";
    browser.run(with_broken_answer).await?;
    browser.run("return checkSession()").await?;
    browser.reads("#session-ends", "Your session ends at").await?;
    browser.picture("session-ends").await?;
    assert_eq!(browser.barriers().await?, [""; 0]);
    scene.run("param set Access.sessionIdleTimeout 900").await?;

    let typed =
        "return ['name', 'from', 'password'].map((name) => document.querySelector(`main [name=${name}]`).value)";
    lose_session(&browser).await?;
    log_in(&browser, ADAS_PASSWORD).await?;
    browser.reads("#kept-forms", "was not kept").await?;
    assert_eq!(browser.run(typed).await?, json!(["relay", "files@bank.example", ""]));
    browser.picture("form-restored").await?;

    lose_session(&browser).await?;
    browser.fill("[name=name]", "bob").await?;
    browser.fill("[name=password]", ADAS_PASSWORD).await?;
    browser.click("main button").await?;
    browser.reads(".who", "bob").await?;
    assert_eq!(browser.run(typed).await?, json!(["", "", ""]));
    ensure!(!browser.run("return JSON.stringify(sessionStorage)").await?.to_string().contains("bank.example"));
    browser.close().await
}
