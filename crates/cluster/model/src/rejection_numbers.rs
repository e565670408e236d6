//! The number of each rejection in a message between nodes. A number never changes, and is never used again.
//!
//! A new rejection takes the next number after the highest, and a line in `tests/golden/rejections.txt`.

use crate::numbered::{numbered, serde_by_number};
use crate::{
    AdministratorRejection, AuditRejection, ConfigurationRejection, ContentRejection, EncryptionRejection,
    ExpectationRejection, FileRejection, GrantRejection, IntegrationRejection, MemberRejection, MigrationRejection,
    ParameterRejection, PartnerRejection, QueueRejection, RecoveryRejection, Rejection, RouteRejection, RunRejection,
    TransferRejection, TrustRejection, UploadRejection,
};

numbered! {
    Rejection {
        NoCluster = 1,
        VersionConflict = 10,
        ConditionFailed = 24,
        NestedCommand = 42,
        FeatureNotActive = 86,
        BacklogFull = 118,
        Unreadable = 122,
        Approval = 142,
        Link = 172,
    }
    Members(MemberRejection) {
        ClusterExists = 0,
        TokenUnknown = 2,
        TokenExpired = 3,
        TokenUsed = 4,
        MemberNameTaken = 5,
        TooManyMembers = 6,
        NoSuchMember = 7,
        LastMember = 8,
        StaleSession = 9,
        OnlyHolder = 34,
        WouldLoseQuorum = 43,
        ClusterDisabled = 54,
        HandedOver = 144,
        NotReserve = 145,
        NoHandOver = 146,
        OnlyHolderInZone = 148,
    }
    Trust(TrustRejection) {
        TooManyCertificates = 44,
        AlreadyRevoked = 45,
        TooManyRevocations = 46,
        NoSuchAuthority = 47,
        AuthorityOfMember = 48,
        AuthorityInUse = 49,
        TooManyAuthorities = 50,
        RotationUnderWay = 51,
        NoRotation = 52,
        SecretNotAdopted = 53,
        NoSuchAcmeCertificate = 83,
        TooManyAcmeCertificates = 84,
        AcmeTextTooLong = 85,
        LastSshHostKey = 99,
    }
    Parameters(ParameterRejection) {
        NoSuchParameter = 11,
        NotAlone = 55,
    }
    Partners(PartnerRejection) {
        NoSuchAccount = 12,
        AccountDisabled = 13,
        AccountNotEmpty = 14,
        PasswordMissing = 15,
        AccountHasEvents = 82,
        NoSuchSshKey = 96,
        TooManySshKeys = 97,
        SshKeyTooLong = 98,
        AccountSettingsTooLong = 100,
        SimilarAccount = 101,
        NoSuchGroup = 105,
        GroupInUse = 106,
        NoSuchScanner = 111,
        AccountHasQuarantine = 119,
        FormerAccount = 120,
        ImportIncomplete = 123,
        ImportTooLarge = 124,
        ImportRefused = 125,
        GroupHasRoute = 129,
        NoSuchPartnerIntegration = 130,
        AccountNamed = 152,
        GroupNamed = 153,
        LoginNameTaken = 160,
        NoSuchLogin = 161,
        TooManyLogins = 162,
        NotOfLogin = 163,
    }
    Administrators(AdministratorRejection) {
        NoSuchAdministrator = 16,
        LastAdministrator = 17,
        ApiTokenNameTaken = 56,
        NoSuchApiToken = 57,
        TooManyApiTokens = 58,
        ApiTokenRole = 59,
        NoSuchLoginSession = 60,
        LoginLocked = 61,
        SecondFactorMissing = 62,
        CodeUsed = 63,
        SecondFactorExists = 64,
        NoSecondFactor = 65,
        TooManyRecoveryCodes = 66,
        RequestRepeated = 67,
        RequestKeyReused = 68,
        CertificateRegistered = 72,
        NoSuchAdministratorCertificate = 73,
        TooManyAdministratorCertificates = 74,
        TooManyDelegatedAccounts = 75,
        PasswordsFromLeaver = 187,
    }
    Configuration(ConfigurationRejection) {
        BatchIncomplete = 134,
        BatchTooLarge = 135,
        BatchRefused = 136,
        ConfigurationChanged = 137,
    }
    Files(FileRejection) {
        NoSuchFile = 21,
        PathIsFolder = 22,
        ParentIsFile = 23,
        QuotaBytes = 25,
        QuotaFiles = 26,
        NoSuchFolder = 87,
        NameTaken = 88,
        FolderNotEmpty = 89,
        IntoItself = 90,
        TooManyFolders = 91,
        Locked = 92,
        NoSuchLock = 93,
        TooManyLocks = 94,
        PropertiesTooLong = 95,
        FolderShared = 107,
        FileHeld = 109,
        PathTooLong = 112,
        PathTooDeep = 113,
        TooManyAccountFiles = 114,
        TooManyProperties = 115,
        LockOwnerTooLong = 116,
        TimeTooLate = 117,
        NameNotAccepted = 159,
        SharedAgain = 188,
        TooManyWaitingFiles = 191,
        TooOldToFollow = 193,
    }
    Uploads(UploadRejection) {
        NoSuchUpload = 76,
        UploadOffset = 77,
        UploadLength = 78,
        TooManyUploads = 79,
        UploadChecksum = 80,
        TooManyParts = 81,
    }
    Contents(ContentRejection) {
        TooFewReplicas = 27,
        BlobTaken = 29,
        NoSuchBlob = 30,
        TooFewZones = 147,
    }
    Encryption(EncryptionRejection) {
        NoSuchDataKey = 138,
        CurrentDataKey = 139,
        DataKeyAddedMeanwhile = 140,
        TooManyDataKeys = 141,
    }
    Queue(QueueRejection) {
        QueueFull = 28,
        NoSuchEvent = 31,
        WrongEventState = 32,
        StaleLease = 33,
        QueueBytesFull = 35,
        TooManyLanes = 36,
        LaneWeight = 37,
        EventExpired = 38,
        TooManyEvents = 39,
    }
    Routes(RouteRejection) {
        TooManySteps = 18,
        StepPath = 19,
        StepAccount = 20,
        TooManyRoutes = 41,
        NoRoute = 71,
        SharedRouteRefused = 128,
        NotRouted = 151,
        RouteAwaitsClock = 185,
    }
    Runs(RunRejection) {
        NoFile = 40,
        TooManyFiles = 108,
        RunPathsTooLong = 121,
        NoCurrentRoute = 126,
        WouldDeliverAgain = 127,
        PublishLoop = 154,
        TooManyPublications = 155,
        AlreadyDelivered = 192,
        OutdatedResults = 194,
        SentUnderOtherName = 195,
    }
    Integrations(IntegrationRejection) {
        NoSuchIntegration = 102,
        IntegrationTooLong = 103,
        TooManyIntegrations = 104,
        IntegrationInUse = 110,
        ManagedByScim = 183,
        RemovalLiftsLockOut = 189,
        PasswordRevivesLeaver = 190,
    }
    Transfers(TransferRejection) {
        NoSuchTransfer = 69,
        ContentsGone = 70,
        NoSuchArchivedFile = 156,
        NotOneDelivery = 157,
        ResendUnderWay = 158,
        StoppedCopiesRemain = 196,
        SharedBeforeChecks = 197,
    }
    Audit(AuditRejection) {
        TooManyAuditLowerings = 143,
    }
    Expectations(ExpectationRejection) {
        NoSuchExpectation = 131,
        TooManyExpectations = 132,
        ExpectationTooLarge = 133,
    }
    Grants(GrantRejection) {
        GrantsUnavailable = 164,
        NoSuchGrant = 165,
        GrantClosed = 166,
        CodeExpired = 167,
        CannotInvite = 168,
        NotMailAddress = 169,
        TooManyMails = 170,
        TooManyGrants = 171,
    }
    Migration(MigrationRejection) {
        NoOpenImport = 173,
        ImportTooWide = 174,
        NotImported = 175,
        ImportIntoShare = 176,
        NotLearning = 177,
        PasswordWasRefused = 178,
        PasswordBeingTried = 179,
        TooManyTrials = 180,
        AliasTaken = 181,
        FlowNotMoved = 182,
        NotInImportList = 186,
    }
    Recovery(RecoveryRejection) {
        NotTheOldSite = 149,
        LateRunMissing = 150,
        NumberUsed = 184,
    }
}
serde_by_number!(Rejection);

#[cfg(test)]
mod tests {
    use crate::numbered::Numbered;
    use crate::{QuotaBytes, Rejection};

    #[test]
    fn each_rejection_keeps_its_number() {
        let mut variants = Rejection::VARIANTS.to_vec();
        variants.sort_unstable();
        let lines: Vec<_> = variants.iter().map(|(number, name)| format!("{number} {name}")).collect();
        assert_eq!(lines, include_str!("../tests/golden/rejections.txt").lines().collect::<Vec<_>>());
    }

    #[test]
    fn a_rejection_is_written_without_its_subject() {
        let rejection = Rejection::from(QuotaBytes { limit: 7 });
        assert_eq!(postcard::to_vec(&rejection).unwrap(), [25, 7]);
        assert_eq!(postcard::from_bytes::<Rejection>(&[25, 7]).unwrap(), rejection);
        assert_eq!(rejection.to_string(), "the account's quota of 7 bytes is exceeded");
    }
}
