//! `flotilla profile`

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use flotilla_client::Client;
use flotilla_pki::{certificates_to_pem, read_certificates};
use serde::Serialize;
use serde_json::json;
use zeroize::Zeroizing;

use super::call;
use crate::cli::{ConnectionArguments, exit_codes};
use crate::connection::{ConnectionMethod, access_of, check_nodes, way};
use crate::exit::{CHECK_FAILED, USAGE, coded};
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash};
use crate::profiles::{Profile, Profiles, beside, check_secret_file, required_file, write_private};
use crate::standard_input::read_line;

#[derive(Debug, Subcommand)]
pub(crate) enum ProfileCommand {
    /// Save the connection settings for a cluster.
    Add {
        /// Name of the profile.
        #[arg(value_parser = crate::profiles::parse_name)]
        name: String,
        #[command(flatten)]
        profile: ProfileArguments,
        /// Replace an existing profile with this name.
        #[arg(long)]
        replace: bool,
        /// Make this the default profile.
        #[arg(long = "use")]
        make_default: bool,
    },
    /// Show all profiles.
    List {
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one profile and check its files.
    #[command(after_help = exit_codes::PROFILE_SHOW)]
    Show {
        /// Name of the profile. [default: the one that commands would use here]
        name: Option<String>,
    },
    /// Delete a profile and the files that `add` created for it.
    Remove { name: String },
    /// Set the default profile.
    Use {
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Clear the default profile.
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ProfileArguments {
    /// Admin URL of a node, such as https://ft1.example.org:8444; may be repeated. If one does not respond, the next is tried.
    #[arg(long = "url", required = true, value_name = "URL")]
    pub(crate) urls: Vec<String>,
    /// PEM file with the CAs of these nodes, as written by `flotilla ca export --all`.
    #[arg(long)]
    pub(crate) ca: PathBuf,
    #[command(flatten)]
    pub(crate) login: LoginArguments,
    /// Fetch the URLs and CAs of all nodes from the cluster, and save them too.
    #[arg(long)]
    pub(crate) all_nodes: bool,
}

/// How to log in. Secrets are always in files, never on the command line.
#[derive(Debug, Args)]
pub(crate) struct LoginArguments {
    /// File with an API token, readable only by its owner (mode 0600).
    #[arg(long, required_unless_present_any = ["token_stdin", "user", "client_cert"], conflicts_with_all = ["token_stdin", "user"])]
    pub(crate) token_file: Option<PathBuf>,
    /// Read an API token from the first line of standard input, and store it in a file next to the profiles.
    #[arg(long, conflicts_with = "user")]
    pub(crate) token_stdin: bool,
    /// PEM file with an administrator's certificate: see `flotilla admin certificate`.
    #[arg(long, requires = "client_key", conflicts_with_all = ["token_file", "token_stdin", "user"])]
    pub(crate) client_cert: Option<PathBuf>,
    /// PEM file with the certificate's unencrypted private key, readable only by its owner (mode 0600).
    #[arg(long, requires = "client_cert")]
    pub(crate) client_key: Option<PathBuf>,
    /// Administrator name. The password is read from --password-file, or prompted for each time.
    #[arg(long)]
    pub(crate) user: Option<String>,
    /// File with the administrator's password, readable only by its owner (mode 0600).
    #[arg(long, requires = "user")]
    pub(crate) password_file: Option<PathBuf>,
}

/// Extensions of the files that `add` creates for a profile.
const TOKEN: &str = ".token";
const AUTHORITIES: &str = "-ca.pem";

/// A profile for display. Its secrets stay in their files.
#[derive(Serialize)]
struct View {
    name: String,
    is_default: bool,
    #[serde(flatten)]
    profile: Profile,
}

pub(super) async fn run(command: ProfileCommand, format: Format) -> Result<()> {
    let file = required_file()?;
    let all = Profiles::load(&file)?;
    match command {
        ProfileCommand::Add { name, profile, replace, make_default } => {
            let taken = all.profiles.contains_key(&name) && !replace;
            ensure!(!taken, "profile {name:?} already exists: use --replace, or choose another name");
            let made = make(&file, &name, profile).await?;
            let mut all = all;
            all.profiles.insert(name.clone(), made);
            if make_default {
                all.default = Some(name.clone());
            }
            all.save(&file)?;
            answer(format, &view(&all, &name)?, |view| format!("profile {name} created\n{}", one(view)))
        }
        ProfileCommand::List { list } => {
            let views = all.profiles.keys().map(|name| view(&all, name)).collect::<Result<Vec<_>>>()?;
            list.print(format, views, table_of)
        }
        ProfileCommand::Show { name } => {
            let (name, why) = match name {
                Some(name) => (name, None),
                None => in_force()?,
            };
            all.get(&name, &file)?;
            let view = view(&all, &name)?;
            answer(format, &view, |view| {
                let chosen = why.map_or_else(String::new, |by| format!("\nchosen by  {by}"));
                format!("{}{chosen}", one(view))
            })?;
            check(&view.profile).with_context(|| format!("profile {name}"))
        }
        ProfileCommand::Remove { name } => {
            all.get(&name, &file)?;
            let mut all = all;
            let removed = all.profiles.remove(&name);
            all.default = all.default.filter(|default| *default != name);
            all.save(&file)?;
            let removed = removed.map(|profile| own_files(&file, &name, &profile)).unwrap_or_default();
            for own in removed {
                std::fs::remove_file(&own).with_context(|| format!("cannot remove {}", own.display()))?;
            }
            answer(format, &json!({ "removed": name }), |_| format!("profile {name} removed"))
        }
        ProfileCommand::Use { name, none: _ } => {
            if let Some(name) = &name {
                all.get(name, &file)?;
            }
            let mut all = all;
            all.default = name;
            all.save(&file)?;
            answer(format, &json!({ "default": all.default }), |_| match &all.default {
                Some(name) => format!("profile {name} is now the default"),
                None => "there is no default profile".to_owned(),
            })
        }
    }
}

/// The profile that a command without options would use here, and the source that selected it.
fn in_force() -> Result<(String, Option<&'static str>)> {
    match way(&ConnectionArguments::default())? {
        ConnectionMethod::Profile { name, by } => Ok((name, Some(by))),
        ConnectionMethod::NodeFile(file) => {
            Err(coded(CHECK_FAILED, format!("commands use the node file {} here, not a profile", file.display())))
        }
        ConnectionMethod::Urls => Err(coded(USAGE, "no profile was specified")),
    }
}

/// Creates the profile and the files that it needs.
async fn make(file: &Path, name: &str, arguments: ProfileArguments) -> Result<Profile> {
    let ProfileArguments { urls, ca, login, all_nodes } = arguments;
    let ca_file = absolute(&ca)?;
    check_nodes(&urls, &ca_file)?;
    let token = if login.token_stdin { Some(Zeroizing::new(read_line("the API token")?)) } else { None };
    let token_file = login.token_file.as_deref().map(absolute).transpose()?;
    let password_file = login.password_file.as_deref().map(absolute).transpose()?;
    let certificate_file = login.client_cert.as_deref().map(absolute).transpose()?;
    let key_file = login.client_key.as_deref().map(absolute).transpose()?;
    let user = login.user;
    let mut profile = Profile { urls, ca_file, token_file, user, password_file, certificate_file, key_file };
    check(&profile)?;
    if all_nodes {
        let access = access_of(name, &profile)?;
        let access = if let Some(token) = &token { access.with_token(token.clone()) } else { access };
        ask_for_all(&access.client()?, beside(file, name, AUTHORITIES), &mut profile).await?;
    }
    // Write the token only after all checks, because it may replace one that is in use.
    if let Some(token) = token {
        let kept = beside(file, name, TOKEN);
        write_private(&kept, Zeroizing::new(format!("{}\n", *token)).as_bytes())?;
        profile.token_file = Some(kept);
    }
    Ok(profile)
}

/// Makes a path absolute, so that the profile works from any folder.
fn absolute(path: &Path) -> Result<PathBuf> {
    std::path::absolute(path).with_context(|| format!("no path: {}", path.display()))
}

/// Checks that the profile's files exist and that its secrets are private.
fn check(profile: &Profile) -> Result<()> {
    check_nodes(&profile.urls, &profile.ca_file)?;
    [&profile.token_file, &profile.password_file, &profile.key_file]
        .into_iter()
        .flatten()
        .try_for_each(|file| check_secret_file(file))
}

/// Fetches the URLs and CAs of all nodes. Each node's certificate comes from its own CA, so failing over to a node requires that CA.
/// `bundle_file` holds all of them.
async fn ask_for_all(client: &Client, bundle_file: PathBuf, profile: &mut Profile) -> Result<()> {
    let cluster = call(client.cluster().await)?;
    for node in cluster.nodes {
        if !profile.urls.iter().any(|url| url.trim_end_matches('/') == node.admin_url) {
            profile.urls.push(node.admin_url);
        }
    }
    let name = profile.ca_file.display();
    let given = std::fs::read(&profile.ca_file).with_context(|| format!("cannot read {name}"))?;
    let given = read_certificates(&given).with_context(|| name.to_string())?;
    let mut bundle = certificates_to_pem(&given);
    for authority in call(client.authorities().await)? {
        if !bundle.contains(authority.certificate_pem.trim()) {
            bundle.push_str(authority.certificate_pem.trim());
            bundle.push('\n');
        }
    }
    profile.ca_file = bundle_file;
    write_private(&profile.ca_file, bundle.as_bytes())
}

/// The files that `add` created for the profile.
fn own_files(file: &Path, name: &str, profile: &Profile) -> Vec<PathBuf> {
    let used = [Some(&profile.ca_file), profile.token_file.as_ref()];
    let own = [beside(file, name, TOKEN), beside(file, name, AUTHORITIES)];
    let is_own = |path: &&PathBuf| own.contains(path) && path.exists();
    used.into_iter().flatten().filter(is_own).cloned().collect()
}

fn view(all: &Profiles, name: &str) -> Result<View> {
    let profile = all.profiles.get(name).context("the profile no longer exists")?.clone();
    Ok(View { name: name.to_owned(), is_default: all.default.as_deref() == Some(name), profile })
}

fn login(profile: &Profile) -> String {
    if let Some(file) = &profile.certificate_file {
        return format!("certificate in {}", file.display());
    }
    match (&profile.token_file, &profile.user, &profile.password_file) {
        (Some(file), ..) => format!("API token in {}", file.display()),
        (None, user, Some(file)) => format!("{}, password in {}", or_dash(user.as_ref()), file.display()),
        (None, user, None) => format!("{}, prompts for the password", or_dash(user.as_ref())),
    }
}

fn table_of(views: &[View]) -> Table {
    let line = |view: &View| {
        let mark = if view.is_default { "in use" } else { "" }.to_owned();
        [view.name.clone(), mark, view.profile.urls.join(" "), login(&view.profile)]
    };
    Table::new(["profile", "", "nodes", "login"], views.iter().map(line))
        .or_if_empty("there are no profiles: see 'flotilla profile add --help'")
}

fn one(view: &View) -> String {
    let urls = view.profile.urls.join("\n           ");
    let mark = if view.is_default { "   (default)" } else { "" };
    format!(
        "profile    {}{mark}\nnodes      {urls}\nCAs        {}\nlogin      {}",
        view.name,
        view.profile.ca_file.display(),
        login(&view.profile)
    )
}
