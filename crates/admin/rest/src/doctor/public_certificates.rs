//! Certificates that the cluster orders from public CAs.

use flotilla_api::{Finding, from_ms};
use flotilla_model::{AcmeCertificate, NodeId, State};

use super::{failed, fine, warning};

const CHECK: &str = "certificates";

/// Returns one finding per certificate. The certificates belong to the whole cluster, so the responding node reports them.
pub(crate) fn public_certificates(state: &State, node: NodeId, now_ms: u64) -> Vec<Finding> {
    state.trust.acme_certificates().iter().map(|(alias, row)| judge(alias, row, node, now_ms)).collect()
}

fn judge(alias: &str, row: &AcmeCertificate, node: NodeId, now_ms: u64) -> Finding {
    let until_ms = row.issue.as_ref().map(|issue| issue.not_after_ms).filter(|until_ms| *until_ms > now_ms);
    let until = until_ms.map(from_ms);
    match (&row.failure, until) {
        (None, Some(until)) => fine(node, CHECK, format!("{alias}, from a public CA, is valid until {until}")),
        (None, None) => warning(node, CHECK, format!("{alias} is being ordered from a public CA"), None),
        (Some(failure), until) => {
            let detail = format!("the CA did not issue the certificate {alias}: {}", failure.reason);
            let remedy = format!(
                "fix the problem that the CA reports, then order it again; the next attempt is at {}",
                from_ms(failure.next_ms)
            );
            match until {
                Some(until) => {
                    warning(node, CHECK, format!("{detail} (the previous one expires at {until})"), Some(&remedy))
                }
                None => failed(node, CHECK, detail, Some(&remedy)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{AcmeFailure, AcmeIssue, Sealed};

    use super::*;
    use flotilla_api::FindingLevel;

    #[test]
    fn severity_of_a_failed_order_depends_on_the_remaining_validity() {
        let issue = |until_ms| AcmeIssue {
            directory_url: String::new(),
            names: Vec::new(),
            chain_pem: String::new(),
            key: Sealed(Vec::new()),
            fingerprint: String::new(),
            not_before_ms: 0,
            not_after_ms: until_ms,
        };
        let failure = AcmeFailure { count: 1, reason: "no such host".to_owned(), failed_ms: 1, next_ms: 2 };
        for (until_ms, is_refused, level) in [
            (Some(20), false, FindingLevel::Ok),
            (None, false, FindingLevel::Warning),
            (Some(20), true, FindingLevel::Warning),
            (Some(9), true, FindingLevel::Failed),
            (None, true, FindingLevel::Failed),
        ] {
            let failure = is_refused.then_some(failure.clone());
            let row = AcmeCertificate { issue: until_ms.map(issue), failure, ..AcmeCertificate::default() };
            let finding = judge("site", &row, NodeId(1), 10);
            assert_eq!((finding.level, finding.detail.contains("no such host")), (level, is_refused), "{finding:?}");
        }
    }
}
