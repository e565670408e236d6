//! Unsupported formats that are recognised so that the error can name a command to convert them.

/// A file format that is recognised but not accepted here, with advice on what to do instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this is {what}; {remedy}")]
pub struct ForeignForm {
    what: &'static str,
    remedy: &'static str,
}

impl ForeignForm {
    pub(crate) const PKCS12: Self = Self {
        what: "a PKCS#12 file, which holds a private key",
        remedy: "extract the certificates with `openssl pkcs12 -in FILE -nokeys -out certificates.pem`",
    };
    pub(crate) const REQUEST: Self = Self {
        what: "a certificate request",
        remedy: "send it to the CA, and import the certificate that the CA issues",
    };
    const ENCRYPTED_OLD_KEY: Self = Self {
        what: "a private key in OpenSSL's old encrypted form",
        remedy: "convert it with `openssl pkcs8 -topk8 -in FILE -out new.key`, which asks for its password",
    };
    const OPENSSH_KEY: Self = Self {
        what: "a private key in OpenSSH format",
        remedy: "convert a copy of it with `ssh-keygen -p -m PKCS8 -f COPY`",
    };
    const JAVA: Self = Self {
        what: "a Java key store (JKS)",
        remedy: "convert it with `keytool -importkeystore -srckeystore FILE -destkeystore new.p12 -deststoretype PKCS12`",
    };

    /// Recognises a binary file by its first bytes.
    pub(crate) fn of_binary(file: &[u8]) -> Option<Self> {
        // JKS and JCEKS.
        let is_java = file.starts_with(&[0xfe, 0xed, 0xfe, 0xed]) || file.starts_with(&[0xce; 4]);
        is_java.then_some(Self::JAVA)
    }

    /// Recognises a PEM private key in an unsupported format.
    pub(crate) fn of_key(block: &pem::Pem) -> Option<Self> {
        let is_encrypted = block.headers().get("Proc-Type").is_some_and(|value| value.ends_with("ENCRYPTED"));
        match block.tag() {
            "OPENSSH PRIVATE KEY" => Some(Self::OPENSSH_KEY),
            _ if is_encrypted => Some(Self::ENCRYPTED_OLD_KEY),
            _ => None,
        }
    }
}
