//! Waits for the first of two futures, fairly and deterministically.
//!
//! An unbiased `select!` picks the polling order at random, so two identical runs can differ. With a biased one, a reader that is ready at
//! every poll uses up the task's budget and starves the writer. Here the two futures take turns.
//!
//! When one future wakes the other, as when the reader queues a response for the writer, both are polled again immediately. This avoids a
//! trip through the scheduler, which would wake a second thread.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures::task::AtomicWaker;

/// The maximum number of consecutive polls before the task yields.
const POLLS_MAX: usize = 3;

/// The task is not being polled, so a wake-up must be passed on to it.
const WAITING: u8 = 0;
const POLLED: u8 = 1;
/// A wake-up arrived while the task was being polled.
const RUNG: u8 = 2;

/// Wakes the task, unless it is being polled.
#[derive(Default)]
struct TaskWaker {
    phase: AtomicU8,
    task: AtomicWaker,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let rung = self.phase.compare_exchange(POLLED, RUNG, Ordering::AcqRel, Ordering::Acquire);
        if rung == Err(WAITING) {
            self.task.wake();
        }
    }
}

impl TaskWaker {
    fn begin_poll(&self) {
        self.phase.store(POLLED, Ordering::Release);
    }

    /// Returns whether a wake-up arrived during the poll. If not, the next one wakes the task.
    fn end_poll(&self) -> bool {
        self.phase.compare_exchange(POLLED, WAITING, Ordering::AcqRel, Ordering::Acquire).is_err()
    }
}

/// Returns the output of whichever future finishes first. The polling order alternates with every poll.
pub(super) async fn first_of<T>(one: impl Future<Output = T>, other: impl Future<Output = T>) -> T {
    let mut one = pin!(one);
    let mut other = pin!(other);
    let mut turn = false;
    let bell = Arc::new(TaskWaker::default());
    let waker = Waker::from(Arc::clone(&bell));
    poll_fn(|context| {
        bell.task.register(context.waker());
        for _ in 0..POLLS_MAX {
            bell.begin_poll();
            turn = !turn;
            let mut inner = Context::from_waker(&waker);
            for is_one in [turn, !turn] {
                let polled = if is_one { one.as_mut().poll(&mut inner) } else { other.as_mut().poll(&mut inner) };
                if polled.is_ready() {
                    return polled;
                }
            }
            if !bell.end_poll() {
                return Poll::Pending;
            }
        }
        bell.phase.store(WAITING, Ordering::Release);
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};
    use std::pin::Pin;
    use std::sync::atomic::AtomicUsize;

    use super::*;

    #[derive(Default)]
    struct Task(AtomicUsize);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn polled<F: Future>(future: Pin<&mut F>, task: &Arc<Task>) -> (Poll<F::Output>, usize) {
        let polled = future.poll(&mut Context::from_waker(&Waker::from(Arc::clone(task))));
        (polled, task.0.swap(0, Ordering::Relaxed))
    }

    #[test]
    fn one_future_waking_the_other_does_not_reschedule_the_task() {
        let bell = RefCell::new(None::<Waker>);
        let rung = Cell::new(false);
        // This future waits for the other one, which is polled both before and after the wait starts.
        let waiting = poll_fn(|context| {
            *bell.borrow_mut() = Some(context.waker().clone());
            if rung.get() { Poll::Ready(()) } else { Poll::Pending }
        });
        let ringing = poll_fn(|_| {
            if let Some(bell) = bell.borrow_mut().take() {
                rung.set(true);
                bell.wake();
            }
            Poll::Pending
        });
        let task = Arc::default();
        assert_eq!(polled(pin!(first_of(waiting, ringing)), &task), (Poll::Ready(()), 0));
    }

    #[test]
    fn a_wake_up_between_two_polls_wakes_the_task() {
        let bell = RefCell::new(None::<Waker>);
        let waiting = poll_fn(|context| {
            *bell.borrow_mut() = Some(context.waker().clone());
            Poll::<()>::Pending
        });
        let task = Arc::default();
        let mut both = pin!(first_of(waiting, std::future::pending()));
        assert_eq!(polled(both.as_mut(), &task), (Poll::Pending, 0));
        bell.borrow_mut().take().unwrap().wake();
        assert_eq!(task.0.load(Ordering::Relaxed), 1);
        assert_eq!(polled(both.as_mut(), &task), (Poll::Pending, 1));
    }

    #[test]
    fn a_future_that_is_always_ready_still_yields_to_other_tasks() {
        let polls = Cell::new(0);
        let busy = poll_fn(|context| {
            polls.set(polls.get() + 1);
            context.waker().wake_by_ref();
            Poll::<()>::Pending
        });
        let task = Arc::default();
        assert_eq!(polled(pin!(first_of(busy, std::future::pending())), &task), (Poll::Pending, 1));
        assert_eq!(polls.get(), POLLS_MAX);
    }

    #[tokio::test]
    async fn the_polling_order_alternates() {
        let polls = RefCell::new(Vec::new());
        let future = |name, count| {
            let polls = &polls;
            let mut left = count;
            poll_fn(move |context| {
                polls.borrow_mut().push(name);
                left -= 1;
                context.waker().wake_by_ref();
                if left == 0 { Poll::Ready(name) } else { Poll::Pending }
            })
        };
        assert_eq!(first_of(future("one", 3), future("other", 9)).await, "one");
        assert_eq!(*polls.borrow(), ["one", "other", "other", "one", "one"]);
    }
}
