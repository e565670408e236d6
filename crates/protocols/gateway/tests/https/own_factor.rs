//! The second factor that a partner switches on, and its recovery codes.

use flotilla_clock::now_ms;
use flotilla_model::{Command, Protocol, PutAccount, Release, StoredSetting};
use reqwest::Response;
use totp_rs::Totp;

use crate::log::name;
use crate::page::{Visit, cookie_of, log_in, visit};
use crate::refused_logins::status;
use crate::rig::{PASSWORD, Rig, header, rig};

const PAGE: &str = "/web/second-factor";

fn between<'a>(text: &'a str, start: &str, end: char) -> Vec<&'a str> {
    text.split(start).skip(1).filter_map(|rest| rest.split(end).next()).collect()
}

async fn log_in_with(rig: &Rig, code: &str) -> Response {
    let page = log_in(rig, "ann", PASSWORD).await.text().await.unwrap();
    let half = between(&page, "name=\"half\" value=\"", '"')[0];
    let stranger = Visit { cookie: String::new(), csrf: String::new() };
    stranger.form(rig, "/web/login/code", &[("half", half), ("code", code)]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partner_switches_a_second_factor_on_recovers_and_switches_it_off() {
    let rig = rig().await;
    rig.log.apply(rig.log.state().use_formats(Release::newest(), "", 1));
    let [mut own, other] = [visit(&rig).await, visit(&rig).await];
    let page = own.page(&rig, PAGE).await;
    let secret = between(&page, "name=\"secret\" value=\"", '"')[0];
    let uri =
        format!("otpauth{}", between(&page, "href=\"otpauth", '"')[0].replace("&#38;", "&").replace("&amp;", "&"));
    let code = Totp::from_url(&uri).unwrap().generate(now_ms() / 1000).to_string();
    let change = async |visit: &Visit, deed: &str, password: &str, code: &str| {
        visit.form(&rig, PAGE, &[("deed", deed), ("secret", secret), ("password", password), ("code", code)]).await
    };
    for (password, code) in [("wrong", code.as_str()), (PASSWORD, "x")] {
        let refused = change(&own, "on", password, code).await;
        assert_eq!(refused.status(), 401);
        assert!(refused.text().await.unwrap().contains(secret), "the app need not scan again");
    }
    assert_eq!(status(&rig, "ann", PASSWORD).await, 200);

    let switched = change(&own, "on", PASSWORD, &code).await;
    own.cookie = cookie_of(&switched);
    let page = switched.text().await.unwrap();
    let codes = between(&page, "<li><code>", '<');
    assert_eq!((codes.len(), status(&rig, "ann", PASSWORD).await), (10, 403));
    assert_eq!(other.get(&rig, PAGE).send().await.unwrap().status(), 303, "a session without a code has ended");
    assert_eq!(log_in_with(&rig, &codes[0].to_uppercase()).await.status(), 303);
    assert_eq!(log_in_with(&rig, codes[0]).await.status(), 401);
    assert!(own.page(&rig, PAGE).await.contains("9 unused recovery codes"));

    let require = |protocols| {
        let settings = vec![StoredSetting::CodeProtocols(protocols)];
        rig.log.apply(Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(name("ann"), 1) })));
    };
    require(vec![Protocol::Sftp]);
    assert_eq!(change(&own, "off", PASSWORD, codes[1]).await.status(), 400);
    require(Vec::new());
    let page = change(&own, "codes", PASSWORD, codes[1]).await.text().await.unwrap();
    assert_eq!(change(&own, "off", PASSWORD, codes[2]).await.status(), 401, "new codes replace the old ones");
    let off = change(&own, "off", PASSWORD, between(&page, "<li><code>", '<')[0]).await;
    assert_eq!(header(&off, "location"), "/web/login?notice=factor-off");
    assert_eq!(rig.log.state().partners.sessions().len(), 0, "the removal ends every session");
    assert_eq!(status(&rig, "ann", PASSWORD).await, 200);
    let state = rig.log.state();
    let operations = state.audit.values().filter_map(|row| row.operation.strip_prefix("partner-factor."));
    assert!(operations.eq(["switch-on", "recover", "recover", "renew-codes", "recover", "remove"]));
}
