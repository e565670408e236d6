//! The `share` step.

use flotilla_config::TimeSpan;
use flotilla_model::links::{self, Link, LinkRefusal, LinkTerms};
use flotilla_model::{AccountName, State, grants};
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::afterwards::begins_with_bare_m;
use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, refuse_if};
use crate::{MenuGroup, NamingError, StepEffects, StepKind};

const RECIPIENTS_MAX: usize = 20;

/// Mails each recipient a link to the files, which opens with a mailed code. The link keeps the contents until it ends. The account
/// needs the setting `links`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ShareStep {
    /// Required. The recipients' addresses, at most 20.
    #[schema(format = "mail-address")]
    pub to: Vec<String>,
    /// How long the link works. Default: 7 days.
    pub expires_in: Option<TimeSpan>,
    /// How often a recipient can open the link. Default: 3.
    pub uses: Option<u32>,
    /// A text above the files, with placeholders. The mail does not contain it.
    #[schema(format = "text-template")]
    pub note: Option<String>,
    /// The language of the mails, such as `de`. Default: `PartnerPage.language`.
    pub language: Option<String>,
}

impl ShareStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { delivers: true, ..StepEffects::NONE },
        menu: MenuGroup::Deliver.entry(4, "Mail a link"),
        verb: "Mail a link",
        sentence: " to [to:{}|…][expires_in:, valid for {}][uses:, for {} uses][language:, in the language {}]",
        usual_settings: &["to", "expires_in"],
        ..StepKind::USUAL
    };

    pub fn lifetime_ms(&self, state: &State) -> u64 {
        self.expires_in.as_ref().map_or_else(|| LinkTerms::usual_lifetime_ms(state), TimeSpan::milliseconds)
    }

    /// The reason why the cluster would refuse this step's links for the account now. The settings may change before a file arrives.
    pub fn obstacle(&self, state: &State, account: &AccountName, now_ms: u64) -> Option<String> {
        let limit_ms = links::lifetime_max_ms(state);
        let too_long =
            (self.lifetime_ms(state) > limit_ms).then_some(LinkRefusal::Lifetime { limit_s: limit_ms / 1000 });
        let refusal = links::check_open(state, account, &links::LinkMaker::Host, now_ms).err().or(too_long);
        let unavailable = || grants::check_available(state).err().map(|why| why.to_string());
        refusal.map(|why| why.to_string()).or_else(unavailable)
    }
}

impl Declaration for ShareStep {
    fn check(&self) -> Result<(), SettingError> {
        let has_recipients = (1..=RECIPIENTS_MAX).contains(&self.to.len());
        refuse_if(!has_recipients, "to", &format!("name 1 to {RECIPIENTS_MAX} addresses"))?;
        if let Some(time) = &self.expires_in {
            let is_unclear = time.has_months() || begins_with_bare_m(&time.to_string());
            refuse_if(is_unclear || time.milliseconds() < 1000, "expires_in", "write a time such as 90min, 12h or 7d")?;
        }
        let has_wrong_uses = self.uses.is_some_and(|uses| !(1..=Link::USES_MAX).contains(&uses));
        refuse_if(has_wrong_uses, "uses", &LinkRefusal::Uses.to_string())?;
        let has_long_note = self.note.as_ref().is_some_and(|note| note.len() > Link::NOTE_BYTES_MAX);
        refuse_if(has_long_note, "note", &LinkRefusal::Note.to_string())
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(run.on_inputs(format!("mails a link to {{files}} to {}", self.to.join(", "))))
    }

    fn real_effect(&self) -> String {
        format!("mail a link to {}", self.to.join(", "))
    }
}
