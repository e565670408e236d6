//! The keys of the node file: the one table that parsing, the environment, the renderer and the reference manual share.

/// A key without a value in any layer takes this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Absent {
    /// There must be one.
    Required,
    /// This text is read as if it stood in the file.
    Default(&'static str),
    /// Worked out from other keys, in the way described.
    Derived(&'static str),
    /// There is none, which means what is described.
    Unset(&'static str),
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Key {
    /// `section.key`; in the environment `FLOTILLA_SECTION__KEY`.
    pub(crate) name: &'static str,
    pub(crate) absent: Absent,
    /// An example for the mend and for the rendered file.
    pub(crate) example: &'static str,
    pub(crate) help: &'static str,
    /// Written without quotes in TOML.
    pub(crate) is_number: bool,
}

const fn text(name: &'static str, absent: Absent, example: &'static str, help: &'static str) -> Key {
    Key { name, absent, example, help, is_number: false }
}

const fn number(name: &'static str, default: &'static str, help: &'static str) -> Key {
    Key { name, absent: Absent::Default(default), example: default, help, is_number: true }
}

pub(crate) const NODE_NAME: &str = "node.name";
pub(crate) const NODE_DATA_DIR: &str = "node.data_dir";
pub(crate) const NODE_COMMANDS_DIR: &str = "node.commands_dir";
pub(crate) const NODE_SITES_DIR: &str = "node.sites_dir";
pub(crate) const CLUSTER_LISTEN: &str = "cluster.listen";
pub(crate) const CLUSTER_ADVERTISE: &str = "cluster.advertise";
pub(crate) const ADMIN_LISTEN: &str = "admin.listen";
pub(crate) const ADMIN_URL: &str = "admin.url";
pub(crate) const GATEWAY_LISTEN: &str = "gateway.listen";
pub(crate) const GATEWAY_URL: &str = "gateway.url";
pub(crate) const GATEWAY_ACME_LISTEN: &str = "gateway.acme_listen";
pub(crate) const GATEWAY_PROXY_PROTOCOL: &str = "gateway.proxy_protocol";
pub(crate) const GATEWAY_FORWARDED_FOR: &str = "gateway.forwarded_for";
pub(crate) const SFTP_LISTEN: &str = "sftp.listen";
pub(crate) const SFTP_PROXY_PROTOCOL: &str = "sftp.proxy_protocol";
pub(crate) const SFTP_LEGACY_LISTEN: &str = "sftp.legacy_listen";
pub(crate) const SFTP_LEGACY_UNTIL: &str = "sftp.legacy_until";
pub(crate) const FTPS_LISTEN: &str = "ftps.listen";
pub(crate) const FTPS_IMPLICIT_LISTEN: &str = "ftps.implicit_listen";
pub(crate) const FTPS_PASSIVE_PORTS: &str = "ftps.passive_ports";
pub(crate) const FTPS_PUBLIC_ADDRESS: &str = "ftps.public_address";
pub(crate) const FTPS_PROXY_PROTOCOL: &str = "ftps.proxy_protocol";
pub(crate) const LOG_FORMAT: &str = "log.format";
pub(crate) const LOG_LEVEL: &str = "log.level";
pub(crate) const TELEMETRY_OTLP_ENDPOINT: &str = "telemetry.otlp_endpoint";
pub(crate) const TELEMETRY_SAMPLE_RATIO: &str = "telemetry.sample_ratio";
pub(crate) const TELEMETRY_SERVICE_NAME: &str = "telemetry.service_name";
pub(crate) const LIMITS_GATEWAY_CONNECTIONS: &str = "limits.gateway_connections_max";
pub(crate) const LIMITS_ADMIN_CONNECTIONS: &str = "limits.admin_connections_max";
pub(crate) const LIMITS_CLUSTER_CONNECTIONS: &str = "limits.cluster_connections_max";
pub(crate) const LIMITS_PASSWORD_CHECKS: &str = "limits.password_checks_max";

/// In the order of the rendered file; the keys of a section stand together.
pub(crate) const KEYS: &[Key] = &[
    text(
        NODE_NAME,
        Absent::Required,
        "node-1.example.org",
        "The host name or IP address by which the other nodes and the partners reach this node.",
    ),
    text(
        NODE_DATA_DIR,
        Absent::Default("data"),
        "/var/lib/flotilla",
        "Log, state, files, keys and certificates. A relative path starts at the folder of this file.",
    ),
    text(
        NODE_COMMANDS_DIR,
        Absent::Unset("this node runs no commands"),
        "/etc/flotilla/commands",
        "The programs that command steps of routes may run here. Only who may run anything as this node should write there.",
    ),
    text(
        NODE_SITES_DIR,
        Absent::Unset("this node uses no local folders as sites"),
        "/mnt/exchange",
        "The folder below which file:// sites may lie. Every node must see the same files there.",
    ),
    text(
        CLUSTER_LISTEN,
        Absent::Default("0.0.0.0:44431"),
        "0.0.0.0:44431",
        "Where the other nodes connect to (mutual TLS).",
    ),
    text(
        CLUSTER_ADVERTISE,
        Absent::Derived("node.name with the port of cluster.listen"),
        "node-1.example.org:44431",
        "The address that the other nodes dial, when it differs.",
    ),
    text(
        ADMIN_LISTEN,
        Absent::Default("0.0.0.0:8444"),
        "0.0.0.0:8444",
        "Administration: REST under /api/v2.0/, /livez, /readyz and /metrics (HTTPS).",
    ),
    text(
        ADMIN_URL,
        Absent::Derived("node.name with the port of admin.listen"),
        "https://node-1.example.org:8444",
        "The URL that operators and other nodes use, when it differs.",
    ),
    text(
        GATEWAY_LISTEN,
        Absent::Default("0.0.0.0:8443"),
        "0.0.0.0:8443",
        "Where partners upload and download files (HTTPS).",
    ),
    text(
        GATEWAY_URL,
        Absent::Derived("node.name with the port of gateway.listen"),
        "https://files.example.org:8443",
        "The URL that partners use, when it differs.",
    ),
    text(
        GATEWAY_ACME_LISTEN,
        Absent::Unset("nothing is answered over plain HTTP"),
        "0.0.0.0:80",
        "Where a public CA finds the answers to its challenge http-01 (plain HTTP). CAs call port 80.",
    ),
    text(
        GATEWAY_PROXY_PROTOCOL,
        Absent::Unset("no connection begins with the PROXY protocol"),
        "10.0.0.0/8 192.0.2.7",
        "Load balancers that begin each connection with the PROXY protocol, version 1 or 2: addresses and networks.",
    ),
    text(
        GATEWAY_FORWARDED_FOR,
        Absent::Unset("the header counts from nowhere"),
        "10.0.0.0/8 192.0.2.7",
        "Proxies whose header X-Forwarded-For names the client: addresses and networks.",
    ),
    text(
        SFTP_LISTEN,
        Absent::Derived("the address of gateway.listen with port 8022, if that port is free"),
        "0.0.0.0:8022",
        "Where partners upload and download files by SFTP; \"off\" opens no port for it.",
    ),
    text(
        SFTP_PROXY_PROTOCOL,
        Absent::Unset("no connection begins with the PROXY protocol"),
        "10.0.0.0/8 192.0.2.7",
        "Load balancers that begin each connection to the SFTP port with the PROXY protocol: addresses and networks.",
    ),
    text(
        SFTP_LEGACY_LISTEN,
        Absent::Unset("no port offers weak algorithms"),
        "0.0.0.0:8023",
        "A second SFTP port for old clients, which also offers SHA-1, CBC and Diffie-Hellman. Needs sftp.legacy_until.",
    ),
    text(
        SFTP_LEGACY_UNTIL,
        Absent::Unset("only without sftp.legacy_listen"),
        "2027-12-31",
        "The last day, in UTC, on which sftp.legacy_listen accepts connections.",
    ),
    text(
        FTPS_LISTEN,
        Absent::Unset("there is no FTPS on this node"),
        "0.0.0.0:8021",
        "Where partners upload and download files by FTP over explicit TLS.",
    ),
    text(
        FTPS_IMPLICIT_LISTEN,
        Absent::Unset("no port for implicit TLS"),
        "0.0.0.0:990",
        "The same for clients that begin with TLS. Needs ftps.listen.",
    ),
    text(
        FTPS_PASSIVE_PORTS,
        Absent::Unset("any free port"),
        "50000-50100",
        "Ports for the data connections of FTPS. Open them in the firewall.",
    ),
    text(
        FTPS_PUBLIC_ADDRESS,
        Absent::Unset("the address to which the client has connected"),
        "192.0.2.7",
        "IPv4 address for data connections, if partners reach this node through NAT.",
    ),
    text(
        FTPS_PROXY_PROTOCOL,
        Absent::Unset("no connection begins with the PROXY protocol"),
        "10.0.0.0/8 192.0.2.7",
        "Load balancers that begin each connection to the FTPS ports with the PROXY protocol: addresses and networks.",
    ),
    text(LOG_FORMAT, Absent::Default("text"), "json", "text (for people) or json (one document a line)."),
    text(
        LOG_LEVEL,
        Absent::Default("info"),
        "info,flotilla_mesh=debug",
        "off, error, warn, info, debug or trace; also for one part only, as in info,flotilla_mesh=debug.",
    ),
    text(
        TELEMETRY_OTLP_ENDPOINT,
        Absent::Unset("no traces are made"),
        "http://127.0.0.1:4318",
        "Where traces go: the base URL of an OTLP receiver (HTTP, protobuf); /v1/traces is added.",
    ),
    number(TELEMETRY_SAMPLE_RATIO, "1.0", "The share of files that are traced, from 0 to 1; the same on all nodes."),
    text(
        TELEMETRY_SERVICE_NAME,
        Absent::Default("flotilla"),
        "flotilla-east",
        "The name of this service in traces; the same on all nodes.",
    ),
    number(LIMITS_GATEWAY_CONNECTIONS, "4096", "Connections of partners at once; further ones are closed at once."),
    number(LIMITS_ADMIN_CONNECTIONS, "512", "Connections to the admin port at once."),
    number(
        LIMITS_CLUSTER_CONNECTIONS,
        "16384",
        "Connections from other nodes at once, those in their handshake included. Each copy of an upload under way takes one.",
    ),
    number(
        LIMITS_PASSWORD_CHECKS,
        "128",
        "Callers that wait for a password check; further ones are told to try again.",
    ),
];

pub(crate) fn find(name: &str) -> Option<&'static Key> {
    KEYS.iter().find(|key| key.name == name)
}

/// `cluster.listen` is `FLOTILLA_CLUSTER__LISTEN`.
pub(crate) fn environment_name(key: &str) -> String {
    format!("FLOTILLA_{}", key.replace('.', "__").to_uppercase())
}
