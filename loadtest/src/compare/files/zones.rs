//! One SFTP session with a cluster of three zones. Each request waits for the previous one, so the round trips between the zones set the
//! rate.

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use flotilla_local_cluster::{Namespaces, NodeNetwork, Place};

use super::sftp::{ClientSettings, Flotilla};
use super::sources::SmallFileSize;
use super::{Download, FileServer, Sources};
use crate::compare::Values;
use crate::compare::contents::check_copy;
use crate::compare::programs::{output_of, seconds_of};
use crate::testbed::Testbed;

/// Starts one node in each zone. The clients reach every node without a delay.
pub(in crate::compare) async fn start(
    binary: &Path,
    dir: &Path,
    base_port: u16,
    round_trip: Duration,
) -> Result<Testbed> {
    let network = Arc::new(Namespaces::make(3, false)?);
    network.delay_between(&[1], &[2, 3], round_trip)?;
    network.delay_between(&[2], &[3], round_trip)?;
    let places = ["east", "west", "north"].map(Place::in_zone);
    Testbed::start_in_places(NodeNetwork::Namespaces(network), binary, dir, base_port, &places).await
}

pub(super) async fn measure(testbed: &Testbed, dir: &Path, sources: &Sources) -> Result<Values> {
    let server = Flotilla::of(testbed, dir, ClientSettings::Synced).await?;
    let primary = testbed.primary().await?;
    let count = sources.sizes.session_files.min(sources.sizes.small_files);
    let copies = dir.join("read-back");
    let mut values = Values::new();
    let mut originals = Vec::new();
    let mut downloads = Vec::new();
    fs::create_dir_all(&copies)?;
    for (place, node) in [("primary", primary), ("follower", primary + 1)] {
        for (case, size, suffix) in [
            ("document", SmallFileSize::Document, ""),
            ("temporary", SmallFileSize::Document, ".part"),
            ("small", SmallFileSize::Image, ""),
        ] {
            let mut batch = String::new();
            for number in 0..count as usize {
                let source = sources.small(size, number);
                let name = format!("{place}-{case}-{number}");
                writeln!(batch, "put {} {name}{suffix}", source.display())?;
                if !suffix.is_empty() {
                    writeln!(batch, "rename {name}{suffix} {name}")?;
                }
                downloads.push(Download { target: copies.join(&name), name });
                originals.push(source);
            }
            let seconds = seconds_of(&mut server.client(node).command("session", &batch)?).await?;
            values.insert(format!("{place}_{case}_per_s"), count as f64 / seconds);
        }
    }
    output_of(&mut server.download(&downloads)?).await?;
    originals.iter().zip(&downloads).try_for_each(|(source, copy)| check_copy(source, &copy.target))?;
    Ok(values)
}
