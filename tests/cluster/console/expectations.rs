//! The accessibility and layout of the pages that add and change an expectation.

use anyhow::Result;

use super::at;
use super::automation::look;
use crate::common::Scene;

#[tokio::test]
async fn the_forms_of_an_expectation_are_accessible() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    scene.partner("alice", &[]).await?;
    scene.run("group set banks").await?;
    let browser = at(&scene, 0, "expected-files").await?;
    browser.click(".head .primary").await?;
    browser.find("#owners").await?;
    look(&browser, "expectation-owner").await?;
    browser.click("#owners a[href$=alice]").await?;
    browser.fill("#expectation [name=name]", "payments").await?;
    browser.fill("[name=names]", "*.csv; *.xml").await?;
    browser.fill("[name=by]", "6 am").await?;
    browser.choose("[name=time_zone]", "Europe/Berlin").await?;
    for day in ["mon", "tue", "wed", "thu", "fri", "sat", "sun"] {
        browser.click(&format!("[name=days][value={day}]")).await?;
    }
    browser.click("#expectation .primary").await?;
    for (field, error) in [("names", "several patterns"), ("by", "is not a time"), ("days", "at least one day")] {
        browser.reads(&format!("#error-{field}"), error).await?;
    }
    look(&browser, "expectation-errors").await?;
    browser.fill("[name=names]", "*.csv\n*.xml").await?;
    browser.fill("[name=by]", "06:00").await?;
    browser.click("[name=days][value=fri]").await?;
    browser.click("#expectation .primary").await?;
    browser.reads("#deadlines li:nth-child(3)", "06:00 CE").await?;
    look(&browser, "expectation-review").await?;
    browser.click("#review .primary").await?;
    browser.reads("tbody", "*.csv or *.xml must arrive by 06:00 fri (Europe/Berlin)").await?;
    browser.looks(true, "dark").await?;
    look(&browser, "expectations").await?;

    browser.click("tbody a").await?;
    browser.click("[name=paused]").await?;
    look(&browser, "expectation-narrow").await?;
    browser.click("#expectation .primary").await?;
    browser.reads("#review", "is paused").await?;
    look(&browser, "expectation-review-narrow").await?;
    browser.close().await
}
