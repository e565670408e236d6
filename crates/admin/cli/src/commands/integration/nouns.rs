//! The verbs that `integration` shares with `site`, `pgp`, `as2` and `edge`. Each of these nouns acts only on its own kinds.

use anyhow::{Result, bail, ensure};
use clap::Args;
use flotilla_api::{IntegrationCheck, IntegrationView, SiteHabits, SitePauseRequest, SiteProbe};
use flotilla_client::{Client, ClientError};
use flotilla_model::Integration;

use crate::cli::ConnectionArguments;
use crate::commands::{added, call, edge};
use crate::connection::connect;
use crate::output::{Format, answer, table};

#[derive(Debug, Args)]
pub(crate) struct IntegrationTarget {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    /// The name in this cluster.
    pub(crate) name: String,
}

#[derive(Debug, Args)]
pub(crate) struct IntegrationTestArguments {
    #[command(flatten)]
    target: IntegrationTarget,
    /// For a site: upload a small file to probe the server's behaviour, and print suitable settings. The partner may see and collect
    /// the file.
    #[arg(long)]
    probe: bool,
    /// Folder at the site for the probe file. Default: the site's base folder.
    #[arg(long, requires = "probe")]
    folder: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct SitePauseArguments {
    #[command(flatten)]
    target: IntegrationTarget,
    /// Why, in one line. Shown with each waiting file, and in the audit log.
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

/// The first word of a command that acts on integrations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IntegrationNoun {
    /// All kinds.
    Integration,
    Site,
    Pgp,
    As2,
    Edge,
}

impl IntegrationNoun {
    fn of_kind(kind: &str) -> Self {
        match kind {
            Integration::SITE => Self::Site,
            Integration::PGP_KEY => Self::Pgp,
            Integration::AS2_PARTNER | Integration::AS2_IDENTITY => Self::As2,
            Integration::EDGE => Self::Edge,
            _ => Self::Integration,
        }
    }

    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Integration => "integration",
            Self::Site => "site",
            Self::Pgp => "pgp",
            Self::As2 => "as2",
            Self::Edge => "edge",
        }
    }

    /// The name for one of the noun's integrations in a sentence.
    pub(crate) fn thing(self) -> &'static str {
        match self {
            Self::Integration | Self::Site => self.word(),
            Self::Pgp => "OpenPGP key",
            Self::As2 => "AS2 partner or identity",
            Self::Edge => "Edge",
        }
    }

    /// The command that changes one of the noun's integrations.
    pub(crate) fn change_command(self) -> String {
        let verb = match self {
            Self::Integration => "change",
            Self::Pgp => "import",
            Self::Site | Self::As2 | Self::Edge => "set",
        };
        format!("{} {verb}", self.word())
    }

    fn covers(self, row: &IntegrationView) -> bool {
        self == Self::Integration || self == Self::of_kind(&row.kind)
    }

    pub(crate) async fn rows(self, connection: &ConnectionArguments) -> Result<Vec<IntegrationView>> {
        let mut rows = call(connect(connection)?.integrations().await)?;
        rows.retain(|row| self.covers(row));
        Ok(rows)
    }

    /// Fails if the integration is of another kind.
    pub(crate) async fn find(self, client: &Client, name: &str) -> Result<IntegrationView> {
        let mut found = client.integration(name).await;
        if let Err(ClientError::Refused { problem, .. }) = &mut found {
            problem.detail = problem.detail.replace("is no integration", &format!("is no {}", self.thing()));
        }
        let row = call(found)?;
        ensure!(
            self.covers(&row),
            "{name} is {}, not {}: see 'flotilla {} show {name}'",
            with_article(&row.kind),
            with_article(self.thing()),
            Self::of_kind(&row.kind).word()
        );
        Ok(row)
    }

    pub(crate) async fn show(self, target: &IntegrationTarget, format: Format) -> Result<()> {
        answer(format, &self.find(&connect(&target.connection)?, &target.name).await?, one)
    }

    /// Connects to the cluster, and checks the kind of the integration.
    async fn client_for(self, target: &IntegrationTarget) -> Result<Client> {
        let client = connect(&target.connection)?;
        if self != Self::Integration {
            self.find(&client, &target.name).await?;
        }
        Ok(client)
    }

    pub(crate) async fn test(self, target: &IntegrationTarget, format: Format) -> Result<()> {
        let name = &target.name;
        let rows = call(self.client_for(target).await?.test_integration(name).await)?;
        answer(format, &rows, |rows| checks(rows))?;
        let failed: Vec<_> = rows.iter().filter(|row| !row.succeeded).collect();
        let Some(IntegrationCheck { node, detail, .. }) = failed.first() else { return Ok(()) };
        bail!("{} of {} logins failed at {name}, the first from node {node}: {detail}", failed.len(), rows.len())
    }

    pub(crate) async fn test_or_probe(self, arguments: IntegrationTestArguments, format: Format) -> Result<()> {
        let IntegrationTestArguments { target, probe, folder } = arguments;
        if !probe {
            return self.test(&target, format).await;
        }
        let probe = SiteProbe { folder: folder.unwrap_or_default() };
        let found = call(self.client_for(&target).await?.probe_site(&target.name, &probe).await)?;
        answer(format, &found, |found| habits(&self.change_command(), &target.name, found))
    }

    pub(crate) async fn pause(self, arguments: SitePauseArguments, format: Format) -> Result<()> {
        let SitePauseArguments { target, reason } = arguments;
        let client = self.client_for(&target).await?;
        let name = &target.name;
        let done = call(client.pause_site(name, &SitePauseRequest { reason }).await)?;
        answer(format, &done, |_| {
            format!("{name} is paused: its files wait until 'flotilla {} resume {name}'", self.word())
        })
    }

    pub(crate) async fn resume(self, target: &IntegrationTarget, format: Format) -> Result<()> {
        let client = connect(&target.connection)?;
        let name = &target.name;
        let former = self.find(&client, name).await?;
        let done = call(client.resume_site(name).await)?;
        let change = if former.is_paused() { "is resumed" } else { "was not paused" };
        let now = self.find(&client, name).await?.availability;
        let rest = now.map(|availability| format!("; {}", availability.summary)).unwrap_or_default();
        answer(format, &done, |_| format!("{name} {change}{rest}"))
    }

    pub(crate) async fn remove(self, target: &IntegrationTarget, format: Format) -> Result<()> {
        let client = connect(&target.connection)?;
        let name = &target.name;
        let done = if self == Self::Integration {
            client.delete_integration(name).await
        } else {
            // The version ensures that the name still belongs to the integration whose kind was checked.
            client.delete_integration_version(name, self.find(&client, name).await?.version).await
        };
        let done = call(done)?;
        added::remark_on_kept(&done);
        answer(format, &done, |_| format!("{} {name} removed", self.thing()))
    }
}

fn with_article(noun: &str) -> String {
    let article = if noun.starts_with(|letter| "aeiouAEIOU".contains(letter)) { "an" } else { "a" };
    format!("{article} {noun}")
}

fn habits(command: &str, name: &str, found: &SiteHabits) -> String {
    let advice = match found.settings.join(" ") {
        settings if settings.is_empty() => "the current settings are suitable".to_owned(),
        settings => format!("suggested settings:\n    flotilla {command} {name} {settings}"),
    };
    format!("{}\n\n{advice}", found.observations.join("\n"))
}

fn checks(rows: &[IntegrationCheck]) -> String {
    let line = |row: &IntegrationCheck| {
        let result = if row.succeeded { "ok" } else { "failed" };
        let took = format!("{} ms", row.took_ms);
        [row.node.to_string(), row.server.clone(), result.to_owned(), took, row.detail.clone()]
    };
    table(["node", "server", "result", "took", "detail"], rows.iter().map(line))
}

fn one(row: &IntegrationView) -> String {
    let mut lines = vec![("name", row.name.clone()), ("kind", row.kind.clone()), ("servers", row.urls.join(" "))];
    if let Some(directory) = &row.directory {
        lines.push(("bind DN", directory.bind_dn.clone()));
        lines.push(("base DN", directory.base_dn.clone()));
        lines.extend(directory.partners.iter().map(|mapping| ("partners", mapping.to_string())));
        lines.extend(directory.roles.iter().map(|mapping| ("role", mapping.to_string())));
    }
    if let Some(service) = &row.service {
        lines.extend(service.pairs().into_iter().map(|(name, value)| ("setting", format!("{name}={value}"))));
        lines.push(("secret", if row.has_secret { "stored" } else { "none" }.to_owned()));
        if row.secret_parts.iter().any(|part| part != "password") {
            lines.push(("parts", row.secret_parts.join(", ")));
        }
        lines.extend(row.client_certificate.iter().map(|certificate| ("client", certificate.clone())));
    }
    if let Some(sign_on) = &row.sign_on {
        lines.push(("client", sign_on.client_id.clone()));
        lines.push(("protocol", if sign_on.saml { "SAML 2.0" } else { "OpenID Connect" }.to_owned()));
        lines.extend(sign_on.id_claim.iter().map(|claim| ("id claim", claim.clone())));
        let has_scim = row.secret_parts.iter().any(|part| part == "scim_token");
        lines.push((
            "SCIM",
            if has_scim { format!("/scim/v2/{} on the partner port", row.name) } else { "off".to_owned() },
        ));
        lines.extend(sign_on.partners.iter().map(|mapping| ("partners", mapping.to_string())));
        lines.extend(sign_on.roles.iter().map(|mapping| ("role", mapping.to_string())));
    }
    if let Some(edge) = &row.edge {
        lines.extend(edge::describe(edge));
    }
    lines.extend(row.warnings.iter().map(|warning| ("warning", warning.clone())));
    lines.push(("state", row.state().to_owned()));
    let width = lines.iter().map(|(name, _)| name.len()).fold(9, usize::max);
    lines.iter().map(|(name, text)| format!("{name:<width$} {text}")).collect::<Vec<_>>().join("\n")
}
