//! Handles the commands of a logged-in partner, and the commands that do not require a login.

use std::net::IpAddr;
use std::sync::Arc;

use flotilla_file_space::partner::{Partner, below_the_top};
use flotilla_file_space::{add, now_ms};
use flotilla_model::Replaces;
use tokio_util::sync::CancellationToken;

use crate::command::{Command, read_time, show_time};
use crate::control::Reply;
use crate::data_connection::{DataConnection, Passive};
use crate::download::{Download, broken};
use crate::listing::{Form, line};
use crate::session::{Session, Transfer};

const FEATURES: [&str; 13] = [
    "Features:",
    "AUTH TLS",
    "EPSV",
    "MDTM",
    "MFMT",
    "MLST type*;size*;modify*;perm*;",
    "PASV",
    "PBSZ",
    "PROT",
    "REST STREAM",
    "SIZE",
    "TVFS",
    "UTF8",
];

fn refused(code: u16, text: &str) -> Result<Reply, Reply> {
    Err(Reply::new(code, text))
}

/// Quotes a path for a reply, doubling any quote in it.
fn quoted(path: &str) -> String {
    format!("\"/{}\"", path.replace('"', "\"\""))
}

impl Session {
    pub(crate) async fn answer(&mut self, command: &Command) -> Reply {
        let answered = match command.verb.as_str() {
            "FEAT" => Ok(Reply::new(211, "End").with(FEATURES.map(str::to_owned).into())),
            "SYST" => Ok(Reply::new(215, "UNIX Type: L8")),
            "NOOP" => Ok(Reply::new(200, "OK")),
            "CLNT" => {
                self.program.software = command.text();
                Ok(Reply::new(200, "OK"))
            }
            "HELP" => Ok(Reply::new(214, "see FEAT")),
            "OPTS" => Ok(options(&command.text())),
            "PBSZ" if self.is_secure => Ok(Reply::new(200, "PBSZ=0")),
            "PROT" if self.is_secure => self.protect(&command.text()),
            "PBSZ" | "PROT" => refused(503, "start TLS first: AUTH TLS"),
            _ => match self.partner() {
                Ok(partner) => self.request(&partner, command).await,
                Err(reply) => Err(reply),
            },
        };
        answered.unwrap_or_else(|reply| reply)
    }

    fn protect(&mut self, level: &str) -> Result<Reply, Reply> {
        if !level.eq_ignore_ascii_case("P") {
            return refused(536, "data connections need TLS: send PROT P");
        }
        self.protects_data = true;
        Ok(Reply::new(200, "data connections use TLS"))
    }

    /// The path in the account for an argument.
    pub(crate) fn path(&self, argument: &[u8]) -> Result<String, Reply> {
        Ok(self.home.inside(&self.home.absolute(&self.folder, argument)?)?)
    }

    async fn request(&mut self, partner: &Arc<Partner>, command: &Command) -> Result<Reply, Reply> {
        let argument = command.argument.as_slice();
        match command.verb.as_str() {
            // An empty path would mean the current folder.
            "APPE" | "DELE" | "MDTM" | "MKD" | "RETR" | "RMD" | "RNFR" | "RNTO" | "SIZE" | "STOR" | "XMKD" | "XRMD"
                if argument.is_empty() =>
            {
                refused(501, "this command needs a path")
            }
            "PWD" | "XPWD" => Ok(Reply::new(257, format!("{} is the current folder", quoted(&self.folder)))),
            "CWD" | "XCWD" => self.enter_folder(partner, argument).await,
            "CDUP" | "XCUP" => self.enter_folder(partner, b"..").await,
            "TYPE" => match command.text().to_ascii_uppercase().as_str() {
                "I" | "L 8" | "L8" => Ok(Reply::new(200, "files are sent unchanged")),
                "A" | "A N" | "L 7" | "L7" => Ok(Reply::new(200, "listings are text, and files are sent unchanged")),
                _ => refused(504, "only TYPE I and TYPE A are supported"),
            },
            "STRU" | "MODE" => {
                let is_usual = command.text().eq_ignore_ascii_case(if command.verb == "STRU" { "F" } else { "S" });
                if is_usual { Ok(Reply::new(200, "OK")) } else { refused(504, "only STRU F and MODE S are supported") }
            }
            "PASV" | "EPSV" => self.open_port(command).await,
            "PORT" | "EPRT" => refused(500, "set the client to passive mode"),
            "REST" => {
                self.offset = command.text().parse().map_err(|_| Reply::new(501, "REST requires a byte offset"))?;
                Ok(Reply::new(350, format!("the next transfer begins at {}", self.offset)))
            }
            "ALLO" => {
                self.announced = command.text().split(' ').next().and_then(|bytes| bytes.parse().ok());
                Ok(Reply::new(200, "OK"))
            }
            "LIST" | "NLST" | "MLSD" => self.list(partner, command).await,
            "RETR" => self.send_file(partner, argument).await,
            "STOR" | "APPE" | "STOU" => self.receive_file(partner, command).await,
            _ => self.change(partner, command).await,
        }
    }

    /// Handles commands that concern names, times and sizes.
    async fn change(&mut self, partner: &Partner, command: &Command) -> Result<Reply, Reply> {
        let argument = command.argument.as_slice();
        match command.verb.as_str() {
            "STAT" if argument.is_empty() => Ok(Reply::new(211, "no transfer is in progress")),
            "STAT" => self.status(partner, command).await,
            "SIZE" | "MLST" => self.describe(partner, command).await,
            "MDTM" => match self.describe(partner, command).await {
                // Clients that do not support MFMT put the new time before the path.
                Err(reply) if reply.code == 550 && time_and_path(argument).is_some() => {
                    self.date(partner, argument).await
                }
                answer => answer,
            },
            "MFMT" => self.date(partner, argument).await,
            "MKD" | "XMKD" => {
                let path = self.path(argument)?;
                partner.make_folder(&path).await?;
                Ok(Reply::new(257, format!("{} was created", quoted(&self.home.shown(&path)))))
            }
            "RMD" | "XRMD" => {
                partner.remove_folder(&self.path(argument)?).await?;
                Ok(Reply::new(250, "the folder was removed"))
            }
            "DELE" => {
                partner.remove_file(&self.path(argument)?).await?;
                Ok(Reply::new(250, "the file was removed"))
            }
            "RNFR" => {
                self.renamed = None;
                let (permit, _) = partner.inspect(&self.path(argument)?).await?;
                self.renamed = Some(permit.path().to_owned());
                Ok(Reply::new(350, "send the new name"))
            }
            "RNTO" => {
                let from = self.renamed.take().ok_or_else(|| Reply::new(503, "send RNFR first"))?;
                partner.rename(&from, &self.path(argument)?, Replaces::File).await?;
                Ok(Reply::new(250, "renamed successfully"))
            }
            "SITE" => self.site(partner, argument).await,
            "ABOR" => {
                self.passive = None;
                Ok(Reply::new(225, "no transfer is in progress"))
            }
            _ => refused(502, "command not supported"),
        }
    }

    async fn date(&self, partner: &Partner, argument: &[u8]) -> Result<Reply, Reply> {
        let usage = || Reply::new(501, "MFMT requires a time from 19700101000000 to 99991230000000, and a path");
        let (modified_ms, path) = time_and_path(argument).ok_or_else(usage)?;
        let path = below_the_top(&self.path(path)?)?;
        let path = partner.set_attributes(path.as_str(), None, Some(modified_ms)).await?;
        Ok(Reply::new(213, format!("Modify={}; /{}", show_time(modified_ms), self.home.shown(&path))))
    }

    /// Files have no modes here. The command still succeeds, as over SFTP, so that scripts that set modes after an upload continue.
    async fn site(&self, partner: &Partner, argument: &[u8]) -> Result<Reply, Reply> {
        let command = Command::parse(argument);
        let Command { verb: mode, argument: path } = Command::parse(&command.argument);
        let is_mode = !mode.is_empty() && mode.bytes().all(|digit| matches!(digit, b'0'..=b'7'));
        match command.verb.as_str() {
            "CHMOD" if is_mode && !path.is_empty() => {
                drop(partner.set_attributes(&self.path(&path)?, None, None).await?)
            }
            "UMASK" if is_mode => {}
            "CHMOD" | "UMASK" => {
                return refused(501, "use SITE CHMOD MODE PATH or SITE UMASK MODE, with an octal mode");
            }
            "HELP" => return Ok(Reply::new(214, "CHMOD UMASK HELP")),
            _ => return refused(502, "only SITE CHMOD, SITE UMASK and SITE HELP are supported"),
        }
        Ok(Reply::new(200, "files have no modes here, so nothing was changed"))
    }

    async fn enter_folder(&mut self, partner: &Partner, argument: &[u8]) -> Result<Reply, Reply> {
        let mut path = self.home.absolute(&self.folder, argument)?;
        if !self.home.is_above(&path) {
            path = self.home.shown(&partner.enter_folder(&self.home.inside(&path)?).await?);
        }
        let reply = Reply::new(250, format!("{} is the current folder", quoted(&path)));
        self.folder = path;
        Ok(reply)
    }

    async fn describe(&self, partner: &Partner, command: &Command) -> Result<Reply, Reply> {
        let (path, attributes) = partner.stat(&self.path(&command.argument)?).await?;
        match command.verb.as_str() {
            "SIZE" if attributes.is_folder => Err(Reply::new(550, format!("/{path} is a folder"))),
            "SIZE" => Ok(Reply::new(213, attributes.length)),
            "MDTM" => Ok(Reply::new(213, show_time(attributes.modified_ms))),
            _ => {
                let facts = line(Form::Facts, "", &format!("/{}", self.home.shown(&path)), attributes, now_ms());
                Ok(Reply::new(250, "End").with(vec!["Listing:".to_owned(), facts]))
            }
        }
    }

    async fn open_port(&mut self, command: &Command) -> Result<Reply, Reply> {
        if command.text().eq_ignore_ascii_case("ALL") {
            return Ok(Reply::new(200, "only EPSV is accepted from now on"));
        }
        let (config, local) = (&self.shared.config, self.local.ip());
        let failed = |error: std::io::Error| Reply::new(425, format!("cannot open a port for the transfer: {error}"));
        let (address, passive) = if let Some(edge) = &self.edge {
            let opened = edge.open().await.map_err(failed)?;
            (opened.address, Passive::OnEdge(opened))
        } else {
            let passive = Passive::open(local, config.passive_ports.as_ref()).await.map_err(failed)?;
            (config.public_address.map_or(local, IpAddr::V4), passive)
        };
        let address = match address {
            IpAddr::V4(address) => Some(address),
            IpAddr::V6(_) => None,
        };
        if command.verb == "PASV" && address.is_none() {
            return refused(425, "the connection uses IPv6: send EPSV");
        }
        let port = passive.port().map_err(failed)?;
        self.passive = Some(passive);
        match address.filter(|_| command.verb == "PASV") {
            Some(address) => {
                let [a, b, c, d] = address.octets();
                let text = format!("Entering Passive Mode ({a},{b},{c},{d},{},{})", port >> 8, port & 0xff);
                Ok(Reply::new(227, text))
            }
            None => Ok(Reply::new(229, format!("Entering Extended Passive Mode (|||{port}|)"))),
        }
    }

    /// Fails unless a port is open for the next transfer. A protected control connection requires protected data connections.
    pub(crate) fn check_port(&self) -> Result<(), Reply> {
        if self.is_secure && !self.protects_data {
            return Err(Reply::new(521, "data connections need TLS: send PROT P"));
        }
        self.passive.as_ref().map(drop).ok_or_else(no_port)
    }

    pub(crate) fn take_port(&mut self) -> Result<Passive, Reply> {
        self.check_port()?;
        self.passive.take().ok_or_else(no_port)
    }

    /// Starts a transfer, passing it the data connection or the reason why there is none. The final reply is sent when the transfer ends.
    pub(crate) fn begin<F>(
        &mut self,
        passive: Passive,
        text: &str,
        transfer: impl FnOnce(Result<DataConnection, Reply>, CancellationToken) -> F + Send + 'static,
    ) -> Reply
    where
        F: Future<Output = Reply> + Send,
    {
        let (shared, client, is_secure) = (Arc::clone(&self.shared), self.client.ip(), self.is_secure);
        let abort = CancellationToken::new();
        let (aborted, (in_progress, handshake)) = (abort.clone(), tokio::sync::oneshot::channel());
        let task = self.shared.port.tasks.spawn(async move {
            let missing = |error| Reply::new(425, format!("there is no data connection: {error}"));
            let data = tokio::select! {
                data = passive.accept(&shared, client, is_secure, in_progress) => data.map_err(missing),
                () = aborted.cancelled() => Err(broken("the transfer was aborted")),
            };
            transfer(data, aborted).await
        });
        self.transfer = Some(Transfer { task, abort, handshake });
        Reply::new(150, text)
    }

    async fn send_file(&mut self, partner: &Partner, argument: &[u8]) -> Result<Reply, Reply> {
        let offset = std::mem::take(&mut self.offset);
        let (permit, record) = partner.readable(&self.path(argument)?).await?;
        if offset > record.length {
            return Err(Reply::new(554, format!("/{} has {} bytes", permit.path(), record.length)));
        }
        let passive = self.take_port()?;
        add(&self.shared.metrics.downloads, 1);
        let download = Download { permit, record, offset };
        Ok(self.begin(passive, "ready for the data connection", move |data, abort| async move {
            let data = match data {
                Ok(data) => data,
                Err(reply) => return reply,
            };
            tokio::select! {
                reply = download.send(data) => reply,
                () = abort.cancelled() => broken("the transfer was aborted"),
            }
        }))
    }
}

fn no_port() -> Reply {
    Reply::new(425, "send PASV or EPSV first")
}

/// `20260131080000 path`
fn time_and_path(argument: &[u8]) -> Option<(u64, &[u8])> {
    let at = argument.iter().position(|byte| *byte == b' ')?;
    Some((read_time(std::str::from_utf8(&argument[..at]).ok()?)?, &argument[at + 1..]))
}

fn options(text: &str) -> Reply {
    match text.to_ascii_uppercase().as_str() {
        "UTF8 ON" | "UTF8" => Reply::new(200, "names are in UTF-8"),
        "UTF8 OFF" => Reply::new(504, "names are always in UTF-8"),
        text if text.starts_with("MLST") => Reply::new(200, "MLST OPTS type;size;modify;perm;"),
        _ => Reply::new(501, "only OPTS UTF8 and OPTS MLST are supported"),
    }
}
