//! A node's typed configuration. It is validated in full before any file or port is opened.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use ipnet::IpNet;
use jiff::civil::Date;

use crate::host::{HostPort, bracketed, check_host, check_https_url};
use crate::layers::{self, Layers};
use crate::node_keys::{self, *};
use crate::peers::{PeerSettings, parse_peers};
use crate::problem::{ConfigError, Mismatch, Problem};
use crate::root_key::RootKeySource;
use crate::telemetry_settings::{
    LogFormat, parse_format, parse_level, parse_otlp_endpoint, parse_ratio, parse_service_name,
};
use crate::text;

/// Far larger than any real node file.
const FILE_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug, Clone, PartialEq)]
pub struct NodeConfig {
    pub node: NodeSection,
    pub cluster: ClusterSection,
    pub admin: AdminSection,
    pub gateway: GatewaySection,
    pub sftp: SftpSection,
    pub ftps: FtpsSection,
    pub log: LogSection,
    pub telemetry: TelemetrySection,
    pub limits: LimitsSection,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeSection {
    pub name: String,
    /// Absolute if the node file's path is absolute.
    pub data_dir: PathBuf,
    /// The folder with the programs for command steps. Absolute if the node file's path is absolute.
    pub commands_dir: Option<PathBuf>,
    /// The folder that contains all `file://` sites.
    pub sites_dir: Option<PathBuf>,
    /// `None` if the cluster secret lies unprotected in the data folder.
    pub root_key: Option<RootKeySource>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSection {
    pub listen: SocketAddr,
    pub advertise: HostPort,
    /// `None` if nodes join only with a token or by hand.
    pub peers: Option<PeerSettings>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdminSection {
    pub listen: SocketAddr,
    /// `https://host:port`, no trailing slash.
    pub url: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewaySection {
    pub listen: SocketAddr,
    /// `https://host:port`, no trailing slash.
    pub url: String,
    /// The plain HTTP listener for the HTTP-01 challenges of public CAs.
    pub acme_listen: Option<SocketAddr>,
    /// Load balancers whose connections begin with the PROXY protocol.
    pub proxy_protocol: Vec<IpNet>,
    /// Proxies whose `X-Forwarded-For` header is trusted.
    pub forwarded_for: Vec<IpNet>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SftpSection {
    /// `None` if SFTP is off.
    pub listen: Option<SocketAddr>,
    /// Whether the node file sets this port or the legacy port. If it sets neither and the default port is in use, the node runs without
    /// SFTP.
    pub is_named: bool,
    /// Load balancers whose connections begin with the PROXY protocol.
    pub proxy_protocol: Vec<IpNet>,
    /// The port for clients with weak algorithms, and the last day on which it is open.
    pub legacy: Option<(SocketAddr, Date)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FtpsSection {
    /// The listener for explicit TLS, where connections start in plain text. `None` if FTPS is off.
    pub listen: Option<SocketAddr>,
    /// The listener for implicit TLS.
    pub implicit_listen: Option<SocketAddr>,
    /// The ports for data connections; `None` allows any port.
    pub passive_ports: Option<RangeInclusive<u16>>,
    /// The address that is advertised to clients for data connections.
    pub public_address: Option<Ipv4Addr>,
    /// Load balancers whose connections begin with the PROXY protocol.
    pub proxy_protocol: Vec<IpNet>,
}

/// The default SFTP port.
pub const SFTP_PORT: u16 = 8022;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogSection {
    pub format: LogFormat,
    /// A global level or per-module levels, in the filter syntax of `tracing`.
    pub level: String,
}

#[derive(Debug, Clone, PartialEq)]
pub struct TelemetrySection {
    /// The base URL of an OTLP receiver, without a trailing slash. If it is not set, tracing is off.
    pub otlp_endpoint: Option<String>,
    /// From 0 to 1.
    pub sample_ratio: f64,
    pub service_name: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LimitsSection {
    pub gateway_connections_max: usize,
    pub admin_connections_max: usize,
    pub cluster_connections_max: usize,
    pub password_checks_max: usize,
}

impl NodeConfig {
    /// Reads the file at `path` and applies the process's environment variables.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::load_with(path, environment())
    }

    /// The environment variables that begin with `FLOTILLA_` but that a node does not recognise.
    pub fn unknown_variables() -> Vec<String> {
        layers::unknown_variables(environment().map(|(name, _)| name))
    }

    /// Reads the file at `path` and applies the given environment variables.
    pub fn load_with(
        path: &Path,
        environment: impl IntoIterator<Item = (String, String)>,
    ) -> Result<Self, ConfigError> {
        let text = read_file(path).map_err(|problem| ConfigError { problems: vec![problem] })?;
        let folder = path.parent().unwrap_or(Path::new(""));
        Self::parse(&text, &path.display().to_string(), folder, environment)
    }

    /// `file_name` is only used in error messages. A relative `node.data_dir` is resolved against `folder`.
    pub fn parse(
        text: &str,
        file_name: &str,
        folder: &Path,
        environment: impl IntoIterator<Item = (String, String)>,
    ) -> Result<Self, ConfigError> {
        let mut reader = ValueParser(layers::merge(text, file_name, environment));
        // If the file could not be read at all, reporting its missing keys would only obscure the real problem.
        let unreadable = reader.0.texts.is_empty();
        if unreadable {
            return Err(ConfigError { problems: reader.0.problems });
        }
        let built = reader.build(folder);
        match built {
            Some(config) if reader.0.problems.is_empty() => Ok(config),
            _ => Err(ConfigError { problems: reader.into_sorted_problems() }),
        }
    }
}

/// A variable that is not UTF-8 cannot be one of ours.
fn environment() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

/// If the file exists but is unusable, the error suggests fixing it rather than creating a new one.
fn read_file(path: &Path) -> Result<String, Problem> {
    let name = || path.display().to_string();
    let unreadable = |error: std::io::Error| {
        Problem::new(
            name(),
            format!("the file cannot be read: {error}"),
            "pass the correct file with --config, or create one with flotilla init or flotilla join",
        )
    };
    let metadata = std::fs::metadata(path).map_err(unreadable)?;
    if metadata.len() > FILE_BYTES_MAX {
        let message = format!("the file is larger than {FILE_BYTES_MAX} bytes");
        return Err(Problem::new(name(), message, "pass the correct file with --config"));
    }
    let bytes = std::fs::read(path).map_err(unreadable)?;
    text::decode(&bytes).map_err(|error| Problem::new(name(), error.to_string(), "a node file must be UTF-8 text"))
}

/// Parses strings into typed values. It continues after a problem, so that all problems are reported.
struct ValueParser(Layers);

impl ValueParser {
    fn build(&mut self, folder: &Path) -> Option<NodeConfig> {
        let name = self.read(NODE_NAME, |text| check_host(text).map(|()| text.to_owned()));
        let data_dir = self.read(NODE_DATA_DIR, parse_path);
        let commands_dir = self.read(NODE_COMMANDS_DIR, parse_path);
        let sites_dir = self.read(NODE_SITES_DIR, parse_path);
        let root_key = self.root_key(folder);
        let cluster_listen = self.read(CLUSTER_LISTEN, parse_socket);
        let admin_listen = self.read(ADMIN_LISTEN, parse_socket);
        let gateway_listen = self.read(GATEWAY_LISTEN, parse_socket);
        let advertise = self.read_or(CLUSTER_ADVERTISE, HostPort::from_str, || {
            Some(HostPort { host: name.clone()?, port: cluster_listen?.port() })
        });
        let peers = self.peers(admin_listen, folder);
        let admin_url = self.read_or(ADMIN_URL, check_https_url, || url(name.as_deref()?, admin_listen?));
        let gateway_url = self.read_or(GATEWAY_URL, check_https_url, || url(name.as_deref()?, gateway_listen?));
        let acme_listen = self.read(GATEWAY_ACME_LISTEN, parse_socket);
        let proxy_protocol = self.read(GATEWAY_PROXY_PROTOCOL, parse_networks).unwrap_or_default();
        let forwarded_for = self.read(GATEWAY_FORWARDED_FOR, parse_networks).unwrap_or_default();
        let sftp = self.sftp(gateway_listen);
        let ftps = self.ftps();
        let format = self.read(LOG_FORMAT, parse_format);
        let level = self.read(LOG_LEVEL, parse_level);
        let otlp_endpoint = self.read(TELEMETRY_OTLP_ENDPOINT, parse_otlp_endpoint);
        let sample_ratio = self.read(TELEMETRY_SAMPLE_RATIO, parse_ratio);
        let service_name = self.read(TELEMETRY_SERVICE_NAME, parse_service_name);
        let gateway_connections_max = self.read(LIMITS_GATEWAY_CONNECTIONS, |text| parse_count(text, 1, 1_000_000));
        let admin_connections_max = self.read(LIMITS_ADMIN_CONNECTIONS, |text| parse_count(text, 8, 100_000));
        let cluster_connections_max = self.read(LIMITS_CLUSTER_CONNECTIONS, |text| parse_count(text, 16, 100_000));
        let password_checks_max = self.read(LIMITS_PASSWORD_CHECKS, |text| parse_count(text, 1, 100_000));
        self.check_ports(&[
            (CLUSTER_LISTEN, cluster_listen),
            (ADMIN_LISTEN, admin_listen),
            (GATEWAY_LISTEN, gateway_listen),
            (GATEWAY_ACME_LISTEN, acme_listen),
            (SFTP_LISTEN, sftp.listen.filter(|_| sftp.is_named)),
            (SFTP_LEGACY_LISTEN, sftp.legacy.map(|(listen, _)| listen)),
            (FTPS_LISTEN, ftps.listen),
            (FTPS_IMPLICIT_LISTEN, ftps.implicit_listen),
        ]);
        Some(NodeConfig {
            node: NodeSection {
                name: name?,
                data_dir: folder.join(data_dir?),
                commands_dir: commands_dir.map(|path| folder.join(path)),
                sites_dir: sites_dir.map(|path| folder.join(path)),
                root_key,
            },
            cluster: ClusterSection { listen: cluster_listen?, advertise: advertise?, peers },
            admin: AdminSection { listen: admin_listen?, url: admin_url? },
            gateway: GatewaySection {
                listen: gateway_listen?,
                url: gateway_url?,
                acme_listen,
                proxy_protocol,
                forwarded_for,
            },
            sftp,
            ftps,
            log: LogSection { format: format?, level: level? },
            telemetry: TelemetrySection { otlp_endpoint, sample_ratio: sample_ratio?, service_name: service_name? },
            limits: LimitsSection {
                gateway_connections_max: gateway_connections_max?,
                admin_connections_max: admin_connections_max?,
                cluster_connections_max: cluster_connections_max?,
                password_checks_max: password_checks_max?,
            },
        })
    }

    fn root_key(&mut self, folder: &Path) -> Option<RootKeySource> {
        RootKeySource::parse(&self.0.texts, folder).unwrap_or_else(|error| {
            self.0.problems.extend(error.problems);
            None
        })
    }

    fn peers(&mut self, admin_listen: Option<SocketAddr>, folder: &Path) -> Option<PeerSettings> {
        let port = admin_listen?.port();
        let addresses = self.read(CLUSTER_PEERS, |text| parse_peers(text, port));
        let secret_file = self.read(CLUSTER_JOIN_SECRET_FILE, parse_path);
        for (key, other) in [(CLUSTER_PEERS, CLUSTER_JOIN_SECRET_FILE), (CLUSTER_JOIN_SECRET_FILE, CLUSTER_PEERS)] {
            if !self.0.texts.contains_key(key) && self.0.texts.contains_key(other) {
                self.0.problems.push(Problem::new(key, format!("{other} needs this key"), "set both keys, or neither"));
            }
        }
        Some(PeerSettings { addresses: addresses?, secret_file: folder.join(secret_file?), zone: None })
    }

    fn sftp(&mut self, gateway_listen: Option<SocketAddr>) -> SftpSection {
        let named = self.read(SFTP_LISTEN, parse_socket_or_off);
        let legacy_listen = self.read(SFTP_LEGACY_LISTEN, parse_socket_or_off).flatten();
        let legacy_until = self.read(SFTP_LEGACY_UNTIL, parse_date);
        if legacy_listen.is_some() && legacy_until.is_none() && !self.has_problem(SFTP_LEGACY_UNTIL) {
            let message = "the port for weak algorithms has no end date";
            self.0.problems.push(Problem::new(SFTP_LEGACY_UNTIL, message, "write a date such as 2027-12-31"));
        }
        if legacy_listen.is_some() && named == Some(None) {
            self.0.problems.push(Problem::new(SFTP_LEGACY_LISTEN, "SFTP is off", "set a port in sftp.listen as well"));
        }
        SftpSection {
            listen: named.unwrap_or(gateway_listen.map(|address| SocketAddr::new(address.ip(), SFTP_PORT))),
            is_named: named.is_some() || legacy_listen.is_some(),
            proxy_protocol: self.read(SFTP_PROXY_PROTOCOL, parse_networks).unwrap_or_default(),
            legacy: legacy_listen.zip(legacy_until),
        }
    }

    fn ftps(&mut self) -> FtpsSection {
        FtpsSection {
            listen: self.read(FTPS_LISTEN, parse_socket_or_off).flatten(),
            implicit_listen: self.read(FTPS_IMPLICIT_LISTEN, parse_socket_or_off).flatten(),
            passive_ports: self.read(FTPS_PASSIVE_PORTS, parse_ports),
            public_address: self.read(FTPS_PUBLIC_ADDRESS, parse_ipv4),
            proxy_protocol: self.read(FTPS_PROXY_PROTOCOL, parse_networks).unwrap_or_default(),
        }
    }

    fn read<T>(&mut self, key: &'static str, parse: impl Fn(&str) -> Result<T, Mismatch>) -> Option<T> {
        self.read_or(key, parse, || None)
    }

    fn read_or<T>(
        &mut self,
        key: &'static str,
        parse: impl Fn(&str) -> Result<T, Mismatch>,
        derive: impl FnOnce() -> Option<T>,
    ) -> Option<T> {
        let Some(text) = self.0.texts.get(key) else {
            if node_keys::find(key).is_some_and(|key| key.absent == WhenUnset::Required) && !self.has_problem(key) {
                let example = node_keys::find(key).map_or("", |key| key.example);
                let variable = node_keys::environment_name(key);
                let remedy = format!("set a value such as \"{example}\" in the file or in {variable}");
                self.0.problems.push(Problem::new(key, "a value is missing", remedy));
            }
            return derive();
        };
        match parse(text) {
            Ok(value) => Some(value),
            Err(mismatch) => {
                self.0.problems.push(Problem::new(key, mismatch.message, mismatch.remedy));
                None
            }
        }
    }

    fn has_problem(&self, key: &str) -> bool {
        self.0.problems.iter().any(|problem| problem.key == key)
    }

    /// Two listeners can share a port only if their addresses differ and neither is a wildcard.
    fn check_ports(&mut self, listeners: &[(&'static str, Option<SocketAddr>)]) {
        for (position, (key, listen)) in listeners.iter().enumerate() {
            for (earlier_key, earlier) in &listeners[..position] {
                let (Some(listen), Some(earlier)) = (listen, earlier) else { continue };
                let overlap =
                    listen.ip() == earlier.ip() || listen.ip().is_unspecified() || earlier.ip().is_unspecified();
                if overlap && listen.port() == earlier.port() {
                    let message = format!("port {} is already used by {earlier_key}", listen.port());
                    self.0.problems.push(Problem::new(*key, message, "give each listener its own port"));
                }
            }
        }
    }

    /// Sorts the problems in the order of the key table. Problems with the file itself or with unknown keys come first.
    fn into_sorted_problems(self) -> Vec<Problem> {
        let mut problems = self.0.problems;
        problems.sort_by_key(|problem| KEYS.iter().position(|key| key.name == problem.key));
        problems
    }
}

fn parse_path(text: &str) -> Result<PathBuf, Mismatch> {
    if text.trim().is_empty() {
        return Err(Mismatch::new("the path is empty", "write a folder, such as /var/lib/flotilla"));
    }
    Ok(PathBuf::from(text))
}

fn parse_socket(text: &str) -> Result<SocketAddr, Mismatch> {
    const REMEDY: &str = "write an IP address and a port, such as 0.0.0.0:8443 or [::]:8443";
    let address = text
        .parse::<SocketAddr>()
        .map_err(|_| Mismatch::new(format!("\"{text}\" is not an IP address with a port"), REMEDY))?;
    if address.port() == 0 {
        return Err(Mismatch::new(
            "port 0 would select a different port at each start, so clients could not find it",
            REMEDY,
        ));
    }
    Ok(address)
}

fn parse_socket_or_off(text: &str) -> Result<Option<SocketAddr>, Mismatch> {
    if text.trim().eq_ignore_ascii_case("off") { Ok(None) } else { parse_socket(text).map(Some) }
}

/// Parses a range such as `50000-50100`.
pub(crate) fn parse_ports(text: &str) -> Result<RangeInclusive<u16>, Mismatch> {
    let wrong = || Mismatch::new(format!("\"{text}\" is not a port range"), "write a range such as 50000-50100");
    let (first, last) = text.split_once(['-', ':']).ok_or_else(wrong)?;
    let port = |text: &str| text.trim().parse::<u16>().ok().filter(|port| *port > 0).ok_or_else(wrong);
    let ports = port(first)?..=port(last)?;
    if ports.is_empty() { Err(wrong()) } else { Ok(ports) }
}

fn parse_date(text: &str) -> Result<Date, Mismatch> {
    let remedy = "write a date such as 2027-12-31; a relative one would move with every start";
    text.trim().parse().map_err(|_| Mismatch::new(format!("\"{text}\" is not a date"), remedy))
}

fn parse_ipv4(text: &str) -> Result<Ipv4Addr, Mismatch> {
    let wrong = || Mismatch::new(format!("\"{text}\" is not an IPv4 address"), "write an address such as 192.0.2.7");
    text.trim().parse().map_err(|_| wrong())
}

/// Parses networks separated by spaces or commas. A single address counts as a network.
fn parse_networks(text: &str) -> Result<Vec<IpNet>, Mismatch> {
    let words = text.split([' ', ',']).filter(|word| !word.is_empty());
    let parse = |word: &str| {
        let network = word.parse::<IpNet>().ok().or_else(|| word.parse::<IpAddr>().ok().map(IpNet::from));
        network.ok_or_else(|| {
            let remedy = "write addresses or networks, such as 192.0.2.7 or 10.0.0.0/8, separated by spaces";
            Mismatch::new(format!("\"{word}\" is neither an IP address nor a network"), remedy)
        })
    };
    words.map(parse).collect()
}

fn parse_count(text: &str, min: usize, max: usize) -> Result<usize, Mismatch> {
    text.parse::<usize>().ok().filter(|count| (min..=max).contains(count)).ok_or_else(|| {
        Mismatch::new(
            format!("\"{text}\" is not a number from {min} to {max}"),
            format!("write a number from {min} to {max}"),
        )
    })
}

fn url(name: &str, listen: SocketAddr) -> Option<String> {
    Some(format!("https://{}:{}", bracketed(name), listen.port()))
}
