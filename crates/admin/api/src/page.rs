//! Pagination of lists.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use utoipa::openapi::schema::{ArrayBuilder, KnownFormat, ObjectBuilder, SchemaFormat, Type};
use utoipa::openapi::{Ref, RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

/// One page of a list, either newest first or sorted by name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Page<T> {
    pub items: Vec<T>,
    /// Pass this as `cursor` to get the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<u64>,
}

/// Implemented manually so that each page type gets its own schema name, which a derived schema would not provide.
impl<T: ToSchema> PartialSchema for Page<T> {
    fn schema() -> RefOr<Schema> {
        page_schema::<T>().into()
    }
}

impl<T: ToSchema> ToSchema for Page<T> {
    fn name() -> Cow<'static, str> {
        let name = T::name();
        let (first, rest) = name.split_at(1);
        format!("{}{rest}Page", first.to_uppercase()).into()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        if let RefOr::Ref(_) = item::<T>() {
            schemas.push((T::name().into_owned(), T::schema()));
        }
        T::schemas(schemas);
    }
}

/// One page of a list whose `cursor` counts rows, and which can also continue from a key.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct KeyedPage<T> {
    pub items: Vec<T>,
    /// Absent on the last page, and if the request had `after`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<u64>,
    /// Absent on the last page, and until the upgrade from release 0.10 is finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_after: Option<String>,
}

impl<T: ToSchema> PartialSchema for KeyedPage<T> {
    fn schema() -> RefOr<Schema> {
        let after = ObjectBuilder::new().schema_type(Type::String).description(Some(
            "Pass this as `after` to get the next page, even if rows were removed meanwhile. That page has no `next_cursor`. \
             Absent on the last page, and until the upgrade from release 0.10 is finished.",
        ));
        page_schema::<T>().property("next_after", after).into()
    }
}

/// The schema has the name of a plain page, on which generated clients depend.
impl<T: ToSchema> ToSchema for KeyedPage<T> {
    fn name() -> Cow<'static, str> {
        Page::<T>::name()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        Page::<T>::schemas(schemas);
    }
}

fn page_schema<T: ToSchema>() -> ObjectBuilder {
    let cursor = ObjectBuilder::new()
        .schema_type(Type::Integer)
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::Int64)))
        .minimum(Some(0))
        .description(Some("Pass this as `cursor` to get the next page; absent on the last page."));
    ObjectBuilder::new()
        .description(Some("One page of a list."))
        .property("items", ArrayBuilder::new().items(item::<T>()))
        .required("items")
        .property("next_cursor", cursor)
}

/// Numbers and strings are inlined; documents are referenced by name.
fn item<T: ToSchema>() -> RefOr<Schema> {
    match T::schema() {
        RefOr::T(Schema::Object(object)) if object.properties.is_empty() => RefOr::T(Schema::Object(object)),
        _ => Ref::from_schema_name(T::name()).into(),
    }
}
