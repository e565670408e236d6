//! Translates the route packages of a subscription.
//!
//! A package runs all matching simple routes, or the first one. A file here takes only the first route that matches, so routes that
//! could both run must be proved to exclude each other.

use serde_json::{Value, json};

use super::answers::{Answers, Resource};
use super::expression::{Scope, condition};
use super::fields::{Fields, list_of, text_of};
use super::filters::NameFilter;
use super::steps::{self, Targets, Translator};
use crate::draft::{Table, table};
use crate::report::{Finding, Obstacle, undecided};

const STEPS_MAX: usize = 30;
const ROUTES_MAX: usize = 100;

/// A simple route with its enabled steps.
pub(super) struct SimpleRoute<'a> {
    pub(super) name: &'a str,
    steps: Vec<&'a Value>,
    filter: Option<NameFilter>,
    /// Whether the filter is that of the first step. The route then also takes the files that it does nothing with.
    takes_all: bool,
    /// The filter of the first step, if all other files begin with the second step.
    first_step_filter: Option<NameFilter>,
    /// The number of the package in which only the first matching route runs.
    first_match_of: Option<usize>,
}

/// The enabled steps in their order. `statuses` are those with which an account overrides a template.
fn enabled_steps<'a>(route: &'a Value, statuses: &[Value]) -> Result<Vec<&'a Value>, Obstacle> {
    let mut steps: Vec<&Value> = list_of(route, "steps").iter().collect();
    if steps.len() > ROUTES_MAX {
        return undecided(format!("it has more than {ROUTES_MAX} steps"));
    }
    if steps.iter().any(|step| !text_of(step, "precedingStep").is_empty()) {
        for place in 0..steps.len() {
            let previous = if place == 0 { "" } else { text_of(steps[place - 1], "id") };
            let next = steps[place..].iter().position(|step| text_of(step, "precedingStep") == previous);
            let Some(next) = next else { return undecided("its steps do not form one chain") };
            steps.swap(place, place + next);
        }
    }
    let mut enabled = Vec::new();
    for step in steps {
        let own = statuses.iter().find(|status| status["stepId"].is_string() && status["stepId"] == step["id"]);
        match text_of(own.unwrap_or(step), "status") {
            "ENABLED" => enabled.push(step),
            "DISABLED" => {}
            other => return undecided(format!("a step has the unknown status {other:?}")),
        }
    }
    Ok(enabled)
}

/// Reads the fields that all kinds of routes have, and returns the type and the text of the condition.
fn read_common<'a>(route: &'a Value, finding: &mut Finding) -> Result<(&'a str, &'a str), Obstacle> {
    let mut fields = Fields::of(route);
    fields.ignore("name type account businessUnits routeTemplate subscriptions steps stepStatuses");
    for event in ["failure", "success", "triggering"] {
        if fields.flag(&format!("{event}EmailNotification")) {
            let name = text_of(route, "name");
            finding.ask(format!("route {name}: {event}EmailNotification is not translated: add a `notify` step"));
        }
    }
    fields.ignore("*EmailTemplate *EmailName");
    let condition = (fields.text("conditionType"), fields.text("condition"));
    if condition.0 != "EL" {
        // Axway's examples write `true` here.
        fields.ignore("condition");
    }
    fields.finish().map(|()| condition)
}

impl<'a> SimpleRoute<'a> {
    fn read(route: &'a Value, statuses: &[Value], finding: &mut Finding) -> Result<Self, Obstacle> {
        let steps = enabled_steps(route, statuses)?;
        steps.iter().try_for_each(|step| steps::check_possible(step))?;
        let own = match read_common(route, finding)? {
            ("ALWAYS", _) => None,
            ("EL", text) => Some(condition(text)?),
            (other, _) => return undecided(format!("the condition type {other:?} is unknown")),
        };
        let Some((first, later)) = steps.split_first().filter(|_| steps.len() <= STEPS_MAX) else {
            return undecided(format!("it has no enabled step, or more than {STEPS_MAX}"));
        };
        let mut of_step = steps::filter_of(first)?;
        let follows = |step: &&Value| Fields::of(step).flag("usePrecedingStepFiles");
        let first_step_filter = of_step.take_if(|_| own.is_none() && later.first().is_some_and(|next| !follows(next)));
        if later.iter().any(|step| !matches!(steps::filter_of(step), Ok(None)))
            || (of_step.is_some() && (own.is_some() || !later.iter().all(follows)))
        {
            return undecided("a file filter lets some files skip a step: write a route for each case");
        }
        if of_step.is_some() {
            finding.ask("a file that the filter does not match takes no route, and stays in its folder");
        }
        let takes_all = own.is_none();
        Ok(Self {
            name: text_of(route, "name"),
            steps,
            filter: own.or(of_step),
            takes_all,
            first_step_filter,
            first_match_of: None,
        })
    }

    /// Whether no file runs through both routes, and this one may come first.
    fn may_precede(&self, later: &Self) -> bool {
        if self.first_match_of.is_some() && self.first_match_of == later.first_match_of {
            return !self.takes_all;
        }
        self.filter.as_ref().zip(later.filter.as_ref()).is_some_and(|(own, other)| own.excludes(other))
    }

    fn translate_steps(&self, skipped: usize, mut translator: Translator<'a, '_>) -> Result<Vec<Table>, Obstacle> {
        let mut all = Vec::new();
        for (index, step) in self.steps.iter().enumerate().skip(skipped) {
            let place = format!("step {} ({})", index + 1, text_of(step, "type"));
            let translated = translator.step(step, index + 1 == self.steps.len());
            all.extend(translated.map_err(|obstacle| obstacle.within(&place))?);
        }
        Ok(all)
    }

    /// The routes for this one, each beginning with its `when` step.
    pub(super) fn translate(
        &self,
        targets: Targets<'a>,
        scope: Scope<'a>,
        finding: &mut Finding,
    ) -> Result<Vec<Vec<Table>>, Obstacle> {
        let scope = Scope { current: Some("currentfulltarget"), ..scope };
        let cases = match &self.first_step_filter {
            Some(filter) => vec![(Some(filter), 0), (None, 1)],
            None => vec![(self.filter.as_ref(), 0)],
        };
        let mut routes = Vec::new();
        for (filter, skipped) in cases {
            routes.extend(by_extension(filter, scope, |scope| {
                self.translate_steps(skipped, Translator { targets, scope, is_unpacked: false, finding: &mut *finding })
            })?);
        }
        Ok(routes)
    }
}

/// Makes a route for names with an extension and one for all others, unless they are the same or the filter needs an extension.
pub(super) fn by_extension<'a>(
    filter: Option<&NameFilter>,
    scope: Scope<'a>,
    mut steps_for: impl FnMut(Scope<'a>) -> Result<Vec<Table>, Obstacle>,
) -> Result<Vec<Vec<Table>>, Obstacle> {
    let route = |names: Option<[&str; 1]>, steps: Vec<Table>| {
        let when = table(json!({"type": "when", "regex": filter.map(|filter| &filter.regex), "names": names}));
        [vec![when], steps].concat()
    };
    let scope = |has_extension| Scope { is_original: true, has_extension: Some(has_extension), ..scope };
    let with = steps_for(scope(true))?;
    let without =
        if filter.is_some_and(NameFilter::requires_extension) { with.clone() } else { steps_for(scope(false))? };
    Ok(if with == without { vec![route(None, with)] } else { vec![route(Some(["?*.*"]), with), route(None, without)] })
}

/// Adds the simple routes of a template or of a composite route. Each obstacle goes to the finding.
fn read_package<'a>(
    answers: &'a Answers,
    package: &'a Value,
    statuses: &[Value],
    routes: &mut Vec<Option<SimpleRoute<'a>>>,
    finding: &mut Finding,
) -> Result<(), Obstacle> {
    let first_match_of = match read_common(package, finding)?.0 {
        "MATCH_FIRST" => Some(routes.len()),
        "MATCH_ALL" => None,
        other => return undecided(format!("the condition type {other:?} is unknown")),
    };
    for step in enabled_steps(package, statuses)? {
        let mut fields = Fields::of(step);
        fields.ignore("status precedingStep autostart");
        fields.expect("type", &["ExecuteRoute"]);
        let simple = answers.get(Resource::Routes, fields.text("executeRoute"));
        fields.finish()?;
        let Some(simple) = simple.filter(|_| routes.len() < ROUTES_MAX) else {
            return undecided(format!("the answers lack one of its routes, or there are more than {ROUTES_MAX}"));
        };
        let read = SimpleRoute::read(simple, statuses, finding);
        if let Err(obstacle) = &read {
            finding.add(&obstacle.clone().within(&format!("route {}", text_of(simple, "name"))));
        }
        routes.push(read.ok().map(|route| SimpleRoute { first_match_of, ..route }));
    }
    Ok(())
}

/// The simple routes of these composite routes, in their order. `None` stands for one whose obstacle is in the finding.
pub(super) fn simple_routes<'a>(
    answers: &'a Answers,
    composites: &[&'a Value],
    finding: &mut Finding,
) -> Result<Vec<Option<SimpleRoute<'a>>>, Obstacle> {
    let mut routes = Vec::new();
    for composite in composites {
        let Some(template) = answers.get(Resource::Routes, text_of(composite, "routeTemplate")) else {
            return undecided(format!("the answers lack the template of the route {}", text_of(composite, "name")));
        };
        for package in [template, composite] {
            let read = read_package(answers, package, list_of(composite, "stepStatuses"), &mut routes, finding);
            read.map_err(|obstacle| obstacle.within(&format!("route {}", text_of(package, "name"))))?;
        }
    }
    Ok(routes)
}

pub(super) fn check_one_route_for_each_file(routes: &[&SimpleRoute<'_>]) -> Result<(), Obstacle> {
    for (index, route) in routes.iter().enumerate() {
        if let Some(later) = routes[index + 1..].iter().find(|later| !route.may_precede(later)) {
            return undecided(format!(
                "a file may match both {} and {}, and here it takes one route: join them, or separate their conditions",
                route.name, later.name
            ));
        }
    }
    Ok(())
}
