//! Processes one client's commands in order. During a transfer, the client can query its status or abort it.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use flotilla_credentials::BasicCredentials;
use flotilla_credentials::PreLoginSlot;
use flotilla_file_space::connected::{ConnectedLogin, ENDED_BY_STAFF, ListedConnection};
use flotilla_file_space::partner::{Home, Partner};
use flotilla_file_space::port::LOGIN_TIMEOUT;
use flotilla_file_space::{Caller, Client, Problem, Proof, check_password, codes};
use flotilla_model::LoginClient;
use flotilla_model::{Protocol, partners};
use flotilla_pki::tls_algorithms;
use flotilla_tcp::EdgeDataPorts;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::command::Command;
use crate::control::{Control, Duplex, Reply};
use crate::data_connection::Passive;
use crate::server::Shared;

/// A connection with no commands or transfers is closed after this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(900);
/// The time limit for sending the final reply before closing.
const FAREWELL_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Session {
    pub(crate) shared: Arc<Shared>,
    control: Control,
    pub(crate) client: SocketAddr,
    /// The local address that the client connected to.
    pub(crate) local: SocketAddr,
    /// The Edge through which the client has connected. Data connections take the same way.
    pub(crate) edge: Option<Arc<dyn EdgeDataPorts>>,
    pub(crate) is_secure: bool,
    /// The connection's slot among the unauthenticated connections, held until login.
    login_slot: Option<PreLoginSlot>,
    deadline: Instant,
    user: Option<String>,
    listed: ListedConnection,
    pub(crate) partner: Option<Arc<Partner>>,
    /// Whether data connections use TLS.
    pub(crate) protects_data: bool,
    pub(crate) home: Home,
    /// The client's program, for the record of its login.
    pub(crate) program: LoginClient,
    /// The current folder as the client sees it. Empty for the root.
    pub(crate) folder: String,
    pub(crate) passive: Option<Passive>,
    /// The offset at which the next transfer starts.
    pub(crate) offset: u64,
    /// Whether the previous command was `REST`.
    pub(crate) follows_rest: bool,
    /// Whether the client has sent `REST 0` directly before `STOR`, as fsspec does for the first of a file's blocks.
    pub(crate) sends_blocks: bool,
    /// Whether the client has sent `FEAT`. fsspec never does, whereas ftp4j then sends `REST 0` before each whole file.
    pub(crate) knows_features: bool,
    pub(crate) announced: Option<u64>,
    pub(crate) renamed: Option<String>,
    pub(crate) transfer: Option<Transfer>,
}

/// A file or listing transfer in progress.
pub(crate) struct Transfer {
    pub(crate) task: JoinHandle<Reply>,
    pub(crate) abort: CancellationToken,
    /// Closed once no TLS handshake of the data connection is in progress.
    pub(crate) handshake: oneshot::Receiver<()>,
}

/// Events that a session waits for.
enum SessionEvent {
    Line(Option<Vec<u8>>),
    Transferred(Reply),
    End(Reply),
}

/// Waits for the current transfer to end. Never completes if there is none.
async fn ended(transfer: &mut Option<Transfer>) -> Reply {
    let Some(under_way) = transfer else { return std::future::pending().await };
    let reply = (&mut under_way.task).await;
    *transfer = None;
    reply.unwrap_or_else(|_| Reply::new(451, "internal error: try again"))
}

impl Session {
    pub(crate) fn new(
        shared: Arc<Shared>,
        stream: Box<dyn Duplex>,
        tls: Option<String>,
        client: SocketAddr,
        local: SocketAddr,
        edge: Option<Arc<dyn EdgeDataPorts>>,
        login_slot: PreLoginSlot,
    ) -> Self {
        let deadline = Instant::now() + LOGIN_TIMEOUT;
        Self {
            listed: ListedConnection::new(&shared.partners.counters, edge.is_some()),
            shared,
            control: Control::new(stream),
            client,
            local,
            edge,
            is_secure: tls.is_some(),
            login_slot: Some(login_slot),
            deadline,
            user: None,
            partner: None,
            protects_data: false,
            home: Home::default(),
            program: LoginClient { algorithms: tls.unwrap_or_default(), ..LoginClient::default() },
            folder: String::new(),
            passive: None,
            offset: 0,
            follows_rest: false,
            sends_blocks: false,
            knows_features: false,
            announced: None,
            renamed: None,
            transfer: None,
        }
    }

    /// Serves the client until it disconnects or the server stops.
    pub(crate) async fn run(mut self) -> io::Result<()> {
        let ended = self.converse().await;
        // The client has disconnected. The bytes received so far are kept.
        if let Some(transfer) = self.transfer.take() {
            transfer.abort.cancel();
            let _ = transfer.task.await;
        }
        let _ = timeout(FAREWELL_TIMEOUT, self.control.close()).await;
        ended
    }

    async fn converse(&mut self) -> io::Result<()> {
        let warning = self.shared.partners.stale_warning().await;
        if let Err(problem) = self.shared.partners.refuse_unless_serving() {
            self.control.reply(&Reply::new(421, problem.detail())).await?;
            return Ok(());
        }
        let greeting = warning.map_or_else(|| "Flotilla".to_owned(), |warning| format!("Flotilla. {warning}"));
        let notice = self.shared.partners.parameters(&self.shared.partners.state()).login_notice_lines();
        self.control.reply(&Reply::new(220, greeting.as_str()).with(notice)).await?;
        loop {
            let last = match self.next().await? {
                SessionEvent::Transferred(reply) => {
                    self.control.reply(&reply).await?;
                    false
                }
                SessionEvent::Line(Some(line)) => self.serve(&Command::parse(&line)).await?,
                SessionEvent::Line(None) => true,
                SessionEvent::End(reply) => {
                    let _ = timeout(FAREWELL_TIMEOUT, self.control.reply(&reply)).await;
                    true
                }
            };
            if last {
                break;
            }
            if self.partner.is_some() {
                self.deadline = Instant::now() + IDLE_TIMEOUT;
            }
        }
        Ok(())
    }

    async fn next(&mut self) -> io::Result<SessionEvent> {
        let Self { control, transfer, shared, deadline, listed, .. } = self;
        let is_idle = transfer.is_none();
        let next = tokio::select! {
            biased;
            reply = ended(transfer) => SessionEvent::Transferred(reply),
            () = listed.ended() => SessionEvent::End(Reply::new(421, ENDED_BY_STAFF)),
            line = control.line() => SessionEvent::Line(line?),
            () = shared.port.draining.cancelled(), if is_idle => SessionEvent::End(Reply::new(421, "the server is stopping: connect again")),
            () = shared.port.cut.cancelled() => SessionEvent::End(Reply::new(421, "the server is stopping: connect again")),
            () = sleep_until(*deadline), if is_idle => SessionEvent::End(Reply::new(421, "the connection was idle for too long")),
        };
        Ok(next)
    }

    /// Handles a command. Returns `true` if it ends the session.
    async fn serve(&mut self, command: &Command) -> io::Result<bool> {
        if let Some(transfer) = &self.transfer {
            match command.verb.as_str() {
                "ABOR" => {
                    transfer.abort.cancel();
                    let reply = ended(&mut self.transfer).await;
                    self.control.reply(&reply).await?;
                    self.control.reply(&Reply::new(226, "the transfer was aborted")).await?;
                    return Ok(false);
                }
                "NOOP" => {
                    self.control.reply(&Reply::new(200, "the transfer continues")).await?;
                    return Ok(false);
                }
                "STAT" if command.argument.is_empty() => {
                    self.control.reply(&Reply::new(211, "a transfer is in progress")).await?;
                    return Ok(false);
                }
                _ => {
                    let reply = ended(&mut self.transfer).await;
                    self.control.reply(&reply).await?;
                }
            }
        }
        match command.verb.as_str() {
            "AUTH" => return self.begin_tls(command).await,
            "QUIT" => {
                self.control.reply(&Reply::new(221, "goodbye")).await?;
                return Ok(true);
            }
            _ => {}
        }
        let reply = match command.verb.as_str() {
            "USER" => self.take_name(command),
            "PASS" => self.log_in(command).await,
            _ => self.answer(command).await,
        };
        self.follows_rest = command.verb == "REST";
        self.knows_features |= command.verb == "FEAT";
        self.control.reply(&reply).await?;
        Ok(reply.code == 421)
    }

    async fn begin_tls(&mut self, command: &Command) -> io::Result<bool> {
        let kind = command.text().to_ascii_uppercase();
        if self.is_secure || !["TLS", "TLS-C", "SSL", "TLS-P"].contains(&kind.as_str()) {
            let text = if self.is_secure { "the connection already uses TLS" } else { "only AUTH TLS is supported" };
            self.control.reply(&Reply::new(if self.is_secure { 503 } else { 504 }, text)).await?;
            return Ok(false);
        }
        self.control.reply(&Reply::new(234, "begin TLS now")).await?;
        let nothing = Control::new(Box::new(tokio::io::empty()));
        let stream = std::mem::replace(&mut self.control, nothing).into_stream()?;
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "the client did not start TLS");
        let stream = timeout(LOGIN_TIMEOUT, self.shared.control_tls.accept(stream)).await;
        let stream = stream.map_err(late)??;
        self.program.algorithms = tls_algorithms(stream.get_ref().1);
        self.control = Control::new(Box::new(stream));
        (self.is_secure, self.user) = (true, None);
        Ok(false)
    }

    fn who(&self) -> Client {
        let protocol = if self.is_secure { Protocol::Ftps } else { Protocol::Ftp };
        Client { address: self.client.ip(), protocol }
    }

    /// Without TLS, asks for a password only if the account allows plain FTP, since anyone on the network path could read it. An Edge
    /// never relays plain FTP.
    fn take_name(&mut self, command: &Command) -> Reply {
        let name = flotilla_credentials::login_name(command.argument.trim_ascii());
        if self.partner.is_some() {
            return Reply::new(503, "you are already logged in: reconnect to use another account");
        }
        let partners = &self.shared.partners;
        if !self.is_secure && self.edge.is_some() {
            partners.activity.refused_as(Some(&name), self.who(), "an Edge does not relay plain FTP", None);
            return Reply::new(530, "this server needs TLS: set the client to explicit FTP over TLS");
        }
        if !self.is_secure
            && let Some(reason) = partners.reason_against(&name, self.who())
        {
            partners.activity.refused_as(Some(&name), self.who(), reason, None);
            return Reply::new(530, "this server needs TLS: set the client to explicit FTP over TLS");
        }
        self.user = Some(name);
        Reply::new(331, "send the password")
    }

    async fn log_in(&mut self, command: &Command) -> Reply {
        let Some(name) = self.user.take() else { return Reply::new(503, "send USER first") };
        let Ok(password) = String::from_utf8(command.argument.clone()) else {
            self.shared.partners.activity.refused_as(Some(&name), self.who(), "the password is not UTF-8", None);
            return Reply::new(530, "passwords must be UTF-8: set the client to UTF-8");
        };
        let credentials = BasicCredentials { name, password: Zeroizing::new(password) };
        match self.enter(&credentials).await {
            Ok(()) => Reply::new(230, "you are logged in"),
            Err(problem) => problem.into(),
        }
    }

    async fn enter(&mut self, credentials: &BasicCredentials) -> Result<(), Problem> {
        let (partners, client) = (&self.shared.partners, self.who());
        let (login, state) = check_password(partners, credentials, client).await?;
        if partners::asks_for_code(&state, &login, client.protocol) {
            partners.activity.refused(&login, client, "a one-time code is needed");
            return Err(Problem::new(&codes::CODE_NEEDED, "name and password alone are not enough for this account"));
        }
        let caller = Caller::new(partners, &state, login.clone(), client, Proof::password(&state, &login));
        let partner = Partner::enter(caller.on(&self.listed), &state, self.client);
        let partner = partner.inspect_err(|problem| partners.activity.refused(&login, client, problem.detail()))?;
        let program = LoginClient { sent_name: Some(credentials.name.clone()), ..self.program.clone() };
        partners.activity.logged_in(&login, client, None, program);
        (self.home, self.folder) = (partner.home.clone(), partner.home.start().to_owned());
        self.listed.list_as(ConnectedLogin::of(&partner));
        self.partner = Some(Arc::new(partner));
        self.login_slot = None;
        Ok(())
    }

    /// Returns the partner, provided that the login is still valid.
    pub(crate) fn partner(&self) -> Result<Arc<Partner>, Reply> {
        let Some(partner) = &self.partner else { return Err(Reply::new(530, "log in first")) };
        partner.check(&self.shared.partners.state()).map_err(|problem| Reply::new(421, problem.detail()))?;
        Ok(Arc::clone(partner))
    }
}
