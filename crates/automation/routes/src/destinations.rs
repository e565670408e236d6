//! A `send` step with several destinations. Each destination is checked and rehearsed as the single step that delivers to it.

use flotilla_model::{ActionKind, DESTINATIONS_MAX, Destination, State, Step};
use flotilla_settings::{SettingError, without_defaults};

use crate::plan::{Planned, Rehearsal};
use crate::steps::refuse_if;
use crate::{Naming, NamingError, SendStep, StepChange, check_references, step_of};

const EXTRAS_ADVICE: &str = ". To limit commands and triggers to some sites, name those in `extras_for`";

/// The two sides of `DESTINATION=TEXT`; empty if it has another form.
fn split_entry(entry: &str) -> (&str, &str) {
    entry.split_once('=').unwrap_or_default()
}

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

    /// The first setting that needs several destinations.
    pub(crate) fn first_setting_by_destination(&self) -> Option<&'static str> {
        let lists = [("folders", &self.folders), ("names", &self.names), ("extras_for", &self.extras_for)];
        let list = lists.into_iter().find(|(_, entries)| !entries.is_empty()).map(|(field, _)| field);
        list.or(self.main.as_ref().map(|_| "main"))
    }

    /// Moves the error of a destination's step to the setting that its author has written.
    fn error_of(&self, destination: &Destination, error: &SettingError) -> SettingError {
        let has_entry = |entries: &[String]| entries.iter().any(|entry| split_entry(entry).0 == destination.name);
        let (field, advice) = match error.field.as_str() {
            "account" => ("accounts", ""),
            "site" if destination.name != self.site => ("sites", ""),
            "folder" if has_entry(&self.folders) => ("folders", ""),
            "name" if has_entry(&self.names) => ("names", ""),
            "folder" => ("folder", ". To give single destinations a folder, use `folders`"),
            "name" => ("name", ". To give single destinations a name, use `names`"),
            extra if Some(extra) == self.first_extra() || extra == "as_text" => (extra, EXTRAS_ADVICE),
            other => (other, ""),
        };
        SettingError { field: field.to_owned(), message: format!("{}{advice}", error.message), remedy: error.remedy }
    }

    /// Validates `folders` or `names`.
    fn check_entries(
        &self,
        field: &str,
        entries: &[String],
        all: &[(Destination, StepChange)],
    ) -> Result<(), SettingError> {
        let is_counted = self.name.iter().chain(&self.folder).any(|text| text.contains("{counter"));
        for (position, entry) in entries.iter().enumerate() {
            let (name, text) = split_entry(entry);
            refuse_if(text.is_empty(), field, &format!("write {entry:?} as DESTINATION=TEXT"))?;
            let is_known = all.iter().any(|(destination, _)| destination.name == name);
            refuse_if(!is_known, field, &format!("{name:?} is not a destination of this step"))?;
            for (other, other_text) in entries[..position].iter().map(|entry| split_entry(entry)) {
                refuse_if(other == name, field, &format!("{name} is listed twice"))?;
                let takes_turns = !is_counted && other_text == text && text.contains("{counter");
                let why = format!("{other} and {name} would take turns at one counter: put it into `name` or `folder`");
                refuse_if(takes_turns, field, &why)?;
            }
        }
        Ok(())
    }

    /// Refuses commands and triggers that would silently miss a destination.
    fn check_extras_for(&self) -> Result<(), SettingError> {
        if let Some(name) = self.extras_for.iter().find(|name| **name != self.site && !self.sites.contains(name)) {
            return Err(SettingError::new("extras_for", format!("{name:?} is not a site of this step")));
        }
        match (self.first_extra(), self.extras_for.is_empty()) {
            (None, false) => Err(SettingError::new("extras_for", "the step has no commands and no trigger")),
            (Some(field), true) if !self.accounts.is_empty() => {
                Err(SettingError::new(field, format!("this setting is only for sites{EXTRAS_ADVICE}")))
            }
            _ => Ok(()),
        }
    }

    /// Validates a step that has one of the lists.
    pub(crate) fn check_destinations(&self) -> Result<(), SettingError> {
        let field = self.first_setting_by_destination().unwrap_or_default();
        refuse_if(!self.has_several_destinations(), field, "this setting needs `sites` or `accounts`")?;
        for (field, names) in [("sites", &self.sites), ("accounts", &self.accounts), ("extras_for", &self.extras_for)] {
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
        self.check_entries("folders", &self.folders, &all)?;
        self.check_entries("names", &self.names, &all)?;
        self.check_extras_for()?;
        if let Some(main) = &self.main {
            let is_known = all.iter().any(|(destination, _)| *destination == Destination::site(main));
            refuse_if(!is_known, "main", &format!("{main:?} is not a site of this step"))?;
        }
        for (position, (destination, step)) in all.iter().enumerate() {
            let field = if destination.is_account { "accounts" } else { "sites" };
            let is_repeated = all[..position].iter().any(|(earlier, _)| earlier == destination);
            refuse_if(is_repeated, field, &format!("{destination} is named twice"))?;
            step_of(step).map_err(|error| self.error_of(destination, &error))?;
        }
        Ok(())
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
    use crate::{Plan, check_order, replaces_across_partners, settings_of_kind};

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
            ("sites=a,b accounts=c names=a='PROD.IN(+1)' as_text trigger='PROD.OK' extras_for=a", None),
            ("sites=a,b names=a={nmae}", Some("names")),
            ("sites=a,b names=a={counter},b={counter}", Some("names")),
            ("sites=a accounts=c trigger=OK", Some("trigger")),
            ("sites=a,b trigger=OK extras_for=c", Some("extras_for")),
            ("sites=a,b extras_for=a", Some("extras_for")),
            (&many, Some("sites")),
        ] {
            assert_eq!(step_of(&send(line)).err().map(|error| error.field).as_deref(), field, "{line}");
        }
        assert_eq!(
            check_references(&with_accounts(1), &send("sites={partner.site} accounts=nobody")).unwrap_err().field,
            "accounts"
        );
        let kind = KindPattern::parse("file.received").unwrap();
        assert_eq!(check_order(&kind, &steps("delete; on-failure; send sites=a,b")).unwrap_err().position, 2);
    }

    #[test]
    fn the_dry_run_names_the_file_at_each_destination() {
        let (state, owner) = (with_accounts(1), account(0));
        let mut plan = Plan::new(&state, &owner, example("out/pay.xml").map(|one| one.file), 1, 0);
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
