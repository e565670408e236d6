//! Clusters of named hosts, with silent name servers and unreachable addresses.

mod hosts;
mod name_server;

use anyhow::Result;

use self::hosts::{Hosts, NOWHERE, ip};

fn name(number: u16) -> String {
    format!("n{number}.test")
}

/// At first only the first name server is silent, which delays each lookup by 5 s. Later no name server answers.
#[tokio::test]
async fn the_majority_survives_a_silent_name_server() -> Result<()> {
    let mut hosts = Hosts::make(3).await?;
    for number in 1..=3 {
        hosts.names.set(&name(number), [hosts.v4(number)]);
    }
    for number in 1..=3 {
        hosts.add_node(number).await?;
    }
    hosts.ask(&[hosts.silent_server(), hosts.server()])?;
    for number in [2, 3] {
        // Remove the cached addresses to force a new lookup.
        hosts.forget_addresses(number)?;
    }
    hosts.restart_others().await?;
    for number in [2, 3] {
        hosts.knows_addresses(number).await?;
    }
    hosts.ask(&[hosts.silent_server()])?;
    hosts.restart_others().await?;
    hosts.kill(1)?;
    hosts.start(1)?;
    hosts.wait_change(2).await
}

/// Firewalls silently drop packets to some of a name's addresses.
#[tokio::test]
async fn the_majority_survives_unreachable_addresses() -> Result<()> {
    let mut hosts = Hosts::make(3).await?;
    for number in 1..=3 {
        let addresses = [hosts.v6(NOWHERE), hosts.v4(NOWHERE), hosts.v4(number)];
        hosts.names.set(&name(number), addresses);
        hosts.add_node(number).await?;
    }
    hosts.restart_others().await
}

#[tokio::test]
async fn ipv6_only_hosts_form_a_cluster() -> Result<()> {
    let mut hosts = Hosts::make(2).await?;
    hosts.ask(&[hosts.server_v6()])?;
    for number in [1, 2] {
        ip(&["-4", "-n", &hosts.network.namespace(number), "address", "flush", "dev", "eth0"])?;
        hosts.names.set(&name(number), [hosts.v6(number)]);
        hosts.add_node(number).await?;
    }
    hosts.restart_others().await
}

/// Host 1 has no IPv6, and has a hosts entry for its own name as Debian's installer writes it. Host 2 has no dual-stack sockets.
#[tokio::test]
async fn a_node_listens_on_the_address_that_its_peers_resolve() -> Result<()> {
    let mut hosts = Hosts::make(2).await?;
    hosts.set_kernel(1, "ipv6/conf/all/disable_ipv6", 1)?;
    hosts.write_hosts(1, "127.0.0.1 localhost\n127.0.1.1 n1.test n1\n")?;
    hosts.set_kernel(2, "ipv6/bindv6only", 1)?;
    for number in [1, 2] {
        hosts.names.set(&name(number), [hosts.v6(number), hosts.v4(number)]);
        hosts.add_node(number).await?;
    }
    hosts.restart_others().await
}
