//! Chooses the next action. Most choices fit the state, because a refused command leads nowhere.

use std::ops::Range;

use flotilla_model::{EventState, Release};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::action::{
    Action, Administration, Condition, FileNumber, OperatorAction, PartnerAction, Recovery, Upload, Verb, Waiver, Way,
    WayBack,
};
use crate::flows::{Flow, Receiver, Sender};
use crate::setup::Setup;
use crate::world::{World, number_of};

/// The second part of each name is the customer number.
const PATHS: [&str; 5] = ["in/a_7_x", "in/a_7_x", "in/a_7_x", "in/b_7_x", "check/a_7_x"];
/// Like the paths, the usual verbs are listed more than once.
const VERBS: [Verb; 13] = [
    Verb::Replace,
    Verb::Release,
    Verb::Release,
    Verb::Reject,
    Verb::Retry,
    Verb::Retry,
    Verb::RetryWithCurrentRoute,
    Verb::RetryFromStart,
    Verb::Discard,
    Verb::Discard,
    Verb::Cancel,
    Verb::ItHappened,
    Verb::DoItAgain,
];

/// Added to the number of a file for a `share` step, so that no partner moves that file into a flow.
const SHARED_FILES: FileNumber = 100;

const ACTIONS: usize = 30;
const ACTIONS_BEFORE_RECOVERY: Range<u32> = 0..9;

/// Yields the lines of a history. Each `None` is drawn in its turn, so that it fits the state.
pub(crate) type Plan = fn(&mut Draw) -> Vec<Option<Action>>;

type Kind = fn(&mut Draw, &World) -> Option<Action>;

/// The kinds of action in every history, with their weights.
const USUAL: [(u32, Kind); 6] = [
    (3, Draw::end_of_quarantine),
    (3, Draw::upload),
    (5, |_, _| Some(Action::Work)),
    (8, Draw::decision),
    (3, Draw::receiver),
    (2, Draw::schedule),
];

/// A history has only some of these. With all of them, one disturbance would usually undo the other.
const OPTIONAL: [(u32, Kind); 10] = [
    (3, Draw::partial_work),
    (2, |draw, _| Some(Action::HoursPass(draw.one_of(&[8, 24])))),
    (1, |_, _| Some(Action::NodeDies)),
    (2, |draw, _| Some(Action::AnswerLost(draw.file()?))),
    (3, Draw::change_of_file),
    (2, Draw::repetition),
    (2, Draw::administration),
    (2, Draw::change_of_site),
    (2, Draw::configuration),
    (6, Draw::four_eyes),
];

/// Most faults need a file that is stuck, so half of the histories begin with one.
const OPENING: &[Kind] = &[Draw::receiver, Draw::upload, Draw::schedule, |_, _| Some(Action::Work)];

pub(crate) struct Draw {
    random: ChaCha8Rng,
    kinds: Vec<(u32, Kind)>,
    /// The rest of [`OPENING`].
    opening: &'static [Kind],
    last_file: FileNumber,
}

impl Draw {
    pub(crate) fn new(seed: u64) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let kinds = USUAL.into_iter().chain(OPTIONAL.into_iter().filter(|_| random.random_ratio(2, 5))).collect();
        let opening = if random.random() { OPENING } else { &[] };
        Self { random, kinds, opening, last_file: 0 }
    }

    pub(crate) fn setup(&mut self, flow: Flow, formats: Release) -> Setup {
        // A recovery would finish the upgrade.
        if formats == Release::newest() && self.random.random() {
            self.kinds.push((7, Draw::recovery));
            self.kinds.push((1, Draw::shared_link));
            self.kinds.push((1, |_, _| Some(Action::ClockJumps)));
        }
        Setup {
            flow,
            formats,
            has_archive: self.random.random(),
            has_lowest_limits: self.random.random_ratio(1, 3),
            repeats_proposals: self.random.random_ratio(1, 4),
            has_answers: formats == Release::newest() && self.random.random_ratio(1, 3),
        }
    }

    pub(crate) fn free_plan(&mut self) -> Vec<Option<Action>> {
        vec![None; ACTIONS]
    }

    /// Late files need three recovery actions in their order, which few free histories have.
    pub(crate) fn late_plan(&mut self) -> Vec<Option<Action>> {
        let way = self.one_of(&[
            WayBack::Restore,
            WayBack::IsolatedCopy,
            WayBack::Recover,
            WayBack::ForcedPromotion,
            WayBack::CopiedDisks,
        ]);
        let mut plan = Vec::new();
        for recovery in [Recovery::Save, Recovery::FromSaved(way, Waiver::Nothing), self.late_files(), Recovery::Save] {
            plan.extend((0..self.random.random_range(ACTIONS_BEFORE_RECOVERY)).map(|_| None));
            plan.push(Some(Action::Recovery(recovery)));
        }
        plan
    }

    pub(crate) fn action(&mut self, world: &World) -> Action {
        loop {
            let kind = match self.opening.split_off_first() {
                Some(kind) => *kind,
                None => self.kinds.choose_weighted(&mut self.random, |(weight, _)| *weight).unwrap().1,
            };
            if let Some(action) = kind(self, world) {
                return action;
            }
        }
    }

    fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        *choices.choose(&mut self.random).unwrap()
    }

    fn sender(&mut self) -> Sender {
        self.one_of(&[Sender::North, Sender::North, Sender::North, Sender::South])
    }

    fn file(&mut self) -> Option<FileNumber> {
        (self.last_file > 0).then(|| self.random.random_range(1..=self.last_file))
    }

    fn new_file(&mut self) -> FileNumber {
        self.last_file += 1;
        self.last_file
    }

    fn upload(&mut self, _: &World) -> Option<Action> {
        let file = self.new_file();
        let rare_way = self.one_of(&[Way::Resumable, Way::Joined, Way::Cancelled, Way::As2, Way::Imported]);
        Some(Action::Partner(PartnerAction::Upload(Upload {
            file,
            sender: self.sender(),
            path: self.one_of(&PATHS),
            contents: self.one_of(&[1, 1, file]),
            way: self.one_of(&[Way::Direct, Way::Direct, Way::Renamed, rare_way]),
        })))
    }

    fn change_of_file(&mut self, world: &World) -> Option<Action> {
        let file = self.file()?;
        Some(Action::Partner(match self.random.random_range(0..11) {
            0..=5 if world.state.grants.values().any(|grant| grant.end.is_none()) => PartnerAction::RevokeLink,
            0 | 1 => PartnerAction::Append { file: self.new_file(), to: file },
            2..=4 => PartnerAction::Move { file, to: self.one_of(&PATHS) },
            5 => PartnerAction::Copy { file, to: self.one_of(&PATHS) },
            6 => PartnerAction::Delete(file),
            7 => PartnerAction::Touch(file),
            8 => PartnerAction::Link(file),
            9 => {
                let imported = world.state.files.iter().find(|(.., row)| row.is_imported());
                let file = imported.map_or(file, |(.., row)| number_of(row.blob));
                return Some(Action::Administrator(Administration::RemoveImported(file)));
            }
            _ => PartnerAction::DeleteFolder(self.sender()),
        }))
    }

    fn receiver(&mut self, world: &World) -> Option<Action> {
        let receiver = self.one_of(world.setup.flow.receivers());
        // The reader has no outages, and collects without an action.
        if receiver == Receiver::Reader {
            return None;
        }
        if receiver == Receiver::Customer {
            if let Some((_, file)) = world.ledger.arrivals.last().filter(|_| self.random.random_ratio(1, 3)) {
                return Some(Action::Operator(OperatorAction::Resend(*file, receiver)));
            }
            return Some(self.one_of(&[
                Action::Partner(PartnerAction::Look),
                Action::Partner(PartnerAction::Collect),
                Action::Operator(OperatorAction::RemoveCustomer),
                Action::Operator(OperatorAction::AddCustomer),
            ]));
        }
        let condition = match world.sites.condition(receiver) {
            Condition::Up if world.setup.flow == Flow::Triggers && self.random.random() => Condition::RefusingTriggers,
            Condition::Up => self.one_of(&[
                Condition::Down,
                Condition::Down,
                Condition::Refusing,
                Condition::Refusing,
                Condition::Silent,
            ]),
            _ => Condition::Up,
        };
        Some(self.one_of(&[Action::Site(receiver, condition), Action::AllSites(condition)]))
    }

    fn shared_link(&mut self, world: &World) -> Option<Action> {
        Some(match world.state.grants.suspended().next() {
            Some(_) => Action::Administrator(Administration::RenewLinks),
            None => Action::Partner(PartnerAction::Share(SHARED_FILES + self.new_file())),
        })
    }

    fn partial_work(&mut self, world: &World) -> Option<Action> {
        let mut targets = world.targets();
        targets.retain(|(_, event)| matches!(event.state, EventState::Ready { .. } | EventState::Leased(_)));
        Some(Action::WorkPartly { on: targets.choose(&mut self.random)?.0, moves: self.random.random_range(1..=6) })
    }

    fn decision(&mut self, world: &World) -> Option<Action> {
        let (target, event) = *world.targets().choose(&mut self.random)?;
        let mut verbs = VERBS.to_vec();
        if self.random.random_ratio(9, 10) {
            verbs.retain(|verb| verb.is_meant_for(&event.state));
        }
        let verb = *verbs.choose(&mut self.random)?;
        let is_bulk = !matches!(verb, Verb::Replace | Verb::ItHappened | Verb::DoItAgain | Verb::RetryFromStart)
            && self.random.random();
        Some(Action::Operator(if is_bulk { OperatorAction::All(verb) } else { OperatorAction::One(verb, target) }))
    }

    fn schedule(&mut self, world: &World) -> Option<Action> {
        (world.setup.flow == Flow::Batch).then(|| Action::Operator(OperatorAction::RunSchedule(self.sender())))
    }

    fn four_eyes(&mut self, world: &World) -> Option<Action> {
        if !world.requests.waiting.is_empty() && self.random.random_ratio(1, 3) {
            return Some(Action::Operator(OperatorAction::ApproveOldest));
        }
        let (target, event) = *world.targets().choose(&mut self.random)?;
        let mut verbs = vec![Verb::Release, Verb::Replace, Verb::DoItAgain];
        verbs.retain(|verb| verb.is_meant_for(&event.state));
        Some(Action::Operator(OperatorAction::Request(*verbs.choose(&mut self.random)?, target)))
    }

    fn end_of_quarantine(&mut self, world: &World) -> Option<Action> {
        let files: Vec<_> = world.state.files.quarantine().iter().map(|(blob, _)| number_of(*blob)).collect();
        let file = *files.choose(&mut self.random)?;
        Some(Action::Operator(
            self.one_of(&[OperatorAction::ReleaseFromQuarantine(file), OperatorAction::DeleteFromQuarantine(file)]),
        ))
    }

    fn change_of_site(&mut self, _: &World) -> Option<Action> {
        let site = self.one_of(&[Receiver::Host, Receiver::Host, Receiver::Warehouse]);
        Some(Action::Administrator(self.one_of(&[
            Administration::PauseSite(site),
            Administration::ResumeSite(site),
            Administration::SaveSite(site),
            Administration::RemoveSite(site),
        ])))
    }

    fn configuration(&mut self, _: &World) -> Option<Action> {
        let sender = self.sender();
        Some(Action::Administrator(self.one_of(&[
            Administration::LowerLimits,
            Administration::RaiseLimits,
            Administration::SetSeries(sender),
            Administration::ShareRoutes(sender),
            Administration::Apply(sender),
            Administration::BeginHistory,
            Administration::DoubtClock,
            Administration::ConfirmClock,
            Administration::EraseRecords(sender),
        ])))
    }

    fn recovery(&mut self, world: &World) -> Option<Action> {
        let way = self.one_of(&[WayBack::Restore, WayBack::IsolatedCopy, WayBack::Recover, WayBack::ForcedPromotion]);
        Some(Action::Recovery(match self.random.random_range(0..16) {
            _ if world.past.saved.is_none() => Recovery::Save,
            0 | 1 => Recovery::Save,
            2..=5 => Recovery::FromSaved(way, self.one_of(&[Waiver::Nothing, Waiver::Nothing, Waiver::Guards])),
            6 => Recovery::FromSaved(WayBack::CopiedDisks, Waiver::Nothing),
            7 => Recovery::FromPresent(way),
            8 => Recovery::FromPresent(WayBack::PlannedSwitch),
            9 => Recovery::WithoutContents(self.file()?),
            _ if world.past.old_sites.is_empty() => return None,
            10 | 11 => Recovery::TrustGuards,
            _ => self.late_files(),
        }))
    }

    fn late_files(&mut self) -> Recovery {
        Recovery::LateFiles { has_base: self.random.random_ratio(3, 4), is_complete: self.random.random_ratio(3, 4) }
    }

    fn repetition(&mut self, world: &World) -> Option<Action> {
        if world.requests.repeatable.is_some() && self.random.random() {
            return Some(Action::Operator(OperatorAction::RepeatRequest));
        }
        let file = self.file()?;
        let receiver = self.one_of(world.setup.flow.receivers());
        Some(Action::Operator(self.one_of(&[OperatorAction::Resubmit(file), OperatorAction::Resend(file, receiver)])))
    }

    fn administration(&mut self, _: &World) -> Option<Action> {
        let sender = self.sender();
        Some(Action::Operator(self.one_of(&[
            OperatorAction::SaveRoutes(sender),
            OperatorAction::PauseLane(sender),
            OperatorAction::ResumeLane(sender),
            OperatorAction::EmptyArchive(sender),
            OperatorAction::Disable(sender),
            OperatorAction::Enable(sender),
            OperatorAction::ReplaceSender(sender),
        ])))
    }
}
