//! A connection to PostgreSQL, with a deadline for each statement.

use std::time::Duration;

use percent_encoding::percent_decode_str;
use tokio::task::JoinSet;
use tokio_postgres::config::{SslMode, TargetSessionAttrs};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Config, Row};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::settings::ReaderAddress;
use crate::tracker::ReaderAccess;
use crate::{Cause, within};

pub(crate) struct DatabaseSession {
    client: Client,
    /// The task that owns the socket. Dropping the set ends it, even if the server is silent.
    connection: JoinSet<Result<(), tokio_postgres::Error>>,
    timeout: Duration,
}

impl DatabaseSession {
    pub(super) async fn connect(access: &ReaderAccess, address: &ReaderAddress) -> Result<Self, Cause> {
        let url = &address.url;
        let mut config = Config::new();
        config
            .host(address.host())
            .port(url.port().unwrap_or(5432))
            .user(percent_decode_str(url.username()).decode_utf8()?)
            .dbname(percent_decode_str(url.path().trim_start_matches('/')).decode_utf8()?)
            .application_name("flotilla")
            .target_session_attrs(TargetSessionAttrs::ReadWrite)
            .ssl_mode(if url.query() == Some("sslmode=disable") { SslMode::Disable } else { SslMode::Require });
        if !access.secret.is_empty() {
            config.password(access.secret.as_bytes());
        }
        let connecting = Box::pin(config.connect(MakeRustlsConnect::new(access.tls.clone())));
        let (client, socket) = within(access.timeout, connecting).await?;
        let mut connection = JoinSet::new();
        connection.spawn(socket);
        Ok(Self { client, connection, timeout: access.timeout })
    }

    pub(super) fn is_open(&self) -> bool {
        !self.client.is_closed()
    }

    /// Logs out, so that the server does not log a broken connection.
    pub(super) async fn close(mut self) {
        drop(self.client);
        let _ = tokio::time::timeout(self.timeout, self.connection.join_next()).await;
    }

    /// Also sets server-side timeouts, because a node that disappears must not keep the position locked.
    pub(super) async fn begin(&self) -> Result<(), Cause> {
        let timeout_ms = self.timeout.as_millis();
        self.run(&format!(
            "begin isolation level read committed; set constraints all immediate;
             set local statement_timeout = {timeout_ms}; set local idle_in_transaction_session_timeout = {timeout_ms}"
        ))
        .await
    }

    pub(super) async fn run(&self, statements: &str) -> Result<(), Cause> {
        within(self.timeout, self.client.batch_execute(statements)).await
    }

    /// Takes one round trip, and leaves no prepared statement in the session.
    pub(super) async fn query(&self, statement: &str, texts: &[&str]) -> Result<Vec<Row>, Cause> {
        let parameters: Vec<_> = texts.iter().map(|text| (text as &(dyn ToSql + Sync), Type::TEXT)).collect();
        within(self.timeout, self.client.query_typed(statement, &parameters)).await
    }
}
