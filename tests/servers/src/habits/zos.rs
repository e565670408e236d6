//! An imitation of the FTP server of z/OS, after IBM's manuals and published sessions. It has data sets with fixed records, and no z/OS UNIX.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::server::TlsStream;

use super::HabitServer;
use super::ftps::{TLS, fingerprint, read_command, reply};
use super::zos_catalog::{DataSet, DataSetKind, ZosCatalog};

const RECORD_LENGTH_DEFAULT: usize = 128;
const COMPLETED: &str = "250 Transfer completed successfully.";

/// A mishap for the next command that begins with a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ZosFault {
    /// The command is carried out, and the connection ends in place of its final reply.
    LostReply,
    /// The server sends this in place of carrying out the command.
    Reply(&'static str),
    /// `STOR`: another job has the data set, which the server reports only after a preliminary reply.
    HeldByJob,
}

#[derive(Default)]
struct ZosState {
    catalog: ZosCatalog,
    commands: Vec<String>,
    faults: Vec<(String, ZosFault)>,
}

/// A running server. The login is that of [`HabitServer`], and its prefix is `PARTNER`.
pub struct ZosServer {
    port: u16,
    state: Arc<Mutex<ZosState>>,
    /// Owns the connections. The task ends when the server is dropped.
    listener: JoinHandle<()>,
}

impl Drop for ZosServer {
    fn drop(&mut self) {
        self.listener.abort();
    }
}

impl ZosServer {
    pub async fn start() -> Result<Self> {
        let socket = TcpListener::bind("127.0.0.1:0").await?;
        let port = socket.local_addr()?.port();
        let state = Arc::<Mutex<ZosState>>::default();
        let shared = Arc::clone(&state);
        let listener = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = socket.accept().await {
                connections.spawn(converse(stream, Arc::clone(&shared)));
                while connections.try_join_next().is_some() {}
            }
        });
        Ok(Self { port, state, listener })
    }

    pub fn url(&self) -> String {
        format!("ftpes://127.0.0.1:{}", self.port)
    }

    /// The site's `certificates` setting.
    pub fn certificates(&self) -> Vec<String> {
        vec![fingerprint()]
    }

    pub fn define_group(&self, name: &str) {
        self.put(name, DataSetKind::GenerationGroup, "");
    }

    /// Stores each line of the text as a record of 80 bytes.
    pub fn put(&self, name: &str, kind: DataSetKind, text: &str) {
        let mut entry = DataSet { kind, record_length: 80, ..DataSet::default() };
        entry.write_text(text.replace('\n', "\r\n").as_bytes());
        self.state.lock().catalog.0.insert(name.to_owned(), entry);
    }

    /// The entries that have records, by their full names.
    pub fn data_sets(&self) -> BTreeMap<String, DataSet> {
        use DataSetKind::{MemberWithStatistics, Migrated, Sequential};
        let mut entries = self.state.lock().catalog.0.clone();
        entries.retain(|_, entry| matches!(entry.kind, Sequential | Migrated | MemberWithStatistics));
        entries
    }

    /// The commands of all logins so far that begin with one of the verbs.
    pub fn commands(&self, verbs: &[&str]) -> Vec<String> {
        let mut commands = self.state.lock().commands.clone();
        commands.retain(|command| verbs.iter().any(|verb| command.starts_with(verb)));
        commands
    }

    pub fn arm(&self, start_of_command: &str, fault: ZosFault) {
        self.state.lock().faults.push((start_of_command.to_owned(), fault));
    }
}

/// One login. The parameters of `SITE` last until its end.
struct ZosLogin {
    state: Arc<Mutex<ZosState>>,
    control: TlsStream<TcpStream>,
    passive: Option<TcpListener>,
    /// A library, or a prefix with its full stop.
    folder: String,
    is_text: bool,
    record_length: usize,
    keeps_blanks: bool,
    renamed: String,
}

async fn converse(stream: TcpStream, state: Arc<Mutex<ZosState>>) -> Option<()> {
    stream.set_nodelay(true).ok()?;
    let mut plain = BufReader::new(stream);
    reply(&mut plain, "220-FTPD1 IBM FTP CS V2R5 at ZOS.EXAMPLE\r\n220 Connection will not timeout.").await?;
    read_command(&mut plain).await?;
    reply(&mut plain, "234 Security environment established - ready for negotiation").await?;
    let mut login = ZosLogin {
        state,
        control: TLS.0.accept(plain.into_inner()).await.ok()?,
        passive: None,
        folder: "PARTNER.".to_owned(),
        is_text: true,
        record_length: RECORD_LENGTH_DEFAULT,
        keeps_blanks: false,
        renamed: String::new(),
    };
    loop {
        let (verb, argument) = read_command(&mut login.control).await?;
        let argument = String::from_utf8_lossy(&argument).into_owned();
        let fault = login.note(format!("{verb} {argument}"));
        let text = match fault {
            Some(ZosFault::Reply(text)) => text.to_owned(),
            Some(ZosFault::HeldByJob) => {
                reply(
                    &mut login.control,
                    "125-FTP Server unable to obtain EXCLUSIVE use\r\n125 Data set is not available",
                )
                .await?;
                login.passive = None;
                "450 Data set is allocated to another job and is unavailable for STOR command.".to_owned()
            }
            Some(ZosFault::LostReply) | None => login.carry_out(&verb, &argument).await?,
        };
        if fault == Some(ZosFault::LostReply) {
            return None;
        }
        reply(&mut login.control, &text).await?;
    }
}

impl ZosLogin {
    fn note(&self, command: String) -> Option<ZosFault> {
        let mut state = self.state.lock();
        let armed = state.faults.iter().position(|(start, _)| command.starts_with(start.as_str()));
        state.commands.push(command);
        armed.map(|position| state.faults.remove(position).1)
    }

    fn full_name(&self, argument: &str) -> String {
        match argument.strip_prefix('\'') {
            Some(quoted) => quoted.trim_end_matches('\'').to_owned(),
            None if self.folder.ends_with('.') => format!("{}{argument}", self.folder),
            None => format!("{}({argument})", self.folder),
        }
    }

    /// Returns the final reply.
    async fn carry_out(&mut self, verb: &str, argument: &str) -> Option<String> {
        let name = self.full_name(argument);
        match verb {
            "EPSV" => {
                let listener = self.passive.insert(TcpListener::bind("127.0.0.1:0").await.ok()?);
                Some(format!("229 Entering Extended Passive Mode (|||{}|)", listener.local_addr().ok()?.port()))
            }
            "LIST" => self.list(argument).await,
            "RETR" => self.retrieve(&name).await,
            "STOR" => self.store(&name).await,
            "SITE" => Some(self.set_parameters(argument)),
            _ => Some(self.answer(verb, argument, name)),
        }
    }

    fn answer(&mut self, verb: &str, argument: &str, name: String) -> String {
        let mut state = self.state.lock();
        let catalog = &mut state.catalog;
        match verb {
            "USER" => "331 Send password please.".into(),
            "PASS" if argument == HabitServer::PASSWORD => "230 PARTNER is logged on.".into(),
            "PASS" => "530 PASS command failed".into(),
            "FEAT" => "211- Extensions supported\r\n AUTH TLS\r\n PBSZ\r\n PROT\r\n211 End".into(),
            "PBSZ" | "PROT" | "NOOP" => "200 OK".into(),
            "PWD" => format!("257 \"'{}'\" is working directory.", self.folder),
            "TYPE" => {
                self.is_text = argument == "A";
                "200 Representation type is set".into()
            }
            "CWD" if catalog.is_library(&name) => {
                self.folder = name;
                format!("250 The working directory \"{}\" is a partitioned data set", self.folder)
            }
            "CWD" => {
                self.folder = format!("{}.", name.trim_end_matches('.'));
                format!("250 \"{}\" is the working directory name prefix.", self.folder)
            }
            "DELE" | "RNFR" if !catalog.0.contains_key(&name) => format!("550 {verb} fails: {name} does not exist."),
            "DELE" => {
                catalog.0.remove(&name);
                format!("250 {name} deleted.")
            }
            "RNFR" => {
                self.renamed = name;
                "350 RNFR accepted. Please supply new name for RNTO.".into()
            }
            "RNTO" if catalog.0.contains_key(&name) => format!("550 Rename fails: {name} already exists."),
            "RNTO" => {
                let entry = catalog.0.remove(&self.renamed);
                catalog.0.extend(entry.map(|entry| (name.clone(), entry)));
                format!("250 {} renamed to {name}", self.renamed)
            }
            "SIZE" | "MDTM" => format!("501 command aborted -- FTP server not configured for {verb}"),
            "REST" => "504 Restart requires Block or Compressed transfer mode.".into(),
            "QUIT" => "221 Quit command received. Goodbye.".into(),
            _ => format!("500 unknown command {verb}"),
        }
    }

    fn set_parameters(&mut self, parameters: &str) -> String {
        let mut text = String::new();
        for parameter in parameters.split(' ') {
            let (key, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            match (key, value.parse::<usize>()) {
                ("LRECL", Ok(length @ 1..=32_760)) => {
                    self.record_length = length;
                    if !27_920_usize.is_multiple_of(length) {
                        text += &format!("200-BLOCKSIZE being set to {}\r\n", 27_920 / length * length);
                    }
                }
                ("LRECL", _) => text += &format!("200-Lrecl parameter ({value}) is not valid. Lrecl ignored.\r\n"),
                ("TRAILINGBLANKS", _) => self.keeps_blanks = true,
                ("RECFM" | "BLKSIZE" | "TRACKS" | "CYLINDERS" | "PRIMARY" | "SECONDARY" | "CONDDISP", _) => {}
                _ => text += &format!("200-Unrecognized parameter '{parameter}' on SITE command.\r\n"),
            }
        }
        text + "200 SITE command was accepted"
    }

    async fn open_data(&mut self, text: &str) -> Option<TlsStream<TcpStream>> {
        reply(&mut self.control, text).await?;
        let listener = self.passive.take()?;
        let (stream, _) = listener.accept().await.ok()?;
        stream.set_nodelay(true).ok()?;
        TLS.0.accept(stream).await.ok()
    }

    async fn send(&mut self, text: &str, bytes: &[u8]) -> Option<()> {
        let mut data = self.open_data(text).await?;
        data.write_all(bytes).await.ok()?;
        data.shutdown().await.ok()?;
        // Closing a socket with unread bytes would reset it.
        let _ = data.read(&mut [0]).await;
        Some(())
    }

    async fn list(&mut self, only: &str) -> Option<String> {
        let listing = self.state.lock().catalog.listing(&self.folder, only);
        let Some(listing) = listing else {
            return Some(format!("550 No {} found.", if self.folder.ends_with('.') { "data sets" } else { "members" }));
        };
        // A binary listing would be in EBCDIC.
        let bytes = if self.is_text { listing.into_bytes() } else { vec![0xE5; listing.len()] };
        self.send("125 List started OK", &bytes).await?;
        Some("250 List completed successfully.".into())
    }

    async fn retrieve(&mut self, name: &str) -> Option<String> {
        let found = self.state.lock().catalog.0.get_mut(name).map(|entry| {
            let earlier = entry.clone();
            entry.downloads += 1;
            if entry.kind == DataSetKind::Migrated {
                entry.kind = DataSetKind::Sequential;
            }
            earlier
        });
        let Some(entry) = found else { return Some(format!("550 Data set {name} not found")) };
        let recall = if entry.kind == DataSetKind::Migrated { "125-Waiting for recall of data set\r\n" } else { "" };
        let bytes = if self.is_text { entry.text(self.keeps_blanks) } else { entry.bytes.clone() };
        self.send(&format!("{recall}125 Sending data set {name} FIXrecfm {}", entry.record_length), &bytes).await?;
        Some(COMPLETED.into())
    }

    /// The data set is catalogued before its first byte, and stays if the transfer breaks. An existing one keeps its record length.
    async fn store(&mut self, written: &str) -> Option<String> {
        let found = self.state.lock().catalog.name_to_store(written);
        let Some(name) = found else { return Some(format!("550 {written} requests a nonexistent data set.")) };
        let existing = self.state.lock().catalog.0.get(&name).map(|entry| entry.record_length);
        let mut entry = DataSet { record_length: existing.unwrap_or(self.record_length), ..DataSet::default() };
        self.state.lock().catalog.0.insert(name.clone(), entry.clone());
        let mut data = self.open_data(&format!("125 Storing data set {name}")).await?;
        let mut bytes = Vec::new();
        data.read_to_end(&mut bytes).await.ok()?;
        data.shutdown().await.ok()?;
        let is_truncated = self.is_text && entry.write_text(&bytes);
        if !self.is_text {
            entry.write_binary(&bytes);
        }
        self.state.lock().catalog.0.insert(name, entry);
        Some(if is_truncated { "250 Transfer completed (data was truncated)" } else { COMPLETED }.into())
    }
}
