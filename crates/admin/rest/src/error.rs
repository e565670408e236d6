//! Errors of the REST API. Each has a status, a stable code and a remedy.

use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderValue};
use actix_web::{HttpResponse, ResponseError};
use flotilla_api::Problem;
use flotilla_api::account_settings::InvalidSetting;
use flotilla_config::parameters::ParameterError;
use flotilla_credentials::CredentialError;
use flotilla_model::{
    AccountHasEvents, AccountHasQuarantine, AccountNamed, AccountNotEmpty, AlreadyRevoked, ApiTokenNameTaken,
    ApiTokenRole, ApprovalRefusal, AuthorityInUse, AuthorityOfMember, BatchIncomplete, BatchRefused,
    CertificateRegistered, ClusterDisabled, CodeUsed, ConfigurationChanged, ContentsGone, CurrentDataKey,
    DataKeyAddedMeanwhile, FormerAccount, GroupHasRoute, GroupInUse, GroupNamed, HandedOver, ImportIncomplete,
    ImportRefused, IntegrationInUse, LaneWeight, LastAdministrator, LastMember, LastSshHostKey, ManagedByScim,
    MemberNameTaken, NoCurrentRoute, NoHandOver, NoRotation, NoRoute, NoSecondFactor, NoSuchAccount,
    NoSuchAcmeCertificate, NoSuchAdministrator, NoSuchAdministratorCertificate, NoSuchApiToken, NoSuchAuthority,
    NoSuchDataKey, NoSuchEvent, NoSuchExpectation, NoSuchFile, NoSuchGroup, NoSuchIntegration, NoSuchLoginSession,
    NoSuchMember, NoSuchParameter, NoSuchPartnerIntegration, NoSuchScanner, NoSuchSshKey, NoSuchTransfer, NotAlone,
    NotReserve, NotRouted, OnlyHolder, OnlyHolderInZone, PasswordMissing, QueueBytesFull, QueueFull, Rejection,
    RequestKeyReused, RequestRepeated, RotationUnderWay, SecondFactorExists, SecretNotAdopted, SimilarAccount,
    StepAccount, StepPath, TokenExpired, TokenUnknown, TokenUsed, TooFewReplicas, TooFewZones, TooManyAcmeCertificates,
    TooManyAdministratorCertificates, TooManyApiTokens, TooManyAuditLowerings, TooManyDataKeys,
    TooManyDelegatedAccounts, TooManyEvents, TooManyExpectations, TooManyIntegrations, TooManyLanes, TooManyMembers,
    TooManyRoutes, TooManySshKeys, TooManySteps, WouldDeliverAgain, WouldLoseQuorum, WrongEventState,
};
use flotilla_replicated_log::ProposalError;

use crate::problems::Code;

/// A refused or failed request, which is returned as a problem document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiError {
    pub status: StatusCode,
    pub code: Code,
    pub detail: String,
    pub field: Option<String>,
    pub remedy: Option<String>,
    /// The request that the change has become.
    pub approval: Option<u64>,
}

impl ApiError {
    /// Creates an error with the code's default status.
    pub fn new(code: Code, detail: impl Into<String>) -> Self {
        Self { status: code.status(), code, detail: detail.into(), field: None, remedy: None, approval: None }
    }

    /// Overrides the status with another one that the code allows.
    pub(crate) fn with_status(self, status: StatusCode) -> Self {
        debug_assert!(self.code.statuses().contains(&status), "{:?} does not allow the status {status}", self.code);
        Self { status, ..self }
    }

    /// Creates an error for an invalid value in the request.
    pub fn invalid(field: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::new(Code::InvalidValue, detail).at(field)
    }

    pub fn not_found(detail: impl Into<String>) -> Self {
        Self::new(Code::NotFound, detail)
    }

    pub fn internal(detail: impl Into<String>) -> Self {
        Self::new(Code::Internal, detail).remedy("no change is known to have been made; see this node's log")
    }

    pub fn at(mut self, field: impl Into<String>) -> Self {
        self.field = Some(field.into());
        self
    }

    pub fn remedy(mut self, remedy: impl Into<String>) -> Self {
        self.remedy = Some(remedy.into());
        self
    }

    fn problem(&self) -> Problem {
        Problem {
            kind: self.code.path(),
            title: self.code.title().to_owned(),
            status: self.status.as_u16(),
            code: self.code.name().to_owned(),
            detail: self.detail.clone(),
            field: self.field.clone(),
            remedy: self.remedy.clone(),
            manual: self.code.manual(),
            approval: self.approval,
        }
    }
}

impl std::fmt::Display for ApiError {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}: {}", self.code.name(), self.detail)
    }
}

impl ResponseError for ApiError {
    fn status_code(&self) -> StatusCode {
        self.status
    }

    fn error_response(&self) -> HttpResponse {
        if self.status.is_server_error() {
            tracing::warn!(code = self.code.name(), detail = %self.detail, "request failed");
        }
        let body = serde_json::to_vec(&self.problem()).unwrap_or_default();
        let mut response = HttpResponse::build(self.status);
        response.content_type(Problem::CONTENT_TYPE);
        if self.status == StatusCode::UNAUTHORIZED {
            let challenge = HeaderValue::from_static("Basic realm=\"flotilla\", charset=\"UTF-8\"");
            response.insert_header((header::WWW_AUTHENTICATE, challenge));
        }
        if matches!(self.status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS) {
            response.insert_header((header::RETRY_AFTER, "1"));
        }
        response.body(body)
    }
}

impl From<InvalidSetting> for ApiError {
    fn from(InvalidSetting { field, detail, remedy }: InvalidSetting) -> Self {
        Self { remedy: remedy.map(str::to_owned), ..Self::invalid(field, detail) }
    }
}

impl From<ProposalError> for ApiError {
    fn from(error: ProposalError) -> Self {
        match error {
            ProposalError::Rejected(rejection) => rejection.into(),
            ProposalError::NotDone { .. } => Self::new(Code::Unavailable, error.to_string())
                .remedy("nothing was changed; try again, or use another node"),
            ProposalError::Unknown { .. } => Self::new(Code::OutcomeUnknown, error.to_string())
                .remedy("read the resource to see whether the change was made before repeating it"),
        }
    }
}

/// One match, so that all codes are listed in one place.
fn code_of(rejection: &Rejection) -> Code {
    use Rejection as R;
    match rejection {
        R::Members(TokenUnknown | TokenExpired | TokenUsed) => Code::JoinTokenRefused,
        R::Members(MemberNameTaken { .. })
        | R::Administrators(ApiTokenNameTaken { .. })
        | R::Partners(SimilarAccount { .. }) => Code::NameTaken,
        R::Administrators(NoSecondFactor { .. })
        | R::Partners(NoSuchSshKey { .. } | NoSuchGroup { .. })
        | R::Integrations(NoSuchIntegration { .. }) => Code::NotFound,
        R::Partners(TooManySshKeys { .. } | GroupInUse { .. } | GroupHasRoute { .. })
        | R::Trust(LastSshHostKey)
        | R::Administrators(CodeUsed)
        | R::Integrations(IntegrationInUse { .. } | ManagedByScim { .. } | TooManyIntegrations { .. }) => {
            Code::WrongState
        }
        R::Administrators(SecondFactorExists { .. } | flotilla_model::PasswordsFromLeaver { .. })
        | R::Integrations(flotilla_model::RemovalLiftsLockOut { .. } | flotilla_model::PasswordRevivesLeaver { .. }) => {
            Code::WrongState
        }
        R::Administrators(NoSuchLoginSession { .. }) => Code::NotFound,
        R::Grants(flotilla_model::NoSuchGrant { .. }) => Code::NotFound,
        R::Grants(flotilla_model::NotMailAddress { .. }) => Code::InvalidValue,
        R::Grants(_) => Code::WrongState,
        R::Recovery(flotilla_model::NumberUsed { .. }) => Code::InvalidValue,
        R::Migration(flotilla_model::AliasTaken { .. } | flotilla_model::ImportTooWide { .. }) => Code::InvalidValue,
        R::Migration(_) => Code::WrongState,
        R::Expectations(NoSuchExpectation { .. }) => Code::NotFound,
        R::Expectations(TooManyExpectations { .. }) => Code::WrongState,
        R::Administrators(ApiTokenRole { .. }) => Code::Forbidden,
        R::Administrators(TooManyApiTokens { .. }) => Code::TooManyApiTokens,
        R::Administrators(CertificateRegistered { .. }) => Code::NameTaken,
        R::Administrators(NoSuchAdministratorCertificate { .. }) => Code::NotFound,
        R::Administrators(TooManyAdministratorCertificates { .. }) => Code::WrongState,
        R::Members(TooManyMembers { .. }) => Code::ClusterFull,
        R::VersionConflict { .. } | R::ConditionFailed => Code::VersionConflict,
        R::Members(NoSuchMember { .. })
        | R::Files(NoSuchFile { .. })
        | R::Parameters(NoSuchParameter { .. })
        | R::Partners(NoSuchAccount { .. })
        | R::Administrators(NoSuchAdministrator { .. } | NoSuchApiToken { .. })
        | R::Transfers(NoSuchTransfer { .. })
        | R::Queue(NoSuchEvent { .. }) => Code::NotFound,
        R::Partners(AccountNotEmpty { .. } | AccountHasEvents { .. } | AccountHasQuarantine { .. }) => {
            Code::AccountInUse
        }
        R::Transfers(flotilla_model::NoSuchArchivedFile { .. }) => Code::NotFound,
        R::Transfers(
            flotilla_model::NotOneDelivery { .. }
            | flotilla_model::ResendUnderWay { .. }
            | flotilla_model::StoppedCopiesRemain { .. }
            | flotilla_model::SharedBeforeChecks { .. },
        )
        | R::Files(flotilla_model::FileHeld { .. }) => Code::WrongState,
        R::Partners(AccountNamed { .. }) => Code::AccountInUse,
        R::Partners(GroupNamed { .. }) => Code::WrongState,
        R::Partners(flotilla_model::LoginNameTaken { .. }) => Code::NameTaken,
        R::Partners(flotilla_model::NoSuchLogin { .. }) => Code::NotFound,
        R::Partners(flotilla_model::TooManyLogins { .. }) => Code::WrongState,
        R::Members(WouldLoseQuorum { .. }) => Code::QuorumAtStake,
        R::Members(OnlyHolder { .. } | OnlyHolderInZone { .. }) => Code::OnlyHolder,
        R::Trust(NoSuchAuthority { .. } | NoRotation { .. } | NoSuchAcmeCertificate { .. }) => Code::NotFound,
        R::Trust(TooManyAcmeCertificates { .. }) | R::FeatureNotActive { .. } => Code::WrongState,
        R::Trust(AuthorityOfMember { .. } | AuthorityInUse { .. }) => Code::AuthorityInUse,
        R::Members(ClusterDisabled) | R::Parameters(NotAlone { .. }) => Code::WrongState,
        R::Trust(AlreadyRevoked { .. } | RotationUnderWay { .. } | SecretNotAdopted { .. }) => Code::WrongState,
        R::Administrators(RequestRepeated) | R::Partners(ImportIncomplete | ImportRefused { .. }) => Code::WrongState,
        R::Configuration(BatchIncomplete | BatchRefused { .. } | ConfigurationChanged) => Code::WrongState,
        R::Encryption(NoSuchDataKey { .. }) => Code::NotFound,
        R::Encryption(CurrentDataKey { .. } | DataKeyAddedMeanwhile | TooManyDataKeys { .. }) => Code::WrongState,
        R::Link(refusal) if !refusal.is_of_input() => Code::WrongState,
        R::Approval(refusal) => code_of_refusal(refusal),
        R::Audit(TooManyAuditLowerings { .. }) => Code::WrongState,
        R::Members(HandedOver { .. } | NotReserve { .. } | NoHandOver) => Code::WrongState,
        R::Administrators(RequestKeyReused) => Code::IdempotencyKeyReused,
        R::Members(LastMember) | R::Administrators(LastAdministrator) => Code::LastOfItsKind,
        R::Queue(WrongEventState { .. })
        | R::Transfers(ContentsGone { .. })
        | R::Routes(NoRoute { .. } | NotRouted { .. })
        | R::Partners(FormerAccount { .. })
        | R::Runs(
            NoCurrentRoute { .. }
            | WouldDeliverAgain { .. }
            | flotilla_model::AlreadyDelivered { .. }
            | flotilla_model::OutdatedResults { .. }
            | flotilla_model::SentUnderOtherName { .. },
        ) => Code::WrongState,
        R::NoCluster | R::Queue(QueueFull { .. } | QueueBytesFull { .. }) | R::BacklogFull => Code::Unavailable,
        R::Routes(flotilla_model::RouteAwaitsClock { .. }) => Code::Unavailable,
        R::Contents(TooFewReplicas { .. } | TooFewZones { .. }) => Code::Unavailable,
        _ => Code::InvalidValue,
    }
}

fn code_of_refusal(refusal: &ApprovalRefusal) -> Code {
    use ApprovalRefusal as R;
    match refusal {
        R::Waits { .. } => Code::ApprovalRequired,
        R::NoSuchRequest { .. } => Code::NotFound,
        R::SamePerson { .. }
        | R::NotAnApprover
        | R::UnknownKeyholder
        | R::CommonKeyholder { .. }
        | R::UnknownRequester { .. }
        | R::OwnLockOut { .. }
        | R::NotTheRequester { .. } => Code::Forbidden,
        _ => Code::WrongState,
    }
}

impl From<flotilla_settings::SettingError> for ApiError {
    fn from(error: flotilla_settings::SettingError) -> Self {
        let invalid = Self::invalid(error.field, error.message);
        match error.remedy {
            Some(remedy) => invalid.remedy(remedy),
            None => invalid,
        }
    }
}

impl From<Rejection> for ApiError {
    fn from(rejection: Rejection) -> Self {
        use Rejection as R;
        let error = Self::new(code_of(&rejection), rejection.to_string());
        match rejection {
            R::Members(OnlyHolder { .. }) => {
                error.remedy("if the node does not come back, 'flotilla file list --unavailable' shows which files were lost with it")
            }
            R::Partners(NoSuchScanner { .. }) => error.at("hold_until_scanned"),
            R::Partners(NoSuchPartnerIntegration { kind, .. }) if kind == flotilla_model::Integration::SITE => error.at("site"),
            R::Partners(NoSuchPartnerIntegration { .. }) => error.at("pgp_key"),
            R::Approval(ApprovalRefusal::Waits { request, needs_repeat }) => {
                let then = if needs_repeat { ", then repeat this operation" } else { "" };
                let remedy = format!("have another administrator approve it in the console, or with 'flotilla approval approve {request}'{then}");
                Self { approval: Some(request), ..error }.remedy(remedy)
            }
            R::Trust(RotationUnderWay { started_ms }) => {
                let since = flotilla_api::from_ms(started_ms);
                Self { detail: format!("a change of the cluster secret has been in progress since {since:.0}"), ..error }
                    .remedy("wait until it has finished: see 'flotilla secret show'")
            }
            // The gate's refusals are whole sentences.
            R::Queue(WrongEventState { state, .. }) if state.starts_with("held, ") || state.starts_with("held: ") => error,
            R::Queue(WrongEventState { event, state }) if state == flotilla_model::EventState::OTHER_ATTEMPT => {
                let detail = format!(
                    "event {event} is not at the attempt that you have named, so your answer may concern another file: \
                     read 'flotilla queue show {event}', and answer with its current attempt"
                );
                Self { detail, ..error }
            }
            R::Queue(WrongEventState { event, state }) if state.contains("has already delivered") => {
                Self { detail: format!("event {event} is {}", state.replacen("dead, ", "marked as failed, ", 1)), ..error }
            }
            // The state machine also stores its own text, which therefore cannot change.
            R::Queue(WrongEventState { event, state }) => {
                let detail = format!("event {event} has the state '{}'", flotilla_api::wording::event_state(&state));
                let error = Self { detail, ..error };
                match state.as_str() {
                    flotilla_model::EventState::HELD => error.remedy("release or reject it: see 'flotilla queue release'"),
                    flotilla_model::EventState::HELD_AGAIN => error.remedy("review the new reason, and decide again"),
                    _ => error,
                }
            }
            R::Partners(PasswordMissing) => error.at("password"),
            R::Administrators(RequestKeyReused) => error.at("Idempotency-Key"),
            R::Routes(TooManySteps { .. }) => error.at("steps"),
            R::Queue(TooManyLanes { .. }) => error.at("lane").remedy("use an existing lane: see lanes"),
            R::Queue(LaneWeight { .. }) => error.at("weight"),
            R::Routes(TooManyRoutes { .. }) => error.at("kind").remedy("one route can match many kinds: order.*"),
            R::Queue(TooManyEvents { .. }) => error.at("ids"),
            R::Routes(StepPath { step, .. }) => error.at(format!("steps[{step}].folder")),
            R::Routes(StepAccount { step, .. }) => error.at(format!("steps[{step}].account")),
            R::Members(MemberNameTaken { .. }) | R::Administrators(ApiTokenNameTaken { .. }) => error.at("name"),
            R::Administrators(TooManyDelegatedAccounts { .. }) => error.at("accounts"),
            R::Administrators(CertificateRegistered { .. }) => error.at("certificate_pem"),
            R::Administrators(ApiTokenRole { .. }) => error.at("role").remedy("give it a lower role"),
            R::VersionConflict { expected: 0, .. } => Self { detail: "it already exists".to_owned(), ..error }
                .at("If-None-Match")
                .remedy("omit the precondition to change the existing resource"),
            R::VersionConflict { expected, actual } => {
                Self { detail: format!("the version is {actual}, not {expected}"), ..error }
                    .at("If-Match")
                    .remedy("read the resource again and repeat the change")
            }
            _ => error,
        }
    }
}

impl From<CredentialError> for ApiError {
    fn from(error: CredentialError) -> Self {
        match error {
            CredentialError::TooLong
            | CredentialError::TooShort(_)
            | CredentialError::TooUniform(_)
            | CredentialError::Leaked
            | CredentialError::UsedBefore => Self::invalid("password", error.to_string()).remedy("choose another one"),
            CredentialError::LeakedListUnreadable => Self::invalid("password", error.to_string())
                .remedy("put the list on every node, or empty the parameter"),
            CredentialError::HashNotTaken(_) => Self::invalid("password_hash", error.to_string())
                .remedy("provide an Argon2, bcrypt, PBKDF2, yescrypt or SHA-256/SHA-512 crypt hash, or set a password"),
            error if error.is_retryable() => Self::new(Code::Unavailable, error.to_string()).remedy("try again"),
            error => Self::internal(error.to_string()),
        }
    }
}

impl From<ParameterError> for ApiError {
    fn from(error: ParameterError) -> Self {
        let detail = format!("{}: {}", error.name, error.problem);
        let base = if error.is_unknown { Self::not_found(detail).at("name") } else { Self::invalid("value", detail) };
        base.remedy(error.remedy)
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::NodeId;

    use super::*;

    #[test]
    fn refusals_include_a_status_and_a_code_and_name_the_field() {
        for (rejection, status, code, field) in [
            (Rejection::Members(TokenUsed), 403, "join-token-refused", None),
            (Rejection::VersionConflict { expected: 1, actual: 2 }, 412, "version-conflict", Some("If-Match")),
            (Rejection::VersionConflict { expected: 0, actual: 2 }, 412, "version-conflict", Some("If-None-Match")),
            (Rejection::Queue(QueueFull { limit: 1 }), 503, "unavailable", None),
            (Rejection::Partners(PasswordMissing), 400, "invalid-value", Some("password")),
            (Rejection::Routes(TooManySteps { limit: 32 }), 400, "invalid-value", Some("steps")),
            (Rejection::Queue(QueueBytesFull { limit: 1 }), 503, "unavailable", None),
            (Rejection::Queue(LaneWeight { limit: 1000 }), 400, "invalid-value", Some("weight")),
            (Rejection::Members(WouldLoseQuorum { node: NodeId(2), up: 1, members: 2 }), 409, "quorum-at-stake", None),
            (Rejection::Members(OnlyHolder { node: NodeId(2), contents: 1 }), 409, "only-holder", None),
            (Rejection::Trust(NoSuchAuthority { fingerprint: String::new() }), 404, "not-found", None),
            (Rejection::Trust(RotationUnderWay { started_ms: 1 }), 409, "wrong-state", None),
            (Rejection::Administrators(TooManyApiTokens { limit: 1000 }), 409, "too-many-api-tokens", None),
            (Rejection::Routes(TooManyRoutes { limit: 64 }), 400, "invalid-value", Some("kind")),
        ] {
            let error = ApiError::from(rejection);
            assert_eq!((error.status.as_u16(), error.code.name(), error.field.as_deref()), (status, code, field));
        }
    }

    #[test]
    fn an_unknown_outcome_is_distinct_from_a_failure() {
        let error = ApiError::from(ProposalError::Unknown { reason: "the primary is gone".to_owned() });
        assert_eq!((error.status.as_u16(), error.code.name()), (504, "outcome-unknown"));
    }
}
