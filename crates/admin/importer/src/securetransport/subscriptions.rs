//! Translates subscriptions: the routes for the files in a folder, and the schedules that fetch files into it.
//!
//! A folder gets all its routes or none, because a remaining route would take the files of a missing one.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::accounts::Accounts;
use super::answers::{Answers, Resource};
use super::expression::{Scope, report_differences};
use super::fields::{Fields, list_of, text_of};
use super::sites::Sites;
use super::steps::{self, Targets};
use super::{originals, routes, schedules};
use crate::Options;
use crate::draft::{Draft, Table, table};
use crate::names::Names;
use crate::report::{Finding, Obstacle, Report, impossible, undecided};

/// Labels, and settings that matter only together with a switch that is reported.
const WITHOUT_EFFECT: &str = "type account application folder flowName flowAttrsMergeMode templateAdvancedExpression \
    maxParallelSitPulls schedules transferConfigurations postTransmissionActions.submitFil* \
    postTransmissionActions.triggerFile* postTransmissionActions.triggerOnConditionExpression";
const OF_ACCOUNT_MAX: usize = 1000;

/// The steps of each route or schedule.
type StepLists = Vec<Vec<Table>>;

struct Subscription<'a> {
    object: &'a Value,
    folder: &'a str,
    scope: Scope<'a>,
    targets: Targets<'a>,
    options: &'a Options,
}

fn folder_of(subscription: &Value) -> &str {
    text_of(subscription, "folder").trim_matches('/')
}

impl<'a> Subscription<'a> {
    /// Reads the subscription's own fields. Returns the last step of its routes.
    fn read(&self, finding: &mut Finding) -> Result<Table, Obstacle> {
        let mut fields = Fields::of(self.object);
        let action = match text_of(self.object, "type") {
            "AdvancedRouting" => "postProcessingActions.ppaOnSuccessInDo",
            "Basic" => "postTransmissionActions.ptaOnSuccessOutDo",
            "SharedFolder" => return undecided("give a group the setting shared_folders"),
            "StandardRouter" | "SiteMailbox" => return undecided("write routes with `publish` or `send` for it"),
            other => return impossible(format!("Flotilla has no application like {other:?}")),
        };
        if self.folder.contains("${") {
            return undecided("its folder comes from an expression");
        }
        let afterwards = originals::afterwards(&mut fields, action, self.scope, finding)?;
        fields.ignore(WITHOUT_EFFECT);
        fields.split_off("fileRetentionPeriod subscriptionEncryptMode flowAttributes.*").report(finding);
        fields.finish().map(|()| afterwards)
    }

    /// The name of the site to which files are sent, or from which they are fetched.
    fn site(&self, is_outbound: bool) -> Result<Option<&'a str>, Obstacle> {
        let mut sites = Vec::new();
        for configuration in list_of(self.object, "transferConfigurations") {
            let mut fields = Fields::of(configuration);
            let direction = fields.flag("outbound");
            let site = fields.text("site");
            fields.ignore("tag transferProfile");
            fields.finish()?;
            sites.extend((direction == is_outbound && !site.is_empty()).then_some(site));
        }
        if sites.len() > 1 { undecided("it has several sites for one direction") } else { Ok(sites.pop()) }
    }

    /// The route of a subscription that sends each file straight to a site.
    fn direct_routes(&self, site: &'a str) -> Result<StepLists, Obstacle> {
        let sends_later = list_of(self.object, "schedules").iter().any(|one| text_of(one, "tag") != "PARTNER-IN");
        if text_of(self.object, "type") != "Basic" || sends_later {
            return undecided("only a Basic subscription that sends each file immediately is translated");
        }
        let site = self.targets.sites.get(self.scope.account, site)?;
        routes::by_extension(None, self.scope, |scope| Ok(vec![site.send(&scope, "", "")?]))
    }

    fn has_schedules(&self) -> bool {
        !list_of(self.object, "schedules").is_empty()
    }

    fn package_routes(
        &self,
        answers: &'a Answers,
        composites: &[&'a Value],
        finding: &mut Finding,
    ) -> Result<StepLists, Obstacle> {
        let simple = routes::simple_routes(answers, composites, finding)?;
        let mut all = Vec::new();
        let mut is_whole = simple.iter().all(Option::is_some);
        for route in simple.iter().flatten() {
            match route.translate(self.targets, self.scope, finding) {
                Ok(translated) => all.extend(translated),
                Err(obstacle) => {
                    is_whole = false;
                    finding.add(&obstacle.within(&format!("route {}", route.name)));
                }
            }
        }
        routes::check_one_route_for_each_file(&simple.iter().flatten().collect::<Vec<_>>())?;
        if is_whole { Ok(all) } else { undecided("all routes of this folder are left out") }
    }

    fn routes(
        &self,
        answers: &'a Answers,
        composites: &[&'a Value],
        finding: &mut Finding,
    ) -> Result<StepLists, Obstacle> {
        // The routes are read in any case, so that the report has all obstacles of the folder.
        let own = self.read(finding);
        let routes = match self.site(true)? {
            Some(site) if composites.is_empty() => self.direct_routes(site),
            Some(_) => undecided("it has both routes and a site for sending"),
            None => self.package_routes(answers, composites, finding),
        };
        if let (Err(_), Err(obstacle)) = (&own, &routes) {
            finding.add(obstacle);
        }
        let afterwards = own?;
        let mut routes = routes?;
        for steps in &mut routes {
            if !self.folder.is_empty() {
                steps[0].insert("folder".to_owned(), json!(self.folder));
            }
            steps.push(afterwards.clone());
            report_differences(steps, finding);
            steps::check("file.received", steps, 0)?;
        }
        Ok(routes)
    }

    fn schedules(&self, finding: &mut Finding) -> Result<StepLists, Obstacle> {
        self.read(&mut Finding::default())?;
        let Some(site) = self.site(false)? else { return undecided("only schedules that fetch files are translated") };
        let fetch = self.targets.sites.get(self.scope.account, site)?.fetch(&self.scope);
        let mut fetch = fetch.map_err(|obstacle| obstacle.within(&format!("site {site}")))?;
        if !self.folder.is_empty() {
            fetch.insert("into".to_owned(), json!(self.folder));
        }
        let mut all = Vec::new();
        for schedule in list_of(self.object, "schedules") {
            if text_of(schedule, "tag") != "PARTNER-IN" {
                return undecided("only schedules that fetch files are translated");
            }
            let times = schedules::translate(schedule, self.options, finding)?;
            all.extend(times.into_iter().map(|times| vec![times, fetch.clone()]));
        }
        if all.is_empty() {
            return undecided("it fetches only on request: add a schedule with `fetch`");
        }
        let now_ms = flotilla_api::to_ms(self.options.now);
        all.iter().try_for_each(|steps| steps::check("file.scheduled.import", steps, now_ms))?;
        finding.note("paused, because only one server may fetch");
        finding.ask("`fetch` ignores case, and takes each file once: also one that the old server has taken and left");
        Ok(all)
    }
}

/// The names and the number of an account's routes and schedules.
#[derive(Default)]
struct Written {
    names: Names,
    count: usize,
}

impl Written {
    /// Writes the lists under names like that of their folder, or reports their obstacle. Returns whether they are in the file.
    fn put(
        &mut self,
        draft: &mut Draft<'_>,
        [section, account, folder]: [&str; 3],
        lists: Result<StepLists, Obstacle>,
        mut finding: Finding,
    ) -> bool {
        let lists = lists.and_then(|lists| match self.count + lists.len() {
            ..=OF_ACCOUNT_MAX => Ok(lists),
            _ => undecided(format!("the account would have more than {OF_ACCOUNT_MAX} routes and schedules")),
        });
        match &lists {
            Ok(lists) if lists.is_empty() => finding.note("no route runs for this folder"),
            Ok(lists) => {
                let (prefix, verb) = if section == "routes" { ("file.received.", "") } else { ("", "fetch") };
                let stem = self.names.derive(&format!("{verb} {folder}"));
                for (number, steps) in (1..).zip(lists) {
                    // Routes are tried in the order of their names.
                    let name = format!("{prefix}{stem}-{number:03}");
                    finding.written_as.push(draft.put(&[section, account, &name], table(json!({"steps": steps}))));
                }
                self.count += lists.len();
            }
            Err(obstacle) => {
                finding.notes.clear();
                finding.add(obstacle);
            }
        }
        draft.report.add(finding);
        lists.is_ok()
    }
}

fn report_unused_routes(answers: &Answers, report: &mut Report) {
    let mut used = BTreeSet::new();
    for route in answers.all(Resource::Routes) {
        used.insert(text_of(route, "routeTemplate"));
        used.extend(list_of(route, "steps").iter().map(|step| text_of(step, "executeRoute")));
        let mut subscriptions = list_of(route, "subscriptions").iter().filter_map(Value::as_str);
        if subscriptions.any(|id| answers.get(Resource::Subscriptions, id).is_some()) {
            used.insert(text_of(route, "id"));
        }
    }
    for route in answers.all(Resource::Routes).filter(|route| !used.contains(text_of(route, "id"))) {
        report.ask(format!("route {}", text_of(route, "name")), "nothing uses it, so it has no folder and no account");
    }
}

pub(super) fn translate(answers: &Answers, accounts: &Accounts<'_>, sites: &Sites<'_>, draft: &mut Draft<'_>) {
    let targets = Targets { accounts, sites };
    let options = draft.options;
    let mut composites: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for route in answers.all(Resource::Routes) {
        for id in list_of(route, "subscriptions").iter().filter_map(Value::as_str) {
            composites.entry(id).or_default().push(route);
        }
    }
    let mut by_account: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for object in answers.all(Resource::Subscriptions) {
        by_account.entry(text_of(object, "account")).or_default().push(object);
    }
    for (old_name, objects) in by_account {
        let mut written = Written::default();
        for object in objects.iter().copied() {
            let folder = folder_of(object);
            let item = format!("subscription /{folder} of {old_name}");
            let Some(account) = accounts.new_name(old_name) else {
                draft.report.ask(item, "its account is not imported");
                continue;
            };
            let scope = Scope::without_file(old_name, options.time_zone.as_deref());
            let subscription = Subscription { object, folder, scope, targets, options };
            let mut finding = Finding::about(&item);
            let own = composites.get(text_of(object, "id")).map_or(&[][..], Vec::as_slice);
            let routes = subscription.routes(answers, own, &mut finding);
            let routes = routes.and_then(|routes| check_not_nested(object, &objects, routes));
            let has_routes = written.put(draft, ["routes", account, folder], routes, finding);
            if subscription.has_schedules() || matches!(subscription.site(false), Ok(Some(_))) {
                let mut finding = Finding::about(format!("schedule of {item}"));
                if !has_routes {
                    finding.ask("the folder's routes are left out, so fetched files would stay there");
                }
                let schedules = subscription.schedules(&mut finding);
                written.put(draft, ["schedules", account, folder], schedules, finding);
            }
        }
    }
    report_unused_routes(answers, &mut draft.report);
}

/// A route for a folder also takes the files of the folders below it.
fn check_not_nested(own: &Value, all: &[&Value], routes: StepLists) -> Result<StepLists, Obstacle> {
    let folder = folder_of(own);
    let is_inside = |other: &str| folder.is_empty() || format!("{other}/").starts_with(&format!("{folder}/"));
    match all.iter().find(|other| other["id"] != own["id"] && is_inside(folder_of(other))) {
        Some(other) if !routes.is_empty() => {
            undecided(format!("its routes would also take the files of the subscription /{}", folder_of(other)))
        }
        _ => Ok(routes),
    }
}
