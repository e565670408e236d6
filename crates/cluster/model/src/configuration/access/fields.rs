//! The declarations of the settings of integrations, and of the fixed fields of rows.

use super::{
    AccessDeclaration, Declarations, NO_ACCESS_EFFECT, Rule, SetRule, find, protects_accounts, protects_other,
};

/// The model stores these settings as JSON, so a test compares this table with their schemas.
const INTEGRATION_SETTINGS: Declarations = &[
    (
        protects_other(Rule::Waiver),
        "accept_expired accept_missing_mic accept_unencrypted accept_unsigned login_without_tls pass_unscanned
         pass_when_down skip_encryption skip_signing unsigned_receipt without_tls",
    ),
    (protects_other(Rule::Required), "maintenance oaep_only refuse_legacy"),
    (
        protects_other(Rule::Trusted),
        "account certificate client_id encrypt_for groups_claim id_claim metadata name_claim oauth_token_url their_name",
    ),
    (protects_other(Rule::Entries), "partners roles"),
    (protects_other(Rule::Set(SetRule::Withdrawn)), "edges host_keys identities older_algorithms receipt_urls"),
    (protects_other(Rule::Set(SetRule::Pinned)), "certificates"),
    (protects_other(Rule::Set(SetRule::Replaced)), "public_key"),
    (NO_ACCESS_EFFECT, "headers oauth_basic oauth_parameters query"),
    (
        NO_ACCESS_EFFECT,
        "after_send any_order ask_before_repeating base64 before_fetch before_send canonical_line_ends cipher
         collects_files compression content_type data_sets digest downloads encryption endpoint files_in_flight folder form_field
         from holidays idempotent idle_timeout ignore_times in_order keep_local key_transport kms_key larger_than
         max_connections max_inflation max_rate max_size method oauth_client_id oauth_scope older_than openas2_mic
         ordered_reads our_name our_receipt_url passive_ports proxy proxy_user read_back receipt receipt_timeout
         recognises_repeats region replace_files retry_for saml scopes secret_header signature_scheme site
         skip_checksum skip_epsv skip_size skip_temporary_name skip_tls13 subject time_zone timeout types user",
    ),
];

const ROW_FIELDS: Declarations = &[
    (protects_accounts(Rule::Switch("false")), "is_enabled"),
    (protects_accounts(Rule::Switch("0")), "quota_bytes quota_files"),
    (protects_accounts(Rule::Set(SetRule::Withdrawn)), "ssh_keys"),
    (protects_other(Rule::Entries), "urls"),
    (protects_other(Rule::Secret), "password secret webhook_key"),
    (protects_other(Rule::Required), "is_suspended paused steps.scan"),
    (protects_other(Rule::Set(SetRule::Withdrawn)), "accounts authorities_pem groups"),
    (protects_other(Rule::Set(SetRule::Exchanged)), "steps.keys"),
    (protects_other(Rule::Set(SetRule::OnlyRemoved)), "steps.destinations"),
];

impl AccessDeclaration {
    /// For a service or a sign-on provider. A name means the same in all of their kinds.
    pub fn of_integration_setting(name: &str) -> Option<Self> {
        find(INTEGRATION_SETTINGS, name)
    }

    pub(crate) fn of_row_field(name: &str) -> Option<Self> {
        find(ROW_FIELDS, name)
    }
}
