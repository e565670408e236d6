//! Reads the keyboard on a separate thread, because terminal reads block.

use std::time::Duration;

use ratatui::crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use tokio::sync::mpsc::Sender;

/// The longest time before the thread notices that it should stop.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// The action that a key triggers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyAction {
    Quit,
    NextPane,
    PreviousPane,
    Up,
    Down,
    Help,
    Pause,
    Sort,
    /// Only redraw: the terminal was resized, or the key is unbound.
    Redraw,
}

/// Reads keys until the receiver is dropped or the terminal is closed.
pub(super) fn read(presser: &Sender<KeyAction>) {
    while !presser.is_closed() {
        match event::poll(WAIT_MAX) {
            Ok(false) => {}
            Ok(true) => match event::read().map(|event| meaning(&event)) {
                Ok(Some(key)) => {
                    if presser.blocking_send(key).is_err() {
                        return;
                    }
                }
                Ok(None) => {}
                Err(_) => return,
            },
            Err(_) => return,
        }
    }
}

fn meaning(event: &Event) -> Option<KeyAction> {
    match event {
        Event::Resize(..) => Some(KeyAction::Redraw),
        Event::Key(key) if key.kind != KeyEventKind::Release => Some(of(key)),
        _ => None,
    }
}

fn of(key: &KeyEvent) -> KeyAction {
    match key.code {
        // In raw mode Ctrl-C is a key.
        KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => KeyAction::Quit,
        KeyCode::Char('q') | KeyCode::Esc => KeyAction::Quit,
        KeyCode::Tab | KeyCode::Right => KeyAction::NextPane,
        KeyCode::BackTab | KeyCode::Left => KeyAction::PreviousPane,
        KeyCode::Up | KeyCode::Char('k') => KeyAction::Up,
        KeyCode::Down | KeyCode::Char('j') => KeyAction::Down,
        KeyCode::Char('h' | '?') => KeyAction::Help,
        KeyCode::Char('p') => KeyAction::Pause,
        KeyCode::Char('s') => KeyAction::Sort,
        _ => KeyAction::Redraw,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_c_quits_and_key_releases_are_ignored() {
        let pressed = |code, modifiers| meaning(&Event::Key(KeyEvent::new(code, modifiers)));
        assert_eq!(pressed(KeyCode::Char('c'), KeyModifiers::CONTROL), Some(KeyAction::Quit));
        assert_eq!(pressed(KeyCode::Char('c'), KeyModifiers::NONE), Some(KeyAction::Redraw));
        assert_eq!(pressed(KeyCode::BackTab, KeyModifiers::SHIFT), Some(KeyAction::PreviousPane));
        assert_eq!(meaning(&Event::Resize(80, 24)), Some(KeyAction::Redraw));
        let released = KeyEvent::new_with_kind(KeyCode::Char('q'), KeyModifiers::NONE, KeyEventKind::Release);
        assert_eq!(meaning(&Event::Key(released)), None);
    }
}
