//! XOAUTH2 logins to aiosmtpd, with tokens from a mock provider.

use flotilla_config::MailSettings;
use flotilla_mail::{Mailer, check_mail, check_mail_secret};
use flotilla_test_servers::smtp::{CLIENT_SECRET, PASSWORD, REFRESH_TOKEN, SmtpServer};

use crate::{TO, settings, tls};

fn oauth(token_url: &str, client_id: &str) -> MailSettings {
    MailSettings { oauth_token_url: Some(token_url.into()), oauth_client_id: Some(client_id.into()), ..settings() }
}

fn mailer(server: &SmtpServer, settings: MailSettings, secret: &str) -> Mailer {
    let urls = std::slice::from_ref(&server.starttls_url);
    let pem = &server.authority_pem;
    Mailer::new(urls, settings, secret.to_owned().into(), pem, tls(pem)).unwrap()
}

fn with_refresh_token(token: &str) -> String {
    format!(r#"{{"type": "authorized_user", "client_secret": "{CLIENT_SECRET}", "refresh_token": "{token}"}}"#)
}

#[tokio::test]
async fn a_token_is_cached_until_it_expires_or_is_refused() {
    let server = SmtpServer::start().await.unwrap();
    let send = async |mailer: &Mailer| mailer.send(TO, "a", "b", "1").await.unwrap();
    let lasting = mailer(&server, oauth(&server.token_url, "app"), CLIENT_SECRET);
    tokio::join!(send(&lasting), send(&lasting), send(&lasting));
    assert!(lasting.test(&server.smtps_url).await.unwrap().contains("by OAuth"));
    assert_eq!((server.mails().len(), server.tokens_issued()), (3, 1));

    server.revoke_tokens().unwrap();
    send(&lasting).await;
    assert_eq!((server.mails().len(), server.tokens_issued()), (4, 2));

    let brief = mailer(&server, oauth(&server.token_url, "brief"), &with_refresh_token(REFRESH_TOKEN));
    tokio::join!(send(&brief), send(&brief));
    assert_eq!((server.mails().len(), server.tokens_issued()), (6, 4));
}

#[tokio::test]
async fn login_errors_suggest_a_remedy_and_leak_no_secret() {
    let server = SmtpServer::start().await.unwrap();
    let app = || oauth(&server.token_url, "app");
    let not_https = server.plain_url.replace("smtp:", "https:");
    let revoked = with_refresh_token("revoked-one");
    for (settings, secret, retryable, words) in [
        (app(), "hunter2", false, ["invalid_client", "not its id"]),
        (app(), revoked.as_str(), false, ["invalid_grant", "refresh token has expired"]),
        (MailSettings { oauth_scope: Some("x".into()), ..app() }, CLIENT_SECRET, false, ["400", "check oauth_scope"]),
        (MailSettings { user: Some("other".into()), ..app() }, CLIENT_SECRET, false, ["5.7.3", "SMTP.SendAsApp"]),
        (oauth(&server.token_url, "down"), CLIENT_SECRET, true, ["503", "OAuth token"]),
        (oauth(&not_https, "app"), CLIENT_SECRET, true, ["OAuth token", "check oauth_token_url"]),
        (
            MailSettings { user: Some("modern".into()), ..settings() },
            PASSWORD,
            false,
            ["5.7.139", "set oauth_token_url"],
        ),
    ] {
        let error = mailer(&server, settings, secret).send(TO, "a", "b", "1").await.unwrap_err();
        let text = error.to_string();
        assert!(error.is_retryable() == retryable && words.iter().all(|word| text.contains(word)), "{text}");
        assert!(!text.contains(secret) && !text.contains('\n'), "{text}");
    }
    assert_eq!((server.mails().len(), server.tokens_issued()), (0, 1));
}

#[test]
fn incomplete_settings_are_refused() {
    let good = || oauth("https://login.example.org/token", "app");
    for (settings, field) in [
        (oauth("http://login.example.org/token", "app"), "oauth_token_url"),
        (oauth("https://a:b@login.example.org/token", "app"), "oauth_token_url"),
        (MailSettings { oauth_token_url: None, ..good() }, "oauth_token_url"),
        (MailSettings { oauth_client_id: None, ..good() }, "oauth_client_id"),
        (MailSettings { user: None, ..good() }, "user"),
        (MailSettings { without_tls: true, ..good() }, "user"),
    ] {
        assert_eq!(check_mail(&["smtp://host".into()], &settings).unwrap_err().0, field);
    }
    for secret in ["", "{hunter2", r#"{"client_secret": "hunter2"}"#] {
        assert!(!check_mail_secret(&good(), secret).unwrap_err().to_string().contains("hunter2"));
        check_mail_secret(&settings(), secret).unwrap();
    }
}
