//! The stored tables of the routes and schedules.

use crate::snapshot::{Part, table_part};

pub(crate) const ROUTES: Part = table_part!(edited, |state| state.routes.file_routes);
pub(crate) const KIND_ROUTES: Part = table_part!(edited, |state| state.routes.kind_routes);
pub(crate) const SCHEDULES: Part = table_part!(named, |state| state.routes.schedules);
pub(crate) const SHARED_ROUTES: Part = table_part!(always_named, |state| state.routes.shared_routes);
pub(crate) const VERSIONS: Part = table_part!(always_named, |state| state.routes.versions);
