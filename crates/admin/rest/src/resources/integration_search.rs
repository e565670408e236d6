//! One page of the integrations, for the console. With a site and a key for each partner, there are thousands.

use std::collections::BTreeSet;

use actix_web::web;
use flotilla_api::IntegrationView;
use flotilla_model::{Integration, IntegrationName};

use super::integrations::describe;
use super::site_failures::SiteFailures;
use crate::Admin;
use crate::error::ApiError;
use crate::listing::{Found, Part};
use crate::server::Read;

/// Finds the integrations of one kind, or of all kinds, with `text` in their name or an address.
///
/// Failing integrations come first, so that no later page hides them. Sites and keys follow the company's own services.
pub async fn search(
    admin: &Admin,
    _: Read,
    kind: Option<&'static str>,
    text: &str,
    part: Part,
) -> Result<Found<IntegrationView>, ApiError> {
    let state = admin.view().state;
    let secrets = admin.parts().secrets.current();
    let text = text.trim().to_lowercase();
    let problems = admin.parts().facts.status().integration_problems;
    let searching = move || {
        let has_text = |field: &str| field.to_lowercase().contains(&text);
        let is_wanted = |(name, row): &(&IntegrationName, &Integration)| {
            kind.is_none_or(|kind| row.kind == kind)
                && (has_text(name.as_str()) || row.urls.iter().any(|url| has_text(url)))
        };
        let failures = SiteFailures::of(&state);
        let notable: BTreeSet<&str> = problems.iter().map(|problem| problem.name.as_str()).collect();
        let unplanned = problems.iter().filter(|problem| !problem.is_intended);
        let failing: BTreeSet<&str> = unplanned.map(|problem| problem.name.as_str()).collect();
        let mut rows: Vec<_> = state.integrations.iter().filter(is_wanted).collect();
        rows.sort_by_cached_key(|(name, row)| {
            let of_partners = [Integration::SITE, Integration::PGP_KEY, Integration::AS2_PARTNER];
            let is_failing = failing.contains(name.as_str()) || failures.contains(name.as_str());
            (!is_failing, !notable.contains(name.as_str()), of_partners.contains(&row.kind.as_str()))
        });
        let items = rows.iter().skip(part.skip).take(part.take);
        let items = items.map(|(name, row)| describe(&state, &secrets, &problems, &failures, name, row)).collect();
        Found { items, total: rows.len() }
    };
    web::block(searching).await.map_err(|error| ApiError::internal(error.to_string()))
}
