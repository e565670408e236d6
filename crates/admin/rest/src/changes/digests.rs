//! Detects changes by comparing table digests. Each digest is a single number, regardless of the size of the cluster.

use std::hash::{DefaultHasher, Hash, Hasher};

use flotilla_api::ChangeKind;
use flotilla_model::State;

/// One number per kind of resource, which changes whenever a resource of that kind changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Marks([u64; ChangeKind::ALL.len()]);

impl Marks {
    pub(super) fn of(state: &State) -> Self {
        Self(ChangeKind::ALL.map(|kind| mark(kind, state)))
    }

    /// The kinds that have changed since `before`, in the order of [`ChangeKind::ALL`].
    pub(super) fn since(&self, before: &Self) -> Vec<ChangeKind> {
        let pairs = self.0.iter().zip(&before.0).zip(ChangeKind::ALL);
        pairs.filter(|((now, before), _)| now != before).map(|(_, kind)| kind).collect()
    }
}

fn mark(kind: ChangeKind, state: &State) -> u64 {
    let mut hasher = DefaultHasher::new();
    match kind {
        ChangeKind::Servers => {
            state.members.digest().hash(&mut hasher);
            state.members.values().for_each(|member| (member.leaving, &member.zone).hash(&mut hasher));
            state.servers().hash(&mut hasher);
        }
        ChangeKind::Parameters => state.parameters.digest().hash(&mut hasher),
        ChangeKind::Accounts => {
            (state.partners.accounts().digest(), state.partners.further_logins().digest()).hash(&mut hasher)
        }
        ChangeKind::Routes => (
            state.routes.file_routes().digest(),
            state.routes.kind_routes().digest(),
            state.routes.shared_routes().digest(),
        )
            .hash(&mut hasher),
        ChangeKind::Lanes => state.queue.lanes().values().for_each(|lane| {
            (lane.name.as_str(), lane.weight, lane.is_paused).hash(&mut hasher);
        }),
        ChangeKind::Queue => state.queue.events().digest().hash(&mut hasher),
        ChangeKind::Transfers => state.transfers.digest().hash(&mut hasher),
        ChangeKind::Audit => state.audit.digest().hash(&mut hasher),
        ChangeKind::Certificates => {
            (
                state.trust.certificates().digest(),
                state.trust.revocations().digest(),
                state.trust.acme_certificates().digest(),
            )
                .hash(&mut hasher);
        }
        ChangeKind::CertificateAuthorities => state.trust.authorities().digest().hash(&mut hasher),
        ChangeKind::Secret => state.trust.secret_rotations().digest().hash(&mut hasher),
        ChangeKind::TransactionManager => {
            let stopped = state.members.values().filter_map(|member| Some((member.id, member.stopped_tm?)));
            stopped.for_each(|row| row.hash(&mut hasher));
        }
        ChangeKind::Administrators => {
            (
                state.administrators.digest(),
                state.administrators.second_factors().digest(),
                state.administrators.login_failures().digest(),
            )
                .hash(&mut hasher);
        }
        ChangeKind::Sessions => state.administrators.login_sessions().digest().hash(&mut hasher),
        ChangeKind::ApiTokens => state.administrators.api_tokens().digest().hash(&mut hasher),
        // The nodes' status is not in the replicated state, so it is compared directly.
        ChangeKind::Nodes => {}
    }
    hasher.finish()
}
