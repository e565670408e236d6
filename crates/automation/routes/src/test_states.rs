//! States for the tests of the planners.

use flotilla_model::{AccountName, Command, CreateCluster, Password, PutAccount, Release, State};

/// Midnight in UTC.
pub(crate) const START_MS: u64 = 20_000 * 86_400_000;

pub(crate) fn account(number: usize) -> AccountName {
    AccountName::parse(&format!("partner{number}")).unwrap()
}

pub(crate) fn apply(state: &mut State, commands: impl IntoIterator<Item = Command>) {
    for command in commands {
        state.apply(&command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
    }
}

/// A cluster at [`START_MS`] with the accounts `0..count`.
pub(crate) fn with_accounts(count: usize) -> State {
    let mut state = State::default();
    let create =
        Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: Vec::new(), now_ms: START_MS });
    apply(&mut state, [create]);
    let upgrade = state.use_formats(Release::newest(), "test", START_MS);
    apply(&mut state, [upgrade, Command::Tick { now_ms: START_MS }]);
    let put = |number| {
        let password = Some(Password::Hash("x".to_owned()));
        Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(account(number), START_MS) }))
    };
    apply(&mut state, (0..count).map(put));
    state
}
