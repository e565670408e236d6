//! Tests that send mail to aiosmtpd.

#![allow(clippy::unwrap_used)]

mod oauth;

use flotilla_test_servers::smtp;

use flotilla_config::MailSettings;
use flotilla_mail::{Mailer, check_address, check_mail};
use rustls::pki_types::{CertificateDer, pem::PemObject};
use smtp::{PASSWORD, SmtpServer, USER};

const TO: &str = "ops@example.org";

fn settings() -> MailSettings {
    MailSettings { from: "Flotilla <flotilla@example.org>".into(), user: Some(USER.into()), ..Default::default() }
}

fn mailer(urls: &[&str], password: &str, authority_pem: &str) -> Mailer {
    let urls: Vec<_> = urls.iter().map(|url| url.to_string()).collect();
    Mailer::new(&urls, settings(), password.to_owned().into(), authority_pem, tls(authority_pem)).unwrap()
}

fn tls(authority_pem: &str) -> rustls::ClientConfig {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(authority_pem.as_bytes()).flatten());
    rustls::ClientConfig::builder_with_provider(flotilla_http_client::ring_provider().into())
        .with_safe_default_protocol_versions()
        .expect("ring has both versions")
        .with_root_certificates(roots)
        .with_no_client_auth()
}

#[tokio::test]
async fn mail_arrives_over_tls_and_text_cannot_inject_headers() {
    let server = SmtpServer::start().await.unwrap();
    for url in [server.starttls_url.clone(), server.smtps_url.clone()] {
        // The first server offers no TLS, so the second one is used.
        let mailer = mailer(&[&server.plain_url, &url], PASSWORD, &server.authority_pem);
        let sending = async move {
            mailer.test(&url).await?;
            mailer.send(TO, "Größe\r\nBcc: other@example.org", "first\r.\rlast", "1\r\nBcc: x").await
        };
        tokio::spawn(sending).await.unwrap().unwrap();
    }
    assert_eq!(server.mails().len(), 2);
    for mail in server.mails() {
        assert!(mail.is_ascii() && !mail.contains("\nBcc") && mail.contains("first\r\n.\r\nlast"), "{mail}");
    }
}

#[tokio::test]
async fn failures_are_classified_and_deliver_nothing() {
    let server = SmtpServer::start().await.unwrap();
    let url = &server.starttls_url;
    let authority = server.authority_pem.as_str();
    let cases = [
        (url, PASSWORD, authority, "busy@example.org", true, "451"),
        (url, PASSWORD, authority, "nobody@example.org", false, "550"),
        (url, "hunter2", authority, TO, false, "login"),
        (url, PASSWORD, "", TO, true, "certificate"),
        (&server.smtps_url, PASSWORD, "", TO, true, "certificate"),
        (&server.plain_url, PASSWORD, authority, TO, true, "does not offer STARTTLS"),
    ];
    for (url, password, authority, to, retryable, text) in cases {
        let error = mailer(&[url], password, authority).send(to, "a", "b", "1").await.unwrap_err();
        assert!(error.is_retryable() == retryable && error.to_string().contains(text), "{error}");
        assert!(!format!("{error:?}").contains(password));
    }
    assert!(server.mails().is_empty());
}

#[tokio::test]
async fn an_unacknowledged_mail_is_resent_with_the_same_message_id() {
    let server = SmtpServer::start().await.unwrap();
    let settings = MailSettings { user: None, without_tls: true, timeout: "3s".parse().ok(), ..settings() };
    let mailer =
        Mailer::new(std::slice::from_ref(&server.plain_url), settings, Default::default(), "", tls("")).unwrap();
    let send = async |id| assert!(mailer.send("silent@example.org", "a", "b", id).await.unwrap_err().is_retryable());
    tokio::join!(send("1"), send("1"), send("2"));
    let mails = server.mails();
    let ids = mails.iter().flat_map(|mail| mail.lines()).filter(|line| line.starts_with("Message-ID"));
    assert_eq!((mails.len(), std::collections::HashSet::<_>::from_iter(ids).len()), (3, 2));
}

#[tokio::test]
async fn a_file_name_is_no_encoded_word_in_the_subject() {
    let server = SmtpServer::start().await.unwrap();
    let settings = MailSettings { user: None, without_tls: true, ..settings() };
    let mailer =
        Mailer::new(std::slice::from_ref(&server.plain_url), settings, Default::default(), "", tls("")).unwrap();
    mailer.send("ops@example.org", "file =?utf-8?q?=0D=0Ax?= arrived", "b", "1").await.unwrap();
    let mails = server.mails();
    assert!(matches!(&mails[..], [mail] if !mail.contains("=?utf-8?q?=0D")), "{mails:?}");
}

#[test]
fn settings_are_checked() {
    for url in ["smtp://a:hunter2@host", "smtp://host/a", "smtp://", "http://host"] {
        assert!(!check_mail(&[url.into()], &settings()).unwrap_err().1.contains("hunter2"));
    }
    assert_eq!(
        check_mail(&["smtp://host".into()], &MailSettings { without_tls: true, ..settings() }).unwrap_err().0,
        "user"
    );
    for address in ["", "ops", "a@example.org, b@example.org", "a@example.org\r\n"] {
        check_address(address).unwrap_err();
    }
}
