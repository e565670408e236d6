//! The requests outside TLS stop no site that they should not, and reveal nothing without a proof.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};

use anyhow::Result;
use flotilla_local_cluster::wait_until;

use super::add_reserve;
use super::promotion::{contents, run_on, start_promoted, unconfirmed_are};
use crate::common::{DEADLINE, Scene};

const MAGIC: &[u8] = b"\xf1LP\x01";
const REFUSED: &[u8] = b"\xf1LP\x01\0\0\0\x01\0";

fn frame(body: &[u8]) -> Vec<u8> {
    [MAGIC, &(body.len() as u32).to_be_bytes(), body].concat()
}

/// Sends a request to a node's cluster port, and returns all that the node answers.
fn exchange(scene: &Scene, index: usize, request: &[u8]) -> Result<Vec<u8>> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, scene.cluster.nodes[index].ports.cluster))?;
    stream.set_read_timeout(Some(DEADLINE))?;
    stream.write_all(request)?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer)?;
    Ok(answer)
}

/// Listens on the cluster port of a stopped node, and returns the first request that arrives there.
async fn request_to(scene: &Scene, index: usize) -> Result<Vec<u8>> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, scene.cluster.nodes[index].ports.cluster))?;
    listener.set_nonblocking(true)?;
    wait_until("a notice arrives", DEADLINE, async || {
        let mut stream = listener.accept()?.0;
        let mut request = Vec::new();
        stream.set_read_timeout(Some(DEADLINE))?;
        // The sender closes the connection when it gets no answer.
        stream.read_to_end(&mut request)?;
        Ok(request.starts_with(MAGIC).then_some(request))
    })
    .await
}

#[tokio::test]
async fn neither_a_stranger_nor_a_removed_reserve_nor_a_replay_stops_a_site() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &[]).await?;
    let reserve = add_reserve(&mut scene).await?;
    scene.cluster.nodes[reserve].kill()?;
    scene.run("servers remove 2").await?;
    let old_cluster = scene.status_of(0).await?.id;
    scene.cluster.nodes[0].kill()?;
    // The reserve has not heard of its removal.
    run_on(&scene, reserve, "reserve promote --force --yes").await?;
    start_promoted(&mut scene, reserve).await?;
    let notice = request_to(&scene, 0).await?;
    assert!(!String::from_utf8_lossy(&notice).contains(&old_cluster));

    scene.cluster.start_node(0)?;
    scene.cluster.wait_ready(0).await?;
    for index in [0, reserve] {
        assert_eq!(exchange(&scene, index, &notice)?, REFUSED);
        // An inquiry, a notice and a receipt whose only proof is the cluster's id.
        for kind in 0..3 {
            let request = frame(&[&[kind, 1, 32][..], old_cluster.as_bytes()].concat());
            assert_eq!(exchange(&scene, index, &request)?, REFUSED);
        }
        scene.upload(index, "alice", "still-running", contents(10)).await?;
    }
    for (index, words) in [(0, "no reserve of this cluster reports its promotion"), (reserve, "refuses the notice")] {
        let node = &scene.cluster.nodes[index];
        wait_until(words, DEADLINE, async || Ok(node.log_tail(1000).contains(words).then_some(()))).await?;
    }
    unconfirmed_are(&scene, reserve, &[1]).await
}
