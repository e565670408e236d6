//! Converts route steps from the API form to the stored form, and back without their secrets.

use flotilla_api::{ChecksumStep, CommandStep, LogStep, PublishStep, StepChange, StepView, WebhookStep};
use flotilla_model::{AccountName, Sealed, State, Step, Webhook};
use flotilla_pki::{Purpose, ReceiverAuthorities, SecretHandle};
use flotilla_routes::{
    Action, Checker, WEBHOOK_KEY_CONTEXT, action_of, check_action_references, check_release, step_of,
};
use flotilla_settings::{SettingError, without_defaults};

use crate::error::ApiError;

const URL_BYTES_MAX: usize = 2048;
const KEY_BYTES_MAX: usize = 1024;
/// Enough for a few CAs. They are stored with every queued event, so a whole CA bundle is too large.
const CA_PEM_BYTES_MAX: usize = 16 * 1024;
const TIMEOUT_MS_MAX: u64 = 300_000;
const COMMAND_TIMEOUT_MS_MAX: u64 = 86_400_000;
/// Far below the operating system's limit, and far above what a command needs.
const ARGUMENTS_MAX: usize = 64;
const ARGUMENT_BYTES_MAX: usize = 4096;
const MESSAGE_BYTES_MAX: usize = 1024;

/// Parses all steps of a route. `former` holds its current steps, whose keys may be kept.
pub(super) fn read_all(
    changes: Vec<StepChange>,
    former: &[Step],
    secrets: &SecretHandle,
) -> Result<Vec<Step>, ApiError> {
    changes.into_iter().enumerate().map(|(position, step)| read(step, position, former, secrets)).collect()
}

/// `position` is used in error messages.
pub(super) fn read(
    change: StepChange,
    position: usize,
    former: &[Step],
    secrets: &SecretHandle,
) -> Result<Step, ApiError> {
    let field = |name: &str| format!("steps[{position}].{name}");
    match change {
        StepChange::Checksum(ChecksumStep { reads_file }) => Ok(Step::Checksum { reads_file }),
        StepChange::Publish(PublishStep { account, folder, replaces }) => {
            let account =
                AccountName::parse(&account).map_err(|error| ApiError::invalid(field("account"), error.to_string()))?;
            Ok(Step::Publish { account, folder, replaces })
        }
        StepChange::Webhook(WebhookStep { url, key, keep_key, timeout_ms, idempotent, ca_pem }) => {
            check_url(&url).map_err(|detail| {
                ApiError::invalid(field("url"), detail).remedy("use a URL like https://example.org/received")
            })?;
            check_timeout(timeout_ms, TIMEOUT_MS_MAX)
                .map_err(|detail| ApiError::invalid(field("timeout_ms"), detail))?;
            let key = match key {
                Some(key) if key.as_str().is_empty() || key.as_str().len() > KEY_BYTES_MAX => {
                    return Err(ApiError::invalid(field("key"), format!("a key must have 1 to {KEY_BYTES_MAX} bytes")));
                }
                Some(key) => Some(seal(key.as_str(), secrets)?),
                None if keep_key => {
                    let error =
                        || ApiError::invalid(field("keep_key"), "the route has no webhook with this URL and a key");
                    Some(key_of(former, &url).ok_or_else(|| error().remedy("send the key"))?)
                }
                None => None,
            };
            let ca_pem = ca_pem.map(|pem| read_authorities(&pem, &url)).transpose();
            let ca_pem = ca_pem.map_err(|detail| {
                let remedy = "send the certificate of the CA that signed the receiver's certificate, in PEM";
                ApiError::invalid(field("ca_pem"), detail).remedy(remedy)
            })?;
            Ok(Step::Webhook(Webhook { url, key, timeout_ms, idempotent, authorities_pem: ca_pem }))
        }
        StepChange::Command(CommandStep { program, arguments, timeout_ms, idempotent, returns_files }) => {
            check_command(&program, &arguments, timeout_ms, position)?;
            Ok(Step::Command { program, arguments, timeout_ms, idempotent: idempotent || returns_files, returns_files })
        }
        StepChange::Action(action) => read_action(&action).map_err(|error| at_step(position, error)),
        StepChange::Log(LogStep { message }) => {
            // A line break would allow a message to forge other log lines.
            if message.is_empty() || message.len() > MESSAGE_BYTES_MAX || message.contains(char::is_control) {
                let detail = format!("a message must be a single line of 1 to {MESSAGE_BYTES_MAX} bytes");
                return Err(ApiError::invalid(field("message"), detail));
            }
            Ok(Step::Log { message })
        }
    }
}

fn check_command(program: &str, arguments: &[String], timeout_ms: u64, position: usize) -> Result<(), ApiError> {
    let field = |name: &str| format!("steps[{position}].{name}");
    if !Step::is_program_name(program) {
        return Err(ApiError::invalid(field("program"), "the program must be a plain file name")
            .remedy("give the name of a file in the command folder, without a path"));
    }
    if arguments.len() > ARGUMENTS_MAX {
        return Err(ApiError::invalid(
            field("arguments"),
            format!("a command can have at most {ARGUMENTS_MAX} arguments"),
        ));
    }
    if let Some(wrong) = arguments.iter().position(|text| text.len() > ARGUMENT_BYTES_MAX || text.contains('\0')) {
        let detail = format!("an argument must have at most {ARGUMENT_BYTES_MAX} bytes and no NUL byte");
        return Err(ApiError::invalid(field(&format!("arguments[{wrong}]")), detail));
    }
    check_timeout(timeout_ms, COMMAND_TIMEOUT_MS_MAX).map_err(|detail| ApiError::invalid(field("timeout_ms"), detail))
}

fn read_action(action: &Action) -> Result<Step, SettingError> {
    if let Action::Notify(step) = action {
        check_addresses(&step.to)?;
    }
    step_of(action)
}

/// Each recipient is one address, or one of the partner's values.
pub(super) fn check_addresses(to: &[String]) -> Result<(), SettingError> {
    let mail = Action::Notify(flotilla_routes::NotifyStep { to: to.to_vec(), ..Default::default() });
    let Action::Notify(example) = flotilla_routes::with_example_values(&mail)? else { return Ok(()) };
    example.to.iter().try_for_each(|address| {
        let advice = || Checker::default().text("to", flotilla_routes::Syntax::MailAddress, address);
        flotilla_mail::check_address(address)
            .map_err(|message| advice().unwrap_or_else(|| SettingError::new("to", message)))
    })
}

pub fn at_step(position: usize, error: SettingError) -> ApiError {
    ApiError::invalid(format!("steps[{position}].{}", error.field), error.message)
}

/// Checks that the accounts and integrations that a step refers to exist.
pub(crate) fn check_references(state: &State, step: &Step) -> Result<(), SettingError> {
    action_of(step).map_or(Ok(()), |action| check_action_references(state, &action))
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
    let Some(action) = action_of(step) else { return Ok(()) };
    check_release(&action, state.formats())?;
    flotilla_integrations::check_keys(state, &flotilla_routes::references(&action))?;
    check_action_references(state, &action)
}

pub(super) fn describe(step: &Step) -> StepView {
    change_of(step).into()
}

/// The change that saves a step unmodified.
fn change_of(step: &Step) -> StepChange {
    match step.clone() {
        Step::Checksum { reads_file } => StepChange::Checksum(ChecksumStep { reads_file }),
        Step::Publish { account, folder, replaces } => {
            StepChange::Publish(PublishStep { account: account.to_string(), folder, replaces })
        }
        Step::Webhook(Webhook { url, key, timeout_ms, idempotent, authorities_pem: ca_pem }) => {
            StepChange::Webhook(WebhookStep { url, key: None, keep_key: key.is_some(), timeout_ms, idempotent, ca_pem })
        }
        Step::Command { program, arguments, timeout_ms, idempotent, returns_files } => {
            StepChange::Command(CommandStep { program, arguments, timeout_ms, idempotent, returns_files })
        }
        // No route can have this step, so the API has no type for it.
        Step::Action { kind: flotilla_model::ActionKind::As2Receipt, .. } => {
            StepChange::Log(LogStep { message: "send the receipt for an AS2 message".to_owned() })
        }
        Step::Action { .. } | Step::When { .. } | Step::Scan { .. } | Step::OnFailure => match action_of(step) {
            Some(action) => StepChange::Action(Box::new(action)),
            None => StepChange::Log(LogStep {
                message: format!("this node cannot read the settings of the step {}", step.kind()),
            }),
        },
        Step::Log { message } => StepChange::Log(LogStep { message }),
    }
}

/// Keeps only the certificates, because real-world PEM files often contain a private key too.
fn read_authorities(pem: &str, url: &str) -> Result<String, String> {
    if !reqwest::Url::parse(url).is_ok_and(|url| url.scheme() == "https") {
        return Err("a CA can be given only for an HTTPS URL".to_owned());
    }
    let pem = ReceiverAuthorities::parse(pem.as_bytes()).map_err(|error| error.to_string())?.to_pem();
    if pem.len() > CA_PEM_BYTES_MAX {
        return Err(format!("the certificates have {} bytes, but a step allows at most {CA_PEM_BYTES_MAX}", pem.len()));
    }
    Ok(pem)
}

/// Finds the existing key for a URL. A key is never kept for a different URL.
fn key_of(former: &[Step], wanted: &str) -> Option<Sealed> {
    former
        .iter()
        .filter_map(Step::webhook)
        .filter(|webhook| webhook.url == wanted)
        .find_map(|webhook| webhook.key.clone())
}

fn check_timeout(timeout_ms: u64, max_ms: u64) -> Result<(), String> {
    if (1..=max_ms).contains(&timeout_ms) {
        Ok(())
    } else {
        Err(format!("the timeout must be between 1 and {max_ms} ms"))
    }
}

/// Seals a key, because the log must not hold secrets in clear text.
fn seal(key: &str, secrets: &SecretHandle) -> Result<Sealed, ApiError> {
    let sealer = secrets.current().current().derive(Purpose::SealedValues);
    let sealed = sealer.seal(WEBHOOK_KEY_CONTEXT, key.as_bytes());
    sealed.map(Sealed).map_err(|error| ApiError::internal(error.to_string()))
}

fn check_url(url: &str) -> Result<(), String> {
    if url.len() > URL_BYTES_MAX {
        return Err(format!("a URL must not exceed {URL_BYTES_MAX} bytes"));
    }
    let parsed = reqwest::Url::parse(url).map_err(|error| format!("this is not a URL: {error}"))?;
    if !matches!(parsed.scheme(), "http" | "https") || !parsed.has_host() {
        return Err("only http and https URLs can be called".to_owned());
    }
    if !parsed.username().is_empty() || parsed.password().is_some() {
        return Err("a URL must not contain credentials; use a key".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use flotilla_api::Password;
    use flotilla_pki::{ClusterSecret, SecretSet};

    use super::*;

    fn secrets() -> SecretHandle {
        SecretHandle::new(SecretSet::new(ClusterSecret::generate().unwrap()))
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
        let key = secrets.current().current().derive(Purpose::SealedValues);
        assert_eq!(key.open(WEBHOOK_KEY_CONTEXT, sealed).unwrap().as_slice(), b"hush hush");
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
        let (secrets, url) = (secrets(), "https://a.example/");
        let former = [read(webhook(url, Some("old"), 5), 0, &[], &secrets).unwrap()];
        let both = WebhookStep { key: Some(Password::new("new")), keep_key: true, ..WebhookStep::new(url) };
        let Sealed(sealed) = key_of(&[read(StepChange::Webhook(both), 0, &former, &secrets).unwrap()], url).unwrap();
        let key = secrets.current().current().derive(Purpose::SealedValues);
        assert_eq!(key.open(WEBHOOK_KEY_CONTEXT, &sealed).unwrap().as_slice(), b"new");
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
        let long = format!("https://example.org/{}", "x".repeat(URL_BYTES_MAX));
        let publish =
            StepChange::Publish(PublishStep { account: "a b".to_owned(), folder: String::new(), replaces: false });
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
