//! The sheet that tells a partner what to configure, and the AS2 certificates that it can contain.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::keys::OurKey;

/// A certificate of an AS2 partner or identity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct As2CertificateView {
    pub subject: String,
    pub issuer: String,
    /// The serial number, in hexadecimal.
    pub serial: String,
    /// SHA-256, in hexadecimal.
    pub fingerprint: String,
    /// The type of the key.
    pub key: String,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    pub pem: String,
}

impl As2CertificateView {
    /// The period of validity, as dates in UTC.
    pub fn validity(&self) -> String {
        format!("{} to {}", self.not_before.strftime("%Y-%m-%d"), self.not_after.strftime("%Y-%m-%d"))
    }

    pub fn in_words(&self) -> String {
        format!("{} (SHA-256 {}, valid {})", self.subject, self.fingerprint, self.validity())
    }

    fn lines(&self) -> [SheetLine; 6] {
        [
            SheetLine::new("Subject", &self.subject),
            SheetLine::new("Issuer", &self.issuer),
            SheetLine::new("Serial number", &self.serial),
            SheetLine::new("Key", &self.key),
            SheetLine::new("Valid", self.validity()),
            SheetLine::new("SHA-256", &self.fingerprint),
        ]
    }
}

/// Everything that a partner needs to configure its side. It contains no secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Sheet {
    /// Nodes before release 0.10 have only sheets for AS2, and omit this.
    #[serde(default = "as2_title")]
    pub title: String,
    /// The parts of the sheet, which address the partner.
    pub sections: Vec<SheetSection>,
    /// AS2: the certificates of the partner's identities, in the order of its settings.
    pub our_certificates: Vec<As2CertificateView>,
    #[serde(default)]
    pub our_keys: Vec<OurKey>,
    /// Points to check before the sheet is sent. They are not part of the sheet.
    pub warnings: Vec<String>,
}

fn as2_title() -> String {
    Sheet::AS2_TITLE.to_owned()
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SheetSection {
    pub title: String,
    pub lines: Vec<SheetLine>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SheetLine {
    pub name: String,
    pub value: String,
}

impl SheetLine {
    pub fn new(name: &str, value: impl Into<String>) -> Self {
        Self { name: name.to_owned(), value: value.into() }
    }
}

impl SheetSection {
    pub fn new(title: &str, lines: Vec<SheetLine>) -> Self {
        Self { title: title.to_owned(), lines }
    }

    pub fn of_certificate(title: &str, certificate: &As2CertificateView) -> Self {
        Self::new(title, certificate.lines().into())
    }
}

impl Sheet {
    pub const AS2_TITLE: &str = "AS2 connection details";

    /// The sheet as plain text. It ends with our certificates and keys, so programs can import it as it is.
    pub fn text(&self) -> String {
        let mut text = format!("{}\n", self.title);
        for section in &self.sections {
            text += &format!("\n{}\n", section.title);
            for SheetLine { name, value } in &section.lines {
                text += &format!("  {name:15} {}\n", value.replace(char::is_control, " "));
            }
        }
        for certificate in &self.our_certificates {
            text += &format!("\nOur certificate {}\n{}", certificate.fingerprint, certificate.pem);
        }
        for key in &self.our_keys {
            text += &format!("\n{}\n{}\n", key.title(), key.armoured.trim_end());
        }
        text
    }
}
