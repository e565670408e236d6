//! Evaluates the facts that the nodes collected, and reports problems with their remedies. The code is pure and has table-driven tests.
//!
//! | file | subject |
//! |---|---|
//! | `node_health`, `targets` | findings about one node: clock, disk, certificates, names and ports |
//! | `storage` | findings about one node: memory, snapshots, files without contents |
//! | `passes` | background work on stored contents that is overdue or fails |
//! | `root_key` | whether a node's root key lies outside its data folder, and can be fetched |
//! | `key_exchange` | connections between nodes without the post-quantum key exchange |
//! | `encryption` | data keys that a node cannot open, and the progress of conversions |
//! | `agreement`, `state_digests`, `chains` | comparisons between nodes |
//! | `availability` | a lost majority, and certificates without the names of the Edges |
//! | `public_certificates` | orders from public CAs |
//! | `copies` | the isolation of a restored copy, old nodes after a promotion, and Edges that two clusters connect to |
//! | `latest_recovery` | the report of the latest recovery, and the period that the guards lack |
//! | `peers` | differences between the members and the hosts that share the join secret |
//! | `providers` | people whom SCIM does not cover, and old SAML metadata |
//! | `reserve` | the possible loss of reserves, and a hand-over |
//! | `four_eyes` | emergency changes, too few approvers, and releases that need no approval |
//! | `stored_settings` | stored patterns, paths and references that cannot work |
//! | `dead_letters` | events that wait for an operator |
//! | `schedules` | stored cron lines that are ambiguous |
//! | `deadlines` | expected files that are missing or came late |
//! | `defaults` | stricter values that only new clusters get by themselves |
//! | `guards` | a memory of guards that is nearly full |
//! | `repetitions` | Message-IDs and idempotency keys that are forgotten early |
//! | `history` | segments that cannot be written or read, a node's index, and the space that both will need |
//! | `invitations` | partners' OpenPGP keys that wait for a person; a mail server that does not exist |
//! | `undelivered` | stored files that no route takes, or that wait under a temporary name |
//! | `expiry` | keys, passwords and everything else that expires |
//! | `logins` | missing second factors, an unreadable list of leaked passwords, and the rule for unused logins |
//! | `operators` | whether alerts reach anybody |
//! | `backups` | the age of the last verified backup |
//! | `erasure` | deleted contents that are not erased in time |
//! | `audit_log` | the audit log's signature and retention |
//! | `sites` | sites whose last use has failed, and partners that do not answer |
//! | `as2` | AS2 certificates that expire, and AS2 partners that cannot work |
//! | `placement` | new files that are not placed as the parameters say, and stores that cannot take them |
//! | `zones` | what would happen if a zone were lost now |
//! | `manual_pages` | the page of the manual that helps with a finding |

mod agreement;
mod as2;
mod audit_log;
mod availability;
mod backups;
mod chains;
mod copies;
mod dead_letters;
mod deadlines;
mod defaults;
mod encryption;
mod erasure;
mod expiry;
mod four_eyes;
mod guards;
mod history;
mod invitations;
mod key_exchange;
mod latest_recovery;
mod logins;
mod manual_pages;
mod node_health;
mod operators;
mod passes;
mod peers;
mod placement;
mod providers;
mod public_certificates;
mod repetitions;
mod reserve;
mod root_key;
mod schedules;
mod sites;
mod state_digests;
mod storage;
mod stored_settings;
mod targets;
mod undelivered;
mod zones;

use flotilla_api::{Finding, FindingLevel};
use flotilla_model::{FailureText, NodeId};

pub(crate) use as2::as2_problems;
pub(crate) use audit_log::audit_log;
pub(crate) use availability::{availability_findings, lost_majority};
pub(crate) use backups::{last_backup, next_backup};
pub(crate) use copies::{diverged_log, edge_problems, isolation, old_nodes, postponed_recovery, rival_nodes};
pub(crate) use dead_letters::dead_letters;
pub(crate) use deadlines::missed_deadlines;
pub(crate) use defaults::stricter_values;
pub(crate) use encryption::encryption_progress;
pub(crate) use erasure::{is_erasure_overdue, overdue_erasure};
pub(crate) use expiry::expiries;
pub(crate) use four_eyes::four_eyes;
pub(crate) use guards::{full_guards, misplaced_guards};
pub(crate) use history::history_findings;
pub(crate) use invitations::invitation_findings;
pub(crate) use latest_recovery::latest_recovery;
pub(crate) use logins::{closed_after_leavers, listed, login_problems};
pub(crate) use node_health::{cluster_time, low_space};
pub(crate) use operators::operator_findings;
pub(crate) use peers::peer_findings;
pub(crate) use placement::{ineffective_placement, store_fault};
pub(crate) use providers::provider_findings;
pub(crate) use public_certificates::public_certificates;
pub(crate) use repetitions::forgotten_ids;
pub(crate) use reserve::reserves;
pub(crate) use schedules::ambiguous_schedules;
pub(crate) use sites::{site_aliases, site_problems, unreachable_partners};
pub(crate) use stored_settings::stored_settings;
pub(crate) use undelivered::undelivered_files;
pub(crate) use zones::zone_findings;

use flotilla_api::nodes::Examination;

/// One node's facts, or the reason why they are missing.
pub(crate) struct NodeExamination {
    pub(crate) node: NodeId,
    pub(crate) found: Result<Examination, FailureText>,
    /// This node's clock at the midpoint of the request. It differs from the time of the response by at most half the round trip.
    pub(crate) asked_ms: u64,
    pub(crate) round_trip_ms: u64,
    /// Aliases of the certificates that the cluster renews through a public CA. Some of them are valid for only a few days.
    pub(crate) renewed_aliases: Vec<String>,
}

/// Runs all checks. `nodes` holds the examination of every member.
pub(crate) fn diagnose(nodes: &[NodeExamination]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for one in nodes {
        match &one.found {
            Ok(found) => {
                node_health::judge(one, found, &mut findings);
                encryption::judge(one.node, found, &mut findings);
                findings.extend(passes::judge(one.node, &found.passes));
                storage::judge(one.node, found, &mut findings);
                findings.extend(root_key::judge(one.node, found));
                findings.extend(key_exchange::judge(one.node, found));
                findings.extend(found.lacks_leaked_list.then(|| logins::missing_leaked_list(one.node)));
                targets::judge(one.node, &found.targets, &mut findings);
            }
            Err(reason) => findings.push(silent_node(one.node, reason)),
        }
    }
    chains::judge(nodes, &mut findings);
    agreement::judge(nodes, &mut findings);
    state_digests::judge(nodes, &mut findings);
    findings
}

pub(crate) fn silent_node(node: NodeId, reason: &FailureText) -> Finding {
    let remedy = "start the node, or check the network connection to it";
    failed(node, "reach", format!("does not respond: {reason}"), Some(remedy))
}

fn finding(node: NodeId, check: &str, level: FindingLevel, detail: String, remedy: Option<&str>) -> Finding {
    let manual = (level != FindingLevel::Ok).then(|| manual_pages::of_check(check).to_owned());
    Finding { node, check: check.to_owned(), level, detail, remedy: remedy.map(str::to_owned), manual }
}

fn fine(node: NodeId, check: &str, detail: String) -> Finding {
    finding(node, check, FindingLevel::Ok, detail, None)
}

fn warning(node: NodeId, check: &str, detail: String, remedy: Option<&str>) -> Finding {
    finding(node, check, FindingLevel::Warning, detail, remedy)
}

fn failed(node: NodeId, check: &str, detail: String, remedy: Option<&str>) -> Finding {
    finding(node, check, FindingLevel::Failed, detail, remedy)
}

#[cfg(test)]
mod tests;
