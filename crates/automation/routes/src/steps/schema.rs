//! The OpenAPI schemas of a step: one alternative for each kind, built from the kind's settings struct.

use serde_json::json;
use utoipa::openapi::schema::{Object, ObjectBuilder, OneOfBuilder, Type};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use crate::{StepChange, StepView};

impl ToSchema for StepChange {}

impl PartialSchema for StepChange {
    fn schema() -> RefOr<Schema> {
        one_of_all_kinds(in_request)
    }
}

impl ToSchema for StepView {}

impl PartialSchema for StepView {
    fn schema() -> RefOr<Schema> {
        one_of_all_kinds(in_response)
    }
}

fn one_of_all_kinds(describe: fn(&str) -> Option<Object>) -> RefOr<Schema> {
    StepChange::kinds().into_iter().filter_map(describe).fold(OneOfBuilder::new(), OneOfBuilder::item).into()
}

fn in_request(kind: &str) -> Option<Object> {
    let RefOr::T(Schema::Object(mut step)) = StepChange::settings_schema(kind)? else { return None };
    let tag = ObjectBuilder::new().schema_type(Type::String).enum_values(Some([kind]));
    step.properties.insert("type".to_owned(), tag.into());
    step.required.push("type".to_owned());
    Some(step)
}

fn in_response(kind: &str) -> Option<Object> {
    let mut step = in_request(kind)?;
    if step.properties.remove("keep_key").is_some() {
        let help = "Whether requests are signed; the key itself is never shown.";
        let has_key = ObjectBuilder::new().schema_type(Type::Boolean).description(Some(help));
        step.properties.remove("key");
        step.properties.insert("has_key".to_owned(), has_key.into());
    }
    // A step without any values shows which fields every response contains.
    let blank = step.required.iter().filter(|name| *name != "type").map(|name| (name.clone(), json!(""))).collect();
    let written = json!(StepView::from(StepChange::from_values(kind, blank).ok()?));
    step.required = written.as_object()?.keys().cloned().collect();
    Some(step)
}
