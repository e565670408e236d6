//! No task may panic. tokio would end such a task silently, and the run would continue without it.

use std::cell::RefCell;
use std::sync::Once;

thread_local! {
    static FIRST: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Starts recording the panics of this thread, which runs all tasks of a seed.
pub(crate) fn record() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            FIRST.with_borrow_mut(|first| _ = first.get_or_insert_with(|| panic.to_string()));
            print(panic);
        }));
    });
    FIRST.set(None);
}

/// The first panic since [`record`].
pub(crate) fn first() -> Option<String> {
    FIRST.take()
}

#[tokio::test]
async fn a_panic_in_any_task_is_detected() {
    record();
    assert_eq!(first(), None);
    assert!(tokio::spawn(async { panic!("in a task") }).await.is_err());
    assert!(first().unwrap().contains("in a task"));
}
