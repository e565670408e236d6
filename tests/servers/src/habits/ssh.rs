//! An SSH connection with password login and the `sftp` subsystem.

use std::sync::Arc;
use std::time::Duration;

use russh::keys::ssh_key::private::Ed25519Keypair;
use russh::keys::{HashAlg, PrivateKey};
use russh::server::{Auth, ChannelOpenHandle, Config, Handler, Msg, Session, start_stream};
use russh::{Channel, ChannelId, MethodKind, MethodSet};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use super::{HabitServer, SharedState, sftp};

fn host_key() -> PrivateKey {
    Ed25519Keypair::from_seed(&[46; 32]).into()
}

pub(super) fn fingerprint() -> String {
    host_key().public_key().fingerprint(HashAlg::Sha256).to_string()
}

fn methods() -> MethodSet {
    MethodSet::from([MethodKind::Password].as_slice())
}

pub(super) async fn serve(stream: TcpStream, state: SharedState) {
    let mut config = Config::default();
    config.keys = vec![host_key()];
    config.methods = methods();
    config.auth_rejection_time = Duration::ZERO;
    let cut = Arc::new(Notify::new());
    let connection = PartnerConnection { state, channel: None, subsystems: JoinSet::new(), cut: Arc::clone(&cut) };
    let Ok((_handle, session)) = start_stream(Arc::new(config), stream, connection).await else { return };
    tokio::select! {
        _ = session => {}
        () = cut.notified() => {}
    }
}

struct PartnerConnection {
    state: SharedState,
    channel: Option<Channel<Msg>>,
    subsystems: JoinSet<()>,
    /// Closes the socket without an SSH disconnect message.
    cut: Arc<Notify>,
}

impl Handler for PartnerConnection {
    type Error = russh::Error;

    async fn auth_password(&mut self, user: &str, password: &str) -> Result<Auth, Self::Error> {
        if self.state.lock().log_in((user, password) == (HabitServer::USER, HabitServer::PASSWORD)) {
            return Ok(Auth::Accept);
        }
        Ok(Auth::Reject { proceed_with_methods: Some(methods()), partial_success: false })
    }

    async fn channel_open_session(
        &mut self,
        channel: Channel<Msg>,
        reply: ChannelOpenHandle,
        _: &mut Session,
    ) -> Result<(), Self::Error> {
        self.channel = Some(channel);
        reply.accept().await;
        Ok(())
    }

    async fn subsystem_request(&mut self, id: ChannelId, name: &str, session: &mut Session) -> Result<(), Self::Error> {
        let Some(channel) = self.channel.take().filter(|_| name == "sftp") else { return session.channel_failure(id) };
        let state = Arc::clone(&self.state);
        let cut = Arc::clone(&self.cut);
        self.subsystems.spawn(async move {
            sftp::serve(channel.into_stream(), state).await;
            cut.notify_one();
        });
        session.channel_success(id)
    }
}
