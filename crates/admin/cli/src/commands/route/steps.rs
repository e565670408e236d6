//! Reads steps from `--step`, and from the options that apply to all steps of a kind.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use flotilla_api::StepChange;
use flotilla_pki::ReceiverAuthorities;
use serde_json::{Map, Value, json};

use super::arguments::StepArguments;
use super::webhooks;
use crate::commands::certificate::read_file;
use crate::commands::settings;
use crate::standard_input::read_line;

/// Parses the steps from the command line, and reads the webhook key from standard input.
pub(crate) fn read_steps(arguments: &StepArguments) -> Result<Vec<StepChange>> {
    let webhook_key = if arguments.webhook_key_stdin { Some(read_line("the webhook key")?) } else { None };
    let webhook_ca = arguments.webhook_ca.as_deref().map(read_authorities).transpose()?;
    let options = Options { webhook_key, webhook_ca, arguments };
    let steps: Vec<_> = arguments.steps.iter().map(|step| parse(step, &options)).collect::<Result<_>>()?;
    let is_used = webhooks(&steps).any(|webhook| webhook.ca_pem == options.webhook_ca);
    ensure!(is_used || options.webhook_ca.is_none(), "--webhook-ca requires a webhook with an https URL");
    Ok(steps)
}

/// Reads the certificates in a file as PEM. Nothing else in the file leaves this host.
fn read_authorities(file: &Path) -> Result<String> {
    let bytes = read_file(file)?;
    let authorities = ReceiverAuthorities::parse(bytes.bytes());
    Ok(authorities.with_context(|| format!("--webhook-ca {}", file.display()))?.to_pem())
}

/// Step settings that come from options other than `--step`. A new setting needs no option, because `KEY=VALUE` covers it.
struct Options<'a> {
    webhook_key: Option<String>,
    webhook_ca: Option<String>,
    arguments: &'a StepArguments,
}

impl Options<'_> {
    /// Adds the settings that the step does not have itself.
    fn complete(&self, kind: &str, step: &mut Map<String, Value>) {
        let options = self.arguments;
        let command = &self.arguments.command;
        let is_https = step.get("url").and_then(Value::as_str).is_some_and(is_https);
        let values = match kind {
            "checksum" => json!({"reads_file": options.checksum_reads_file}),
            "publish" => json!({"replaces": options.publish_replaces}),
            "webhook" => json!({
                "key": self.webhook_key,
                "keep_key": options.webhook_keep_key,
                "timeout_ms": options.webhook_timeout,
                "idempotent": options.webhook_idempotent,
                "ca_pem": self.webhook_ca.as_ref().filter(|_| is_https),
            }),
            "command" => json!({
                "arguments": command.command_arguments,
                "timeout_ms": command.command_timeout,
                "idempotent": command.command_idempotent,
                "returns_files": command.command_returns_files,
            }),
            _ => return,
        };
        for (name, value) in values.as_object().into_iter().flatten() {
            step.entry(name).or_insert_with(|| value.clone());
        }
    }
}

fn is_https(url: &str) -> bool {
    url.get(..6).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https:"))
}

fn parse(step: &str, options: &Options<'_>) -> Result<StepChange> {
    let (kind, mut values) = match step.split_whitespace().next() {
        Some(kind) if StepChange::kinds().contains(&kind) => {
            let words = shlex::split(&with_backslashes_kept(step))
                .with_context(|| format!("--step {step:?}: a quotation mark is not closed"))?;
            (kind, settings::values(kind, &words[1..]).with_context(|| format!("--step {kind}"))?)
        }
        _ => short_form(step)?,
    };
    options.complete(kind, &mut values);
    StepChange::from_values(kind, values).with_context(|| format!("--step {kind}"))
}

/// A shell's rules would drop the backslash of `folder=in\new` or `names=*\.csv`, and the rest would be saved as another name.
fn with_backslashes_kept(step: &str) -> String {
    let mut kept = String::new();
    let mut quote = None;
    let mut rest = step.chars().peekable();
    while let Some(character) = rest.next() {
        kept.push(character);
        let precedes_name = rest.peek().is_some_and(|next| next.is_alphanumeric() || ".{".contains(*next));
        // In a regular expression, `\(` without its backslash would open a group.
        let is_in_regex = kept.rsplit(char::is_whitespace).next().is_some_and(|word| word.starts_with("regex="));
        let escapes_sign = is_in_regex && rest.peek().is_some_and(|next| !" \"'".contains(*next));
        match (character, quote) {
            ('\\', None) if precedes_name || escapes_sign => kept.push('\\'),
            ('\\', None | Some('"')) => kept.extend(rest.next()),
            ('"' | '\'', None) => quote = Some(character),
            _ if quote == Some(character) => quote = None,
            _ => {}
        }
    }
    kept
}

/// Parses `KIND=VALUE`, whose value needs no quoting.
fn short_form(step: &str) -> Result<(&str, Map<String, Value>)> {
    let (kind, value) = step.split_once('=').unwrap_or((step, ""));
    let name = kind.split_whitespace().next().unwrap_or_default();
    let kinds = StepChange::kinds();
    ensure!(kinds.contains(&name), "there is no step {name:?}; the steps are: {}", kinds.join(", "));
    // A URL has no spaces, but a folder and a program may have some.
    let is_setting = |word: &str| kind == "webhook" || settings::pairs(kind, &[word.to_owned()]).is_ok();
    let long_form = match kind {
        "webhook" => Some("url=URL"),
        "publish" => Some("account=ACCOUNT folder=FOLDER"),
        "command" => Some("program=PROGRAM"),
        _ => None,
    };
    if let Some(long_form) = long_form.filter(|_| value.split_whitespace().skip(1).any(is_setting)) {
        bail!("the short form {kind}=… takes no settings: write --step '{kind} {long_form} KEY=VALUE'");
    }
    let (account, folder) = value.split_once(':').unwrap_or((value, ""));
    let pairs: &[_] = match (kind, value.is_empty()) {
        ("checksum", true) => &[],
        ("publish", false) => &[("account", account), ("folder", folder)],
        ("webhook", false) => &[("url", value)],
        ("command", false) => &[("program", value)],
        ("log", false) => &[("message", value)],
        _ => bail!(
            "cannot parse --step {step:?}: write checksum, publish=ACCOUNT:FOLDER, webhook=URL, command=PROGRAM or log=TEXT, or a kind with settings such as 'send site=bank' (see 'flotilla route steps')"
        ),
    };
    Ok((kind, pairs.iter().map(|&(name, text)| (name.to_owned(), Value::from(text))).collect()))
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use flotilla_settings::without_defaults;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        steps: StepArguments,
    }

    /// Parses a step as if standard input held the key `hush`, and `--webhook-ca` named a file with `PEM`.
    fn parsed(step: &str, options: &[&str]) -> Result<Value> {
        let Line { steps } = Line::try_parse_from([&["route", "--step", step], options].concat())?;
        let webhook_key = steps.webhook_key_stdin.then(|| "hush".to_owned());
        let webhook_ca = steps.webhook_ca.as_ref().map(|_| "PEM".to_owned());
        Ok(without_defaults(&parse(step, &Options { webhook_key, webhook_ca, arguments: &steps })?))
    }

    #[test]
    fn short_forms_with_options_equal_the_settings() {
        for (short, options, long, expected) in [
            ("checksum=", &[][..], "checksum", json!({"type": "checksum"})),
            (
                "checksum",
                &["--checksum-reads-file"],
                "checksum reads_file",
                json!({"type": "checksum", "reads_file": true}),
            ),
            (
                "publish=bob:in/a:b",
                &["--publish-replaces"],
                "publish account=bob folder=in/a:b replaces",
                json!({"type": "publish", "account": "bob", "folder": "in/a:b", "replaces": true}),
            ),
            (
                "webhook=https://a/?b=c",
                &["--webhook-keep-key", "--webhook-timeout=2s", "--webhook-idempotent", "--webhook-ca=ca.pem"],
                "webhook url=https://a/?b=c keep-key timeout_ms=2s idempotent ca_pem=PEM",
                json!({
                    "type": "webhook", "url": "https://a/?b=c", "keep_key": true, "timeout_ms": 2000, "idempotent": true,
                    "ca_pem": "PEM"
                }),
            ),
            (
                "command=scan",
                &[
                    "--command-argument= a, \"b\"\nc",
                    "--command-argument=",
                    "--command-timeout=2",
                    "--command-idempotent",
                ],
                "command program=scan arguments=' a, \"b\"\nc' arguments='' timeout_ms=2 idempotent",
                json!({
                    "type": "command", "program": "scan", "arguments": [" a, \"b\"\nc", ""], "timeout_ms": 2, "idempotent": true
                }),
            ),
            (
                "command=scan",
                &["--command-returns-files"],
                "command program=scan returns_files",
                json!({"type": "command", "program": "scan", "timeout_ms": 60_000, "returns_files": true}),
            ),
            ("log=it's a=b", &[], "log message=\"it's a=b\"", json!({"type": "log", "message": "it's a=b"})),
        ] {
            assert_eq!(parsed(short, options).unwrap(), expected);
            assert_eq!(parsed(long, &[]).unwrap(), expected);
        }
    }

    #[test]
    fn options_fill_in_only_what_a_step_leaves_open() {
        let options = ["--webhook-key-stdin", "--webhook-timeout=2", "--webhook-idempotent", "--webhook-ca=ca.pem"];
        let step = parsed("webhook url=http://a/ timeout_ms=7 idempotent=no", &options).unwrap();
        assert_eq!(step, json!({"type": "webhook", "url": "http://a/", "key": "hush", "timeout_ms": 7}));
    }

    #[test]
    fn an_unknown_step_is_named_and_a_backslash_reaches_the_checker() {
        assert!(parsed("doze", &[]).unwrap_err().to_string().starts_with("there is no step \"doze\""));
        let step = parsed(r"move folder=in\new name='a\b'\ c", &[]).unwrap();
        assert_eq!(step, json!({"type": "move", "folder": r"in\new", "name": r"a\b c"}));
    }

    #[test]
    fn a_setting_after_a_short_form_is_refused_with_the_long_form() {
        for (step, form) in [
            ("webhook=https://a/ idempotent", "'webhook url=URL KEY=VALUE'"),
            ("webhook=https://a/ key=hush", "'webhook url=URL KEY=VALUE'"),
            ("publish=bob:in replaces", "'publish account=ACCOUNT folder=FOLDER KEY=VALUE'"),
            ("command=scan timeout_ms=5s", "'command program=PROGRAM KEY=VALUE'"),
        ] {
            let refusal = parsed(step, &[]).unwrap_err().to_string();
            assert!(refusal.contains(form) && !refusal.contains("hush"), "{refusal}");
        }
        assert_eq!(parsed("publish=bob:my new folder", &[]).unwrap()["folder"], "my new folder");
    }

    #[test]
    fn invalid_steps_are_refused() {
        for step in ["", "publish=", "webhook", "checksum=1", "copy=x", "command=", "log=", "log message='a"] {
            assert!(parsed(step, &[]).is_err(), "{step:?} was accepted");
        }
        assert!(parsed("webhook=https://a/", &["--webhook-keep-key", "--webhook-key-stdin"]).is_err());
        let refusal = format!("{:#}", parsed("webhook url=https://a/ key=hush", &[]).unwrap_err());
        assert!(refusal.contains("standard input") && !refusal.contains("hush"), "{refusal}");
    }
}
