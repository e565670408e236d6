//! A user without a mouse: only keys move the focus and press buttons.

use anyhow::{Result, bail};
use fantoccini::actions::{InputSource, KeyAction, KeyActions};
use fantoccini::key::Key;

use super::Browser;

const TABS_AT_A_TIME: usize = 20;
/// More than the number of links and fields on any page.
const TABS_MAX: usize = 300;

/// Ignores further Tab presses once the element has the focus, so that many presses can be sent together.
const STOP_AT: &str = "const wanted = arguments[0]; window.stopsAt ??= addEventListener('keydown', (event) => { \
    if (event.key === 'Tab' && document.activeElement.matches(window.wanted)) event.preventDefault(); }) ?? true; \
    window.wanted = wanted; return document.activeElement.matches(wanted);";

impl Browser {
    async fn press(&self, keys: impl IntoIterator<Item = char>) -> Result<()> {
        let strokes = keys.into_iter().flat_map(|value| [KeyAction::Down { value }, KeyAction::Up { value }]);
        let actions = strokes.fold(KeyActions::new("keyboard".to_owned()), InputSource::then);
        Ok(self.client.perform_actions(actions).await?)
    }

    pub(crate) async fn tab_to(&self, css: &str) -> Result<()> {
        self.find(css).await?;
        for _ in 0..TABS_MAX / TABS_AT_A_TIME {
            if self.client.execute(STOP_AT, vec![css.into()]).await? == true {
                return Ok(());
            }
            self.press([char::from(Key::Tab); TABS_AT_A_TIME]).await?;
        }
        bail!("the Tab key does not reach {css} on {}", self.shown().await)
    }

    /// Follows a link, or presses a button.
    pub(crate) async fn enter(&self, css: &str) -> Result<()> {
        self.tab_to(css).await?;
        self.press([char::from(Key::Enter)]).await
    }

    /// Tabs to a field, which selects its text, and types over it.
    pub(crate) async fn type_into(&self, css: &str, text: &str) -> Result<()> {
        self.tab_to(css).await?;
        self.press(text.chars()).await
    }

    /// Opens an entry of the console's menu, which is collapsed on a phone.
    pub(crate) async fn enter_menu(&self, page: &str) -> Result<()> {
        if self.run("return document.querySelector('.side nav').offsetParent === null").await? == true {
            self.type_into("#menu", " ").await?;
        }
        self.enter(&format!(".side nav a[href='/console/{page}']")).await?;
        self.arrives_at(&format!("/console/{page}")).await
    }
}
