//! The server, step and files generated from a seed.

use flotilla_test_servers::habits::Operation::{self, *};
use flotilla_test_servers::habits::{Distortion, Fault, FaultAnswer, Habit, HabitServer, ServerKind};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

pub(super) const FORMER_CONTENTS: &[u8] = b"an earlier file of this name";
/// Larger than one part of an upload to S3.
const LARGE_BYTES: usize = (8 << 20) + 1;
const LENGTHS: [usize; 5] = [40, 1000, 32_768, 40_000, 100_000];

#[derive(Debug, Clone, Copy)]
pub(super) enum Task {
    Fetch {
        deletes: bool,
        recursive: bool,
    },
    Send {
        skip_checksum: bool,
        skip_temporary_name: bool,
        skip_size: bool,
        replaces: bool,
        names_kms_key: bool,
        folder: Option<&'static str>,
        /// Whether the first file's name already exists on the server, with [`FORMER_CONTENTS`].
        name_is_taken: bool,
    },
}

pub(super) struct Sample {
    /// The path on the server.
    pub path: Vec<u8>,
    /// The part of the file's name that identifies it in a failure message.
    pub label: String,
    /// The label of the subfolder or link through which the file is reached.
    pub folder: Option<String>,
    /// Whether the name cannot be stored, or the file is reached through a link.
    pub is_odd: bool,
    /// Different for each file of a case.
    pub contents: Vec<u8>,
}

pub(super) struct Case {
    pub seed: u64,
    pub kind: ServerKind,
    pub habits: Vec<Habit>,
    pub task: Task,
    pub files: Vec<Sample>,
    /// Paths and targets.
    pub links: Vec<(String, String)>,
    /// Files below the base that `fetch` must neither store nor delete.
    pub bystanders: Vec<&'static str>,
}

fn pick<T: Copy>(random: &mut ChaCha8Rng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

impl Case {
    /// The name of the case's site and account.
    pub(super) fn name(&self) -> String {
        format!("case{}", self.seed)
    }

    pub(super) fn draw(seed: u64) -> Self {
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let kinds = [
            ServerKind::Sftp,
            ServerKind::Sftp,
            ServerKind::Ftps,
            ServerKind::Ftps,
            ServerKind::WebDav,
            ServerKind::S3,
            ServerKind::Azure,
            ServerKind::Smb,
            ServerKind::Api,
        ];
        let kind = pick(random, &kinds);
        let task = if random.random() {
            Task::Fetch { deletes: kind != ServerKind::Api && random.random(), recursive: random.random() }
        } else {
            Task::Send {
                skip_checksum: random.random_ratio(1, 3),
                skip_temporary_name: random.random_ratio(1, 3),
                skip_size: random.random_ratio(1, 4),
                replaces: random.random_ratio(1, 3),
                names_kms_key: kind == ServerKind::S3 && random.random(),
                folder: pick(random, &[None, None, Some("folder")]),
                name_is_taken: random.random_ratio(1, if kind == ServerKind::Ftps { 2 } else { 5 }),
            }
        };
        let mut case =
            Self { seed, kind, habits: Vec::new(), task, files: Vec::new(), links: Vec::new(), bystanders: Vec::new() };
        case.draw_files(random);
        // Most habits of FTP matter only without these commands.
        if kind == ServerKind::Ftps && random.random_ratio(3, 4) {
            case.habits.push(Habit::Lacks("MLST MLSD"));
        }
        if kind == ServerKind::Api && matches!(task, Task::Send { name_is_taken: false, .. }) {
            case.habits.extend(&[Habit::TakesPosts, Habit::RemembersKeys][..random.random_range(0..=2)]);
        }
        // Half of the cases get only quirks that the step must be able to handle.
        let must_succeed: bool = random.random();
        for _ in 0..random.random_range(1..=4_u32) + 3 * u32::from(must_succeed) {
            let habit = if random.random_ratio(1, 3) { Habit::Fault(case.fault(random)) } else { case.habit(random) };
            case.habits.push(habit);
            if case.is_undecidable() || (must_succeed && !case.is_harmless()) {
                case.habits.pop();
            }
        }
        if matches!(task, Task::Fetch { .. }) && kind != ServerKind::Api {
            case.draw_bystanders(random);
        }
        case
    }

    fn draw_bystanders(&mut self, random: &mut ChaCha8Rng) {
        let paths = [
            ".snapshot/hourly/a",
            "@eaDir/a",
            "Thumbs.db",
            "folder/desktop.ini",
            "folder_$folder$",
            "old-1/a",
            "old-2",
        ];
        self.bystanders.extend(paths.sample(random, 2));
        self.habits.push(Habit::RecycleBin(pick(random, &[".recycle", "#recycle", "$RECYCLE.BIN"])));
        if self.kind == ServerKind::Azure {
            self.bystanders.extend(["leased", "staged"]);
            self.habits.extend([Habit::Leases("leased"), Habit::StagesBlocks("staged")]);
            self.habits.extend(random.random_ratio(1, 4).then_some(Habit::DamagesDownloads));
        }
    }

    /// An API has none of the usual settings, and lists nothing.
    pub(super) fn api_settings(&self) -> Value {
        let below_base =
            |file: &Sample| String::from_utf8_lossy(&file.path[HabitServer::BASE.len() + 1..]).into_owned();
        json!({
            "method": if self.has(Habit::TakesPosts) { "post" } else { "put" },
            "idempotent": self.has(Habit::RemembersKeys),
            "downloads": self.files.iter().map(below_base).collect::<Vec<_>>(),
        })
    }

    /// Whether the client cannot distinguish this case from one that requires the opposite reaction.
    fn is_undecidable(&self) -> bool {
        self.hides_taken_name()
            || self.faults().any(|fault| match (self.kind, fault.operation, self.task) {
                // The only download ends exactly at the listed size, and the file is gone.
                (ServerKind::Sftp, Read, Task::Fetch { .. }) => {
                    self.hands_out_once() && self.has(Habit::Sizes(Distortion::TooSmall))
                }
                _ => false,
            })
    }

    /// Whether the server would replace a file that it neither describes nor lists.
    fn hides_taken_name(&self) -> bool {
        let replaces = self.kind == ServerKind::Ftps || self.has(Habit::RenamesOntoFiles);
        let fails =
            |operation| self.has(Habit::Forbids(operation)) || self.faults().any(|fault| fault.operation == operation);
        let is_mute = fails(Stat) || self.habits.iter().any(|habit| matches!(habit, Habit::RefusesVaguely(_)));
        matches!(self.task, Task::Send { name_is_taken: true, .. }) && replaces && is_mute && fails(List)
    }

    pub(super) fn hands_out_once(&self) -> bool {
        self.has(Habit::VanishesAtOpening) || self.has(Habit::VanishesAtClosing)
    }

    pub(super) fn has(&self, habit: Habit) -> bool {
        self.habits.contains(&habit)
    }

    pub(super) fn collects(&self) -> bool {
        self.has(Habit::CollectsAtClosing) || self.has(Habit::CollectsFinalNames)
    }

    pub(super) fn faults(&self) -> impl Iterator<Item = &Fault> {
        self.habits.iter().filter_map(|habit| if let Habit::Fault(fault) = habit { Some(fault) } else { None })
    }

    fn habit(&self, random: &mut ChaCha8Rng) -> Habit {
        use Habit::*;
        let distortion =
            pick(random, &[Distortion::Missing, Distortion::Zero, Distortion::TooSmall, Distortion::TooLarge]);
        let mut habits = vec![Forbids(Read), Forbids(List), Forbids(Delete)];
        let sends = matches!(self.task, Task::Send { .. });
        if sends {
            habits.extend([CollectsAtClosing, CollectsFinalNames]);
        }
        if self.kind == ServerKind::Api {
            habits.retain(|habit| !matches!(habit, Forbids(List | Delete)));
            habits.push(Forbids(Stat));
        } else if self.kind == ServerKind::Ftps {
            habits.extend([
                Forbids(Stat),
                VagueRefusals,
                VagueRefusals,
                NeverReplaces,
                PadsNames,
                PadsNames,
                RequiresHost,
            ]);
            habits.extend([
                Lacks("MDTM"),
                Lacks("NLST"),
                Lacks("REST"),
                RefusesVaguely("SIZE"),
                RefusesVaguely("SIZE MDTM"),
            ]);
            habits.extend([451, 550, 226].map(MisreadsListOption));
            habits.extend(["Keine Dateien gefunden", "Directory is empty"].map(RefusesEmptyListing));
        } else if self.kind == ServerKind::Azure {
            habits.extend((!sends).then_some(Archived));
        } else if self.kind == ServerKind::S3 {
            habits.push(RejectsConditions);
            habits.extend(if sends { &[ObjectLock, RequiresKms, Forbids(ListParts)][..] } else { &[Archived] });
        } else {
            habits.extend([Sizes(distortion), Sizes(distortion), Times(distortion), HonestStat]);
            habits.extend([Forbids(Stat), ForbidsSubfolders]);
            habits.extend((self.kind != ServerKind::Smb).then_some(VanishesAtOpening));
            if sends {
                let slow = SlowRename { requests: random.random_range(0..16) };
                habits.extend([Forbids(Rename), ForbidsTemporaryNames, slow, slow]);
            }
        }
        match self.kind {
            ServerKind::Sftp => {
                habits.extend([OmitsTypes, OmitsTypeBits, CallsEverythingAFile, VanishesAtClosing, ShortReads]);
                habits.extend([RenamesOntoFiles, FailsWhenReused, VagueRefusals]);
            }
            ServerKind::WebDav => habits.push(if sends { NextcloudNames } else { RejectsConditions }),
            _ => {}
        }
        pick(random, &habits)
    }

    fn fault(&self, random: &mut ChaCha8Rng) -> Fault {
        use FaultAnswer::{Disconnect, Embedded, Error, InUse, StorageAway};
        let operations: &[Operation] = match (self.kind, self.task) {
            (ServerKind::Sftp | ServerKind::Smb, Task::Fetch { .. }) => &[List, Stat, Open, Read, Read, Close, Delete],
            (ServerKind::Sftp | ServerKind::Smb, Task::Send { .. }) => {
                &[Stat, Open, Write, Close, Read, Rename, Rename]
            }
            (ServerKind::Ftps, Task::Send { .. }) => &[Stat, Open, Write, Read, Rename, Rename],
            (ServerKind::Api, Task::Fetch { .. }) => &[Read],
            (ServerKind::Api, Task::Send { .. }) => &[Stat, Write, Write, Write],
            (_, Task::Fetch { .. }) => &[List, Stat, Read, Read, Delete],
            (ServerKind::WebDav, Task::Send { .. }) => &[Stat, MakeFolder, Write, Write, Read, Rename, Rename],
            _ if self.files[0].contents.len() == LARGE_BYTES => &[BeginUpload, Write, CompleteUpload, CompleteUpload],
            _ => &[Stat, Write, Write, Write, Read],
        };
        let operation = pick(random, operations);
        // The possible responses, and whether each can follow a request that took effect.
        let mut answers = vec![(Disconnect, true), (Disconnect, true)];
        match self.kind {
            ServerKind::Sftp | ServerKind::Ftps | ServerKind::Smb => {
                answers.push((Error(0, ""), false));
                if matches!(operation, Open | Read | Rename | Delete) {
                    answers.extend([(InUse, false), (StorageAway, false)]);
                }
            }
            ServerKind::WebDav => {
                answers
                    .extend([423, 429, 502, 503, 507].map(|status| (Error(status, ""), matches!(status, 502 | 503))));
                if matches!(operation, Stat | List | Rename | Delete) {
                    answers.extend([(Embedded(423, ""), false), (Embedded(500, ""), false)]);
                }
            }
            ServerKind::Api => {
                answers.extend([429, 500, 502, 504].map(|status| (Error(status, ""), status != 429)));
                answers.extend((operation == Write).then_some((StorageAway, false)));
            }
            ServerKind::Azure => {
                answers.extend([(Error(500, "OperationTimedOut"), true), (Error(503, "ServerBusy"), false)])
            }
            ServerKind::S3 => {
                answers.extend([(Error(500, "InternalError"), true), (Error(503, "ServiceUnavailable"), true)]);
                answers.push((Error(503, "SlowDown"), false));
                match operation {
                    Write => answers.extend([Error(400, "RequestTimeout"), CONFLICT].map(|error| (error, false))),
                    CompleteUpload => answers.extend([(Embedded(500, "InternalError"), true), (CONFLICT, false)]),
                    _ => {}
                }
            }
        }
        let (answer, may_take_effect) = pick(random, &answers);
        let after = pick(random, if operation == CompleteUpload { &[0] } else { &[0, 0, 1, 2, 3] });
        Fault {
            operation,
            after,
            times: pick(random, &[1, 1, 2]),
            takes_effect: may_take_effect && random.random(),
            answer,
        }
    }

    fn draw_files(&mut self, random: &mut ChaCha8Rng) {
        let length = |random: &mut ChaCha8Rng| pick(random, &LENGTHS);
        let first = if random.random_ratio(1, 6) { 0 } else { length(random) };
        if let Task::Send { folder, .. } = self.task {
            let is_large = self.kind == ServerKind::S3 && random.random_ratio(1, 5);
            self.add_file(folder, b"", if is_large { LARGE_BYTES } else { first });
            return self.add_file(folder, b"", length(random));
        }
        self.add_file(None, b"", first);
        self.add_file(None, " ü+%41.csv".as_bytes(), length(random));
        self.add_file(Some("folder"), b"", length(random));
        let odd_names: [&[u8]; 4] = [b"M\xe4rz.csv", b"back\\slash", b"bell\x07\n", &[b'n'; 1100]];
        let can_be_listed = |name: &&[u8]| match self.kind {
            // A line break would end the line of a listing.
            ServerKind::Ftps => !name.contains(&b'\n'),
            ServerKind::Smb => str::from_utf8(name).is_ok(),
            ServerKind::Api => false,
            _ => true,
        };
        let odd_names: Vec<_> = odd_names.into_iter().filter(can_be_listed).collect();
        let count = pick(random, &[0, 0, 1, 2]);
        for name in odd_names.sample(random, count).collect::<Vec<_>>() {
            self.add_file(None, name, length(random));
            self.files.last_mut().into_iter().for_each(|file| file.is_odd = true);
        }
        if self.kind == ServerKind::Sftp && random.random_ratio(1, 3) {
            self.add_link(random);
        }
    }

    fn add_file(&mut self, folder: Option<&str>, ending: &[u8], length: usize) {
        let label = format!("file{}", self.files.len());
        let inside = folder.map(|name| format!("{name}/")).unwrap_or_default();
        let path = [format!("{}/{inside}{label}", HabitServer::BASE).as_bytes(), ending].concat();
        // The pattern's period is prime, so swapped blocks are detected.
        let mut contents = [label.as_bytes(), &(0..246).collect::<Vec<u8>>()].concat().repeat(length / 251 + 1);
        contents.truncate(length);
        self.files.push(Sample { path, label, folder: folder.map(str::to_owned), is_odd: false, contents });
    }

    /// Adds a link to a file, to a folder, to its own folder, or to nothing.
    fn add_link(&mut self, random: &mut ChaCha8Rng) {
        let base = HabitServer::BASE;
        let label = format!("file{}", self.files.len());
        let (name, target) = pick(
            random,
            &[(&*label, "archive/target"), ("linked", "archive"), ("loop", base), ("dangling", "nothing")],
        );
        self.links.push((format!("{base}/{name}"), target.to_owned()));
        if target.starts_with("archive") {
            self.add_file((name == "linked").then_some(name), b"", 1000);
            self.files
                .last_mut()
                .into_iter()
                .for_each(|file| (file.path, file.is_odd) = ("archive/target".into(), true));
        }
    }
}

const CONFLICT: FaultAnswer = FaultAnswer::Error(409, "ConditionalRequestConflict");
