//! `flotilla start`

use std::os::unix::fs::MetadataExt;

use anyhow::{Context, Result};
use flotilla_api::join_token::Peers;
use flotilla_cli::exit::{USAGE, coded};
use flotilla_cli::output::remark;
use flotilla_cli::program::StartArguments;
use flotilla_config::{NodeConfig, PeerSettings, check_host, parse_peers};
use flotilla_node::setup::{CreatedNode, EmptyNode, NodeLocation, StartOptions};
use flotilla_node::{DataDir, NodeSignals};

use super::{node, root_key};

pub(super) fn run(arguments: &StartArguments) -> Result<()> {
    flotilla_node::check_proxy_variables().map_err(|error| coded(USAGE, error))?;
    let (runtime, mut signals) = node::prepare_process()?;
    for name in &arguments.san {
        check_host(name).map_err(|wrong| coded(USAGE, format!("--san: {}", wrong.message)))?;
    }
    let place = NodeLocation { other_names: arguments.san.clone(), ..node::place(&arguments.place)? };
    let addresses = parse_peers(&arguments.peers, place.admin_port).map_err(|wrong| {
        let remedy = "list each host once, as in ft1.example.org,ft2.example.org:8444,[2001:db8::1]";
        coded(USAGE, format!("--peers: {}; {remedy}", wrong.message))
    })?;
    // An unset variable in a template leaves such a gap, and a shorter list can create a second cluster.
    if arguments.peers.split(',').any(|entry| entry.trim().is_empty()) {
        return Err(coded(USAGE, "--peers has an empty entry: add the missing host, or remove the comma"));
    }
    let zone = place.zone.as_ref().map(ToString::to_string);
    let settings = PeerSettings { addresses, secret_file: arguments.join_secret_file.clone(), zone };
    let peers = Peers::read(&settings, &place.name, place.admin_port).map_err(|error| coded(USAGE, error))?;
    // Only a CSI driver's volume is accepted with such a mode. The log is not open yet.
    if settings.secret_file.metadata().is_ok_and(|found| found.mode() & 0o004 != 0) {
        let file = settings.secret_file.display();
        remark(&format!("every user who sees {file} can read it: mount its volume only in this node's container"));
    }
    let file = DataDir::new(&place.dir).config_file();
    let has_node = file.try_exists().with_context(|| format!("cannot read {}", file.display()))?;
    let may_create = !has_node && peers.addresses.first() == Some(&peers.own);
    let init = node::init_options(&arguments.cluster, place, may_create)?;
    let options = StartOptions { init, role: arguments.role.member_role(), peers };
    options.check().map_err(|error| coded(USAGE, error))?;
    if !has_node && !runtime.block_on(create_node(&options, &mut signals))? {
        return Ok(());
    }
    let mut config = node::load(&file)?;
    compare(&options.init.place, &config)?;
    config.cluster.peers = Some(settings);
    node::run_node(config, file, runtime, signals)
}

/// Returns `false` if a signal has ended the wait.
async fn create_node(options: &StartOptions, signals: &mut NodeSignals) -> Result<bool> {
    let mut empty = EmptyNode::open(options)?;
    let created = tokio::select! {
        created = empty.create(|reason| remark(&format!("waiting: {reason}"))) => Some(created?),
        () = signals.stop() => None,
    };
    empty.close().await;
    match created {
        None => return Ok(false),
        Some(CreatedNode::Joined(report)) => {
            remark(&format!("joined cluster {} ({}) as node {}", report.cluster_id, report.cluster_name, report.node));
        }
        Some(CreatedNode::First(report)) => {
            remark(&format!("all peers are empty: created cluster {} as node {}", report.cluster_id, report.node));
            // A generated password would stay in the log of the service.
            if report.password.is_some() {
                let name = &report.administrator;
                let file = report.config_file.display();
                remark(&format!("to get a password, run: flotilla admin set {name} --new-password --config {file}"));
            }
        }
    }
    root_key::tell(&options.init.place);
    Ok(true)
}

/// The node file decides once it exists. The peers know this node by its name and admin port, so those two must agree with the options.
fn compare(place: &NodeLocation, config: &NodeConfig) -> Result<()> {
    let name = &config.node.name;
    let admin_port = config.admin.listen.port();
    if !name.eq_ignore_ascii_case(&place.name) || admin_port != place.admin_port {
        let dir = place.dir.display();
        let given = format!("{}:{}", place.name, place.admin_port);
        let remedy = "mount this node's own volume, or correct --name and --admin-port";
        return Err(coded(USAGE, format!("{dir} is the folder of {name}:{admin_port}, not of {given}: {remedy}")));
    }
    let differs = |given: Option<u16>, stored: Option<std::net::SocketAddr>| {
        given.is_some() && given != stored.map(|address| address.port())
    };
    for (option, is_ignored) in [
        ("--cluster-port", place.cluster_port != config.cluster.listen.port()),
        ("--transfer-port", place.transfer_port != config.gateway.listen.port()),
        ("--sftp-port", differs(place.sftp_port, config.sftp.listen)),
        ("--ftps-port", differs(place.ftps_port, config.ftps.listen)),
        ("--bind", place.bind.is_some_and(|address| address != config.cluster.listen.ip())),
        ("the root key's source", place.root_key.is_some() && place.root_key != config.node.root_key),
    ] {
        if is_ignored {
            remark(&format!("{option} differs from the node file and is ignored: it applies only to an empty folder"));
        }
    }
    Ok(())
}
