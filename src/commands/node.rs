//! `flotilla init`, `flotilla join`, `flotilla run`

use std::net::ToSocketAddrs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_api::join_token::Peers;
use flotilla_cli::exit::{CHECK_FAILED, FATAL, REMOVED, USAGE, coded, in_full};
use flotilla_cli::node_files::{node_file, require_readable};
use flotilla_cli::output::{Format, answer, list, print, remark};
use flotilla_cli::profiles::first_line_of_secret;
use flotilla_cli::program::{ClusterArguments, InitArguments, JoinArguments, LocationArguments, RunArguments};
use flotilla_cli::standard_input::read_line;
use flotilla_config::{NodeConfig, SFTP_PORT};
use flotilla_node::setup::{self, InitOptions, JoinOptions, NodeLocation, Permission};
use flotilla_node::{NodeSignals, RunEnd};
use flotilla_supervised_tasks::Loops;
use serde::Serialize;
use tokio::runtime::Runtime;

use super::root_key;
use crate::embedded_manual::MANUAL;
use crate::{descriptors, logging, memory_copies, restart};

const BREATHE_EVERY: Duration = Duration::from_secs(5);

pub(super) fn init_options(
    arguments: &ClusterArguments,
    place: NodeLocation,
    reads_password: bool,
) -> Result<InitOptions> {
    let read = |file| first_line_of_secret(file).context("--admin-password-file");
    Ok(InitOptions {
        place,
        cluster_name: arguments.cluster_name.clone(),
        administrator: arguments.admin.clone(),
        password: arguments.admin_password_file.as_deref().filter(|_| reads_password).map(read).transpose()?,
        encrypts: !arguments.no_encryption,
    })
}

pub(super) fn place(arguments: &LocationArguments) -> Result<NodeLocation> {
    Ok(NodeLocation {
        dir: arguments.dir.clone(),
        name: arguments.name.clone(),
        other_names: Vec::new(),
        bind: arguments.bind,
        cluster_port: arguments.cluster_port,
        admin_port: arguments.admin_port,
        transfer_port: arguments.transfer_port,
        sftp_port: arguments.sftp_port,
        ftps_port: arguments.ftps_port,
        zone: arguments.zone.clone(),
        root_key: arguments.root_key.of_new_node(&arguments.dir, arguments.no_root_key)?,
    })
}

#[derive(Serialize)]
struct SetupSummary {
    node: u64,
    cluster_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    administrator: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    secret_fingerprint: Option<String>,
    authority_fingerprint: String,
    config_file: String,
    admin_url: String,
    transfer_url: String,
    sftp_port: u16,
}

/// The node runs without SFTP if the default port is in use.
fn sftp_port_in_words(place: &NodeLocation) -> String {
    place.sftp_port.map_or_else(|| format!("{SFTP_PORT}, if it is free"), |port| port.to_string())
}

/// `flotilla init`
pub(super) async fn init(arguments: &InitArguments, format: Format) -> Result<()> {
    let options = init_options(&arguments.cluster, place(&arguments.place)?, true)?;
    let report = setup::init(&options).await?;
    root_key::tell(&options.place);
    let made = SetupSummary {
        node: report.node.0,
        cluster_id: report.cluster_id,
        administrator: Some(report.administrator),
        password: report.password,
        secret_fingerprint: Some(report.secret_fingerprint),
        authority_fingerprint: report.authority_fingerprint,
        config_file: shown(&report.config_file),
        admin_url: report.admin_url,
        transfer_url: report.transfer_url,
        sftp_port: options.place.sftp_port.unwrap_or(SFTP_PORT),
    };
    answer(format, &made, |made| {
        format!(
            "Node {} of cluster {} was created.\n\n\
             administrator       {}\n\
             password            {}\n\
             cluster secret      {}   (fingerprint)\n\
             internal CA         {}   (SHA-256)\n\
             administration      {}\n\
             partners            {}\n\
             SFTP port           {}\n\n\
             Next:\n  flotilla run --config {}\n  flotilla join-token add --config {}   # for each additional node",
            made.node,
            made.cluster_id,
            made.administrator.as_deref().unwrap_or_default(),
            made.password
                .as_ref()
                .map_or_else(|| "as in the file".to_owned(), |made| format!("{made}   (shown once; change it)")),
            made.secret_fingerprint.as_deref().unwrap_or_default(),
            made.authority_fingerprint,
            made.admin_url,
            made.transfer_url,
            sftp_port_in_words(&options.place),
            made.config_file,
            made.config_file,
        )
    })
}

/// `flotilla join`
pub(super) async fn join(arguments: &JoinArguments, format: Format) -> Result<()> {
    let role = arguments.role.member_role();
    let permission = match arguments.token.as_deref() {
        None => Permission::ByHand,
        Some("-") => Permission::Token(read_line("the token")?),
        Some(token) => Permission::Token(token.to_owned()),
    };
    let options = JoinOptions { place: place(&arguments.place)?, primary: arguments.primary.clone(), permission, role };
    let report = setup::join(&options).await?;
    root_key::tell(&options.place);
    let made = SetupSummary {
        node: report.node.0,
        cluster_id: report.cluster_id,
        administrator: None,
        password: None,
        secret_fingerprint: None,
        authority_fingerprint: report.authority_fingerprint,
        config_file: shown(&report.config_file),
        admin_url: report.admin_url,
        transfer_url: report.transfer_url,
        sftp_port: options.place.sftp_port.unwrap_or(SFTP_PORT),
    };
    answer(format, &made, |made| {
        format!(
            "Node {} of cluster {} ({}) was created.\n\n\
             internal CA         {}   (SHA-256)\n\
             administration      {}\n\
             partners            {}\n\
             SFTP port           {}\n\n\
             Next:\n  flotilla run --config {}",
            made.node,
            made.cluster_id,
            report.cluster_name,
            made.authority_fingerprint,
            made.admin_url,
            made.transfer_url,
            sftp_port_in_words(&options.place),
            made.config_file,
        )
    })
}

fn shown(path: &Path) -> String {
    path.display().to_string()
}

/// `flotilla run`
pub(super) fn run(arguments: &RunArguments) -> Result<()> {
    let file = arguments.config.clone().map_or_else(node_file, Ok)?;
    let config = load(&file)?;
    flotilla_node::check_proxy_variables().map_err(|error| coded(USAGE, error))?;
    if arguments.check {
        check(&config)
    } else {
        let (runtime, signals) = prepare_process()?;
        run_node(config, file, runtime, signals)
    }
}

/// Reads the node file of a node that is about to run.
pub(super) fn load(file: &Path) -> Result<NodeConfig> {
    require_readable(file)?;
    let config = NodeConfig::load(file).map_err(|error| coded(USAGE, error))?;
    for entry in flotilla_node::ignored_proxy_exceptions() {
        remark(&format!(
            "{entry:?} in NO_PROXY is ignored: write names, addresses or networks, without ports or wildcards, \
             separated by commas"
        ));
    }
    let unknown = NodeConfig::unknown_variables();
    if !unknown.is_empty() {
        remark(&format!(
            "these environment variables match no key of the node file and are ignored: {}",
            list(&unknown)
        ));
    }
    // The data folder is created only by `init` or `join`.
    if matches!(config.node.data_dir.try_exists(), Ok(false)) {
        let dir = config.node.data_dir.display();
        return Err(coded(USAGE, format!("node.data_dir: there is no folder {dir}: correct it in {}", file.display())));
    }
    Ok(config)
}

/// Creates the runtime and the signal handlers of a node's process. The program may restart itself here.
pub(super) fn prepare_process() -> Result<(Runtime, NodeSignals)> {
    memory_copies::speed_up();
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    // Idle blocking threads get jobs in turn. With the default of ten seconds, ten jobs a second keep a hundred threads of a burst alive.
    builder.thread_keep_alive(std::time::Duration::from_millis(500));
    let runtime = builder.enable_all().thread_name("flotilla").build();
    let runtime = runtime.context("no runtime")?;
    let signals = runtime.block_on(async { NodeSignals::new() }).context("cannot handle signals")?;
    Ok((runtime, signals))
}

pub(super) fn run_node(config: NodeConfig, file: PathBuf, runtime: Runtime, signals: NodeSignals) -> Result<()> {
    let log = logging::start(config.log.format, &config.log.level)?;
    descriptors::raise_limit();
    let loops = Loops::default();
    runtime.spawn(loops.keep("memory", breathe));
    let console = Box::new(flotilla_console::routes(&MANUAL));
    match flotilla_node::run(config, file, runtime, signals, log, loops, console)? {
        RunEnd::Stopped => Ok(()),
        RunEnd::Fatal(reason) => Err(coded(FATAL, reason)),
        RunEnd::Removed(reason) => Err(coded(REMOVED, reason)),
        RunEnd::Damaged(error) => Err(coded(USAGE, in_full(&error))),
        RunEnd::Incompatible(reason) => Err(coded(USAGE, reason)),
        RunEnd::Diverged(reason) => {
            let error = restart::again(|_| ());
            Err(coded(FATAL, format!("{reason}; the node cannot restart itself ({error}): start it manually")))
        }
    }
}

/// Checks what the file alone cannot show: that the join secret can be read, and that other nodes can find this one by its name.
fn check(config: &NodeConfig) -> Result<()> {
    let name = &config.node.name;
    if let Some(settings) = &config.cluster.peers {
        Peers::read(settings, name, config.admin.listen.port()).map_err(|error| coded(CHECK_FAILED, error))?;
    }
    let addresses = (name.as_str(), 0).to_socket_addrs();
    addresses.map_err(|error| {
        coded(CHECK_FAILED, format!("node.name: {name} does not resolve: {error}; add it to DNS or to /etc/hosts"))
    })?;
    print("the configuration is valid\n")
}

/// Returns freed memory to the system while the node is idle.
async fn breathe() {
    let mut ticks = tokio::time::interval(BREATHE_EVERY);
    loop {
        ticks.tick().await;
        flotilla_allocator::breathe();
    }
}
