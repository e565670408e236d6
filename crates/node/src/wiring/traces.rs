//! Sets up the export of traces as configured in the node file.

use anyhow::{Context, Result};
use flotilla_config::NodeConfig;
use flotilla_model::NodeId;
use flotilla_pki::{ReceiverAuthorities, ReceiverTrust};
use flotilla_supervised_tasks::Loops;
use flotilla_telemetry::{ExportConfig, Telemetry};
use tokio::runtime::Handle;

pub(crate) fn traces(
    config: &NodeConfig,
    node: NodeId,
    cluster_id: u128,
    trust: &ReceiverTrust,
    runtime: &Handle,
    loops: &Loops,
) -> Result<Telemetry> {
    let section = &config.telemetry;
    let Some(endpoint) = section.otlp_endpoint.clone() else { return Ok(Telemetry::off()) };
    let is_https = endpoint.get(..6).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https:"));
    if is_https && !trust.has_system_authorities() {
        tracing::warn!(
            "this host has no CA certificates (package ca-certificates): the receiver of telemetry.otlp_endpoint gets traces only if \
             the cluster trusts its CA ('flotilla ca import FILE')"
        );
    }
    let export = ExportConfig {
        endpoint,
        sample_ratio: section.sample_ratio,
        service_name: section.service_name.clone(),
        software_version: env!("CARGO_PKG_VERSION"),
        node,
        node_name: config.node.name.clone(),
        cluster_id,
    };
    let tls = trust.client_config(&ReceiverAuthorities::default())?;
    Telemetry::start(&export, tls, runtime, loops).context("traces cannot be exported")
}
