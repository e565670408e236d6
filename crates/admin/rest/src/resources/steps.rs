//! Reads steps from requests, and describes them without their secrets. Only the parts that need the admin server are here.

use flotilla_api::{LogStep, StepChange, StepView, WebhookStep};
use flotilla_model::{ActionKind, Sealed, State, Step};
use flotilla_pki::ReceiverAuthorities;
use flotilla_routes::{Checker, NotifyStep, WEBHOOK_KEY_CONTEXT, check_references, check_release, references, step_of};
use flotilla_settings::{SettingError, without_defaults};

use crate::error::ApiError;
use crate::server::GuardedSecretHandle;

const KEY_BYTES_MAX: usize = 1024;
/// Enough for a few CAs. They are stored with every queued event, so a whole CA bundle is too large.
const CA_PEM_BYTES_MAX: usize = 16 * 1024;

/// Parses all steps of a route. `former` holds its current steps, whose keys may be kept.
pub(super) fn read_all(
    changes: Vec<StepChange>,
    former: &[Step],
    secrets: &GuardedSecretHandle,
) -> Result<Vec<Step>, ApiError> {
    changes.into_iter().enumerate().map(|(position, step)| read(step, position, former, secrets)).collect()
}

/// `position` is used in error messages.
pub(super) fn read(
    change: StepChange,
    position: usize,
    former: &[Step],
    secrets: &GuardedSecretHandle,
) -> Result<Step, ApiError> {
    let invalid = |error| at_step(position, error);
    if let StepChange::Notify(mail) = &change {
        check_addresses(&mail.to).map_err(invalid)?;
    }
    if let StepChange::Share(share) = &change {
        if share.to.iter().any(|to| to == flotilla_routes::THE_OPERATORS) {
            return Err(invalid(SettingError::new("to", "a link cannot go to {operators}: name each address")));
        }
        check_addresses(&share.to).map_err(invalid)?;
        let language = super::links::language_tag(share.language.as_deref());
        language.map_err(|error| error.at(format!("steps[{position}].language")))?;
    }
    let mut step = step_of(&change).map_err(invalid)?;
    if let (Step::Webhook(stored), StepChange::Webhook(given)) = (&mut step, &change) {
        stored.key = read_key(given, position, former, secrets)?;
        let authorities = given.ca_pem.as_ref().map(|pem| read_authorities(pem, &given.url));
        stored.authorities_pem = authorities.transpose().map_err(invalid)?;
    }
    Ok(step)
}

fn read_key(
    given: &WebhookStep,
    position: usize,
    former: &[Step],
    secrets: &GuardedSecretHandle,
) -> Result<Option<Sealed>, ApiError> {
    let invalid = |field: &str, message: &str| at_step(position, SettingError::new(field, message));
    match given.key.as_ref().map(|key| key.as_str()) {
        Some(key) if key.is_empty() || key.len() > KEY_BYTES_MAX => {
            Err(invalid("key", &format!("a key must have 1 to {KEY_BYTES_MAX} bytes")))
        }
        Some(key) => seal(key, secrets).map(Some),
        None if given.keep_key => key_of(former, &given.url).map(Some).ok_or_else(|| {
            invalid("keep_key", "the route has no webhook with this URL and a key").remedy("send the key")
        }),
        None => Ok(None),
    }
}

/// Each recipient is one address, the operators, or one of the partner's values.
pub(super) fn check_addresses(to: &[String]) -> Result<(), SettingError> {
    let mail = StepChange::Notify(NotifyStep { to: to.to_vec(), ..Default::default() });
    let StepChange::Notify(example) = flotilla_routes::with_example_values(&mail)? else { return Ok(()) };
    example.to.iter().filter(|to| *to != flotilla_routes::THE_OPERATORS).try_for_each(|address| {
        let advice = || Checker::default().text("to", flotilla_routes::Syntax::MailAddress, address);
        flotilla_mail::check_address(address)
            .map_err(|message| advice().unwrap_or_else(|| SettingError::new("to", message)))
    })
}

pub fn at_step(position: usize, error: SettingError) -> ApiError {
    SettingError { field: format!("steps[{position}].{}", error.field), ..error }.into()
}

/// The errors in a step's patterns, paths and placeholders, except for values that a step of its kind in `former` has too.
pub(crate) fn text_errors(checker: Checker<'_>, step: &Step, former: &[Step]) -> Vec<SettingError> {
    let settings = |step: &Step| without_defaults(&change_of(step));
    let former: Vec<_> = former.iter().filter(|old| old.kind() == step.kind()).map(settings).collect();
    checker.settings(step.kind(), &settings(step), &former)
}

/// Checks a step's texts and references, that all nodes can read it, and that its keys are usable.
pub(super) fn check_new(state: &State, step: &Step, former: &[Step]) -> Result<(), SettingError> {
    super::settings_check::first(text_errors(Checker::of(state), step, former))?;
    let Some(change) = StepChange::of(step) else { return Ok(()) };
    check_release(&change, state.formats())?;
    flotilla_integrations::check_keys(state, &references(&change))?;
    check_references(state, &change)
}

pub(super) fn describe(step: &Step) -> StepView {
    change_of(step).into()
}

/// A step that the API has no type for appears as a line for the log.
fn change_of(step: &Step) -> StepChange {
    StepChange::of(step).unwrap_or_else(|| {
        let message = match step {
            Step::Action { kind: ActionKind::ProductMail, .. } => "send a mail of the cluster".to_owned(),
            Step::Action { kind: ActionKind::As2Receipt, .. } => "send the receipt for an AS2 message".to_owned(),
            _ => format!("this node cannot read the settings of the step {}", step.kind()),
        };
        StepChange::Log(LogStep { message })
    })
}

/// Keeps only the certificates, because real-world PEM files often contain a private key too.
fn read_authorities(pem: &str, url: &str) -> Result<String, SettingError> {
    let wrong = |message: String| {
        let remedy = "send the certificate of the CA that signed the receiver's certificate, in PEM";
        SettingError::new("ca_pem", message).with_remedy(remedy)
    };
    if !reqwest::Url::parse(url).is_ok_and(|url| url.scheme() == "https") {
        return Err(wrong("a CA can be given only for an HTTPS URL".to_owned()));
    }
    let pem = ReceiverAuthorities::parse(pem.as_bytes()).map_err(|error| wrong(error.to_string()))?.to_pem();
    match pem.len() {
        0..=CA_PEM_BYTES_MAX => Ok(pem),
        bytes => {
            Err(wrong(format!("the certificates have {bytes} bytes, but a step allows at most {CA_PEM_BYTES_MAX}")))
        }
    }
}

/// Finds the existing key for a URL. A key is never kept for a different URL.
fn key_of(former: &[Step], wanted: &str) -> Option<Sealed> {
    former
        .iter()
        .filter_map(Step::webhook)
        .filter(|webhook| webhook.url == wanted)
        .find_map(|webhook| webhook.key.clone())
}

/// Seals a key, because the log must not hold secrets in clear text.
fn seal(key: &str, secrets: &GuardedSecretHandle) -> Result<Sealed, ApiError> {
    let sealed = secrets.current().seal(WEBHOOK_KEY_CONTEXT, key.as_bytes());
    sealed.map(Sealed).map_err(|error| ApiError::internal(error.to_string()))
}

#[cfg(test)]
mod tests {
    use flotilla_api::{CommandStep, Password, PublishStep};
    use flotilla_model::Webhook;
    use flotilla_pki::{ClusterSecret, SecretHandle, SecretSet};

    use super::*;
    use crate::server::SealedKind;

    fn secrets() -> GuardedSecretHandle {
        GuardedSecretHandle::new(SecretHandle::new(SecretSet::new(ClusterSecret::generate().unwrap())))
    }

    fn webhook(url: &str, key: Option<&str>, timeout_ms: u64) -> StepChange {
        StepChange::Webhook(WebhookStep { key: key.map(Password::new), timeout_ms, ..WebhookStep::new(url) })
    }

    #[test]
    fn keys_are_sealed_and_never_shown() {
        let secrets = secrets();
        let step = read(webhook("https://example.org/x", Some("hush hush"), 5), 0, &[], &secrets).unwrap();
        let Step::Webhook(Webhook { key: Some(Sealed(sealed)), .. }) = &step else { panic!("{step:?}") };
        assert!(!sealed.windows(4).any(|window| window == b"hush"));
        assert_eq!(secrets.current().open(SealedKind::WebhookKey, sealed).unwrap().as_slice(), b"hush hush");
        let shown = serde_json::to_string(&describe(&step)).unwrap();
        assert!(shown.contains(r#""has_key":true"#) && !shown.contains("hush"), "{shown}");
    }

    #[test]
    fn a_key_is_kept_only_for_the_same_url() {
        let secrets = secrets();
        let former = [read(webhook("https://a.example/", Some("hush hush"), 5), 0, &[], &secrets).unwrap()];
        let keeping =
            |url: &str| StepChange::Webhook(WebhookStep { keep_key: true, timeout_ms: 5, ..WebhookStep::new(url) });
        assert_eq!(read(keeping("https://a.example/"), 0, &former, &secrets).unwrap(), former[0]);
        let error = read(keeping("https://b.example/"), 0, &former, &secrets).unwrap_err();
        assert_eq!(error.field.as_deref(), Some("steps[0].keep_key"));
    }

    #[test]
    fn a_new_key_takes_precedence_over_keeping_the_old_one() {
        let secrets = secrets();
        let url = "https://a.example/";
        let former = [read(webhook(url, Some("old"), 5), 0, &[], &secrets).unwrap()];
        let both = WebhookStep { key: Some(Password::new("new")), keep_key: true, ..WebhookStep::new(url) };
        let Sealed(sealed) = key_of(&[read(StepChange::Webhook(both), 0, &former, &secrets).unwrap()], url).unwrap();
        assert_eq!(secrets.current().open(SealedKind::WebhookKey, &sealed).unwrap().as_slice(), b"new");
    }

    /// Made with `openssl req -x509 -newkey ed25519 -nodes -days 36500 -subj "/CN=Company CA"`.
    const COMPANY_CA: &str = "\
-----BEGIN CERTIFICATE-----
MIIBQDCB86ADAgECAhQq65BOuqFfP0pn83qf10duYUAGjDAFBgMrZXAwFTETMBEG
A1UEAwwKQ29tcGFueSBDQTAgFw0yNjEyMjEwMzM1MjVaGA8yMTI2MTEyNzAzMzUy
NVowFTETMBEGA1UEAwwKQ29tcGFueSBDQTAqMAUGAytlcAMhAIPZ6y2jBf99uxEE
BILJdBFkkbPEojTrYeX26gSpY4S5o1MwUTAdBgNVHQ4EFgQUm37ps0FpWkTtRu3V
TeIqSapNDRMwHwYDVR0jBBgwFoAUm37ps0FpWkTtRu3VTeIqSapNDRMwDwYDVR0T
AQH/BAUwAwEB/zAFBgMrZXADQQBTeOotrvKf3ygyJUSf27SRo43PSkxGe6V9iOGl
+JMD+FhKvwUWylE+S4lGAE+aNf1vQQeYV/E0Ss/dfA4p6EUP
-----END CERTIFICATE-----
";

    #[test]
    fn only_certificates_are_kept_from_a_webhook_ca_file() {
        let secrets = secrets();
        let change = |url: &str, pem: &str| {
            StepChange::Webhook(WebhookStep { ca_pem: Some(pem.to_owned()), ..WebhookStep::new(url) })
        };
        let key = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n";
        let step = read(change("https://a.example/", &format!("{key}{COMPANY_CA}")), 0, &[], &secrets).unwrap();
        assert_eq!(step.webhook().unwrap().authorities_pem.as_deref(), Some(COMPANY_CA));
        assert_eq!(describe(&step).as_change(), &change("https://a.example/", COMPANY_CA));
        for (url, pem) in [
            ("http://a.example/", COMPANY_CA),
            ("https://a.example/", ""),
            ("https://a.example/", key),
            ("https://a.example/", &COMPANY_CA.repeat(40)),
            ("https://a.example/", &COMPANY_CA.repeat(99)),
        ] {
            let error = read(change(url, pem), 2, &[], &secrets).unwrap_err();
            assert_eq!(error.field.as_deref(), Some("steps[2].ca_pem"), "{error:?}");
        }
    }

    fn command(program: &str, arguments: &[&str], timeout_ms: u64) -> StepChange {
        let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        StepChange::Command(CommandStep { arguments, timeout_ms, ..CommandStep::new(program) })
    }

    fn log(message: &str) -> StepChange {
        StepChange::Log(LogStep { message: message.to_owned() })
    }

    #[test]
    fn command_and_log_steps_round_trip() {
        let text = r#"{"type": "command", "program": "scan.sh", "arguments": ["--deep", "/ 'a'"], "idempotent": true}"#;
        let step = read(serde_json::from_str(text).unwrap(), 0, &[], &secrets()).unwrap();
        let arguments = vec!["--deep".to_owned(), "/ 'a'".to_owned()];
        let expected = Step::Command {
            program: "scan.sh".to_owned(),
            arguments,
            timeout_ms: 60_000,
            idempotent: true,
            returns_files: false,
        };
        assert_eq!(step, expected);
        let shown = serde_json::to_value(describe(&step)).unwrap();
        assert_eq!((&shown["type"], &shown["timeout_ms"]), (&"command".into(), &60_000.into()));
        let step = read(serde_json::from_str(r#"{"type": "log", "message": "came in"}"#).unwrap(), 0, &[], &secrets());
        let shown = serde_json::to_string(&describe(&step.unwrap())).unwrap();
        assert_eq!(shown, r#"{"type":"log","message":"came in"}"#);
    }

    #[test]
    fn errors_in_steps_name_their_field() {
        let long = format!("https://example.org/{}", "x".repeat(2048));
        let publish = StepChange::Publish(PublishStep::to_account("a b", ""));
        for (change, field) in [
            (webhook("ftp://example.org", None, 5), "steps[3].url"),
            (webhook("file:///etc/passwd", None, 5), "steps[3].url"),
            (webhook("https://a:b@example.org", None, 5), "steps[3].url"),
            (webhook("nonsense", None, 5), "steps[3].url"),
            (webhook(&long, None, 5), "steps[3].url"),
            (webhook("https://example.org", Some(""), 5), "steps[3].key"),
            (webhook("https://example.org", None, 0), "steps[3].timeout_ms"),
            (publish, "steps[3].account"),
            (command("", &[], 5), "steps[3].program"),
            (command("..", &[], 5), "steps[3].program"),
            (command("../scan", &[], 5), "steps[3].program"),
            (command("/bin/sh", &[], 5), "steps[3].program"),
            (command("scan", &["x"; 65], 5), "steps[3].arguments"),
            (command("scan", &["good", "b\0d"], 5), "steps[3].arguments[1]"),
            (command("scan", &[&"x".repeat(5000)], 5), "steps[3].arguments[0]"),
            (command("scan", &[], 0), "steps[3].timeout_ms"),
            (log(""), "steps[3].message"),
            (log("two\nlines"), "steps[3].message"),
            (log(&"x".repeat(2000)), "steps[3].message"),
        ] {
            let error = read(change, 3, &[], &secrets()).unwrap_err();
            assert_eq!(error.field.as_deref(), Some(field));
        }
    }
}
