//! The accounts and routes of a history.

use std::sync::LazyLock;

use flotilla_model::{AccountName, Command, Destination, KindPattern, PutKindRoute, Step};
use flotilla_routes::{StepChange, check_order, step_of};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flow {
    /// Guarded payments to the host.
    OneSite,
    /// Guarded payments to the host and the warehouse.
    TwoSites,
    /// Each upload is guarded, and a schedule sends the files to both sites.
    Batch,
    /// A trigger follows each file, and the host's job reads the newest file.
    Triggers,
    /// Each file replaces its predecessor at the host.
    Versions,
    /// Statements for the account that has a customer number.
    Statements,
    /// A person releases each guarded payment, and a program that is not idempotent books it at the host.
    Program,
    /// Like `OneSite`, after a scanner that refuses every third file.
    Scanned,
    /// The route copies each guarded payment into a shared folder, from which another account collects it.
    SharedCopies,
    /// The folder for uploads is shared, so only the guard keeps a payment from the other account.
    SharedUploads,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sender {
    North,
    South,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Receiver {
    Host,
    Warehouse,
    Customer,
    /// The account that collects from shared folders.
    Reader,
}

pub(crate) const HOUR_MS: u64 = 3_600_000;
pub(crate) const CUT_OFF_HOUR: u64 = 16;
pub(crate) const SCHEDULE: &str = "file.scheduled.batch";
pub(crate) const CUSTOMER_NUMBER: &str = "number=7";

type KindRoute = (KindPattern, Vec<Step>);

impl Flow {
    pub(crate) const ALL: [Self; 10] = [
        Self::OneSite,
        Self::TwoSites,
        Self::Batch,
        Self::Triggers,
        Self::Versions,
        Self::Statements,
        Self::Program,
        Self::Scanned,
        Self::SharedCopies,
        Self::SharedUploads,
    ];

    pub(crate) fn is_guarded(self) -> bool {
        !matches!(self, Self::Triggers | Self::Versions | Self::Statements)
    }

    /// The folder that each sender shares with the reader.
    pub(crate) fn shared_folder(self) -> Option<&'static str> {
        match self {
            Self::SharedCopies => Some("out"),
            Self::SharedUploads => Some("in"),
            _ => None,
        }
    }

    pub(crate) fn receivers(self) -> &'static [Receiver] {
        match self {
            Self::OneSite | Self::Triggers | Self::Versions | Self::Program | Self::Scanned => &[Receiver::Host],
            Self::TwoSites | Self::Batch => &[Receiver::Host, Receiver::Warehouse],
            Self::Statements => &[Receiver::Customer],
            Self::SharedCopies | Self::SharedUploads => &[Receiver::Reader],
        }
    }

    /// The routes of a sender, by kind. Files in `in` are delivered, and those in `check` are only checked.
    pub(crate) fn routes(self) -> &'static [KindRoute] {
        static PARSED: LazyLock<[Vec<KindRoute>; Flow::ALL.len()]> =
            LazyLock::new(|| Flow::ALL.map(Flow::parse_routes));
        &PARSED[self as usize]
    }

    fn parse_routes(self) -> Vec<KindRoute> {
        let mut routes = vec![route("file.received.check", steps(&["when folder=check", "checksum"]))];
        let mut on_upload = steps(&["when folder=in"]);
        if self == Self::Scanned {
            on_upload.push(step("scan scanner=scanner"));
        }
        if self.is_guarded() {
            on_upload.push(step(&format!("guard same=contents within=90d cut_off={CUT_OFF_HOUR}:00 time_zone=UTC")));
        }
        if self == Self::Program {
            on_upload.push(step("hold reason=signature"));
        }
        if self == Self::Batch {
            routes.push(route(SCHEDULE, [steps(&["schedule every=1h", "select folder=in"]), self.delivery()].concat()));
        } else {
            on_upload.extend(self.delivery());
        }
        routes.push(route("file.received.deliver", on_upload));
        routes
    }

    fn delivery(self) -> Vec<Step> {
        let delivery = match self {
            Self::Program => "command program=book.sh",
            Self::OneSite | Self::Scanned => "send site=host",
            Self::TwoSites | Self::Batch => "send sites=host,warehouse",
            Self::Triggers => "send site=host name='PAY.IN(+1)' trigger='PAY.GO(+1)' trigger_lines=GO",
            Self::Versions => "send site=host folder={account} replaces=true",
            Self::Statements => "publish variable=number={part:2} folder=out",
            Self::SharedCopies => "copy folder=out",
            Self::SharedUploads => return Vec::new(),
        };
        steps(&[delivery, "afterwards original=delete", "on-failure", "notify mail=relay to=desk@bank.example"])
    }
}

impl Sender {
    pub(crate) const ALL: [Self; 2] = [Self::North, Self::South];

    pub(crate) fn account(self) -> AccountName {
        format!("{self:?}").to_lowercase().parse().unwrap()
    }

    /// A route without steps is removed.
    pub(crate) fn put_route(self, kind: KindPattern, steps: Vec<Step>) -> Command {
        PutKindRoute { account: self.account(), kind, steps, lane: None, priority: None, expected_version: None }.into()
    }
}

impl Receiver {
    pub(crate) const SITES: [Self; 2] = [Self::Host, Self::Warehouse];

    pub(crate) fn at(destination: &Destination) -> Self {
        if destination.is_account { Self::Customer } else { Self::site(&destination.name) }
    }

    pub(crate) fn site(name: &str) -> Self {
        Self::SITES.into_iter().find(|site| site.name() == name).expect(name)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Host => "host",
            Self::Warehouse => "warehouse",
            Self::Customer => "customer",
            Self::Reader => "reader",
        }
    }
}

pub(crate) fn sharing_route() -> KindRoute {
    route("file.received.share", steps(&["when folder=share", "share to=guest@example.org"]))
}

pub(crate) fn answer_route() -> KindRoute {
    route("file.received.answer", steps(&["when folder=in", "answer format=csv folder=status lines={outcome}"]))
}

fn route(kind: &str, steps: Vec<Step>) -> KindRoute {
    let kind = KindPattern::parse(kind).unwrap();
    check_order(&kind, &steps).unwrap();
    (kind, steps)
}

fn steps(lines: &[&str]) -> Vec<Step> {
    lines.iter().map(|line| step(line)).collect()
}

/// Parses a step as the command line writes it.
fn step(line: &str) -> Step {
    let mut words = line.split(' ');
    let kind = words.next().unwrap();
    let pairs = words.map(|word| word.split_once('=').unwrap());
    let pairs: Vec<_> = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    step_of(&StepChange::from_pairs(kind, &pairs).expect(line)).expect(line)
}
