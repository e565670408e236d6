//! Selects the route that handles a file.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};

use super::action::is_answer_route;
use super::name_regex::NameRegex;
use super::passing_on::{is_flow_old, may_pass_on};
use super::route::{Route, Step};
use super::shared_route::shared_routes_of;
use crate::names::{AccountName, FilePath, IntegrationName, KindPattern};
use crate::properties::Properties;
use crate::protocol::Protocol;
use crate::queue::EventKind;
use crate::state::State;
use crate::text::matches_pattern;

/// Conditions on a file. All must be met; an empty condition always matches.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Selector {
    /// The file is in this folder or below it. No leading or trailing slashes.
    pub folder: String,
    /// The name matches one of these patterns.
    pub names: Vec<String>,
    pub min_bytes: Option<u64>,
    pub max_bytes: Option<u64>,
    /// Keys of [`RouteInput::metadata`], each with a pattern for its value.
    pub metadata: Vec<(String, String)>,
    pub window: Option<TimeWindow>,
    /// The whole name matches this [`NameRegex`].
    #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
    pub regex: Option<String>,
    /// The route applies only while the account's [flow](crate::Flow) is on the old server, and then no other does.
    #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
    pub passes_on: bool,
}

/// Without the later fields, the hash is that of earlier releases.
impl Hash for Selector {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { folder, names, min_bytes, max_bytes, metadata, window, regex, passes_on } = self;
        (folder, names, min_bytes, max_bytes, metadata, window).hash(hasher);
        if let Some(regex) = regex {
            regex.hash(hasher);
        }
        if *passes_on {
            passes_on.hash(hasher);
        }
    }
}

/// The days and hours during which a file must arrive to match.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimeWindow {
    /// A POSIX rule such as `CET-1CEST,M3.5.0,M10.5.0/3`, so that nodes with different time zone databases reach the same decision.
    pub zone_rule: String,
    /// Bit 0 is Monday.
    pub days: u8,
    /// Minutes after midnight. A window that ends before it starts spans midnight.
    pub from_minute: u16,
    pub until_minute: u16,
}

/// The facts about an arriving file that choose its route.
#[derive(Clone, Copy, Debug)]
pub struct RouteInput<'a> {
    /// The name as sent.
    pub path: &'a FilePath,
    pub length: u64,
    pub protocol: Protocol,
    /// The client's address, or the site's name.
    pub remote: &'a str,
    pub properties: &'a Properties,
    pub at_ms: u64,
}

impl RouteInput<'_> {
    /// Looks up `protocol`, `source`, or a client-set property by its name without the namespace.
    pub fn metadata(&self, key: &str) -> Option<String> {
        match key {
            "protocol" => Some(self.protocol.name().to_owned()),
            "source" => {
                let address = self.remote.parse::<std::net::SocketAddr>();
                Some(address.map_or_else(|_| self.remote.to_owned(), |address| address.ip().to_string()))
            }
            _ => {
                let mut properties = self.properties.as_deref()?.iter();
                properties.find(|(name, _)| name.rsplit('}').next() == Some(key)).map(|(_, value)| value.clone())
            }
        }
    }
}

impl TimeWindow {
    fn contains(&self, at_ms: u64) -> bool {
        let zone = TimeZone::posix(&self.zone_rule).unwrap_or(TimeZone::UTC);
        let local = zone.to_datetime(Timestamp::from_millisecond(at_ms as i64).unwrap_or_default());
        let minute = local.hour() as u16 * 60 + local.minute() as u16;
        let has_begun = minute >= self.from_minute;
        let has_not_ended = minute < self.until_minute;
        let is_open =
            if self.from_minute < self.until_minute { has_begun && has_not_ended } else { has_begun || has_not_ended };
        is_open && self.days & (1 << local.weekday().to_monday_zero_offset()) != 0
    }
}

impl Selector {
    pub(crate) fn matches_folder(&self, path: &FilePath) -> bool {
        self.folder.is_empty() || path.folders().any(|folder| folder == self.folder)
    }

    pub(crate) fn matches_path(&self, path: &FilePath) -> bool {
        let fits = |text: &str| NameRegex::stored(text).is_some_and(|regex| regex.matches(path.file_name()));
        self.matches_folder(path)
            && (self.names.is_empty() || self.names.iter().any(|name| matches_pattern(name, path.file_name())))
            && self.regex.as_deref().is_none_or(fits)
    }

    pub fn matches(&self, file: &RouteInput<'_>) -> bool {
        self.matches_at_some_time(file) && self.window.as_ref().is_none_or(|window| window.contains(file.at_ms))
    }

    fn matches_at_some_time(&self, file: &RouteInput<'_>) -> bool {
        let has =
            |(key, pattern): &(String, String)| file.metadata(key).is_some_and(|text| matches_pattern(pattern, &text));
        self.matches_path(file.path)
            && self.min_bytes.is_none_or(|least| file.length >= least)
            && self.max_bytes.is_none_or(|most| file.length <= most)
            && self.metadata.iter().all(has)
    }
}

impl Route {
    /// Whether the route begins with a condition such as `when metadata=protocol=link`. A pattern such as `*` does not ask.
    pub(crate) fn asks_for(&self, protocol: Protocol) -> bool {
        let names_it =
            |(key, value): &(String, String)| key == "protocol" && value.eq_ignore_ascii_case(protocol.name());
        self.selector().is_some_and(|selector| selector.metadata.iter().any(names_it))
    }

    /// Whether the route asks for files that the partner has not sent.
    pub(crate) fn is_for_visitors(&self) -> bool {
        [Protocol::Link, Protocol::Admin, Protocol::PassOn].into_iter().any(|protocol| self.asks_for(protocol))
    }
}

impl State {
    /// The steps for a file. If the file is held for a scanner, they start with that scan.
    pub fn route_for(
        &self,
        account: &AccountName,
        file: &RouteInput<'_>,
        scanner: Option<&IntegrationName>,
    ) -> Option<Arc<Route>> {
        let route = matching_route(self, account, file).map(|(_, route)| route);
        let Some(scanner) = scanner else { return route.cloned() };
        let mut route = route.map(|route| Route::clone(route)).unwrap_or_default();
        route.steps.insert(0, Step::Scan { scanner: scanner.clone() });
        Some(Arc::new(route))
    }
}

/// The account's file routes in the order they are tried: the named routes sorted by name, the default route, then the shared
/// routes sorted by name. The account's flow chooses between those that pass files on and the others.
pub fn file_routes<'a>(state: &'a State, account: &'a AccountName) -> impl Iterator<Item = (&'a str, &'a Arc<Route>)> {
    file_and_answer_routes(state, account).filter(|(_, route)| !is_answer_route(&route.steps))
}

/// Like [`file_routes`], with the routes that only answer files.
pub fn file_and_answer_routes<'a>(
    state: &'a State,
    account: &'a AccountName,
) -> impl Iterator<Item = (&'a str, &'a Arc<Route>)> {
    let own = state.routes.kind_routes.range((account.clone(), KindPattern::of_files())..);
    let own = own.take_while(move |((owner, kind), _)| owner == account && kind.route_name().is_some());
    let plain = state.routes.file_routes.get(account).map(|route| (EventKind::FILE_RECEIVED, route));
    let shared = shared_routes_of(state, account).filter(|(kind, _)| kind.route_name().is_some());
    let shared = shared.map(|(kind, row)| (kind.as_str(), &row.route));
    let is_old = is_flow_old(state, account);
    let all = own.map(|((_, kind), route)| (kind.as_str(), route)).chain(plain).chain(shared);
    all.filter(move |(_, route)| route.passes_on() == is_old)
}

/// The first route whose conditions the file meets, with its kind.
pub fn matching_route<'a>(
    state: &'a State,
    account: &'a AccountName,
    file: &RouteInput<'_>,
) -> Option<(&'a str, &'a Arc<Route>)> {
    first_route(state, account, file, |selector| selector.matches(file))
}

/// Whether the time of the file's arrival decides about its route.
pub(crate) fn is_routed_by_time(state: &State, account: &AccountName, file: &RouteInput<'_>) -> bool {
    let first = first_route(state, account, file, |selector| selector.matches_at_some_time(file));
    first.and_then(|(_, route)| route.selector()).is_some_and(|selector| selector.window.is_some())
}

fn first_route<'a>(
    state: &'a State,
    account: &'a AccountName,
    file: &RouteInput<'_>,
    takes: impl Fn(&Selector) -> bool,
) -> Option<(&'a str, &'a Arc<Route>)> {
    let may_take = |route: &Route| {
        (!file.protocol.is_of_visitor() || route.asks_for(file.protocol))
            && (!route.passes_on() || may_pass_on(file.protocol))
    };
    file_routes(state, account).filter(|(_, route)| may_take(route)).find(|(_, route)| match route.steps.first() {
        Some(Step::When { selector, .. }) => takes(selector),
        _ => true,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_names() {
        for (pattern, name, expected) in [
            ("*.csv", "A.CSV", true),
            ("*.csv", "a.csv.bak", false),
            ("pain.00?.*.xml", "pain.001.x.y.xml", true),
            ("?", "ü", true),
            ("*", "", true),
            ("a*b*", "ab", true),
            ("*ab", "aab", true),
            ("a*c", "ab", false),
            ("", "a", false),
        ] {
            assert_eq!(matches_pattern(pattern, name), expected, "{pattern} {name}");
        }
        assert!(!matches_pattern(&format!("{}b", "*a".repeat(100)), &"a".repeat(255)));
    }

    #[test]
    fn a_time_window_follows_daylight_saving_time_and_can_span_midnight() {
        let zone_rule = "CET-1CEST,M3.5.0,M10.5.0/3".to_owned();
        let nights = TimeWindow { zone_rule, days: 0b001_1111, from_minute: 22 * 60, until_minute: 6 * 60 };
        for (at, expected) in [
            ("2027-01-11T20:30:00Z", false),
            ("2027-07-12T20:30:00Z", true),
            ("2027-01-12T04:59:00Z", true),
            ("2027-01-12T05:00:00Z", false),
            ("2027-01-16T22:00:00Z", false),
        ] {
            assert_eq!(nights.contains(at.parse::<Timestamp>().unwrap().as_millisecond() as u64), expected, "{at}");
        }
    }
}
