//! The offer to switch a feature on: a list of the missing changes, and one button. A page embeds a [`FeatureOffer`], or links to
//! `/console/switch-on?feature=NAME`.

mod changes;
mod needs;

use actix_web::web;
use askama::Template;
use flotilla_model::Integration;
use serde::Deserialize;

use self::changes::AcceptedOffer;
use self::needs::Need;
pub(super) use self::needs::{OUTBOX, OptionalFeature, is_outbox_private, partner_count};
use super::login::local;
use super::parameters::mail::{self, MailServerFields};
use crate::error::ApiError;
use crate::form::invalid;
use crate::problems::Code;
use crate::{Answer, Form, Frame, Section, Visitor, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/switch-on").get(show).post(accept));
}

/// Renders nothing if the feature is on.
#[derive(Template)]
#[template(path = "offer.html")]
pub(super) struct FeatureOffer<'a> {
    frame: &'a Frame,
    feature: OptionalFeature,
    account: &'a str,
    /// The page that follows.
    next: String,
    needs: Vec<Need>,
}

impl<'a> FeatureOffer<'a> {
    pub(super) fn new(frame: &'a Frame, feature: OptionalFeature, account: &'a str, next: String) -> Self {
        let needs = feature.needs().iter().copied().filter(|need| need.is_open(frame, account)).collect();
        Self { frame, feature, account, next, needs }
    }

    pub(super) fn is_needed(&self) -> bool {
        !self.needs.is_empty()
    }

    fn lacks_only_file_right(&self) -> bool {
        self.needs == [Need::FileRight]
    }

    fn lacks_only_outbox(&self) -> bool {
        matches!(self.needs[..], [Need::Outbox] | [Need::Outbox, Need::FileRight])
    }

    fn lacks_company(&self) -> bool {
        self.frame.state.parameters.effective(changes::COMPANY, None).is_none()
    }

    fn new_mail_server(&self) -> MailServerFields {
        MailServerFields::blank(&self.frame.state)
    }

    fn asks_account(&self) -> bool {
        self.account.is_empty() && matches!(self.feature, OptionalFeature::Scanning | OptionalFeature::Archive)
    }

    fn integrations(&self, kind: &str) -> Vec<String> {
        self.frame
            .state
            .integrations
            .iter()
            .filter(|(_, row)| row.kind == kind)
            .map(|(name, _)| name.to_string())
            .collect()
    }

    fn mail_servers(&self) -> Vec<String> {
        self.integrations(Integration::MAIL)
    }

    fn scanners(&self) -> Vec<String> {
        self.integrations(Integration::SCANNER)
    }
}

impl Frame {
    pub(super) fn file_right_offer(&self) -> FeatureOffer<'_> {
        FeatureOffer::new(self, OptionalFeature::FileHandling, "", self.path.clone())
    }

    /// The links of partners and routes work without the visitor's right to handle files, so this offer does not grant it.
    pub(super) fn links_offer(&self) -> FeatureOffer<'_> {
        let mut offer = FeatureOffer::new(self, OptionalFeature::Links, "", self.path.clone());
        offer.needs.retain(|need| *need != Need::FileRight);
        offer
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct WantedFeature {
    feature: OptionalFeature,
    account: String,
    next: String,
}

#[derive(Template)]
#[template(path = "switch_on.html")]
struct SwitchOnPage<'a> {
    frame: &'a Frame,
    offer: FeatureOffer<'a>,
}

async fn show(visitor: Visitor, web::Query(wanted): web::Query<WantedFeature>) -> Answer {
    visitor.administer()?;
    let frame = visitor.frame(format!("Switch on {}", wanted.feature.name()), Section::Parameters);
    let offer = FeatureOffer::new(&frame, wanted.feature, &wanted.account, local(&wanted.next).to_owned());
    Ok(page(&SwitchOnPage { frame: &frame, offer }))
}

/// Makes only the changes that the page has listed, and that are still missing. A corrected form continues where the first one failed.
async fn accept(Form { visitor, fields }: Form<Vec<(String, String)>>) -> Answer {
    visitor.administer()?;
    let mut listed = Vec::new();
    for (_, name) in fields.iter().filter(|(field, _)| field == "need") {
        let need: Need = serde_json::from_value(name.as_str().into()).map_err(|error| invalid(&error))?;
        if !listed.contains(&need) {
            listed.push(need);
        }
    }
    visitor.admin.fresh_view().await?;
    let frame = visitor.frame("", Section::Parameters);
    let offer = AcceptedOffer { visitor, fields: fields.into_iter().collect() };
    let account = offer.value("account").unwrap_or_default();
    listed.retain(|need| need.is_open(&frame, &account));
    if listed.is_empty() {
        return Err(ApiError::new(Code::WrongState, "this is already on, so nothing was changed")
            .remedy("reload the page")
            .into());
    }
    offer.meet(&listed).await?;
    offer.visitor.admin.fresh_view().await?;
    if listed.contains(&Need::MailServer) && mail::fails_test(&offer.visitor).await? {
        return Ok(see_other("/console/settings/mail?done=settings-saved"));
    }
    let next = offer.value("next").unwrap_or_default();
    let next = local(&next);
    Ok(see_other(&format!("{next}{}done=switched-on", if next.contains('?') { '&' } else { '?' })))
}
