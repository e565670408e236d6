//! The rows of particular changes.

use flotilla_model::configuration::check_audit_room;
use flotilla_model::*;
use flotilla_model::{approvals, configuration};

use super::{cluster, put_integration, put_route, row_of, share};
use crate::account_settings::{group, with};
use crate::automation::apply;
use crate::common::*;

fn route(steps: Vec<Step>) -> Route {
    Route { steps, ..Route::default() }
}

fn send(site: &str) -> Step {
    Step::Action { kind: ActionKind::Send, settings: format!(r#"{{"type":"send","site":"{site}"}}"#) }
}

fn member(of: &str) -> Command {
    with(of, vec![StoredSetting::Groups(vec![name("banks")])])
}

fn noted(of: &str, letter: &str) -> Command {
    with(of, vec![StoredSetting::Notes(letter.repeat(16_000))])
}

fn sentences(state: &mut State, command: &Command) -> Vec<String> {
    row_of(state, command).changes[0].sentences()
}

fn read(state: &mut State) -> AuditRecord {
    let operation = AuditRecord::READ.to_owned();
    let subject = "the data of event 1".to_owned();
    row_of(state, &Command::Audit(RecordOperation { operation, subject, before: None, after: None }))
}

fn switch_four_eyes_on(state: &mut State) {
    let policy = ApprovalPolicy { kinds: ChangeKind::ALL.into(), lifetime_s: 3600 };
    row_of(state, &Command::ChangeApprovals(ApprovalChange::SetPolicy(Some(policy))));
}

fn staged(state: &mut State, commands: &[Command]) -> Command {
    let (parts, commit) = configuration::batch_of(state, commands, 1, CREATED_MS).unwrap();
    apply(state, parts);
    commit
}

#[test]
fn a_change_names_the_partners_that_it_affects() {
    let mut state = cluster();
    let shared = |steps, accounts: &[&str]| {
        share("file.received.all", route(steps), vec![name("banks")], accounts.iter().map(|one| name(one)).collect())
    };
    apply(&mut state, [member("ann"), member("bob"), shared(vec![send("site")], &["b"])]);
    let all = "This affects 3 partners: ann, b, bob.";
    let steps = vec![Step::CHECKSUM, send("sitex")];
    assert_eq!(
        sentences(&mut state, &shared(steps.clone(), &["b"])),
        ["Step 1 is added: checksum.", "Step 2 (send): site changes from site to sitex.", all]
    );
    let site = Integration {
        urls: vec!["sftp://other".to_owned()],
        ..state.integrations.get(&name("sitex")).unwrap().clone()
    };
    assert_eq!(sentences(&mut state, &put_integration("sitex", site)), ["urls is set to sftp://other.", all]);
    assert_eq!(sentences(&mut state, &shared(steps, &["a", "b"])), ["accounts gains a.", "This affects 1 partner: a."]);

    for number in 0..AffectedPartners::NAMED_MAX {
        state.apply(&member(&format!("p{number}"))).unwrap();
    }
    assert_eq!(
        sentences(&mut state, &group("banks", vec![StoredSetting::KeysOnly(true)])),
        ["keys_only is set to true.", "This affects 1002 partners: the group banks."]
    );
}

#[test]
fn a_retry_with_other_steps_names_the_file_and_the_former_steps() {
    let mut state = cluster();
    apply(&mut state, [put_route("a", "file.received", route(vec![send("site")])), stored("a", "payment", 1, 1)]);
    let event = claimed(&mut state, 1, 1)[0];
    ended(&mut state, event, WorkEnd::Failed { reason: "no".to_owned(), retryable: false });
    let action = EventAction::Retry { steps: Some(vec![send("sitex")]) };
    assert_eq!(
        sentences(
            &mut state,
            &Command::Queue(ChangeEvents { events: vec![event, EventId(99)], action, now_ms: CREATED_MS })
        ),
        [
            "Step 1 of event 1 (send): site changes from site to sitex.",
            "event 1 (payment of a) changes from dead to ready.",
            "steps to run: (send site=sitex).",
            "This affects 1 partner: a."
        ]
    );
}

#[test]
fn a_removal_names_what_goes_with_the_account() {
    let mut state = cluster();
    apply(&mut state, [account("ann"), crate::ssh::put_key("ann", "SHA256:k", ""), kind_route("ann", "order.*", None)]);
    let row = row_of(&mut state, &Command::Partners(RemoveAccount { name: name("ann") }));
    assert_eq!((row.changes[0].heading(), row.after), ("Removes account ann.".to_owned(), None));
    assert_eq!(row.before.unwrap(), "enabled: true; password: (secret); routes: order.*; ssh_keys: SHA256:k");
}

#[test]
fn a_secret_in_a_url_or_an_argument_is_only_named() {
    let mut state = cluster();
    let with_secret = |secret: &str| {
        let webhook = Webhook { url: format!("https://ann:{secret}@a.example/in?sig={secret}"), ..Webhook::default() };
        let arguments = vec!["-H".to_owned(), format!("Authorization: Bearer {secret}")];
        let command = Step::Command {
            program: "p".to_owned(),
            arguments,
            timeout_ms: 1,
            idempotent: false,
            returns_files: false,
        };
        put_route("b", "file.received", route(vec![Step::Webhook(webhook), command]))
    };
    row_of(&mut state, &with_secret("hunter2"));
    let row = row_of(&mut state, &with_secret("hunter3"));
    let fields: Vec<_> = row.changes[0].fields.iter().map(|field| (field.field.as_str(), field.kind)).collect();
    assert_eq!(fields, [("steps[0].url", FieldChangeKind::Secret), ("steps[1].arguments", FieldChangeKind::Secret)]);
    assert!(row.changes[0].fields.iter().all(|field| field.old != field.new));
    assert!(state.audit.values().all(|row| !format!("{row:?}").contains("hunter")));
}

#[test]
fn a_variable_with_the_name_of_a_secret_cannot_hide_a_destination() {
    let variables = ["auth=sitex", "password=hunter2", "token=eve@evil.example"].map(str::to_owned).to_vec();
    assert_eq!(
        sentences(&mut cluster(), &with("b", vec![StoredSetting::Variables(variables)]))[..3],
        [
            "variables.auth is set to sitex.",
            "variables.password is set.",
            "variables.token is set to eve@evil.example."
        ]
    );
}

#[test]
fn a_request_and_its_batch_lose_nothing() {
    let mut state = cluster();
    switch_four_eyes_on(&mut state);
    let commands: Vec<_> = (0..40).map(|number| noted(&format!("p{number}"), "n")).collect();
    let commit = staged(&mut state, &commands);
    row_of(&mut state, &commit);
    let described = |state: &State, operation: &str| -> Vec<ChangeDescription> {
        state.audit.values().filter(|row| row.operation == operation).flat_map(|row| row.changes.clone()).collect()
    };
    let requested = described(&state, "approval.request");
    assert!(
        requested.len() == 40
            && requested.iter().all(|change| change.sentences().concat().contains(&"n".repeat(16_000)))
    );
    let shown: Vec<_> =
        approvals::difference_of(&state, 1).unwrap().into_iter().map(|difference| difference.change).collect();
    assert_eq!(shown, requested);

    let origin = Origin { who: "root".to_owned(), remote: String::new() };
    let command = EncodedCommand::new(&Command::ChangeApprovals(ApprovalChange::Approve { request: 1 }));
    state
        .apply(&Command::Attributed { origin, credential: "password".to_owned(), command, now_ms: CREATED_MS })
        .unwrap();
    assert_eq!(described(&state, "account.put-with-password"), requested);
    let read = State::decode_snapshot(&mut crate::snapshots::encoded(&state).as_slice()).unwrap();
    assert_eq!((read.digest(), read.audit.counted_rows()), (state.digest(), state.audit.counted_rows()));
    crate::audit::verified(read.audit.values()).unwrap();
}

#[test]
fn a_batch_or_an_import_whose_rows_would_not_fit_is_refused() {
    let mut state = cluster();
    state.apply(&set("Audit.maxRecords", 10)).unwrap();
    let names = || (0..11).map(|number| format!("p{number}"));
    let new_account = |called: String| NewAccount {
        name: name(&called),
        password_hash: Some("$argon2id$".to_owned()),
        enabled: true,
        quota_bytes: Some(77),
        quota_files: None,
        settings: Vec::new(),
        keys: Vec::new(),
    };
    let (parts, import) = NewAccount::commands(&names().map(new_account).collect::<Vec<_>>(), 2, CREATED_MS).unwrap();
    apply(&mut state, parts);
    let commands: Vec<_> = names().map(|called| account(&called)).collect();
    assert!(check_audit_room(&state, &commands[..10]).is_err() && check_audit_room(&state, &commands[..9]).is_ok());
    let batch = staged(&mut state, &commands);
    for command in [&batch, &import] {
        let rejection = state.apply(&attributed("password", command)).unwrap_err();
        assert!(rejection.to_string().contains("Audit.maxRecords is 10"), "{rejection}");
    }
    state.apply(&set("Audit.maxRecords", 11)).unwrap();
    assert!(sentences(&mut state, &import).contains(&"quota_bytes is set to 77.".to_owned()));
}

#[test]
fn long_rows_count_as_several_so_the_log_stays_bounded() {
    let mut state = cluster();
    state.apply(&set("Audit.maxRecords", 100)).unwrap();
    for letter in ["a", "b"].repeat(20) {
        row_of(&mut state, &noted("b", letter));
    }
    assert!(state.audit.counted_rows() <= 100 && state.audit.len() == 12, "{} rows", state.audit.len());
}

#[test]
fn reads_need_no_approval_and_displace_no_change() {
    let mut state = cluster();
    state.apply(&set("Audit.maxRecords", 40)).unwrap();
    switch_four_eyes_on(&mut state);
    for _ in 0..200 {
        assert_eq!(read(&mut state).operation, "data.read");
    }
    assert!(state.audit.len() <= 41 && state.audit.first().unwrap().1.operation == "four-eyes.set");
    crate::audit::verified(state.audit.values()).unwrap();
}

#[test]
fn a_confirmed_clock_and_its_row_are_one_change() {
    let mut state = cluster();
    let later_ms = CREATED_MS + 86_400_000;
    let mut guarded = state.clone();
    let wrong = Command::SetClockBack { now_ms: later_ms, by_ms: 3_600_000 };
    assert_eq!(state.apply(&attributed("password", &wrong)), Err(Rejection::ConditionFailed));
    assert!(state.audit.is_empty());
    let row = row_of(&mut state, &Command::Tick { now_ms: later_ms });
    assert_eq!(
        (&*row.operation, row.after.as_deref(), state.clock_ms()),
        ("clock.confirm", Some("set forward by 1 day"), later_ms)
    );

    switch_four_eyes_on(&mut guarded);
    assert_eq!(row_of(&mut guarded, &Command::Tick { now_ms: later_ms }).operation, "approval.request");
    assert_eq!(guarded.clock_ms(), CREATED_MS);
}

#[test]
fn rows_keep_the_form_of_the_previous_release_until_the_upgrade_is_finished() {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::parse("0.9").unwrap(), "", CREATED_MS)).unwrap();
    let row = row_of(&mut state, &noted("b", "n"));
    assert!(row.changes.is_empty() && row.after.as_ref().is_some_and(|text| text.len() == 1024), "{row:?}");
    let row = row_of(&mut state, &put_route("a", "file.received", route(vec![Step::CHECKSUM])));
    assert_eq!([row.before.unwrap(), row.after.unwrap()], ["checksum, publish, webhook", "checksum"]);

    apply(&mut state, ["root", "rootx"].map(|who| administrator(who, AdministratorRole::Administrator)));
    switch_four_eyes_on(&mut state);
    let row = row_of(&mut state, &set("Files.replicas", 1));
    assert_eq!((row.before, row.after.as_deref(), row.changes.len()), (None, Some(r#"value: "1""#), 0));
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    assert_eq!(
        approvals::difference_of(&state, 1).unwrap()[0].change.sentences(),
        ["value is set to 1."],
        "the request is not stale"
    );
}
