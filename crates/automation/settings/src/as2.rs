//! The certificates of AS2 partners and identities, and the sheet that tells a partner what to configure.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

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

    fn lines(&self) -> [As2SheetLine; 6] {
        [
            As2SheetLine::new("Subject", &self.subject),
            As2SheetLine::new("Issuer", &self.issuer),
            As2SheetLine::new("Serial number", &self.serial),
            As2SheetLine::new("Key", &self.key),
            As2SheetLine::new("Valid", self.validity()),
            As2SheetLine::new("SHA-256", &self.fingerprint),
        ]
    }
}

/// Everything that an AS2 partner needs to configure its side. It contains no secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct As2Sheet {
    /// The parts of the sheet, which address the partner.
    pub sections: Vec<As2SheetSection>,
    /// The certificates of the partner's identities, in the order of its settings.
    pub our_certificates: Vec<As2CertificateView>,
    /// Points to check before the sheet is sent. They are not part of the sheet.
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct As2SheetSection {
    pub title: String,
    pub lines: Vec<As2SheetLine>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct As2SheetLine {
    pub name: String,
    pub value: String,
}

impl As2SheetLine {
    pub fn new(name: &str, value: impl Into<String>) -> Self {
        Self { name: name.to_owned(), value: value.into() }
    }
}

impl As2SheetSection {
    pub fn of_certificate(title: &str, certificate: &As2CertificateView) -> Self {
        Self { title: title.to_owned(), lines: certificate.lines().into() }
    }
}

impl As2Sheet {
    /// The sheet as plain text. It ends with our certificates in PEM format, so programs can read it as a certificate file.
    pub fn text(&self) -> String {
        let mut text = "AS2 connection details\n".to_owned();
        for section in &self.sections {
            text += &format!("\n{}\n", section.title);
            for As2SheetLine { name, value } in &section.lines {
                text += &format!("  {name:16}{}\n", value.replace(char::is_control, " "));
            }
        }
        for certificate in &self.our_certificates {
            text += &format!("\nOur certificate {}\n{}", certificate.fingerprint, certificate.pem);
        }
        text
    }
}
