//! The definition of a parameter: its kind of value, its unit and its scope.

/// The scope of a parameter's value: the whole cluster or one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// One value, replicated to all nodes.
    Cluster,
    /// Like `Cluster`, but a node may have its own value, which is also replicated.
    ClusterOrNode,
    /// A value per node, never synchronised.
    Local,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Boolean,
    /// Both bounds are inclusive.
    Integer {
        min: u64,
        max: u64,
    },
    /// One of these words, in lower case.
    Choice(&'static [&'static str]),
    /// 1 to `length_max` letters, digits, `-`, `_` or `.`.
    Name {
        length_max: usize,
    },
    /// File name patterns, separated by spaces.
    Patterns {
        length_max: usize,
    },
    /// Web origins, separated by spaces; may be empty.
    Origins {
        length_max: usize,
    },
    /// Entries of the form `NAME=MAIL_ADDRESS`, separated by commas; may be empty.
    NamedAddresses {
        length_max: usize,
    },
    /// Mail addresses, separated by commas; may be empty.
    MailAddresses {
        length_max: usize,
    },
    /// Names of logins, `group:NAME` and `administrator:NAME`, separated by commas; may be empty.
    LoginNames {
        length_max: usize,
    },
    /// SSH public keys, separated by commas; may be empty.
    PublicKeys {
        length_max: usize,
    },
    /// Some of the [`SSH_ALGORITHMS`](super::SSH_ALGORITHMS), separated by spaces; may be empty.
    SshAlgorithms,
    /// A host and a port; may be empty.
    HostAndPort,
    /// One HTTPS origin; may be empty.
    PublicUrl,
    /// Free text on one line; may be empty.
    Line {
        length_max: usize,
    },
    /// `#rrggbb`; may be empty.
    Colour,
    /// A PNG, JPEG or SVG picture as a `data:` address; may be empty.
    Picture {
        bytes_max: usize,
    },
    /// Like `Name`, but may be empty.
    OptionalName {
        length_max: usize,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    None,
    Milliseconds,
    Seconds,
    /// Also accepts sizes with a unit; see [`crate::parse_size`].
    Bytes,
    BytesPerSecond,
}

impl Scope {
    /// The display name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::ClusterOrNode => "cluster or node",
            Self::Local => "local",
        }
    }
}

impl Unit {
    /// The symbol that follows a number; empty if there is no unit.
    pub fn symbol(self) -> &'static str {
        match self {
            Self::None => "",
            Self::Milliseconds => "ms",
            Self::Seconds => "s",
            Self::Bytes => "bytes",
            Self::BytesPerSecond => "bytes/s",
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Parameter {
    pub name: &'static str,
    pub kind: Kind,
    /// In canonical form, as [`crate::parameters::Value`] renders it.
    pub default: &'static str,
    pub unit: Unit,
    pub scope: Scope,
    pub help: &'static str,
}

impl Parameter {
    /// Describes the accepted values: `1 to 1000`, or `active, passive or disabled`.
    pub fn range(&self) -> String {
        match self.kind {
            Kind::Boolean => "true or false".to_owned(),
            Kind::Integer { min, max } => match self.unit {
                Unit::None => format!("{min} to {max}"),
                unit => format!("{min} to {max} {}", unit.symbol()),
            },
            Kind::Choice([rest @ .., last]) if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
            Kind::Choice(words) => words.join(", "),
            Kind::Name { length_max } => format!("1 to {length_max} letters, digits, -, _ or ."),
            Kind::Patterns { length_max } => {
                format!("file names separated by spaces, each with at most one *; up to {length_max} characters")
            }
            Kind::Origins { length_max } => {
                format!(
                    "addresses such as https://portal.example.org, separated by spaces; up to {length_max} characters"
                )
            }
            Kind::NamedAddresses { length_max } => {
                format!("entries such as ada=ada@example.org, separated by commas; up to {length_max} characters")
            }
            Kind::MailAddresses { length_max } => {
                format!("mail addresses, separated by commas; up to {length_max} characters")
            }
            Kind::LoginNames { length_max } => {
                format!("NAME, group:NAME or administrator:NAME, separated by commas; up to {length_max} characters")
            }
            Kind::PublicKeys { length_max } => {
                format!("public keys such as ssh-ed25519 AAAA…, separated by commas; up to {length_max} characters")
            }
            Kind::SshAlgorithms => {
                "names of SFTP's algorithms, such as aes128-cbc, separated by spaces; a strong one of each kind must remain".to_owned()
            }
            Kind::HostAndPort => "a host and a port, such as files.example.org:22".to_owned(),
            Kind::Line { length_max } => format!("a line of up to {length_max} characters"),
            Kind::PublicUrl => "an address without a path, such as https://files.example.org".to_owned(),
            Kind::Colour => "a colour such as #123a32".to_owned(),
            Kind::Picture { bytes_max } => {
                format!("a PNG, JPEG or SVG picture of up to {bytes_max} bytes, as data:image/png;base64,…")
            }
            Kind::OptionalName { length_max } => format!("up to {length_max} letters, digits, -, _ or ."),
        }
    }
}
