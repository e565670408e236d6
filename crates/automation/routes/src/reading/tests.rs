//! The settings and the places of `read` and `when`, and their dry run.

use flotilla_model::{KindPattern, Route};

use super::*;
use crate::afterwards::tests::{step, steps};
use crate::check::example;
use crate::test_states::{START_MS, account, with_accounts};
use crate::{Plan, check_order, repeats_files};

const READ: &str = r"read regex=(?<kind>[a-z]+)_(?<sum>[\d.]+)";

fn route(lines: &str) -> Vec<Step> {
    steps(&lines.replace("READ", READ))
}

#[test]
fn settings_that_cannot_work_are_refused_by_name() {
    for (line, field) in [
        (READ, None),
        ("read", Some("regex")),
        (r"read regex=\d+", Some("regex")),
        ("read regex=(?<Kind>.*)", Some("regex")),
        ("read regex=(?<a>.*", Some("regex")),
        ("read values=id=MsgId", Some("values")),
        ("read from=xml", Some("values")),
        ("read from=xml values=id=MsgId regex=(?<a>.*)", Some("regex")),
        ("read from=xml values=id=MsgId delimiter=;", Some("delimiter")),
        ("read from=xml values=message-id=MsgId", Some("values")),
        ("read from=csv values=id=1 delimiter=tab has_header", None),
        ("read from=csv values=id=1 delimiter=;;", Some("delimiter")),
        ("read from=records values=id=1-4 charset=klingon", Some("charset")),
        ("read from=records values=id=1-4 record_length=0", Some("record_length")),
        (r"when regex=PAY_\d{4}", None),
        ("when regex=PAY(", Some("regex")),
        ("when values=sum>=1000.50,kind!~a*,sum=={value.declared}", None),
        ("when values=sum", Some("values")),
        ("when values=sum=>5", Some("values")),
        ("when values=iban=DE*", Some("values")),
        ("when values=iban~^DE.*", Some("values")),
        ("when values=kind=a;b", Some("values")),
        ("when values=kind=a|", Some("values")),
        ("when values=sum>1|2", Some("values")),
        ("when values=kind={literal:*}|{value.a|upper},iban~DE*|AT*", None),
        ("when values=sum>much", Some("values")),
        ("when values={value.sum}>5", Some("values")),
        ("rename name={value.id|upper}-{date-1wd(target):%Y%m%d}.{stem|field:9:_}", None),
    ] {
        assert_eq!(step(line).err().map(|error| error.field).as_deref(), field, "{line}");
    }
}

#[test]
fn a_value_is_read_before_it_is_used() {
    for (lines, wrong) in [
        ("when regex=a.*; READ; when values=sum>5; delete; when; move folder={value.kind}", None),
        ("move folder={value.kind}; READ", Some(0)),
        ("READ; move folder={value.knid}", Some(1)),
        ("READ; move folder={{value.knid}", None),
        ("READ; when values=count>5; delete", Some(1)),
        ("READ; when values=sum>{value.count}; delete", Some(1)),
        ("when values=sum>5; READ", Some(0)),
        ("READ; when names=*.xml; delete", Some(1)),
        ("READ; when values=sum>5; when values=sum<9; delete", Some(1)),
        ("READ; delete; on-failure; move folder={value.kind}", None),
        ("READ; delete; on-failure; when values=sum>5; delete", Some(3)),
        ("READ; when values=sum>5; fail reason=x; send site=s", Some(3)),
        ("READ; when values=sum>5; fail reason=x; when; send site=s", None),
        ("delete; on-failure; READ", Some(2)),
        ("READ; select names={value.kind}*; move folder={value.kind}", None),
        ("select folder=a; READ; delete; select folder=b; move folder={value.kind}", Some(4)),
        ("select; READ; when values=sum>5; move folder=out; when; convert to=037", Some(5)),
    ] {
        let refused = check_order(&KindPattern::parse("file.received").unwrap(), &route(lines)).err();
        assert_eq!(refused.map(|error| error.position), wrong, "{lines}");
    }
    let steps = route("select; READ; when values=sum>5; delete");
    assert!(repeats_files(&Route { steps, ..Route::default() }));
}

/// The last step's problem, or else its description.
fn forecast(lines: &str, name: &str) -> String {
    let (state, owner, steps) = (with_accounts(1), account(0), route(lines));
    let mut plan = Plan::new(&state, &owner, example(name).map(|one| one.file), 1, START_MS).of_route(&steps);
    let mut all: Vec<_> = steps.iter().map(|step| plan.advance(&StepChange::of(step).unwrap())).collect();
    all.pop().map(|last| last.problem.unwrap_or(last.does)).unwrap()
}

#[test]
fn the_dry_run_follows_values_and_conditions() {
    let (xml, branch) = ("read from=xml values=id=MsgId", "READ; when values=kind=pay; move folder=out");
    for (lines, name, expected) in [
        ("READ", "pay_7", "reads kind=pay, sum=7"),
        ("READ", "pay", "does not match"),
        ("decompress; READ", "pay.zip", "depends on the contents"),
        ("READ; rename name=x; move folder={value.kind}", "pay_7", "pay/x"),
        ("READ; when values=sum>10; delete", "pay_9.5", "its condition is not met"),
        ("READ; when values=sum>10,sum==10.50,kind~P*,kind!=PAY,kind!~x*", "pay_10.5", "is met"),
        ("READ; when values=sum<=10", "pay_10.5", "sum<=10 is not met, as sum is 10.5"),
        ("READ; when values=kind=x|{stem|field:1:_},kind!=a|b,kind~x*|p*", "pay_1", "is met"),
        ("READ; when values=kind!=x|pay", "pay_1", "is not met"),
        ("READ; when values=kind>10", "pay_1", "needs numbers"),
        ("READ; when values=sum>10; delete; when; move folder=out", "pay_9", "out/pay_9"),
        (&format!("{branch}; afterwards original=delete"), "test_1", "the files stay"),
        (&format!("{branch}; when; delete"), "test_1", "the files stay"),
        (&format!("{branch}; when values=kind=test; delete"), "test_1", "deletes"),
        (&format!("{xml}; move folder={{value.id|upper}}"), "a", "<id>/a"),
        (&format!("{xml}; when values=id=7"), "a", "depends on the contents"),
    ] {
        let found = forecast(lines, name);
        assert!(found.contains(expected), "{lines} for {name}: {found}");
    }
}

#[test]
fn a_delivery_that_only_held_files_reach_gets_a_warning() {
    for (rest, warnings) in [("send site=s", 1), ("when; send site=s", 0), ("send site=s; when; send site=t", 0)] {
        let steps = route(&format!("READ; when values=sum>5; hold reason=x; {rest}"));
        assert_eq!(condition_warnings(&steps).len(), warnings, "{rest}");
    }
}
