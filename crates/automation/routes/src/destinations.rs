//! A `send` step with several destinations. Each destination is checked and rehearsed as the single step that delivers to it.

use flotilla_model::{ActionKind, DESTINATIONS_MAX, Destination, Feature, Release, State, Step};
use flotilla_settings::{SettingError, without_defaults};

use crate::plan::{Planned, Rehearsal};
use crate::steps::refuse_if;
use crate::{Naming, NamingError, SendStep, StepChange, check_references, step_of};

impl SendStep {
    pub(crate) fn has_several_destinations(&self) -> bool {
        !(self.sites.is_empty() && self.accounts.is_empty())
    }

    /// Each destination with its own step. The state splits the step in the same way.
    pub fn destinations(&self) -> Vec<(Destination, StepChange)> {
        let settings = without_defaults(&StepChange::Send(self.clone())).to_string();
        let all = Step::Action { kind: ActionKind::Send, settings }.destinations().into_iter();
        all.filter_map(|(destination, step)| Some((destination, StepChange::of(&step)?))).collect()
    }

    fn has_own_folder(&self, destination: &Destination) -> bool {
        self.folders.iter().any(|entry| entry.split_once('=').is_some_and(|(name, _)| name == destination.name))
    }

    /// Moves the error of a destination's step to the setting that its author has written.
    fn error_of(&self, destination: &Destination, error: &SettingError) -> SettingError {
        let field = match error.field.as_str() {
            "account" => "accounts",
            "site" if destination.name != self.site => "sites",
            "folder" if self.has_own_folder(destination) => "folders",
            other => other,
        };
        let advice = if field == "folder" && error.message.contains("AS2") {
            ". Use `folders` to give each destination its own"
        } else {
            ""
        };
        SettingError { field: field.to_owned(), message: format!("{}{advice}", error.message), remedy: error.remedy }
    }

    /// Validates a step that has one of the lists.
    pub(crate) fn check_destinations(&self) -> Result<(), SettingError> {
        refuse_if(!self.has_several_destinations(), "folders", "the step has one destination: use `folder`")?;
        for (field, names) in [("sites", &self.sites), ("accounts", &self.accounts)] {
            refuse_if(names.iter().any(String::is_empty), field, "a name is empty")?;
        }
        let has_site = !(self.site.is_empty() && self.sites.is_empty());
        refuse_if(!has_site, "site", "name at least one site; `publish` gives files to an account")?;
        let all = self.destinations();
        refuse_if(
            all.len() > DESTINATIONS_MAX,
            "sites",
            &format!("a step has at most {DESTINATIONS_MAX} destinations"),
        )?;
        let mut named = Vec::new();
        for entry in &self.folders {
            let (name, folder) = entry.split_once('=').unwrap_or_default();
            refuse_if(folder.is_empty(), "folders", &format!("write {entry:?} as DESTINATION=FOLDER"))?;
            let is_known = all.iter().any(|(destination, _)| destination.name == name);
            refuse_if(!is_known, "folders", &format!("{name:?} is not a destination of this step"))?;
            refuse_if(named.contains(&name), "folders", &format!("{name} has two folders"))?;
            named.push(name);
        }
        for (position, (destination, step)) in all.iter().enumerate() {
            let field = if destination.is_account { "accounts" } else { "sites" };
            let is_repeated = all[..position].iter().any(|(earlier, _)| earlier == destination);
            refuse_if(is_repeated, field, &format!("{destination} is named twice"))?;
            step_of(step).map_err(|error| self.error_of(destination, &error))?;
        }
        Ok(())
    }

    pub(crate) fn check_release_of_destinations(&self, formats: Release) -> Result<(), SettingError> {
        let field = if self.sites.is_empty() { "accounts" } else { "sites" };
        let is_early = self.has_several_destinations() && !formats.has(Feature::Destinations);
        refuse_if(is_early, field, "this is new in 0.10; finish the upgrade first")
    }

    pub(crate) fn check_references_of_destinations(&self, state: &State) -> Result<(), SettingError> {
        self.destinations().iter().try_for_each(|(destination, step)| {
            check_references(state, step).map_err(|error| self.error_of(destination, &error))
        })
    }

    pub(crate) fn dry_run_of_destinations(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let (mut clauses, mut lines, mut problem) = (Vec::new(), Vec::new(), None);
        for (destination, step) in &self.destinations() {
            let paths = Naming::of(step, run.values.files.len()).paths(&run.values)?;
            let files = match paths.as_slice() {
                [] => "no files".to_owned(),
                [path] => path.to_string(),
                all => {
                    lines.extend(all.iter().map(|path| format!("{}: {path}", destination.name)));
                    format!("{} files", all.len())
                }
            };
            let planned = step.declaration().dry_run(&Rehearsal { step, paths, ..*run })?;
            clauses.push(planned.does.replacen("{files}", &files, 1));
            problem = problem.or(planned.problem);
        }
        let sends = (!lines.is_empty()).then(|| lines.join("\n"));
        Ok(Planned { sends, problem, ..Planned::new(format!("independently: {}", clauses.join("; "))) })
    }
}

/// The steps that do the work of a stored step: one for each of several destinations, or else the step itself.
pub(crate) fn single_steps(step: &Step) -> Vec<StepChange> {
    match StepChange::of(step) {
        Some(StepChange::Send(send)) if send.has_several_destinations() => {
            send.destinations().into_iter().map(|(_, step)| step).collect()
        }
        other => other.into_iter().collect(),
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::KindPattern;

    use super::*;
    use crate::afterwards::tests::steps;
    use crate::check::example;
    use crate::test_states::{account, with_accounts};
    use crate::{Plan, check_order, check_release, replaces_across_partners, settings_of_kind};

    fn send(line: &str) -> StepChange {
        let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
        StepChange::from_pairs("send", &settings_of_kind("send").unwrap().pairs(&words).unwrap()).unwrap()
    }

    #[test]
    fn a_mistake_names_the_setting_that_has_it() {
        let many = format!("sites={}", (0..17).map(|number| format!("s{number}")).collect::<Vec<_>>().join(","));
        for (line, field) in [
            ("sites=a,b", None),
            ("site=a sites={partner.site},{partner.other} folders={partner.site}=in/{partner.number}", None),
            ("site=a accounts=a folders=a=/", None),
            ("site=a sites=b,a", Some("sites")),
            ("sites=a,b/c", Some("sites")),
            ("sites=a accounts={partner.site}", Some("accounts")),
            ("accounts=a,b", Some("site")),
            ("site=a folders=a=in", Some("folders")),
            ("sites=a,b folders=in", Some("folders")),
            ("sites=a,b folders=c=in", Some("folders")),
            ("sites=a,b folders=a=in,a=out", Some("folders")),
            ("sites=a,b folders=b=../in", Some("folders")),
            ("sites=a,b name={nmae}", Some("name")),
            (&many, Some("sites")),
        ] {
            assert_eq!(step_of(&send(line)).err().map(|error| error.field).as_deref(), field, "{line}");
        }
        assert_eq!(
            check_references(&with_accounts(1), &send("sites={partner.site} accounts=nobody")).unwrap_err().field,
            "accounts"
        );
        assert_eq!(check_release(&send("sites=a,b"), Release::parse("0.9").unwrap()).unwrap_err().field, "sites");
        let kind = KindPattern::parse("file.received").unwrap();
        assert_eq!(check_order(&kind, &steps("delete; on-failure; send sites=a,b")).unwrap_err().position, 2);
    }

    #[test]
    fn the_dry_run_names_the_file_at_each_destination() {
        let (state, owner) = (with_accounts(1), account(0));
        let mut plan = Plan::new(&state, &owner, example("out/pay.xml").map(|one| one.file), (1, 0));
        let forecast = plan.advance(&send("site=a sites=b accounts=host folders=b=in/{stem} name={counter:2}.xml"));
        assert_eq!(
            forecast.does,
            "independently: delivers 01.xml to a; delivers in/pay/01.xml to b; copies to 01.xml of host"
        );
    }

    #[test]
    fn one_common_destination_lets_partners_replace_each_others_files() {
        assert_eq!(replaces_across_partners(&steps("send site={partner.site} sites=b replaces")), Some(0));
        assert_eq!(
            replaces_across_partners(&steps("send site={partner.site} sites=b folders=b={account} replaces")),
            None
        );
    }
}
