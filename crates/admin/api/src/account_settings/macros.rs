//! Turns the table of settings into struct fields and conversions. The fields are real ones, so serde, utoipa and struct literals treat
//! them like any other.

use serde::de::IntoDeserializer;
use serde::{Deserialize, Deserializer};

/// Declares the settings, and defines:
///
/// - `ALL`, their descriptions;
/// - the modules `load` and `store`, with one conversion for each setting;
/// - `with_settings! { SHAPE of SCOPE { STRUCT } }`, which appends the fields to a struct. The shape is [`view`] or [`change`], and the
///   scope is `accounts`, `groups` or `in_force`. `#[cfg(false)]` removes the fields that are outside the scope.
macro_rules! account_settings {
    ($(
        $(#[doc = $help:literal])+
        $field:ident: $type:ty $(as $schema:ty)? {
            accounts: $accounts:tt, groups: $groups:tt, in_force: $in_force:tt,
            load: $load:expr,
            store: $variant:ident($check:path),
            $($key:ident: $value:expr,)+
        }
    )+) => {
        /// All settings, in the order in which forms and help texts list them.
        pub static ALL: &[AccountSetting] = &[$(AccountSetting {
            name: stringify!($field),
            help: concat!($($help),+).trim_ascii(),
            accounts: $accounts,
            groups: $groups,
            in_force: $in_force,
            $($key: $value,)+
        },)+];

        pub(crate) mod load {
            use super::*;

            $(pub(crate) fn $field(settings: AccountSettings<'_>) -> $type {
                let load: fn(AccountSettings<'_>) -> $type = $load;
                load(settings)
            })+
        }

        pub(crate) mod store {
            use super::*;

            $(pub(crate) fn $field(value: $type) -> Result<StoredSetting, InvalidSetting> {
                $check(value).map(StoredSetting::$variant).map_err(|error: InvalidSetting| error.at(stringify!($field)))
            })+
        }

        macro_rules! with_settings {
            ($shape:ident of accounts $item:tt) => {
                crate::account_settings::$shape! {
                    accounts $item $(#[cfg($accounts)] $(#[doc = $help])+ $field: $type $(as $schema)?;)+
                }
            };
            ($shape:ident of groups $item:tt) => {
                crate::account_settings::$shape! {
                    groups $item $(#[cfg($groups)] $(#[doc = $help])+ $field: $type $(as $schema)?;)+
                }
            };
            ($shape:ident of in_force $item:tt) => {
                crate::account_settings::$shape! {
                    in_force $item $(#[cfg($in_force)] $(#[doc = $help])+ $field: $type $(as $schema)?;)+
                }
            };
        }
        pub(crate) use with_settings;
    };
}

/// A response. Each field is always sent. It has a default, because a node of an earlier release omits the newer settings.
macro_rules! view {
    (
        $scope:ident { $(#[$meta:meta])* pub struct $name:ident { $($own:tt)* } }
        $(#[cfg($has:tt)] $(#[doc = $help:literal])+ $field:ident: $type:ty $(as $schema:ty)?;)+
    ) => {
        $(#[$meta])*
        pub struct $name {
            $($own)*
            $(
                #[cfg($has)]
                $(#[doc = $help])+
                #[serde(default)]
                #[schema(required $(, value_type = $schema)?)]
                pub $field: $type,
            )+
        }

        impl $name {
            /// A view of the stored settings. All other fields have their defaults.
            pub fn of_settings(settings: flotilla_model::AccountSettings<'_>) -> Self {
                Self { $(#[cfg($has)] $field: crate::account_settings::load::$field(settings),)+ ..Self::default() }
            }
        }

        impl crate::account_settings::HasSettings for $name {
            fn settings() -> impl Iterator<Item = &'static crate::account_settings::AccountSetting> {
                crate::account_settings::ALL.iter().filter(|setting| setting.$scope)
            }
        }
    };
}

/// A request. A field that is `None` leaves its setting unchanged.
macro_rules! change {
    (
        $scope:ident { $(#[$meta:meta])* pub struct $name:ident { $($own:tt)* } }
        $(#[cfg($has:tt)] $(#[doc = $help:literal])+ $field:ident: $type:ty $(as $schema:ty)?;)+
    ) => {
        $(#[$meta])*
        pub struct $name {
            $($own)*
            $(
                #[cfg($has)]
                $(#[doc = $help])+
                #[serde(default, skip_serializing_if = "Option::is_none")]
                #[serde(deserialize_with = "crate::account_settings::changed_value")]
                $(#[schema(value_type = Option<$schema>)])?
                pub $field: Option<$type>,
            )+
        }

        impl $name {
            /// Validates the settings that the request changes, and returns them as the model stores them. Free text comes last,
            /// because the audit log lists the settings in this order and truncates the list.
            pub fn stored_settings(&self) -> Result<Vec<flotilla_model::StoredSetting>, crate::account_settings::InvalidSetting> {
                let settings = [$(#[cfg($has)] self.$field.clone().map(crate::account_settings::store::$field),)+];
                let mut settings = settings.into_iter().flatten().collect::<Result<Vec<_>, _>>()?;
                settings.sort_by_key(flotilla_model::StoredSetting::is_free_text);
                Ok(settings)
            }
        }

        impl crate::account_settings::HasSettings for $name {
            fn settings() -> impl Iterator<Item = &'static crate::account_settings::AccountSetting> {
                crate::account_settings::ALL.iter().filter(|setting| setting.$scope)
            }
        }
    };
}

pub(super) use account_settings;
pub(crate) use {change, view};

/// Reads a field of a change. If `T` is an `Option`, `null` removes the setting; otherwise it counts as an omitted field.
pub(crate) fn changed_value<'de, T: Deserialize<'de>, D: Deserializer<'de>>(field: D) -> Result<Option<T>, D::Error> {
    let null = || T::deserialize(IntoDeserializer::<D::Error>::into_deserializer(())).ok();
    Ok(Option::deserialize(field)?.or_else(null))
}
