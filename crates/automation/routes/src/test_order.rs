//! The input of a test on a copy. The admin server checks it, and the steps carry it out.

use std::sync::Arc;

use flotilla_model::{AccountName, FilePath, FileSubject, KindPattern, Route, State};

/// A route to test, and the state to test it in.
pub struct TestOrder {
    pub state: Arc<State>,
    pub account: AccountName,
    pub route: Arc<Route>,
    pub input: TestInput,
}

/// The file or schedule that a test starts with.
pub enum TestInput {
    File(FileSubject),
    Sample { path: FilePath, contents: Vec<u8> },
    Schedule(KindPattern),
}
