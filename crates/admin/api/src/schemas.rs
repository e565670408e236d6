//! OpenAPI schemas for types from other crates, which do not depend on the API description.

use std::borrow::Cow;

use serde::Serialize;
use utoipa::openapi::schema::{ObjectBuilder, Type};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

/// A string schema that allows the JSON forms of the given values.
fn one_of<T: Serialize>(values: &[T], description: &str) -> RefOr<Schema> {
    let names = values.iter().filter_map(|value| serde_json::to_value(value).ok());
    ObjectBuilder::new().schema_type(Type::String).enum_values(Some(names)).description(Some(description)).into()
}

macro_rules! names {
    ($($name:ident: $description:literal, $values:expr;)*) => {$(
        /// A stand-in for the type of the same name.
        pub(crate) struct $name;

        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                one_of(&$values, $description)
            }
        }

        impl ToSchema for $name {
            fn name() -> Cow<'static, str> {
                Cow::Borrowed(stringify!($name))
            }
        }
    )*};
}

names! {
    AdministratorRole: "An administrator's permissions: read; read and control processing; everything; or read and control specific accounts.", {
        use flotilla_model::AdministratorRole as Role;
        [Role::Auditor, Role::Operator, Role::Administrator, Role::Delegate]
    };
    MemberRole: "A node's duties: `full` serves partners, holds files and runs workers; a `witness` only votes; a `reserve` keeps a copy of everything in another place, and never votes.", {
        use flotilla_model::MemberRole as Role;
        [Role::Full, Role::Witness, Role::Reserve]
    };
    Protocol: "A protocol for partners: `https` includes WebDAV, and `ftp` has no TLS.", {
        use flotilla_model::Protocol;
        [Protocol::Https, Protocol::Sftp, Protocol::Ftps, Protocol::Ftp, Protocol::As2]
    };
    Right: "`list`: see names; `read`: download; `write`: upload, overwrite and create folders; `delete`; `rename`, including moves to other folders.", flotilla_model::Right::ALL;
    FolderDirection: "What the partner does in a folder: `send` (list and write), `collect` (list and read), or `both` (all rights).", flotilla_model::FolderDirection::ALL;
    LoginKind: "Who uses a login. The kind grants and withholds nothing.", flotilla_model::LoginKind::ALL;
    ChangeKind: "A kind of change that can wait for an approval.", flotilla_model::ChangeKind::ALL;
    ApprovalStatus: "The status of a request. `granted` means that it is approved, and that its requester has yet to repeat the operation.", flotilla_model::ApprovalStatus::ALL;
    KeyAlgorithm: "A key type.", flotilla_pki::KeyAlgorithm::ALL;
}
