//! Translates the steps of a simple route. Both products run them on copies, so each route gets a work area.

use flotilla_model::KindPattern;
use flotilla_routes::{Checker, StepChange, check_new_cron_line, check_order, step_of};
use serde_json::{Value, json};

use super::accounts::Accounts;
use super::expression::Scope;
use super::fields::{Fields, abridged, text_of};
use super::filters::NameFilter;
use super::sites::Sites;
use crate::draft::{Table, table};
use crate::report::{Finding, Obstacle, impossible, undecided};

const LIST_SEPARATOR: &str = "#!#CVD#!#";
const NEW_NAME: &str = "postTransformationActionRenameAsExpression";
/// The kinds of expressions, which their text shows too, and settings that matter only to PeSIT or to another switch.
const WITHOUT_EFFECT: &str = "status precedingStep autostart usePrecedingStepFiles fileFilterExpression* \
    target*ExpressionType trigger*ExpressionType transferProfile* storeAndForwardMode maxParallelClients";

/// The accounts and sites that steps can name.
#[derive(Clone, Copy)]
pub(super) struct Targets<'a> {
    pub(super) accounts: &'a Accounts<'a>,
    pub(super) sites: &'a Sites<'a>,
}

/// Runs the checks of `apply` that need no cluster.
pub(super) fn check(kind: &str, steps: &[Table], now_ms: u64) -> Result<(), Obstacle> {
    let refused = |problem: String| Obstacle::Decision(format!("Flotilla would refuse the translation: {problem}"));
    let mut stored = Vec::new();
    for step in steps {
        let mut settings = step.clone();
        let kind = settings.remove("type").unwrap_or_default();
        let kind = kind.as_str().unwrap_or_default();
        let doubt = Checker::default().settings(kind, &Value::Object(settings.clone()), &[]).into_iter().next();
        let step = StepChange::from_values(kind, settings).and_then(|change| step_of(&change));
        let step = step.and_then(|step| doubt.map_or(Ok(step), Err));
        stored.push(step.map_err(|error| refused(format!("{} of {kind}: {}", error.field, error.message)))?);
    }
    let kind = KindPattern::parse(kind).map_err(|error| refused(error.to_string()))?;
    check_order(&kind, &stored).map_err(|error| refused(error.message))?;
    check_new_cron_line(&stored, &[], now_ms).map_err(|error| refused(error.message))
}

/// Fails for a step that no decision can move.
pub(super) fn check_possible(step: &Value) -> Result<(), Obstacle> {
    match text_of(step, "type") {
        "ExternalScript" => {
            impossible("a script depends on SecureTransport's variables: rewrite it for a `command` step")
        }
        "Pluggable" => impossible("Flotilla runs no plug-ins of SecureTransport"),
        kind @ ("CharactersReplace" | "LineFolding" | "LinePadding" | "LineTruncating") => {
            impossible(format!("Flotilla has no step like {kind}: a program in a `command` step can do it"))
        }
        _ => Ok(()),
    }
}

/// The filter of a step, unless it takes all files.
pub(super) fn filter_of(step: &Value) -> Result<Option<NameFilter>, Obstacle> {
    match (text_of(step, "fileFilterExpressionType"), text_of(step, "fileFilterExpression")) {
        ("GLOB" | "", "" | "*") | ("REGEXP", "" | ".*") => Ok(None),
        ("GLOB", glob) => NameFilter::of_glob(glob).map(Some),
        ("REGEXP", regex) => NameFilter::of_regex(regex).map(Some),
        (other, _) => undecided(format!("a file filter of the type {other:?} is not translated")),
    }
}

fn line_ending(sequence: &str) -> Result<&'static str, Obstacle> {
    let lower = sequence.to_ascii_lowercase();
    match &lower.replace("\\u000d", "\r").replace("\\r", "\r").replace("\\u000a", "\n").replace("\\n", "\n")[..] {
        "\n" => Ok("lf"),
        "\r\n" => Ok("crlf"),
        "\r" => Ok("cr"),
        _ => undecided(format!("the line ending {:?} is not translated", abridged(sequence))),
    }
}

/// Translates the steps of one route, and follows the name of its files.
pub(super) struct Translator<'a, 'f> {
    pub(super) targets: Targets<'a>,
    pub(super) scope: Scope<'a>,
    /// Whether the run may have several files, because a step has unpacked an archive.
    pub(super) is_unpacked: bool,
    pub(super) finding: &'f mut Finding,
}

impl<'a> Translator<'a, '_> {
    /// The caller deals with the step's filter.
    pub(super) fn step(&mut self, step: &'a Value, is_last: bool) -> Result<Vec<Table>, Obstacle> {
        let mut fields = Fields::of(step);
        fields.ignore(WITHOUT_EFFECT);
        // The condition has no effect unless its type is EL.
        fields.ignore(if text_of(step, "conditionType") == "EL" { "conditionType" } else { "condition" });
        fields.expect("conditionType", &["ALWAYS"]);
        fields.expect("actionOnStepFailure", &["FAIL", "PROCEED"]);
        if text_of(step, "actionOnStepFailure").eq_ignore_ascii_case("PROCEED") {
            let kind = abridged(text_of(step, "type"));
            self.finding.ask(format!(
                "{kind} has actionOnStepFailure = PROCEED, but here its failure ends the run, and the original stays"
            ));
        }
        fields.expect("actionOnStepSuccess", if is_last { &["PROCEED", "STOP"] } else { &["PROCEED"] });
        fields.expect("postRoutingActionType", if is_last { &["NONE", "DELETE"] } else { &["NONE"] });
        let steps = match fields.text("type") {
            "Rename" => vec![self.rename(&mut fields)?],
            "Compress" => vec![self.compress(&mut fields)?],
            "Decompress" => vec![self.decompress(&mut fields)],
            kind @ ("LineEnding" | "EncodingConversion") => vec![self.convert(&mut fields, kind == "LineEnding")?],
            "Publish" => vec![self.publish(&mut fields)?],
            "SendToPartner" => self.send(&mut fields)?,
            "PgpEncryption" | "PgpDecryption" => {
                return undecided("add the keys with `flotilla pgp`, and write the route with `encrypt` or `decrypt`");
            }
            "PullFromPartner" => return undecided("write a schedule or a route with `fetch`"),
            _ => return undecided("this type of step is unknown"),
        };
        fields.finish().map(|()| steps)
    }

    /// The name of a transformation's result. No source says which file `currentfulltarget` is there.
    fn result_name(&mut self, expression: &str) -> Result<String, Obstacle> {
        let name = Scope { current: None, ..self.scope }.name(expression)?;
        self.scope.rename(Some(&name));
        Ok(name)
    }

    fn rename(&mut self, fields: &mut Fields<'_>) -> Result<Table, Obstacle> {
        let name = self.scope.name(fields.text("outputFileName"))?;
        self.scope.rename(Some(&name));
        Ok(table(json!({"type": "rename", "name": name})))
    }

    fn compress(&mut self, fields: &mut Fields<'_>) -> Result<Table, Obstacle> {
        let format = match fields.text("compressionType") {
            "ZIP" => "zip",
            "GZIP" => "gzip",
            other => return impossible(format!("Flotilla writes no archives of the type {other:?}")),
        };
        fields.ignore("compressionLevel");
        let is_single = fields.flag("singleArchiveEnabled");
        let single_name = fields.text("singleArchiveName");
        if self.is_unpacked && format == "zip" && !is_single {
            return undecided("it makes an archive of each unpacked file, and `compress` would make one of all");
        }
        self.is_unpacked &= format != "zip";
        let name = match fields.text(NEW_NAME) {
            "" if !is_single => self.default_archive_name(format),
            "" if format == "zip" && !single_name.is_empty() => self.result_name(single_name)?,
            "" => return undecided("a single archive must be a ZIP file with a name"),
            expression => self.result_name(expression)?,
        };
        Ok(table(json!({"type": "compress", "format": format, "name": name})))
    }

    /// Axway's course shows the default only for ZIP.
    fn default_archive_name(&mut self, format: &str) -> String {
        let name = if format == "zip" {
            "{name}.zip"
        } else {
            self.finding.ask("`compress` appends .gz: compare that with the old server's names");
            "{name}.gz"
        };
        self.scope.rename(Some(name));
        name.to_owned()
    }

    fn decompress(&mut self, fields: &mut Fields<'_>) -> Table {
        fields.expect("filenameCollisionResolutionType", &["OVERWRITE"]);
        self.scope.rename(None);
        self.is_unpacked = true;
        self.finding
            .ask("`decompress` unpacks only ZIP, gzip, bzip2 and zstd: check that no TAR or plain file arrives");
        table(json!({"type": "decompress"}))
    }

    fn convert(&mut self, fields: &mut Fields<'_>, has_line_endings: bool) -> Result<Table, Obstacle> {
        let from = fields.text("inputCharset");
        let to = fields.text("outputCharset");
        if from.is_empty() {
            return undecided("inputCharset is empty");
        }
        let mut line_endings = None;
        if has_line_endings {
            line_ending(fields.text("inputEolSequence"))?;
            line_endings = Some(line_ending(fields.text("outputEolSequence"))?);
            self.finding.ask("`convert` changes every kind of line ending, not only inputEolSequence");
        }
        let name = match fields.text(NEW_NAME) {
            "" => None,
            expression => Some(self.result_name(expression)?),
        };
        let to = if to.is_empty() { from } else { to };
        Ok(table(json!({"type": "convert", "from": from, "to": to, "line_endings": line_endings, "name": name})))
    }

    /// The old name of the account that a step names.
    fn account(&self, expression: &str) -> Result<&'a str, Obstacle> {
        let name = self.scope.template(expression)?;
        let found = self.targets.accounts.find(&name);
        found.map_or_else(|| undecided(format!("{} is not one imported account", abridged(expression))), Ok)
    }

    fn publish(&mut self, fields: &mut Fields<'_>) -> Result<Table, Obstacle> {
        let account = self.account(fields.text("targetAccountExpression"))?;
        self.targets.accounts.check_home_access(account, self.scope.account)?;
        let folder = self.scope.template(fields.text("targetFolderExpression"))?;
        let name = self.scope.name(fields.text("publishFileAs"))?;
        if fields.text("filenameCollisionResolutionType") != "OVERWRITE" {
            return undecided("only the collision setting OVERWRITE is translated");
        }
        Ok(table(json!({
            "type": "publish",
            "account": self.targets.accounts.new_name(account),
            "folder": Some(folder.trim_matches('/')).filter(|folder| !folder.is_empty()),
            // Without a name, the step would take its folder literally.
            "name": if name.is_empty() { "{name}" } else { &name },
            "replaces": true,
            "starts_route": fields.flag("triggerSubscription"),
        })))
    }

    fn send(&mut self, fields: &mut Fields<'a>) -> Result<Vec<Table>, Obstacle> {
        let account = match fields.text("targetAccountExpression") {
            "" => self.scope.account,
            expression => self.account(expression)?,
        };
        let folder = fields.text("uploadFolder");
        let name = fields.text("routeFileAs");
        fields.expect("transferSiteExpressionType", &["LIST"]);
        let mut steps = Vec::new();
        for old_name in fields.text("transferSiteExpression").split(LIST_SEPARATOR).filter(|name| !name.is_empty()) {
            let site = self.targets.sites.get(account, old_name)?;
            let allowed = self.targets.accounts.check_access(site.access_level(), account, self.scope.account);
            let step = allowed.and_then(|()| site.send(&self.scope, folder, name));
            steps.push(step.map_err(|obstacle| obstacle.within(&format!("site {old_name}")))?);
        }
        match steps.len() {
            0 => return undecided("it names no site"),
            1 => {}
            _ => self.finding.ask("the sites get the file one after the other, so a failure stops the later ones"),
        }
        let mut retries = fields.split_off("maxNumberOfRetries sleep* archivePolicy*");
        retries.ignore("sleep*");
        retries.expect("maxNumberOfRetries", &["5"]);
        retries.expect("archivePolicyOnSuccess", &["DEFAULT"]);
        retries.expect("archivePolicyOnFailure", &["DEFAULT"]);
        retries.report(self.finding);
        self.finding.note("retries follow the parameters of the event queue, and come minutes apart");
        Ok(steps)
    }
}
