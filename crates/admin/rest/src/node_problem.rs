//! Converts a node's refusal into a REST API error.

use flotilla_api::nodes::NodeProblem;

use crate::error::ApiError;
use crate::problems::Code;

/// An unknown code from a newer node is treated as an internal error.
impl From<NodeProblem> for ApiError {
    fn from(problem: NodeProblem) -> Self {
        let error = match Code::of_name(&problem.code) {
            Some(code) => Self::new(code, problem.detail),
            None => Self::internal(problem.detail),
        };
        match problem.remedy {
            Some(remedy) => error.remedy(remedy),
            None => error,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_from_another_node_keeps_its_code() {
        let problem = NodeProblem::wrong_state("it is not the primary").remedy("ask the primary");
        let sent: NodeProblem = serde_json::from_slice(&serde_json::to_vec(&problem).unwrap()).unwrap();
        let error = ApiError::from(sent);
        assert_eq!(
            (error.status.as_u16(), error.code.name(), error.remedy.as_deref()),
            (409, "wrong-state", Some("ask the primary"))
        );
        let newer = NodeProblem { status: 999, code: "of a newer version".to_owned(), ..problem };
        assert_eq!(ApiError::from(newer).code, Code::Internal);
    }
}
