//! Tests the REST interface against its OpenAPI document. Schemathesis sends both valid and invalid requests to a real node.
//!
//! The test fails on an undocumented server error (503, temporarily unavailable, is documented), an undocumented status or content type, a
//! body that does not match its schema, an accepted method that should be refused, or a missing credentials check.

mod node;
mod schemathesis;

use anyhow::{Context, Result};

use crate::build::build;
use crate::step::run;

/// Generated requests per operation, in addition to those derived from its description. Limited so that the test takes a minute or two.
const EXAMPLES: u32 = 8;
/// The number of generated requests per operation in a nightly run.
const EXAMPLES_LONG: u32 = 400;

pub(crate) fn check(long: bool, seed: u64) -> Result<()> {
    build()?;
    let program = schemathesis::install_missing()?;
    let node = node::start()?;
    let examples = if long { EXAMPLES_LONG } else { EXAMPLES };
    run("REST API conformance", schemathesis::command(&program, &node, examples, seed)?)
        .with_context(|| format!("the node's folder, with its log: {}", node.folder().display()))?;
    // The node must have survived all requests.
    node.stop()
}
