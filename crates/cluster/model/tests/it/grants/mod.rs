//! Grants, invitations, password resets and the cluster's own mail. The numbers are those of the rules in `docs/design/grants.md`.
//!
//! | file | subject |
//! |---|---|
//! | `co_issuers` | the grants and requests that a colleague has made with a credential from a leaver |
//! | `codes` | the mailed codes and the sessions of links |
//! | `credential_changes` | what a changed credential or contact ends, and who is told |
//! | `invitations` | the use, approval and end of invitations |
//! | `leavers` | the passwords and tokens that former staff have set for colleagues |
//! | `left_addresses` | the invitations and mail addresses that former staff have entered |
//! | `left_logins` | the passwords and keys that former staff have set for partners |
//! | `mail` | the cluster's own mail and its limits |
//! | `resets` | password resets |

mod co_issuers;
mod codes;
mod credential_changes;
mod invitations;
mod leavers;
mod left_addresses;
mod left_logins;
mod mail;
mod resets;

use flotilla_model::*;

use crate::automation::apply;
use crate::common::*;

const DAY_MS: u64 = 86_400_000;
pub(crate) const CLOSED: Result<Outcome, Rejection> = Err(Rejection::Grants(GrantClosed));

pub(crate) fn samples() -> Vec<Command> {
    let text = |text: &str| text.to_owned();
    let now_ms = CREATED_MS;
    vec![
        SendMail { key: text("k"), to: text("a@b"), subject: text("s"), body: text("b"), now_ms }.into(),
        invite("a"),
        RevokeGrant { id: GrantId(7) }.into(),
        reset("a"),
        NoteGrantMail { id: GrantId(7), note: GrantMailNote::Secret(hash(1)), now_ms }.into(),
        give(GrantId(7), 1, password("new")),
    ]
}

pub(crate) fn fill(state: &mut State) {
    switch_on(state);
    apply(state, [account("guest"), contact("guest", "ann@example.org")]);
    entered(state, &invite("guest"), 1);
}

pub(crate) fn hash(number: u8) -> Sha256 {
    Sha256([number; 32])
}

pub(crate) fn set_text(parameter: &str, value: &str) -> Command {
    let change = ParameterChange {
        name: parameter.to_owned(),
        node: None,
        value: Some(value.to_owned()),
        expected_version: None,
    };
    Command::set_parameter(change, "test".to_owned(), CREATED_MS)
}

fn relay() -> Command {
    let integration =
        Integration { kind: Integration::MAIL.to_owned(), settings: "{}".to_owned(), ..Integration::default() };
    PutIntegration { name: name("own-relay"), integration, expected_version: None, now_ms: CREATED_MS }.into()
}

pub(crate) fn switch_on(state: &mut State) {
    apply(
        state,
        [relay(), set_text("Mail.server", "own-relay"), set_text("Gateway.publicUrl", "https://files.example")],
    );
}

fn with(login: &str, setting: StoredSetting) -> Command {
    Command::Partners(PutAccount(PutAccount { settings: vec![setting], ..PutAccount::new(name(login), CREATED_MS) }))
}

fn contact(login: &str, address: &str) -> Command {
    with(login, StoredSetting::Contact(address.to_owned()))
}

fn upgraded() -> State {
    let mut state = three_nodes();
    let finish = state.use_formats(Release::newest(), "", CREATED_MS);
    apply(&mut state, [finish, contact("a", "Ann <ann@example.org>")]);
    state
}

fn cluster() -> State {
    let mut state = upgraded();
    switch_on(&mut state);
    state
}

fn invite(login: &str) -> Command {
    let account = name(login);
    let login = name(login);
    let by = "ada".to_owned();
    Invite { account, login, language: String::new(), lifetime_ms: DAY_MS, by, now_ms: CREATED_MS }.into()
}

fn reset(login: &str) -> Command {
    RequestReset { login: name(login), language: String::new(), remote: "192.0.2.7".to_owned(), now_ms: CREATED_MS }
        .into()
}

pub(crate) fn act(action: GuestAction) -> Command {
    ActAsGuest { action, now_ms: CREATED_MS }.into()
}

fn enter(secret: u8, session: u128) -> Command {
    act(GuestAction::Enter { secret_hash: hash(secret), code_hash: None, session: LoginSessionId(session) })
}

fn give(grant: GrantId, session: u128, credential: GivenCredential) -> Command {
    act(GuestAction::Give { grant, session: LoginSessionId(session), credential, remote: "192.0.2.7".to_owned() })
}

fn password(text: &str) -> GivenCredential {
    GivenCredential::Password(Password::Hash(text.to_owned()))
}

fn pgp_key(fingerprint: &str) -> GivenCredential {
    GivenCredential::PgpKey { fingerprint: fingerprint.to_owned(), armoured: "KEY".to_owned() }
}

/// Makes a grant, and mails it with the secret of this number.
#[track_caller]
pub(crate) fn mailed(state: &mut State, command: &Command, secret: u8) -> GrantId {
    state.apply(command).unwrap();
    let id = *state.grants.last().unwrap().0;
    apply(state, [NoteGrantMail { id, note: GrantMailNote::Secret(hash(secret)), now_ms: CREATED_MS }.into()]);
    id
}

/// The session has the number of the secret.
#[track_caller]
fn entered(state: &mut State, command: &Command, secret: u8) -> GrantId {
    let id = mailed(state, command, secret);
    assert_eq!(state.apply(&enter(secret, secret.into())), Ok(Outcome::Version(id.0)));
    id
}

fn status(state: &State, id: GrantId) -> GrantStatus {
    state.grants.get(&id).unwrap().status(state.clock_ms())
}

pub(crate) fn mails(state: &State) -> Vec<ProductMail> {
    let own = state.queue.events().values().filter(|event| event.kind.name() == "file.mail");
    own.map(|event| serde_json::from_slice(&event.data().unwrap().read().unwrap()).unwrap()).collect()
}

fn guard(state: &mut State, kind: ChangeKind) {
    let policy = ApprovalPolicy { kinds: [kind].into_iter().collect(), lifetime_s: 7 * 86_400 };
    apply(state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(state, [attributed("password", &Command::ChangeApprovals(ApprovalChange::SetPolicy(Some(policy))))]);
}
