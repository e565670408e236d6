//! A test of a route on a private copy of a file.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::StepChange;

/// Body of `POST routes/ACCOUNT/operations/test`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RouteTestRequest {
    /// The route, own or shared: `file.received`, `file.received.NAME` or `file.scheduled.NAME`. Default: the route that the file takes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Steps to use instead of those of a saved route. Only administrators may send them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps: Option<Vec<StepChange>>,
    /// The path of a file in the account, or the path at which the sample arrives. A schedule takes none, because it selects its files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The contents of a sample of up to 128 KiB, in Base64. The sample is not stored in the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sample_base64: Option<String>,
}

impl RouteTestRequest {
    /// In Base64, a sample of this size leaves room for the steps in a request body.
    pub const SAMPLE_BYTES_MAX: usize = 128 << 10;
}
