//! The OpenPGP steps: `encrypt`, `decrypt`, `sign` and `verify`.

use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::names::SAME_FOLDER;
use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, refuse_if};
use crate::{InTest, MenuGroup, Naming, NamingError, NextFiles, StepEffects, StepKind};

/// Encrypts each file with OpenPGP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct EncryptStep {
    /// Required. Names of the recipients' keys.
    pub to: Vec<String>,
    /// Name of one of your private keys.
    pub sign_with: Option<String>,
    /// Write ASCII instead of binary data.
    pub armor: bool,
    /// Name of the result, with placeholders. Default: the name with `.pgp` or `.asc`.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

impl EncryptStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects {
            reads_contents: true,
            next: NextFiles::Results,
            writes_own_contents: true,
            ..StepEffects::NONE
        },
        private_keys: &["sign_with"],
        in_test: InTest::Runs,
        menu: MenuGroup::Pack.entry(2, "Encrypt"),
        verb: "Encrypt",
        sentence: " for [to:{}|…][sign_with:, and sign with {}][name:, as {}]",
        usual_settings: &["to", "sign_with"],
        ..StepKind::USUAL
    };
}

impl Declaration for EncryptStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        usual.deleting_inputs(self.deletes_original)
    }

    fn check(&self) -> Result<(), SettingError> {
        refuse_if(self.to.is_empty(), "to", "name at least one key")
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        let usual = if self.armor { "{name}.asc" } else { "{name}.pgp" };
        Some(Naming::new(SAME_FOLDER, Some(self.name.as_deref().unwrap_or(usual))))
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(run.on_results("writes {files}"))
    }
}

/// Decrypts each file with OpenPGP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DecryptStep {
    /// Required. Names of your private keys, one of which must match.
    pub keys: Vec<String>,
    /// Require a signature by one of these keys.
    pub signed_by: Vec<String>,
    /// Name of the result, with placeholders. Default: the name without `.pgp`, `.gpg` or `.asc`.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Accept messages that lack integrity protection (MDC), as old programs write them. Without `signed_by`, an altered message goes
    /// unnoticed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub accepts_unprotected: bool,
    /// Write LF instead of CRLF if the sender has marked the contents as text, as GnuPG does on Linux.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unix_line_ends: bool,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

impl DecryptStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { reads_contents: true, next: NextFiles::Results, ..StepEffects::NONE },
        private_keys: &["keys"],
        in_test: InTest::Runs,
        menu: MenuGroup::Unpack.entry(1, "Decrypt"),
        verb: "Decrypt",
        sentence: " with [keys:the key {}|…][signed_by:, and require a signature by {}][name:, as {}]",
        usual_settings: &["keys", "signed_by"],
        ..StepKind::USUAL
    };
}

impl Declaration for DecryptStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        usual.deleting_inputs(self.deletes_original)
    }

    fn check(&self) -> Result<(), SettingError> {
        refuse_if(self.keys.is_empty(), "keys", "name at least one key")
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(Naming::new(SAME_FOLDER, self.name.as_deref()))
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(run.on_results("writes {files}"))
    }
}

/// Signs each file with OpenPGP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SignStep {
    /// Required. Name of one of your private keys.
    pub key: String,
    /// Write the signature to a separate file. The following steps process both files.
    pub detached: bool,
    /// Write ASCII instead of binary data.
    pub armor: bool,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

impl SignStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects {
            reads_contents: true,
            next: NextFiles::Results,
            writes_own_contents: true,
            ..StepEffects::NONE
        },
        private_keys: &["key"],
        in_test: InTest::Runs,
        menu: MenuGroup::Pack.entry(3, "Sign"),
        verb: "Sign",
        sentence: " with [key:{}|…][detached:, in a separate file]",
        usual_settings: &["key", "detached"],
        ..StepKind::USUAL
    };
}

impl Declaration for SignStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        let next = if self.detached { NextFiles::WithResults } else { NextFiles::Results };
        StepEffects { next, ..usual.deleting_inputs(self.deletes_original) }
    }

    fn check(&self) -> Result<(), SettingError> {
        refuse_if(self.detached && self.deletes_original, "deletes_original", "a detached signature needs its file")
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        let binary = if self.detached { "{name}.sig" } else { "{name}.pgp" };
        Some(Naming::new(SAME_FOLDER, Some(if self.armor { "{name}.asc" } else { binary })))
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(run.on_results("writes {files}"))
    }
}

/// Checks the OpenPGP signature of each file, and unpacks a signed message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct VerifyStep {
    /// Required. Names of the keys, one of which must have signed the file.
    pub signed_by: Vec<String>,
    /// Name of a detached signature in the same folder, such as `{name}.sig`.
    #[schema(format = "name-template")]
    pub signature: Option<String>,
    /// Write LF instead of CRLF if the sender has marked the contents as text, as GnuPG does on Linux.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unix_line_ends: bool,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

impl VerifyStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { reads_contents: true, ..StepEffects::NONE },
        in_test: InTest::Runs,
        menu: MenuGroup::Check.entry(2, "Verify a signature"),
        verb: "Verify",
        sentence: " the signature[signature: {}] with [signed_by:{}|…]",
        usual_settings: &["signed_by"],
        ..StepKind::USUAL
    };
}

impl Declaration for VerifyStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        let next = if self.signature.is_some() { NextFiles::Same } else { NextFiles::Results };
        StepEffects { next, ..usual.deleting_inputs(self.deletes_original) }
    }

    fn check(&self) -> Result<(), SettingError> {
        refuse_if(self.signed_by.is_empty(), "signed_by", "name at least one key")?;
        let is_detached = self.signature.is_some();
        let why = "the file itself is the result";
        refuse_if(is_detached && self.deletes_original, "deletes_original", why)?;
        refuse_if(is_detached && self.unix_line_ends, "unix_line_ends", why)
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(Naming::new(SAME_FOLDER, self.signature.as_deref()))
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(run.on_results(if self.signature.is_some() { "checks the signature in {files}" } else { "writes {files}" }))
    }
}
