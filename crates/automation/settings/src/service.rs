//! The settings of the external services that routes and the tracking feed use.

use flotilla_config::{
    As2IdentitySettings, As2PartnerSettings, CalendarSettings, MailSettings, PgpKeySettings, ScannerSettings,
    SiteSettings, StoreSettings, TrackingSettings,
};
use flotilla_model::Integration;
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use crate::{SettingError, Settings, pairs_of, read_stored, without_defaults};

/// The settings of an integration that routes or the tracking feed use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Service {
    Site(SiteSettings),
    Scanner(ScannerSettings),
    Mail(MailSettings),
    Tracking(TrackingSettings),
    Store(StoreSettings),
    PgpKey(PgpKeySettings),
    Calendar(CalendarSettings),
    As2Partner(As2PartnerSettings),
    As2Identity(As2IdentitySettings),
}

impl Service {
    /// `None` for an integration of another kind.
    pub fn of(row: &Integration) -> Option<Self> {
        read_stored(&row.settings).filter(|service: &Self| service.kind() == row.kind)
    }

    pub fn kind(&self) -> &'static str {
        match self {
            Self::Site(_) => Integration::SITE,
            Self::Scanner(_) => Integration::SCANNER,
            Self::Mail(_) => Integration::MAIL,
            Self::Tracking(_) => Integration::TRACKING,
            Self::Store(_) => Integration::STORE,
            Self::PgpKey(_) => Integration::PGP_KEY,
            Self::Calendar(_) => Integration::CALENDAR,
            Self::As2Partner(_) => Integration::AS2_PARTNER,
            Self::As2Identity(_) => Integration::AS2_IDENTITY,
        }
    }

    pub(crate) fn settings_schema(kind: &str) -> Option<RefOr<Schema>> {
        match kind {
            Integration::SITE => Some(SiteSettings::schema()),
            Integration::SCANNER => Some(ScannerSettings::schema()),
            Integration::MAIL => Some(MailSettings::schema()),
            Integration::TRACKING => Some(TrackingSettings::schema()),
            Integration::STORE => Some(StoreSettings::schema()),
            Integration::PGP_KEY => Some(PgpKeySettings::schema()),
            Integration::CALENDAR => Some(CalendarSettings::schema()),
            Integration::AS2_PARTNER => Some(As2PartnerSettings::schema()),
            Integration::AS2_IDENTITY => Some(As2IdentitySettings::schema()),
            _ => None,
        }
    }

    /// The settings of one kind of service.
    pub fn settings(kind: &str) -> Option<Settings> {
        Self::settings_schema(kind).map(|schema| Settings::described_by(&schema))
    }

    pub fn from_pairs(kind: &str, pairs: &[(String, String)]) -> Result<Self, SettingError> {
        let settings = Self::settings(kind).ok_or_else(|| SettingError::unknown_kind(kind))?;
        settings.build(settings.values(pairs)?, |values| serde_json::from_value(json!({ kind: values })))
    }

    /// The settings that differ from their defaults.
    pub fn pairs(&self) -> Vec<(String, String)> {
        pairs_of(&without_defaults(self)[self.kind()])
    }
}
