//! The violations that the product still allows. The draw must find one example of each row, so the test notices a repair.

use crate::action::Verb::*;
use crate::flows::Flow::{self, *};
use crate::rules::Cause::{self, *};
use crate::rules::Rule::{self, *};
use crate::rules::Violation;

/// The first entry of each list describes the example that the draw must find.
pub(crate) struct OpenFault {
    pub(crate) title: &'static str,
    rules: &'static [Rule],
    pub(crate) flows: &'static [Flow],
    /// One of these must have happened to the file or a twin. An empty list switches the rules off in these flows.
    causes: &'static [Cause],
    /// The search begins here, which only saves time.
    pub(crate) seed: u64,
}

const GUARDED: &[Flow] = &[OneSite, TwoSites, Batch];

pub(crate) const ALL: &[OpenFault] = &[
    OpenFault {
        title: "a rejection ends only one of a file's holds",
        rules: &[NoRejectedFile],
        flows: &[TwoSites],
        causes: &[All(Release), One(Release), One(Reject), All(Reject)],
        seed: 13495,
    },
    OpenFault {
        title: "a bulk release repeats a payment",
        rules: &[NoTwin, NoRepetition],
        flows: GUARDED,
        causes: &[All(Release)],
        seed: 126,
    },
    OpenFault {
        title: "a bulk release pays a replaced file",
        rules: &[NoReplacedFile],
        flows: GUARDED,
        causes: &[All(Release)],
        seed: 1412,
    },
    OpenFault {
        title: "a retry pays a replaced file",
        rules: &[NoReplacedFile, NoTwin],
        flows: GUARDED,
        causes: &[All(Retry), One(Release)],
        seed: 12566,
    },
    OpenFault {
        title: "a resend passes no guard",
        rules: &[NoRepetition, NoTwin, NoReplacedFile, NoRejectedFile, CutOffHolds],
        flows: GUARDED,
        causes: &[Resend],
        seed: 1290,
    },
    OpenFault {
        title: "a schedule repeats a discarded run",
        rules: &[NoRepetition],
        flows: &[Batch],
        causes: &[One(Discard), All(Discard), One(Cancel), All(Cancel)],
        seed: 1373,
    },
    OpenFault {
        title: "a repeated proposal is a second upload",
        rules: &[NoRepetition],
        flows: &[Versions, Triggers, Statements],
        causes: &[LostAnswer],
        seed: 11188,
    },
    OpenFault {
        title: "an append pays the beginning again",
        rules: &[NoContinuation],
        flows: GUARDED,
        causes: &[],
        seed: 114,
    },
    OpenFault { title: "a deleted payment is made", rules: &[NoWithdrawnFile], flows: GUARDED, causes: &[], seed: 154 },
    OpenFault {
        title: "a disabled or removed sender's file is sent",
        rules: &[NoFileOfStoppedSender],
        flows: &Flow::ALL,
        causes: &[],
        seed: 162,
    },
    OpenFault {
        title: "a schedule ignores the cut-off",
        rules: &[CutOffHolds],
        flows: &[Batch],
        causes: &[],
        seed: 104,
    },
    OpenFault {
        title: "an older file replaces a newer one",
        rules: &[LatestVersionWins],
        flows: &[Versions],
        causes: &[],
        seed: 160,
    },
    OpenFault {
        title: "a trigger follows another file",
        rules: &[TriggerFollowsItsFile],
        flows: &[Triggers],
        causes: &[],
        seed: 119,
    },
    OpenFault {
        title: "one login's download frees a statement's name",
        rules: &[UncollectedFileIsKept],
        flows: &[Statements],
        causes: &[],
        seed: 185,
    },
    OpenFault {
        title: "a new customer gets the former one's statement",
        rules: &[OnlyTheMeantCustomer],
        flows: &[Statements],
        causes: &[],
        seed: 29,
    },
    OpenFault {
        title: "a waiting file blocks its name",
        rules: &[NameIsFree],
        flows: &[OneSite, TwoSites, Triggers, Versions],
        causes: &[],
        seed: 0,
    },
    OpenFault {
        title: "the mail waits for the other destination",
        rules: &[FailureIsMailed],
        flows: &[TwoSites, Batch],
        causes: &[],
        seed: 200,
    },
    OpenFault {
        title: "a moved or copied file is never sent",
        rules: &[DeliveredOrListed],
        flows: &Flow::ALL,
        causes: &[Move, Copy],
        seed: 1896,
    },
    OpenFault {
        title: "a retry with steps repeats finished deliveries",
        rules: &[NoRepetition, NoTwin, NoReplacedFile],
        flows: &[TwoSites, OneSite, Batch],
        causes: &[One(RetryFromStart)],
        seed: 1905,
    },
    OpenFault {
        title: "a consent outlasts the arrival of another copy",
        rules: &[NoRepetition, NoTwin, NoReplacedFile],
        flows: GUARDED,
        causes: &[One(DoItAgain), Resubmit],
        seed: 19317,
    },
    OpenFault {
        title: "a schedule sends a file whose resubmission was rejected",
        rules: &[NoRejectedFile],
        flows: &[Batch],
        causes: &[One(Reject), All(Reject)],
        seed: 1232,
    },
    OpenFault {
        title: "a schedule sends a moved or copied file past the guard",
        rules: &[NoRepetition, NoTwin, NoReplacedFile],
        flows: &[Batch],
        causes: &[Copy, Move],
        seed: 1130,
    },
    OpenFault {
        title: "an interrupted delivery continues after the cut-off",
        rules: &[CutOffHolds],
        flows: GUARDED,
        causes: &[Interruption],
        seed: 14851,
    },
    OpenFault {
        title: "a repeated proposal replaces a newer file",
        rules: &[DeliveredOrListed],
        flows: &[Batch],
        causes: &[LostAnswer],
        seed: 391,
    },
    OpenFault {
        title: "a resend after a retry with steps sends two copies",
        rules: &[NoRepetition],
        flows: &[Triggers],
        causes: &[Resend],
        seed: 1711,
    },
    OpenFault {
        title: "a resubmission from the archive miscounts failures",
        rules: &[FailuresAreCounted],
        flows: &[TwoSites, OneSite, Batch, Triggers, Versions, Statements],
        causes: &[Resubmit],
        seed: 14943,
    },
];

impl OpenFault {
    pub(crate) fn has_example(&self, violation: &Violation) -> bool {
        violation.rule == self.rules[0] && (self.causes.is_empty() || self.causes.first() == violation.causes.last())
    }

    pub(crate) fn may_explain(&self, flow: Flow, violation: &Violation) -> bool {
        let mut causes = violation.causes.iter().chain(&violation.causes_of_twins);
        self.rules.contains(&violation.rule)
            && self.flows.contains(&flow)
            && (self.causes.is_empty() || causes.any(|cause| self.causes.contains(cause)))
    }
}
