//! Installs what the rivals need, and lets the contenders take turns.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::free_base_port;

use super::contender::{Contender, Group, Rival};
use super::files::{self, Sources};
use super::own_work::steps::StepInputs;
use super::own_work::{as2, ftps_sites, sites};
use super::peers::Peers;
use super::{CompareArguments, RoundResult, Rounds, contents, flotilla};
use crate::collector::progress;

/// A rival's cluster may fail, for example during an election. The round is then repeated, so that the comparison is not aborted.
const RIVAL_TRIES: u32 = 3;
const NO_MICROMAMBA: &str = "MinIO is installed from conda-forge, which needs `micromamba` on the PATH";

/// Programs, files and options shared by all rounds.
pub(super) struct ComparisonSetup<'a> {
    pub(super) arguments: &'a CompareArguments,
    /// All clusters use these ports in turn. A new block for each round would exhaust the blocks.
    pub(super) base_port: u16,
    /// The versions and settings of the contenders so far.
    pub(super) about: BTreeMap<Contender, Vec<String>>,
    binary: PathBuf,
    dir: PathBuf,
    peers: Option<Peers>,
    minio: Option<PathBuf>,
    sources: Option<Sources>,
    step_inputs: Option<StepInputs>,
}

impl<'a> ComparisonSetup<'a> {
    pub(super) async fn prepare(arguments: &'a CompareArguments, dir: PathBuf) -> Result<Self> {
        let binary = arguments.cluster.binary()?;
        let groups = arguments.groups();
        let beside = |name: &str| anyhow::Ok(std::env::current_exe()?.with_file_name(name));
        let programs = arguments.programs.clone().map_or_else(|| beside("peers"), Ok)?;
        let mut peers = None;
        let mut minio = None;
        let mut sources = None;
        let mut step_inputs = None;
        if groups.iter().any(|group| group.uses_peers() && !arguments.rivals(*group).is_empty()) {
            progress("installing any missing rival servers");
            let program = arguments.peers_program.clone().map_or_else(|| beside("flotilla-loadtest-peers"), Ok)?;
            let windows = &arguments.stream.windows;
            let seconds = arguments.run.seconds;
            peers = Some(Peers::prepare(program, programs.clone(), windows, seconds, arguments.kills).await?);
        }
        if groups.iter().any(|group| arguments.rivals(*group).contains(&Rival::Minio)) {
            minio = files::install_minio(&programs).await?;
            if minio.is_none() {
                ensure!(arguments.against.is_empty(), "{NO_MICROMAMBA}: install it, or leave MinIO out of --against");
                progress(format!("{NO_MICROMAMBA}; MinIO is left out"));
            }
        }
        if groups.iter().any(|group| group.uploads_files()) {
            sources = Some(Sources::make(&dir.join("sources"), &arguments.sizes)?);
        }
        if groups.contains(&Group::Steps) {
            step_inputs = Some(StepInputs::make(&arguments.sizes).await?);
        }
        let base_port = free_base_port(3)?;
        let about = BTreeMap::new();
        Ok(Self { arguments, base_port, about, binary, dir, peers, minio, sources, step_inputs })
    }

    pub(super) fn sources(&self) -> Result<&Sources> {
        self.sources.as_ref().context("no files to send")
    }

    pub(super) fn step_inputs(&self) -> Result<&StepInputs> {
        self.step_inputs.as_ref().context("no files for the steps")
    }

    pub(super) async fn rounds(&mut self, group: Group) -> Result<Rounds> {
        let mut order = vec![Contender::Flotilla];
        order.extend(self.arguments.also.iter().cloned().map(Contender::Program));
        let is_installed = |rival: &Rival| *rival != Rival::Minio || self.minio.is_some();
        order.extend(self.arguments.rivals(group).into_iter().filter(is_installed).map(Contender::Rival));
        let mut rounds = Rounds::new();
        let runs = self.arguments.run.runs;
        for round in 1..=runs {
            for (turn, contender) in order.iter().enumerate() {
                progress(format!("{group:?}, round {round} of {runs}: {}", contender.title()));
                // Flush the previous contender's dirty pages, or they would be written during this measurement.
                rustix::fs::sync();
                let measured = self.measure_patiently(contender, group, &format!("{group:?}-{round}-{turn}")).await?;
                let about = self.about.entry(contender.clone()).or_default();
                if !about.contains(&measured.about) {
                    about.push(measured.about);
                }
                rounds.entry(contender.clone()).or_default().push(measured.values);
            }
            // Rotate, so that no contender always runs first.
            order.rotate_left(1);
        }
        Ok(rounds)
    }

    /// Retries a rival that fails. A failure of Flotilla aborts the comparison.
    async fn measure_patiently(&self, contender: &Contender, group: Group, name: &str) -> Result<RoundResult> {
        let tries = if matches!(contender, Contender::Rival(_)) { RIVAL_TRIES } else { 1 };
        let mut attempt = 1;
        loop {
            let title = contender.title().replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
            let dir = self.dir.join(format!("{name}-{attempt}-{title}"));
            match self.measure(contender, group, &dir).await {
                Err(error) if attempt < tries => {
                    let reason = format!("{error:#}");
                    progress(format!("{}; once more", reason.lines().next().unwrap_or_default()));
                    attempt += 1;
                }
                result => return result.with_context(|| contender.title().to_owned()),
            }
        }
    }

    async fn measure(&self, contender: &Contender, group: Group, dir: &Path) -> Result<RoundResult> {
        std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
        let measured = match contender {
            Contender::Flotilla => flotilla::measure(&self.binary, dir, group, self).await,
            Contender::Program(program) => flotilla::measure(&program.path, dir, group, self).await,
            Contender::Rival(Rival::Gpg) => self.step_inputs()?.measure_gpg(dir).await,
            Contender::Rival(Rival::Zip) => self.step_inputs()?.measure_zip(dir).await,
            Contender::Rival(Rival::Openssl) => as2::measure_openssl(dir, &self.arguments.sizes).await,
            Contender::Rival(Rival::Lftp) => ftps_sites::measure_lftp(dir, &self.arguments.sizes).await,
            Contender::Rival(_) if group == Group::Sites => sites::measure_script(dir, &self.arguments.sizes).await,
            Contender::Rival(rival) if group.uses_peers() => {
                self.peers.as_ref().context("no program for this rival")?.measure(*rival, group).await
            }
            Contender::Rival(rival) => {
                files::measure_rival(*rival, group, dir, self.sources()?, self.minio.as_deref()).await
            }
        }?;
        if !group.uses_peers() {
            contents::remove_large_files(dir)?;
        }
        Ok(measured)
    }
}
