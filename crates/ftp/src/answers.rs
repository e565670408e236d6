//! Commands of a partner who is logged in, and those that need no log-in.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use flotilla_model::{Replaces, Right};
use flotilla_partners::partner::{Beginning, Mode, Partner, Seen, below_the_top, resolve};
use flotilla_partners::{Problem, add, check_right, now_ms};
use tokio_util::sync::CancellationToken;

use crate::command::{Command, read_time, show_time, without_options};
use crate::control::Reply;
use crate::data::{Data, Passive};
use crate::download::{Download, Form, broken, line, send_listing};
use crate::session::{Session, Transfer};
use crate::upload::Upload;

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

/// A path in a reply: a quote in it is doubled.
fn quoted(path: &str) -> String {
    format!("\"/{}\"", path.replace('"', "\"\""))
}

impl Session {
    pub(crate) async fn answer(&mut self, command: &Command) -> Reply {
        let answered = match command.verb.as_str() {
            "FEAT" => Ok(Reply::new(211, "End").with(FEATURES.map(str::to_owned).into())),
            "SYST" => Ok(Reply::new(215, "UNIX Type: L8")),
            "NOOP" | "CLNT" => Ok(Reply::new(200, "OK")),
            "HELP" => Ok(Reply::new(214, "see FEAT")),
            "OPTS" => Ok(options(&command.text())),
            "PBSZ" if self.is_secure => Ok(Reply::new(200, "PBSZ=0")),
            "PROT" if self.is_secure => self.protect(&command.text()),
            "PBSZ" | "PROT" => refused(503, "begin TLS first: AUTH TLS"),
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
        Ok(Reply::new(200, "data connections have TLS"))
    }

    /// The full path of an argument.
    fn path(&self, argument: &[u8]) -> Result<String, Reply> {
        let from_top = argument.starts_with(b"/") || argument.starts_with(b"~");
        let raw = if from_top { argument.to_vec() } else { [self.folder.as_bytes(), b"/", argument].concat() };
        resolve(&raw).map_err(Reply::from)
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
                "I" | "L 8" | "L8" => Ok(Reply::new(200, "files are sent as they are")),
                "A" | "A N" | "L 7" | "L7" => Ok(Reply::new(200, "listings are text, and files are sent as they are")),
                _ => refused(504, "there are TYPE I and TYPE A"),
            },
            "STRU" | "MODE" => {
                let is_usual = command.text().eq_ignore_ascii_case(if command.verb == "STRU" { "F" } else { "S" });
                if is_usual { Ok(Reply::new(200, "OK")) } else { refused(504, "there are STRU F and MODE S") }
            }
            "PASV" | "EPSV" => self.open_port(command).await,
            "PORT" | "EPRT" => refused(500, "set the client to passive mode"),
            "REST" => {
                self.offset = command.text().parse().map_err(|_| Reply::new(501, "REST takes a number of bytes"))?;
                Ok(Reply::new(350, format!("the next transfer begins at {}", self.offset)))
            }
            "ALLO" => {
                self.announced = command.text().split(' ').next().and_then(|bytes| bytes.parse().ok());
                Ok(Reply::new(200, "OK"))
            }
            "LIST" | "NLST" | "MLSD" => self.list(partner, command).await,
            "RETR" => self.send_file(partner, argument).await,
            "STOR" | "APPE" => self.receive_file(partner, argument, command.verb == "APPE").await,
            "STOU" => refused(502, "name the file: STOR"),
            _ => self.change(partner, command).await,
        }
    }

    /// Commands about names, times and sizes.
    async fn change(&mut self, partner: &Partner, command: &Command) -> Result<Reply, Reply> {
        let argument = command.argument.as_slice();
        match command.verb.as_str() {
            "SIZE" | "MDTM" | "MLST" | "STAT" => self.describe(partner, command).await,
            "MFMT" => {
                let usage = || Reply::new(501, "MFMT takes a time from 19700101000000 to 99991230000000, and a path");
                let at = argument.iter().position(|byte| *byte == b' ').ok_or_else(usage)?;
                let time = String::from_utf8_lossy(&argument[..at]).into_owned();
                let modified_ms = read_time(&time).ok_or_else(usage)?;
                let (state, path, _) = partner.find(&self.path(&argument[at + 1..])?).await?;
                below_the_top(&path)?;
                partner.check_locks(&state, &[flotilla_partners::Touched::itself(&path)])?;
                partner.set_time(&path, modified_ms).await?;
                Ok(Reply::new(213, format!("Modify={}; /{path}", show_time(modified_ms))))
            }
            "MKD" | "XMKD" => {
                let path = self.path(argument)?;
                partner.make_folder(path.as_bytes()).await?;
                Ok(Reply::new(257, format!("{} was created", quoted(&path))))
            }
            "RMD" | "XRMD" => {
                partner.remove_folder(self.path(argument)?.as_bytes()).await?;
                Ok(Reply::new(250, "the folder was removed"))
            }
            "DELE" => {
                partner.remove_file(self.path(argument)?.as_bytes()).await?;
                Ok(Reply::new(250, "the file was removed"))
            }
            "RNFR" => {
                let (_, path, _) = partner.find(&self.path(argument)?).await?;
                self.renamed = Some(path.into_bytes());
                Ok(Reply::new(350, "send the new name"))
            }
            "RNTO" => {
                let from = self.renamed.take().ok_or_else(|| Reply::new(503, "send RNFR first"))?;
                partner.rename(&from, self.path(argument)?.as_bytes(), Replaces::File).await?;
                Ok(Reply::new(250, "the new name is in place"))
            }
            "SITE" => refused(502, "there are no SITE commands"),
            "ABOR" => {
                self.passive = None;
                Ok(Reply::new(225, "no transfer is under way"))
            }
            _ => refused(502, "this server does not have that command"),
        }
    }

    async fn enter_folder(&mut self, partner: &Partner, argument: &[u8]) -> Result<Reply, Reply> {
        let (_, path, seen) = partner.find(&self.path(argument)?).await?;
        if !matches!(seen, Seen::Folder { .. }) {
            return Err(Reply::new(550, format!("/{path} is a file")));
        }
        let reply = Reply::new(250, format!("{} is the current folder", quoted(&path)));
        self.folder = path;
        Ok(reply)
    }

    async fn describe(&self, partner: &Partner, command: &Command) -> Result<Reply, Reply> {
        if command.verb == "STAT" && command.argument.is_empty() {
            return Ok(Reply::new(211, "no transfer is under way"));
        }
        let (path, attributes) = partner.stat(&self.path(without_options(&command.argument))?).await?;
        match command.verb.as_str() {
            "SIZE" if attributes.is_folder => Err(Reply::new(550, format!("/{path} is a folder"))),
            "SIZE" => Ok(Reply::new(213, attributes.length)),
            "MDTM" => Ok(Reply::new(213, show_time(attributes.modified_ms))),
            "MLST" => {
                let facts = line(Form::Facts, "", &format!("/{path}"), attributes, now_ms());
                Ok(Reply::new(250, "End").with(vec!["Listing:".to_owned(), facts]))
            }
            _ => {
                let line = line(Form::Long, partner.account.as_str(), &format!("/{path}"), attributes, now_ms());
                Ok(Reply::new(213, "End").with(vec!["Status:".to_owned(), line]))
            }
        }
    }

    async fn open_port(&mut self, command: &Command) -> Result<Reply, Reply> {
        if command.text().eq_ignore_ascii_case("ALL") {
            return Ok(Reply::new(200, "only EPSV from now on"));
        }
        let (config, local) = (&self.shared.config, self.local.ip());
        let address = match (config.public_address, local) {
            (Some(public), _) => Some(public),
            (None, IpAddr::V4(own)) => Some(own),
            (None, IpAddr::V6(_)) => None,
        };
        if command.verb == "PASV" && address.is_none() {
            return refused(425, "the connection uses IPv6: send EPSV");
        }
        let failed = |error: std::io::Error| Reply::new(425, format!("no port for the transfer: {error}"));
        let passive = Passive::open(local, config.passive_ports.as_ref()).await.map_err(failed)?;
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

    /// The port of the next transfer. Data of a protected connection is protected, too.
    fn take_port(&mut self) -> Result<Passive, Reply> {
        if self.is_secure && !self.protects_data {
            return Err(Reply::new(521, "data connections need TLS: send PROT P"));
        }
        self.passive.take().ok_or_else(|| Reply::new(425, "send PASV or EPSV first"))
    }

    /// Begins a transfer. Its reply comes when it has ended.
    fn begin<F>(
        &mut self,
        passive: Passive,
        transfer: impl FnOnce(Data, CancellationToken) -> F + Send + 'static,
    ) -> Reply
    where
        F: Future<Output = Reply> + Send,
    {
        let (shared, client, is_secure) = (Arc::clone(&self.shared), self.client.ip(), self.is_secure);
        let abort = CancellationToken::new();
        let aborted = abort.clone();
        let task = self.shared.port.tasks.spawn(async move {
            let data = tokio::select! {
                data = passive.accept(&shared, client, is_secure) => data,
                () = aborted.cancelled() => return broken("the transfer was ended"),
            };
            match data {
                Ok(data) => transfer(data, aborted).await,
                Err(error) => Reply::new(425, format!("there is no data connection: {error}")),
            }
        });
        self.transfer = Some(Transfer { task, abort });
        Reply::new(150, "open the data connection")
    }

    async fn list(&mut self, partner: &Arc<Partner>, command: &Command) -> Result<Reply, Reply> {
        let (state, path, seen) = partner.find(&self.path(without_options(&command.argument))?).await?;
        let form = match command.verb.as_str() {
            "LIST" => Form::Long,
            "NLST" => Form::Names,
            _ => Form::Facts,
        };
        let partner = Arc::clone(partner);
        if let Seen::Folder { .. } = seen {
            check_right(&state, &partner.account, Right::List, &path)?;
            let passive = self.take_port()?;
            return Ok(self.begin(passive, move |data, abort| async move {
                tokio::select! {
                    reply = send_listing(&partner, data, (state, path), form) => reply,
                    () = abort.cancelled() => broken("the listing was ended"),
                }
            }));
        }
        let attributes = seen.attributes().filter(|_| form != Form::Facts);
        let attributes = attributes.ok_or_else(|| Reply::new(501, format!("/{path} is a file")))?;
        let passive = self.take_port()?;
        Ok(self.begin(passive, move |mut data, _| async move {
            let text = line(form, partner.account.as_str(), &path, attributes, now_ms()) + "\r\n";
            let sent = async {
                data.write(text.as_bytes()).await?;
                data.finish().await
            };
            sent.await.map_or_else(broken, |()| Reply::new(226, "the listing was sent"))
        }))
    }

    async fn send_file(&mut self, partner: &Arc<Partner>, argument: &[u8]) -> Result<Reply, Reply> {
        let offset = std::mem::take(&mut self.offset);
        let (state, path, seen) = partner.find(&self.path(argument)?).await?;
        check_right(&state, &partner.account, Right::Read, &path)?;
        let record = match seen {
            Seen::File(record) => record,
            Seen::Folder { .. } => return Err(Reply::new(550, format!("/{path} is a folder"))),
            _ => return Err(Reply::new(450, format!("the upload of /{path} is not finished"))),
        };
        if offset > record.length {
            return Err(Reply::new(554, format!("/{path} has {} bytes", record.length)));
        }
        let (passive, partner) = (self.take_port()?, Arc::clone(partner));
        add(&self.shared.metrics.downloads, 1);
        let download = Download { state, path, record, offset };
        Ok(self.begin(passive, move |data, abort| async move {
            tokio::select! {
                reply = download.send(&partner, data) => reply,
                () = abort.cancelled() => broken("the transfer was ended"),
            }
        }))
    }

    async fn receive_file(&mut self, partner: &Arc<Partner>, argument: &[u8], is_append: bool) -> Result<Reply, Reply> {
        let (offset, announced) = (std::mem::take(&mut self.offset), self.announced.take());
        let (path, under_way) = (self.path(argument)?, &partner.partners.under_way);
        let spelled = partner.spelled(&partner.partners.state(), &path);
        let told = partner.take_told_length(&spelled);
        let mode = Mode { is_append, is_truncate: !is_append && offset == 0, is_exclusive: false, told };
        if !mode.is_truncate {
            // The client may have lost its connection, which this node does not know yet.
            under_way.end_others(&partner.account, &spelled, partner.connection).await;
        }
        let state = partner.latest().await;
        let path = partner.spelled(&state, &path);
        let file = below_the_top(&path)?;
        check_right(&state, &partner.account, Right::Write, &path)?;
        let former = partner.look(&state, &path);
        if let Seen::Folder { .. } = former {
            return Err(Reply::new(550, format!("/{path} is a folder")));
        }
        state.check_target(&partner.account, &file, 0).map_err(Problem::from)?;
        partner.check_new_name(&state, &file, matches!(former, Seen::Nothing))?;
        let beginning = Beginning::at(mode, &former, offset)?;
        if !is_append && beginning.length() != offset {
            return Err(Reply::new(554, format!("only {} bytes of /{path} are here", beginning.length())));
        }
        let is_lenient = partner.partners.parameters(&state).ftps_accepts_unclear_end();
        let (passive, partner) = (self.take_port()?, Arc::clone(partner));
        self.shared.metrics.uploads.fetch_add(1, Ordering::Relaxed);
        let entry = partner.partners.under_way.begin(&partner.account, &path, partner.connection);
        let upload = Upload { path: file, beginning, former, announced, is_lenient };
        Ok(self.begin(passive, move |data, abort| async move { upload.store(&partner, data, entry, abort).await }))
    }
}

fn options(text: &str) -> Reply {
    match text.to_ascii_uppercase().as_str() {
        "UTF8 ON" | "UTF8" => Reply::new(200, "names are in UTF-8"),
        "UTF8 OFF" => Reply::new(504, "names are always in UTF-8"),
        text if text.starts_with("MLST") => Reply::new(200, "MLST OPTS type;size;modify;perm;"),
        _ => Reply::new(501, "there are OPTS UTF8 and OPTS MLST"),
    }
}
