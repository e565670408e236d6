//! The settings of `publish`, and the places that it finds.

use flotilla_model::{
    ChangeSharedRoutes, Command, PutAccount, PutKindRoute, PutPartnerGroup, SharedRouteChange, StoredSetting,
};
use flotilla_settings::without_defaults;
use serde_json::json;

use super::*;
use crate::afterwards::tests::{step, steps};
use crate::check::example;
use crate::test_states::{START_MS, account, apply, with_accounts};
use crate::{Checker, Forecast, Plan, check_references};

/// `partner0` is the sender. The next accounts are in the group `customers`, and have these numbers.
pub(crate) fn customers(numbers: &[&str]) -> State {
    let (mut state, name) = (with_accounts(numbers.len() + 1), GroupName::parse("customers").unwrap());
    let group = PutPartnerGroup {
        name: name.clone(),
        settings: Vec::new(),
        quota_bytes: None,
        quota_files: None,
        expected_version: None,
        now_ms: START_MS,
    };
    apply(&mut state, [Command::Partners(PutPartnerGroup(group))]);
    for (number, index) in numbers.iter().zip(1..) {
        let variables = vec![format!("number={number}"), "branch={north}".to_owned(), "home=../x".to_owned()];
        let settings = vec![StoredSetting::Groups(vec![name.clone()]), StoredSetting::Variables(variables)];
        apply(
            &mut state,
            [Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(account(index), START_MS) }))],
        );
    }
    state
}

/// Saves the route `r` of an account, or without one for all customers.
pub(crate) fn put_route(state: &mut State, owner: Option<usize>, lines: &str) {
    let (kind, steps) = (KindPattern::parse("file.received.r").unwrap(), steps(lines));
    let command = match owner.map(account) {
        Some(account) => {
            Command::Routes(PutKindRoute { account, kind, steps, lane: None, priority: None, expected_version: None })
        }
        None => {
            let (route, groups) = (Route { steps, ..Route::default() }, vec![GroupName::parse("customers").unwrap()]);
            let change = SharedRouteChange::Put { kind, route, groups, accounts: Vec::new(), expected_version: None };
            Command::Routes(ChangeSharedRoutes { change, now_ms: START_MS })
        }
    };
    apply(state, [command]);
}

fn change(line: &str) -> StepChange {
    StepChange::of(&step(line).unwrap()).unwrap()
}

fn forecast(state: &State, line: &str, names: &[&str]) -> Forecast {
    let sender = account(0);
    let mut plan = Plan::new(state, &sender, None, 1, START_MS);
    plan.files = names.iter().map(|name| example(name).unwrap()).collect();
    plan.advance(&change(line))
}

#[test]
fn wrong_settings_are_refused_by_name() {
    for (settings, field) in [
        ("folder=out", "account"),
        ("account={part:2} starts_route", "group"),
        ("account={partner.bank}", "group"),
        ("variable=number={part:2} starts_route", "group"),
        ("variable={part:2} group=g", "variable"),
        ("account=bob variable=number=1 group=g", "variable"),
        ("account={nmae} group=g", "account"),
        ("account={receiver} group=g", "account"),
        ("account=bob name={receiver.Branch}", "name"),
        ("account=bob name={counter}", "name"),
        ("account=bob folder=../{name} starts_route", "folder"),
    ] {
        assert_eq!(step(&format!("publish {settings}")).unwrap_err().field, field, "{settings}");
    }
    let state = customers(&[]);
    for (settings, field) in [("account={part:2} group=nobody", "group"), ("account=nobody starts_route", "account")] {
        assert_eq!(check_references(&state, &change(&format!("publish {settings}"))).unwrap_err().field, field);
    }
}

#[test]
fn a_step_without_new_settings_keeps_its_form_and_its_literal_folder() {
    let plain = step("publish account=partner0 folder={date}").unwrap();
    assert_eq!(plain, Step::Publish { account: account(0), folder: "{date}".to_owned(), replaces: false });
    let does = forecast(&customers(&[]), "publish account=partner0 folder={date}", &["a"]).does;
    assert_eq!(does, "gives the file to partner0 as {date}/a");

    let [literal, template] =
        ["", " name={name}"].map(|more| without_defaults(&change(&format!("publish account=a folder={{date}}{more}"))));
    let errors = |settings, former: &serde_json::Value| {
        Checker::default().settings("publish", settings, std::slice::from_ref(former)).len()
    };
    assert_eq!([errors(&literal, &literal), errors(&template, &literal), errors(&literal, &template)], [0, 0, 1]);
    let shown = json!(change("publish variable=number={part:2} group=g"));
    assert_eq!(
        shown,
        json!({"type": "publish", "account": "", "folder": "", "group": "g", "variable": "number={part:2}"})
    );
}

#[test]
fn the_dry_run_names_the_receiver_and_its_route() {
    let mut state = customers(&["470050"]);
    put_route(&mut state, None, "when folder=out; rename name={partner.number}.xml");
    let line = "publish variable=number={part:2} group=customers folder=out/{receiver.branch} name={receiver|upper}.{ext} starts_route";
    let Forecast { does, sends, problem } = forecast(&state, line, &["camt_470050.xml"]);
    assert_eq!(does, "gives the file to partner1 as out/{north}/PARTNER1.xml, which starts the shared route r");
    assert_eq!((sends.as_deref(), problem), (Some("when folder=out\nrename name=470050.xml"), None));
    for (folder, reason) in [("{receiver.home}", "cannot be part of"), ("{receiver.city}", "--variable city=VALUE")] {
        let line = format!("publish account={{stem}} group=customers folder={folder}");
        let problem = forecast(&state, &line, &["partner1.xml"]).problem.unwrap();
        assert!(problem.contains(reason), "{problem}");
    }
}

#[test]
fn each_file_of_a_run_has_its_own_receiver_or_its_own_reason() {
    let state = customers(&["1", "2", "2"]);
    let Forecast { sends, problem, .. } =
        forecast(&state, "publish variable=number={part:2} group=customers", &["in/a_1", "in/a_2", "in/a_3"]);
    assert_eq!(sends.unwrap(), "in/a_1 to partner1 as a_1");
    assert_eq!(
        problem.unwrap(),
        "2 of 3 files cannot be published: in/a_2: several accounts of the group customers have the variable \"number=2\": partner2, partner3; \
         in/a_3: no account of the group customers has the variable \"number=3\""
    );
    let outsider = forecast(&state, "publish account={stem} group=customers", &["partner0.xml"]);
    assert_eq!(outsider.problem.unwrap(), "no account of the group customers has the name \"partner0\"");
}

#[test]
fn without_a_group_a_file_can_name_any_account() {
    let does = forecast(&customers(&[]), "publish account={stem} folder=out/{ext}", &["partner0.xml"]).does;
    assert_eq!(does, "gives the file to partner0 as out/xml/partner0.xml");
    let warnings =
        receiver_warnings(&steps("publish account=a; publish account={stem} group=g; publish variable=a={stem}"));
    assert!(matches!(&warnings[..], [only] if only.starts_with("with step 3,")), "{warnings:?}");
}

#[test]
fn an_expired_account_gets_no_file() {
    for (expires_ms, has_expired) in [(START_MS + 1, false), (START_MS, true)] {
        let (mut state, settings) = (customers(&["7"]), vec![StoredSetting::ExpiresMs(Some(expires_ms))]);
        let put = PutAccount { settings, ..PutAccount::new(account(1), START_MS) };
        apply(&mut state, [Command::Partners(PutAccount(put))]);
        let problem = forecast(&state, "publish variable=number={stem} group=customers", &["7.xml"]).problem;
        assert_eq!(problem.map(|text| text.contains("has expired")), has_expired.then_some(true));
    }
}
