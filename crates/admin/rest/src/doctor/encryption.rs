//! Findings about encryption: data keys that a node cannot open, and conversions that cannot finish.

use flotilla_api::nodes::Examination;
use flotilla_api::{DataKeyState, EncryptionView, Finding};
use flotilla_model::NodeId;

use super::{failed, fine, warning};

const CHECK: &str = "encryption";

pub(super) fn judge(node: NodeId, found: &Examination, findings: &mut Vec<Finding>) {
    for number in &found.unopened_data_keys {
        let detail = format!("its cluster secret does not open data key {number}, so it cannot read that key's data");
        let remedy = "compare 'flotilla secret show' with another node's, and import that node's secret";
        findings.push(failed(node, CHECK, detail, Some(remedy)));
    }
    if let Some(failure) = &found.conversion_failure {
        findings.push(warning(node, CHECK, failure.clone(), Some("remove the cause; the conversion then continues")));
    }
}

/// The state of the whole cluster. Encryption that is off is a choice, not a problem.
pub(crate) fn encryption_progress(view: &EncryptionView, node: NodeId) -> Vec<Finding> {
    let left = view.left_to_convert;
    let retiring = view.keys.iter().find(|key| key.state == DataKeyState::Retiring);
    let detail = match (view.keys.last(), retiring) {
        (None, _) => "off: files and event data are stored unencrypted until 'flotilla encryption enable'".to_owned(),
        _ if !left.is_empty() => {
            format!("on; a conversion is in progress, with {} contents and {} events left", left.contents, left.events)
        }
        (_, Some(key)) => format!("on; data key {} is retired when the transfers that use it have ended", key.number),
        _ if view.is_erasure_pending => "on; old copies are being erased".to_owned(),
        (Some(key), None) => format!("on, with data key {} of {}", key.number, key.created_at.strftime("%Y-%m-%d")),
    };
    let remedy = Some("see 'flotilla encryption status'");
    let obstacles = view.obstacles.iter().map(|obstacle| warning(node, CHECK, obstacle.clone(), remedy));
    [fine(node, CHECK, detail)].into_iter().chain(obstacles).collect()
}

#[cfg(test)]
mod tests {
    use flotilla_api::FindingLevel;

    use super::*;

    #[test]
    fn an_unopened_key_fails_and_a_failing_conversion_warns_with_its_cause() {
        let conversion_failure = Some("the disk is full".to_owned());
        let found = Examination { unopened_data_keys: vec![2], conversion_failure, ..Examination::default() };
        let mut findings = Vec::new();
        judge(NodeId(1), &Examination::default(), &mut findings);
        judge(NodeId(1), &found, &mut findings);
        let [key, conversion] = &findings[..] else { panic!("{findings:?}") };
        assert!(key.level == FindingLevel::Failed && key.detail.contains("data key 2"), "{key:?}");
        assert_eq!((conversion.level, conversion.detail.as_str()), (FindingLevel::Warning, "the disk is full"));
    }
}
