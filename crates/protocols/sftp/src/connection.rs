//! One SSH connection: the login, and a session for each channel.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use flotilla_credentials::BasicCredentials;
use flotilla_credentials::PreLoginSlot;
use flotilla_file_space::connected::{ConnectedLogin, ListedConnection};
use flotilla_file_space::second_factor::check_code;
use flotilla_file_space::{Caller, Client, Problem, Proof, check_password, codes};
use flotilla_model::{AccountName, LoginClient, Protocol, State};
use russh::client::GexParams;
use russh::kex::dh::groups::{DH_GROUP14, DhGroup};
use russh::keys::{Algorithm, Certificate, PublicKey};
use russh::server::{
    Auth, ChannelOpenHandle, Config, Handler, Msg, PublicKeyOffer, Response, Session, VerifiedPublicKey,
};
use russh::{Channel, ChannelId, ChannelOpenFailure, Disconnect, MethodKind, MethodSet, Pty, Sig};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use zeroize::Zeroizing;

use crate::algorithms::{methods, negotiated};
use crate::attributes::OWNER_ID;
use crate::legacy::Profile;
use crate::login::{by_certificate, by_key};
use crate::offered_keys::Offers;
use crate::server::Shared;
use crate::session::{Partner, serve};
use crate::window::{self, RecentBytes};

/// Clients open one channel, and some open a second for listings.
const CHANNELS_MAX: usize = 10;
/// For a packet of this size, copying costs more than switching tasks.
const LARGE_PACKET_BYTES: usize = 16 << 10;

/// The credentials that the client has presented, and those still missing.
struct PartialLogin {
    account: AccountName,
    state: Arc<State>,
    credential: Proof,
    /// The name as the client sent it.
    sent_name: String,
    /// The algorithm with which a key has signed.
    signature: Option<String>,
}

impl PartialLogin {
    /// Adds an earlier credential of the other kind, if it was presented for the same login and is still valid.
    fn add_earlier(&mut self, first: Self, client: Client) {
        if first.sent_name == self.sent_name
            && first.account == self.account
            && first.credential.is_valid(&self.state, &self.account, client)
            && let Some(both) = first.credential.together_with(&self.credential)
        {
            self.credential = both;
            self.signature = self.signature.take().or(first.signature);
        }
    }
}

pub(crate) struct Connection {
    shared: Arc<Shared>,
    peer: SocketAddr,
    profile: Profile,
    config: Arc<Config>,
    /// Set before the key exchange ends.
    pub(crate) greeting: Arc<OnceLock<LoginClient>>,
    /// The connection's slot among the unauthenticated connections, held until login.
    login_slot: Option<PreLoginSlot>,
    /// An accepted key that still needs the password, or the reverse.
    first: Option<PartialLogin>,
    /// An accepted key or password that still needs a one-time code.
    half: Option<PartialLogin>,
    offers: Offers,
    partner: Option<Arc<Partner>>,
    listed: Arc<ListedConnection>,
    /// Why the client must be disconnected even though it has logged in.
    refusal: Option<Problem>,
    /// Open channels that have not requested a subsystem yet.
    channels: HashMap<ChannelId, Channel<Msg>>,
    pub(crate) logged_in: CancellationToken,
    pub(crate) sessions: TaskTracker,
}

impl Connection {
    pub(crate) fn new(
        shared: Arc<Shared>,
        peer: SocketAddr,
        login_slot: PreLoginSlot,
        listed: Arc<ListedConnection>,
        profile: Profile,
        config: Arc<Config>,
    ) -> Self {
        let greeting: Arc<OnceLock<LoginClient>> = Arc::default();
        let client = Client { address: peer.ip(), protocol: Protocol::Sftp };
        Self {
            offers: Offers::new(Arc::clone(&shared.partners), client, Arc::clone(&greeting)),
            shared,
            peer,
            profile,
            config,
            greeting,
            login_slot: Some(login_slot),
            first: None,
            half: None,
            partner: None,
            listed,
            refusal: None,
            channels: HashMap::new(),
            logged_in: CancellationToken::new(),
            sessions: TaskTracker::new(),
        }
    }

    fn client(&self) -> Client {
        Client { address: self.peer.ip(), protocol: Protocol::Sftp }
    }

    fn remaining_methods(&self) -> MethodSet {
        match self.first.as_ref().map(|first| &first.credential) {
            None => methods(),
            Some(Proof::Password(_)) => MethodSet::from([MethodKind::PublicKey].as_slice()),
            Some(_) => MethodSet::from([MethodKind::Password, MethodKind::KeyboardInteractive].as_slice()),
        }
    }

    /// The refused method remains available, because users make typing mistakes.
    fn refused(&self) -> Auth {
        Auth::Reject { proceed_with_methods: Some(self.remaining_methods()), partial_success: false }
    }

    /// An SSH refusal carries no text. So a client with a correct but expired password is accepted without a partner, and is then
    /// disconnected with the reason.
    fn refuse_password(&mut self, problem: Problem) -> Auth {
        tracing::debug!(%problem, "a login was refused");
        if !problem.is_of(&codes::PASSWORD_EXPIRED) {
            return self.refused();
        }
        self.refusal = Some(problem);
        Auth::Accept
    }

    /// Logs the client in, unless a second credential or a one-time code is still required.
    fn accept(&mut self, mut partial: PartialLogin) -> Auth {
        self.half = None;
        if let Some(first) = self.first.take() {
            partial.add_earlier(first, self.client());
        }
        if partial.credential.is_incomplete(&partial.state, &partial.account) {
            self.offers.both_expected(&partial.account, partial.credential.fingerprint());
            self.first = Some(partial);
            return Auth::Reject { proceed_with_methods: Some(self.remaining_methods()), partial_success: true };
        }
        if partial.credential.needs_code(&partial.state, &partial.account, Protocol::Sftp) {
            if partial.state.partners.second_factor(&partial.account).is_none() {
                self.offers.factor_missing(&partial.account, partial.credential.fingerprint());
                return self.refused();
            }
            self.offers.code_expected(&partial.account, partial.credential.fingerprint());
            self.half = Some(partial);
            let rest = MethodSet::from([MethodKind::KeyboardInteractive].as_slice());
            return Auth::Reject { proceed_with_methods: Some(rest), partial_success: true };
        }
        self.enter(partial);
        Auth::Accept
    }

    fn enter(&mut self, partial: PartialLogin) {
        let PartialLogin { account, state, credential, sent_name, signature } = partial;
        self.offers.settle(&account);
        self.offers.record();
        let partners = &self.shared.partners;
        let caller = Caller::new(partners, &state, account.clone(), self.client(), credential.clone());
        match flotilla_file_space::partner::Partner::enter(caller.on(&self.listed), &state, self.peer) {
            Ok(logged_in) => {
                self.listed.list_as(ConnectedLogin::of(&logged_in));
                let offer = self.greeting.get().cloned().unwrap_or_default();
                let (algorithms, is_legacy_port) = (negotiated(&self.config, &offer), self.profile == Profile::Legacy);
                let program =
                    LoginClient { sent_name: Some(sent_name), algorithms, signature, is_legacy_port, ..offer };
                partners.activity.logged_in(&account, self.client(), credential.fingerprint(), program);
                let (shared, logged_in) = (Arc::clone(&self.shared), Arc::new(logged_in));
                let recent_bytes = RecentBytes::new(Instant::now()).into();
                self.partner = Some(Arc::new(Partner { shared, logged_in, recent_bytes }));
            }
            Err(problem) => {
                let key = credential.fingerprint();
                partners.activity.refused_as(Some(account.as_str()), self.client(), problem.detail(), key);
                self.refusal = Some(problem);
            }
        }
    }

    /// Also checks the latest state, since the key may have just been added through another node.
    async fn key(&self, user: &str, key: &PublicKey) -> Option<PartialLogin> {
        let account = self.shared.partners.known_name(user)?;
        let address = self.peer.ip();
        let mut state = self.shared.partners.state();
        let mut credential = by_key(&state, &account, key, address);
        if credential.is_none() {
            state = self.shared.partners.latest().await?;
            credential = by_key(&state, &account, key, address);
        }
        if credential.is_none() && self.shared.partners.look_in_directories(&state, &account).await {
            state = self.shared.partners.latest().await?;
            credential = by_key(&state, &account, key, address);
        }
        Some(PartialLogin { account, state, credential: credential?, sent_name: user.to_owned(), signature: None })
    }

    async fn password(&mut self, user: &str, password: &str) -> Result<PartialLogin, Problem> {
        self.offers.password();
        let credentials = BasicCredentials { name: user.to_owned(), password: Zeroizing::new(password.to_owned()) };
        let (account, state) = check_password(&self.shared.partners, &credentials, self.client()).await?;
        let credential = Proof::password(&state, &account);
        Ok(PartialLogin { account, state, credential, sent_name: credentials.name, signature: None })
    }

    async fn code(&mut self, code: &str) -> Auth {
        let Some(half) = self.half.take() else { return self.refused() };
        self.offers.code(&half.account);
        let factor = half.state.partners.second_factor(&half.account);
        match check_code(&self.shared.partners, &half.account, self.client(), factor, code).await {
            Ok(true) => {
                self.enter(half);
                Auth::Accept
            }
            Ok(false) => self.refused(),
            Err(problem) => {
                tracing::info!(account = %half.account, %problem, "a one-time code could not be checked");
                self.refused()
            }
        }
    }

    /// Clients show the name, the instructions and the question.
    fn ask(question: &'static str, is_shown: bool) -> Auth {
        Auth::Partial { name: "".into(), instructions: "".into(), prompts: vec![(question.into(), is_shown)].into() }
    }
}

const CODE: &str = "One-time code: ";
const PASSWORD: &str = "Password: ";

impl Handler for Connection {
    type Error = russh::Error;

    /// The library would choose up to 8,192 bits, which costs seconds of CPU time.
    async fn lookup_dh_gex_group(&mut self, wanted: &GexParams) -> Result<Option<DhGroup>, Self::Error> {
        Ok((wanted.min_group_size() <= DH_GROUP14.bit_size()).then_some(DH_GROUP14))
    }

    async fn authentication_banner(&mut self) -> Result<Option<String>, Self::Error> {
        let warning = self.shared.partners.stale_warning().await;
        Ok(match self.shared.partners.refuse_unless_serving() {
            Ok(()) => {
                let partners = &self.shared.partners;
                let mut lines = partners.parameters(&partners.state()).login_notice_lines();
                lines.extend(warning);
                (!lines.is_empty()).then(|| lines.join("\r\n") + "\r\n")
            }
            Err(problem) if problem.is_of(&codes::STANDBY) => {
                Some(format!("This node is on standby: {}.\n", problem.detail()))
            }
            Err(problem) => Some(format!("Try again later: {}.\n", problem.detail())),
        })
    }

    async fn auth_none(&mut self, user: &str) -> Result<Auth, Self::Error> {
        self.offers.named(user);
        Ok(self.refused())
    }

    async fn auth_password(&mut self, user: &str, password: &str) -> Result<Auth, Self::Error> {
        if self.shared.partners.refuse_unless_serving().is_err() {
            return Ok(self.refused());
        }
        Ok(match self.password(user, password).await {
            Ok(partial) => self.accept(partial),
            Err(problem) => self.refuse_password(problem),
        })
    }

    async fn auth_publickey_offered(&mut self, user: &str, offer: PublicKeyOffer<'_>) -> Result<Auth, Self::Error> {
        if self.shared.partners.refuse_unless_serving().is_err() {
            return Ok(self.refused());
        }
        // Signatures with SHA-1 can be forged.
        let is_too_weak = matches!(offer.algorithm, Algorithm::Rsa { hash: None }) && self.profile != Profile::Legacy;
        let partners = &self.shared.partners;
        let disabled = partners.parameters(&partners.state()).sftp_disabled_algorithms();
        if disabled.split(' ').any(|name| name == offer.algorithm.as_str()) {
            self.offers.disabled_algorithm(user, offer.public_key);
            return Ok(self.refused());
        }
        let is_accepted = !is_too_weak && (self.key(user, offer.public_key).await.is_some() || self.has_authorities());
        self.offers.key(user, offer.public_key, is_too_weak);
        Ok(if is_accepted { Auth::Accept } else { self.refused() })
    }

    async fn auth_publickey(&mut self, user: &str, key: VerifiedPublicKey<'_>) -> Result<Auth, Self::Error> {
        if self.shared.partners.refuse_unless_serving().is_err() {
            return Ok(self.refused());
        }
        let Some(partial) = self.key(user, key.public_key).await else { return Ok(self.refused()) };
        let signature = Some(key.algorithm.as_str().to_owned());
        Ok(self.accept(PartialLogin { signature, ..partial }))
    }

    async fn auth_openssh_certificate(&mut self, user: &str, certificate: &Certificate) -> Result<Auth, Self::Error> {
        let partners = &self.shared.partners;
        let Some(account) = partners.known_name(user) else { return Ok(self.refused()) };
        let Some(state) = partners.latest().await else { return Ok(self.refused()) };
        let authorities = partners.parameters(&state).sftp_certificate_authorities();
        Ok(match by_certificate(&state, &account, certificate, self.peer.ip(), &authorities) {
            Ok(credential) if partners.refuse_unless_serving().is_ok() => {
                self.accept(PartialLogin { account, state, credential, sent_name: user.to_owned(), signature: None })
            }
            Ok(_) => self.refused(),
            Err(refusal) => {
                let reason = refusal.reason();
                tracing::info!(%account, certificate = certificate.key_id(), reason, "a certificate was refused");
                self.offers.certificate(user, certificate, reason);
                self.refused()
            }
        })
    }

    async fn auth_keyboard_interactive<'a>(
        &'a mut self,
        user: &str,
        _: &str,
        response: Option<Response<'a>>,
    ) -> Result<Auth, Self::Error> {
        if self.shared.partners.refuse_unless_serving().is_err() {
            return Ok(self.refused());
        }
        self.offers.named(user);
        // Credentials presented under another name do not count.
        self.half = self.half.take().filter(|half| half.sent_name == user);
        let answer = response.and_then(|mut response| response.next());
        let Some(answer) = answer else {
            return Ok(if self.half.is_some() { Self::ask(CODE, true) } else { Self::ask(PASSWORD, false) });
        };
        let Ok(text) = std::str::from_utf8(&answer) else {
            self.shared.partners.activity.refused_as(Some(user), self.client(), "the password is not UTF-8", None);
            return Ok(self.refused());
        };
        if self.half.is_some() {
            return Ok(self.code(text).await);
        }
        Ok(match self.password(user, text).await {
            Ok(partial) => match self.accept(partial) {
                verdict if self.half.is_none() => verdict,
                _ => Self::ask(CODE, true),
            },
            Err(problem) => self.refuse_password(problem),
        })
    }

    async fn auth_succeeded(&mut self, session: &mut Session) -> Result<(), Self::Error> {
        self.login_slot = None;
        self.logged_in.cancel();
        match &self.refusal {
            Some(problem) if problem.is_of(&codes::PASSWORD_EXPIRED) => {
                session.disconnect(Disconnect::NoMoreAuthMethodsAvailable, problem.detail(), "")
            }
            Some(problem) => session.disconnect(Disconnect::TooManyConnections, problem.detail(), ""),
            None => Ok(()),
        }
    }

    async fn channel_open_session(
        &mut self,
        channel: Channel<Msg>,
        reply: ChannelOpenHandle,
        _: &mut Session,
    ) -> Result<(), Self::Error> {
        if self.channels.len() + self.sessions.len() >= CHANNELS_MAX {
            reply.reject(ChannelOpenFailure::ResourceShortage).await;
            return Ok(());
        }
        self.channels.insert(channel.id(), channel);
        reply.accept().await;
        Ok(())
    }

    async fn channel_close(&mut self, channel: ChannelId, _: &mut Session) -> Result<(), Self::Error> {
        self.channels.remove(&channel);
        Ok(())
    }

    /// Lets the session take a large packet from its channel before the next one is read. The library appends unread packets to each other,
    /// so a fast upload would otherwise be copied into ever larger new buffers, up to the size of the window.
    async fn data(&mut self, _: ChannelId, data: &[u8], _: &mut Session) -> Result<(), Self::Error> {
        if data.len() >= LARGE_PACKET_BYTES {
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    fn adjust_window(&mut self, _: ChannelId, _: u32) -> u32 {
        let narrowed = self.partner.as_ref().filter(|_| self.shared.partners.counters.has_many_uploads());
        narrowed.map_or(window::WIDE_BYTES, |partner| partner.recent_bytes.lock().window_bytes())
    }

    async fn subsystem_request(&mut self, id: ChannelId, name: &str, session: &mut Session) -> Result<(), Self::Error> {
        if name == "sftp"
            && let Some(partner) = &self.partner
            && let Some(channel) = self.channels.remove(&id)
        {
            session.channel_success(id)?;
            let is_openssh = session.remote_sshid().starts_with(b"SSH-2.0-OpenSSH");
            // The task ends with the channel.
            self.sessions.spawn_on(serve(Arc::clone(partner), channel, is_openssh), &self.shared.runtime);
            return Ok(());
        }
        self.end_channel(id, None, session)
    }

    async fn exec_request(&mut self, id: ChannelId, command: &[u8], session: &mut Session) -> Result<(), Self::Error> {
        // Commons VFS compares these ids with a file's owner. Its older releases rename nothing without them.
        let output = matches!(command, b"id -u" | b"id -G").then(|| format!("{OWNER_ID}\n"));
        self.end_channel(id, output, session)
    }

    async fn shell_request(&mut self, id: ChannelId, session: &mut Session) -> Result<(), Self::Error> {
        self.end_channel(id, None, session)
    }

    async fn env_request(&mut self, id: ChannelId, _: &str, _: &str, session: &mut Session) -> Result<(), Self::Error> {
        session.channel_failure(id)
    }

    async fn pty_request(
        &mut self,
        id: ChannelId,
        _: &str,
        _: u32,
        _: u32,
        _: u32,
        _: u32,
        _: &[(Pty, u32)],
        session: &mut Session,
    ) -> Result<(), Self::Error> {
        session.channel_failure(id)
    }

    async fn x11_request(
        &mut self,
        id: ChannelId,
        _: bool,
        _: &str,
        _: &str,
        _: u32,
        session: &mut Session,
    ) -> Result<(), Self::Error> {
        session.channel_failure(id)
    }

    async fn signal(&mut self, _: ChannelId, _: Sig, _: &mut Session) -> Result<(), Self::Error> {
        Ok(())
    }
}

impl Connection {
    /// Answers a request for a program with its output, or refuses it. The channel ends in both cases, because a client that has asked for
    /// no reply reads until then. A channel that already serves SFTP stays open.
    fn end_channel(
        &mut self,
        id: ChannelId,
        output: Option<String>,
        session: &mut Session,
    ) -> Result<(), russh::Error> {
        if self.channels.remove(&id).is_none() {
            return session.channel_failure(id);
        }
        let exit_status = u32::from(output.is_none());
        match output {
            Some(output) => {
                session.channel_success(id)?;
                session.data(id, output)?;
            }
            None => session.channel_failure(id)?,
        }
        session.exit_status_request(id, exit_status)?;
        session.eof(id)?;
        session.close(id)
    }

    /// A client first offers only a certificate's key, so the certificate's validity is unknown until it is presented.
    fn has_authorities(&self) -> bool {
        let partners = &self.shared.partners;
        !partners.parameters(&partners.state()).sftp_certificate_authorities().is_empty()
    }
}
