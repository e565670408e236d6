//! Validates steps when a route is set, so that mistakes surface before the first file arrives.

use std::str::FromStr;

use flotilla_model::{
    AccountName, ActionKind, BlobId, Feature, FilePath, FileSubject, Integration, IntegrationName, KindPattern,
    NameError, RUN_FILES_MAX, Reference, Release, Selector, Sha256, State, Step, TimeWindow, TransferId, WorkFile,
};
use flotilla_settings::{Service, SettingError, read_stored, without_defaults};

use crate::schedule::zone;
use crate::{Action, Audience, Naming, OnFailureStep, Placeholders, ScanStep, Times, WhenStep};

/// The value of `{account}` in checks that apply to all accounts.
pub(crate) const ANY_ACCOUNT: &str = "account";
/// The settings are stored with each waiting event.
const SETTINGS_BYTES_MAX: usize = 8 << 10;
const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
/// Limited because the wait blocks a worker.
const STABLE_MS_MAX: u64 = 600_000;
/// The code pages that `flotilla-archives` decodes.
const CODE_PAGES: [u32; 15] = [437, 737, 850, 852, 857, 862, 866, 874, 932, 936, 949, 950, 1250, 1251, 1252];
/// A 0.8 node cannot read a step that has one of these settings.
const SETTINGS_OF_0_9: [&str; 5] = ["accepts_unprotected", "code_page", "marker", "move_to", "unix_line_ends"];
/// The settings of `notify` that a 0.9 node cannot read.
const MAIL_SETTINGS_OF_0_10: [&str; 3] = ["audience", "partner_subject", "partner_body"];

/// The step as the user wrote it; `None` for the basic kinds.
pub fn action_of(step: &Step) -> Option<Action> {
    match step {
        Step::Action { settings, .. } | Step::When { settings, .. } => read_stored(settings),
        Step::Scan { scanner } => Some(Action::Scan(ScanStep { scanner: scanner.to_string() })),
        Step::OnFailure => Some(Action::OnFailure(OnFailureStep {})),
        _ => None,
    }
}

/// Validates a step and returns its stored form. Texts that work, but hardly as meant, are left to [`crate::Checker`].
pub fn step_of(action: &Action) -> Result<Step, SettingError> {
    let values = without_defaults(action);
    let settings = values.to_string();
    if settings.len() > SETTINGS_BYTES_MAX {
        return Err(SettingError::new("type", format!("a step's settings must not exceed {SETTINGS_BYTES_MAX} bytes")));
    }
    let example = crate::with_example_values(action)?;
    crate::checker::check_expandable(action.kind(), &values)?;
    check_values(&example)?;
    check_result_names(&example)?;
    for Reference { field, name, .. } in references(action) {
        name_at::<IntegrationName>(field, &name)?;
    }
    let kind = match action {
        Action::When(step) => return Ok(Step::When { selector: Box::new(selector(step)?), settings }),
        Action::Scan(step) => return Ok(Step::Scan { scanner: name_at("scanner", &step.scanner)? }),
        Action::OnFailure(_) => return Ok(Step::OnFailure),
        Action::Schedule(_) => ActionKind::Schedule,
        Action::Select(_) => ActionKind::Select,
        Action::WaitFor(_) => ActionKind::WaitFor,
        Action::Copy(_) => ActionKind::Copy,
        Action::Move(_) => ActionKind::Move,
        Action::Rename(_) => ActionKind::Rename,
        Action::Delete(_) => ActionKind::Delete,
        Action::Compress(_) => ActionKind::Compress,
        Action::Decompress(_) => ActionKind::Decompress,
        Action::Convert(_) => ActionKind::Convert,
        Action::Encrypt(_) => ActionKind::Encrypt,
        Action::Decrypt(_) => ActionKind::Decrypt,
        Action::Sign(_) => ActionKind::Sign,
        Action::Verify(_) => ActionKind::Verify,
        Action::Send(_) => ActionKind::Send,
        Action::Fetch(_) => ActionKind::Fetch,
        Action::Notify(_) => ActionKind::Notify,
        Action::Afterwards(_) => ActionKind::Afterwards,
    };
    Ok(Step::Action { kind, settings })
}

fn name_at<N: FromStr<Err = NameError>>(field: &str, name: &str) -> Result<N, SettingError> {
    name.parse().map_err(|error: NameError| SettingError::new(field, error))
}

fn check_values(action: &Action) -> Result<(), SettingError> {
    let (field, message) = match action {
        Action::Schedule(step) if step.every.as_ref().is_some_and(|every| every.has_months()) => {
            ("every", "months differ in length; use cron, such as '0 6 1 * *' for the first day of each month")
        }
        Action::Schedule(step) => return Times::new(step, Default::default()).map(drop),
        Action::WaitFor(step) if step.names.is_empty() => ("names", "name at least one file"),
        Action::Encrypt(step) if step.to.is_empty() => ("to", "name at least one key"),
        Action::Decrypt(step) if step.keys.is_empty() => ("keys", "name at least one key"),
        Action::Verify(step) if step.signed_by.is_empty() => ("signed_by", "name at least one key"),
        Action::Notify(step) if step.to.is_empty() => ("to", "name at least one address"),
        Action::Notify(step)
            if step.audience == Some(Audience::Operators)
                && (step.partner_subject.is_some() || step.partner_body.is_some()) =>
        {
            ("audience", "operators never get the text for partners: remove one of the two")
        }
        Action::Rename(step) if step.name.is_none() => ("name", "specify the new name"),
        Action::Copy(step) | Action::Move(step) if [&step.account, &step.folder, &step.name] == [&None; 3] => {
            ("folder", "specify an account, a folder or a name")
        }
        Action::Sign(step) if step.detached && step.deletes_original => {
            ("deletes_original", "a detached signature needs its file")
        }
        Action::Verify(step) if step.signature.is_some() && step.deletes_original => {
            ("deletes_original", "the file itself is the result")
        }
        Action::Verify(step) if step.signature.is_some() && step.unix_line_ends => {
            ("unix_line_ends", "the file itself is the result")
        }
        Action::Decompress(step) if step.code_page.is_some_and(|page| !CODE_PAGES.contains(&page)) => {
            return Err(SettingError::new("code_page", format!("the supported code pages are {CODE_PAGES:?}")));
        }
        Action::Decompress(step) if step.max_files > Some(RUN_FILES_MAX as u32) => {
            ("max_files", "the maximum is 10000")
        }
        Action::Fetch(step) if step.stable_for.as_ref().is_some_and(|time| time.milliseconds() > STABLE_MS_MAX) => {
            ("stable_for", "the maximum is 10m")
        }
        Action::Convert(step) => return crate::conversion_of(step).map(drop),
        Action::Afterwards(step) => return crate::afterwards::check_settings(step),
        Action::Fetch(step) => return crate::fetching::check_fetch(step),
        _ => return Ok(()),
    };
    Err(SettingError::new(field, message))
}

/// Until the upgrade is finished, refuses settings that nodes of the previous release cannot read.
pub fn check_release(action: &Action, formats: Release) -> Result<(), SettingError> {
    if let Some(name) = crate::converting::conversion_setting_of_0_10(action)
        && !formats.has(Feature::PartnerOptions)
    {
        return Err(SettingError::new(name, "this value is new in 0.10; finish the upgrade first"));
    }
    if !formats.has(Feature::SharedRoutes) && !crate::partner::names_in(action).is_empty() {
        return Err(SettingError::new("type", "a partner's values are new in 0.9; finish the upgrade first"));
    }
    let pairs = action.pairs();
    let is_new =
        |(name, text): &&(String, String)| MAIL_SETTINGS_OF_0_10.contains(&name.as_str()) || text.contains("{literal:");
    if let Some((name, _)) = pairs.iter().find(is_new).filter(|_| !formats.has(Feature::PartnerOptions)) {
        return Err(SettingError::new(name, "this is new in 0.10; finish the upgrade first"));
    }
    match pairs.iter().find(|(name, _)| SETTINGS_OF_0_9.contains(&name.as_str())) {
        Some((name, _)) if !formats.has(Feature::ServiceSettings) => {
            Err(SettingError::new(name, "this setting is new in 0.9; finish the upgrade first"))
        }
        _ => Ok(()),
    }
}

pub(crate) fn example(path: &str) -> Option<WorkFile> {
    let (account, path) = (AccountName::parse("account").ok()?, FilePath::parse(path).ok()?);
    Some(WorkFile {
        account,
        file: FileSubject { path, blob: BlobId(0), length: 0, sha256: Sha256([0; 32]), transfer: TransferId(0) },
    })
}

fn check_result_names(action: &Action) -> Result<(), SettingError> {
    let files = example(&format!("in/{}a.csv", "a-".repeat(20)));
    let values = Placeholders { account: "account", files: files.as_slice(), ..Placeholders::default() };
    Naming::of(action, 1).paths(&values).map(drop).map_err(|message| SettingError::new("name", message))
}

fn selector(step: &WhenStep) -> Result<Selector, SettingError> {
    let folder = step.folder.as_deref().unwrap_or_default().trim_matches('/').to_owned();
    if !folder.is_empty() {
        FilePath::parse(&folder).map_err(|error| SettingError::new("folder", error))?;
    }
    let pair =
        |text: &String| text.split_once('=').map(|(key, pattern)| (key.trim().to_owned(), pattern.trim().to_owned()));
    let metadata = step.metadata.iter().map(pair).collect::<Option<_>>();
    let metadata = metadata.ok_or_else(|| SettingError::new("metadata", "use a form such as protocol=sftp"))?;
    let [min_bytes, max_bytes] = [&step.min_size, &step.max_size].map(|size| size.as_ref().map(|size| size.bytes()));
    let days = if step.days.is_empty() {
        Some(0x7f)
    } else {
        step.days.iter().try_fold(0, |all, text| Some(all | days(text)?))
    };
    let days = days.ok_or_else(|| SettingError::new("days", "use a form such as mon-fri or sat,sun"))?;
    let hours = step.hours.as_deref().unwrap_or("0:00-24:00").split_once('-');
    let hours = hours.and_then(|(from, until)| minute(from).zip(minute(until)));
    let (from_minute, until_minute) =
        hours.ok_or_else(|| SettingError::new("hours", "use a form such as 08:00-17:30"))?;
    let window =
        TimeWindow { zone_rule: zone(step.time_zone.as_deref())?.posix_rule(), days, from_minute, until_minute };
    let window = (step.hours.is_some() || !step.days.is_empty()).then_some(window);
    Ok(Selector { folder, names: step.names.clone(), min_bytes, max_bytes, metadata, window })
}

fn days(text: &str) -> Option<u8> {
    let day = |text: &str| DAYS.iter().position(|day| day.eq_ignore_ascii_case(text.trim()));
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let (first, last) = (day(first)?, day(last)?);
    Some((0..=(last + 7 - first) % 7).fold(0, |all, offset| all | 1 << ((first + offset) % 7)))
}

fn minute(text: &str) -> Option<u16> {
    let (hour, minute) = text.trim().split_once(':')?;
    let (hour, minute) = (u16::from(hour.parse::<u8>().ok()?), u16::from(minute.parse::<u8>().ok()?));
    Some(hour * 60 + minute).filter(|all| minute < 60 && *all <= 24 * 60)
}

/// Checks that each step is allowed at its position. The error holds the position of the first misplaced step.
pub fn check_order(kind: &KindPattern, steps: &[Step]) -> Result<(), (usize, String)> {
    let (mut has_files, mut has_branch) = (kind.is_of_files(), false);
    for (position, step) in steps.iter().enumerate() {
        let starts_schedule = position == 0 && kind.schedule_name().is_some();
        let problem = match step.kind() {
            "schedule" if starts_schedule => continue,
            _ if starts_schedule => "cannot come first: a schedule must begin with a schedule step",
            "schedule" => "can only be the first step of a schedule",
            "when" if position > 0 || !kind.is_of_files() => "can only be the first step of a route for files",
            "on-failure" if has_branch => "can appear only once",
            "on-failure" if position == 0 || position + 1 == steps.len() => "needs steps before and after it",
            _ if has_branch && changes_the_set_of_files(step) => {
                "cannot follow on-failure: a retry has to find the files of the failed step. Move them to another account, and let its route do that"
            }
            "on-failure" | "select" | "wait-for" | "command" | "fetch" | "notify" | "webhook" | "log" => {
                has_branch |= *step == Step::OnFailure;
                has_files |= matches!(
                    step,
                    Step::Command { returns_files: true, .. } | Step::Action { kind: ActionKind::Select, .. }
                );
                has_files |= matches!(action_of(step), Some(Action::WaitFor(step)) if step.include);
                continue;
            }
            _ if has_files => continue,
            _ if kind.schedule_name().is_some() => {
                "needs a file: put a select step before it. Fetched files follow the account's routes"
            }
            _ => "needs a file, and events of this kind have none",
        };
        return Err((position, format!("{} {problem}", step.kind())));
    }
    check_flow_of_files(steps, ANY_ACCOUNT)?;
    if kind.is_of_files() { crate::afterwards::check_arrival_is_not_passed_over(steps) } else { Ok(()) }
}

/// Refuses steps that lose files or process them twice. `account` is the value of `{account}`.
pub(crate) fn check_flow_of_files(steps: &[Step], account: &str) -> Result<(), (usize, String)> {
    if steps.iter().any(Step::is_afterwards) {
        // In a work area, `convert` replaces no file.
        return crate::afterwards::check_work_area(steps, account);
    }
    crate::converting::check_converted_once(steps, account)
}

fn changes_the_set_of_files(step: &Step) -> bool {
    match action_of(step) {
        Some(Action::WaitFor(step)) => step.include,
        Some(Action::Verify(step)) => step.signature.is_none(),
        Some(Action::Convert(_)) => true,
        _ => {
            matches!(step, Step::Command { returns_files: true, .. })
                || ["select", "fetch", "compress", "decompress", "encrypt", "decrypt", "sign"].contains(&step.kind())
        }
    }
}

/// Whether a `send` step with this `site` sends AS2 messages.
pub fn is_as2_partner(state: &State, site: &str) -> bool {
    let row = IntegrationName::parse(site).ok().and_then(|name| state.integrations.get(&name));
    row.is_some_and(|row| row.kind == Integration::AS2_PARTNER)
}

/// Checks that the accounts and integrations of a step exist and suit it.
pub fn check_action_references(state: &State, action: &Action) -> Result<(), SettingError> {
    match action {
        Action::Send(step) if is_as2_partner(state, &step.site) => {
            let problem =
                |field, text| Err(SettingError::new(field, format!("{} is an AS2 partner: {text}", step.site)));
            let has_folder = step.name.as_ref().is_some_and(|name| name.contains('/'));
            match (&step.folder, has_folder, step.replaces) {
                (Some(_), ..) => problem("folder", "a message has a file name, but no folder"),
                (_, true, _) => problem("name", "a message has a file name, but no folder"),
                (.., true) => problem("replaces", "the partner decides whether a file replaces another"),
                _ => Ok(()),
            }
        }
        _ => references(action).iter().try_for_each(|reference| check_reference(state, reference)),
    }
}

/// The accounts and integrations that a step names, without those that each partner supplies.
pub fn references(action: &Action) -> Vec<Reference> {
    let mut all = Reference::all_in(action.kind(), &serde_json::json!(action));
    all.retain(|reference| reference.partner_value().is_none());
    all
}

fn check_reference(state: &State, Reference { field, name, kind }: &Reference) -> Result<(), SettingError> {
    let row = state.integrations.get(&name_at(field, name)?);
    let row = row.filter(|row| Service::of(row).is_some_and(|service| Some(service.kind()) == *kind));
    let message = match (kind, row) {
        (None, _) if !state.accounts.contains(&name_at(field, name)?) => format!("there is no account {name}"),
        (Some(kind), None) => format!("there is no {kind} {name}: add it under integrations first"),
        (_, Some(row)) if matches!(*field, "sign_with" | "keys" | "key") && row.secret.is_none() => {
            format!("{name} is a public key, but a private key is needed")
        }
        _ => return Ok(()),
    };
    Err(SettingError::new(field, message))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn step(value: serde_json::Value) -> Result<Step, SettingError> {
        step_of(&serde_json::from_value(value).unwrap())
    }

    #[test]
    fn validation_errors_name_their_setting() {
        for (value, field) in [
            (json!({"type": "send"}), "site"),
            (json!({"type": "send", "site": "a", "folder": "../x"}), "folder"),
            (json!({"type": "rename", "name": "{nmae}"}), "name"),
            (json!({"type": "rename", "name": ".."}), "name"),
            (json!({"type": "when", "days": ["someday"]}), "days"),
            (json!({"type": "when", "hours": "8:00-24:01"}), "hours"),
            (json!({"type": "when", "names": ["in/*.csv"]}), "names"),
            (json!({"type": "schedule", "cron": "61 * * * *"}), "cron"),
            (json!({"type": "schedule", "every": "1m", "time_zone": "Berlin"}), "time_zone"),
            (json!({"type": "schedule", "every": "1 month"}), "every"),
            (json!({"type": "decompress", "code_page": 851}), "code_page"),
        ] {
            assert_eq!(step(value.clone()).unwrap_err().field, field, "{value}");
        }
    }

    #[test]
    fn new_settings_are_refused_until_the_upgrade_is_finished() {
        for (value, field) in [
            (json!({"type": "select", "older_than": "2 weeks", "folder": "1y"}), None),
            (json!({"type": "decompress", "code_page": 850}), Some("code_page")),
            (json!({"type": "decrypt", "accepts_unprotected": true}), Some("accepts_unprotected")),
            (json!({"type": "verify", "unix_line_ends": true}), Some("unix_line_ends")),
            (json!({"type": "decrypt", "unix_line_ends": false}), None),
        ] {
            let action = serde_json::from_value(value).unwrap();
            let refused = check_release(&action, Release::parse("0.8").unwrap()).err();
            assert_eq!(refused.map(|error| error.field).as_deref(), field, "{action:?}");
            assert_eq!(check_release(&action, Release::newest()), Ok(()));
        }
    }

    #[test]
    fn day_ranges_wrap_around_the_week() {
        assert_eq!([days("Mon-Fri"), days("sat-mon"), days("wed")], [Some(0b001_1111), Some(0b110_0001), Some(0b100)]);
    }

    #[test]
    fn steps_are_allowed_only_in_valid_positions() {
        for (kind, kinds, wrong) in [
            ("file.received.a", "when delete on-failure delete", None),
            ("file.scheduled.a", "schedule select delete", None),
            ("file.scheduled.a", "schedule delete", Some(1)),
            ("file.scheduled.a", "select", Some(0)),
            ("file.received", "schedule", Some(0)),
            ("file.received", "delete when", Some(1)),
            ("file.received", "delete on-failure", Some(1)),
            ("file.received", "compress on-failure compress", Some(2)),
            ("file.scheduled.a", "schedule select on-failure select", Some(3)),
        ] {
            let value =
                |kind| if kind == "schedule" { json!({"type": kind, "every": "1m"}) } else { json!({"type": kind}) };
            let steps: Vec<_> = kinds.split(' ').map(|kind| step(value(kind)).unwrap()).collect();
            assert_eq!(
                check_order(&KindPattern::parse(kind).unwrap(), &steps).err().map(|(at, _)| at),
                wrong,
                "{kinds}"
            );
        }
    }
}
