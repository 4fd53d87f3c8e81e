//! The hand-over of the driver's lock (flat combining).
//!
//! A thread that finds the lock taken leaves its message in the inbox and returns. So each thread
//! that releases the lock must check the inbox again, or wake a thread that will. Otherwise the
//! message would wait for an unrelated request or for the next tick.
//!
//! The rules are written against [`Combiner`], so that the tests can run them under shuttle.

/// The steps that the hand-over is made of, and the rules that combine them.
pub(super) trait Combiner {
    /// What a thread keeps from one of its turns to the next.
    type Turns: Default;

    /// True if a message waits in the inbox.
    fn has_messages(&self) -> bool;

    /// Takes the lock, handles the inbox, releases the lock and sends the output. Returns false,
    /// and does nothing, if another thread holds the lock.
    fn try_turn(&self, turns: &mut Self::Turns) -> bool;

    /// True if the lock was free. It is taken for a moment, so another thread may find it taken.
    fn probe_lock(&self) -> bool;

    /// True if this thread has run turns for so long that its own tasks must come first.
    fn is_out_of_time(&self, turns: &Self::Turns) -> bool;

    /// Makes an I/O thread call [`Combiner::drive_while`] later. If `after_sockets`, that thread
    /// first polls its sockets.
    fn wake_io_thread(&self, after_sockets: bool);

    /// Runs turns until the inbox is empty, another thread is responsible for it, or `may_run`
    /// returns false. In the last case, the caller remains responsible.
    fn drive_while(&self, may_run: impl Fn() -> bool) {
        let mut turns = Self::Turns::default();
        while may_run() && self.try_turn(&mut turns) {
            // Messages submitted while this thread held the lock are its responsibility.
            if !self.has_messages() {
                return;
            }

            if self.is_out_of_time(&turns) {
                self.wake_io_thread(true);
                return;
            }
        }
    }

    /// Runs turns while `may_run` returns true, and leaves the rest to another thread.
    fn drive_or_hand_over(&self, may_run: impl Fn() -> bool) {
        self.drive_while(may_run);

        // A thread that holds the lock checks the inbox after releasing it, and needs no wake-up.
        // The wake-up follows the probe, so it also covers a thread that the probe has turned away.
        if self.has_messages() && self.probe_lock() {
            self.wake_io_thread(false);
        }
    }

    /// Called by a thread that has held the lock only to read the state, and has released it.
    fn drive_after_reading(&self) {
        if self.has_messages() {
            self.drive_while(|| true);
        }
    }
}

/// Runs the rules with two I/O threads, the disk thread and a reader of the state. No timer runs,
/// so a stranded message stays in the inbox.
#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use shuttle::rand::{Rng, thread_rng};
    use shuttle::scheduler::{PctScheduler, RandomScheduler, Scheduler};
    use shuttle::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
    use shuttle::sync::{Condvar, Mutex};
    use shuttle::{Config, FailurePersistence, Runner, thread};

    use super::Combiner;

    /// Schedules for each scheduler.
    const SCHEDULES: usize = 3000;

    /// The number of preemptions that the probabilistic scheduler combines.
    const BUG_DEPTH: usize = 3;

    /// A step that is left out, to show that the check needs it.
    #[derive(Clone, Copy, PartialEq)]
    enum Omitted {
        CheckAfterTurn,
        CheckAfterReading,
        WakeWhenOutOfTime,
        WakeByDiskThread,
    }

    /// tokio's `Notify`: wake-ups that no thread waits for merge into one permit.
    #[derive(Default)]
    struct Wakeups {
        has_permit: bool,
        have_submitters_ended: bool,
    }

    #[derive(Default)]
    struct Model {
        inbox: AtomicUsize,
        is_locked: AtomicBool,
        handled: AtomicUsize,
        wakeups: Mutex<Wakeups>,
        wakeups_changed: Condvar,
        omitted: Option<Omitted>,
    }

    fn coin() -> bool {
        thread_rng().gen_bool(0.5)
    }

    impl Combiner for Model {
        type Turns = ();

        fn has_messages(&self) -> bool {
            self.inbox.load(Ordering::SeqCst) > 0
        }

        fn try_turn(&self, (): &mut ()) -> bool {
            if !self.try_lock() {
                return false;
            }
            self.handled.fetch_add(self.inbox.swap(0, Ordering::SeqCst), Ordering::SeqCst);
            self.unlock();
            self.omitted != Some(Omitted::CheckAfterTurn)
        }

        fn probe_lock(&self) -> bool {
            self.try_lock().then(|| self.unlock()).is_some()
        }

        fn is_out_of_time(&self, (): &()) -> bool {
            coin()
        }

        fn wake_io_thread(&self, after_sockets: bool) {
            let step = match after_sockets {
                true => Omitted::WakeWhenOutOfTime,
                false => Omitted::WakeByDiskThread,
            };
            if self.omitted != Some(step) {
                self.wakeups.lock().unwrap().has_permit = true;
                self.wakeups_changed.notify_one();
            }
        }
    }

    impl Model {
        fn try_lock(&self) -> bool {
            !self.is_locked.swap(true, Ordering::SeqCst)
        }

        fn unlock(&self) {
            self.is_locked.store(false, Ordering::SeqCst);
        }

        /// `Driver::submit`.
        fn submit(&self) {
            self.inbox.fetch_add(1, Ordering::SeqCst);
            self.drive_while(|| true);
        }

        /// `Driver::on_persisted`. The disk thread may get more to write at any time.
        fn on_persisted(&self) {
            self.inbox.fetch_add(1, Ordering::SeqCst);
            self.drive_or_hand_over(coin);
        }

        /// `Driver::lock` and the drop of its guard. Waiting for the lock changes nothing, so a
        /// reader that would have to wait equals one that is scheduled later.
        fn read_state(&self) {
            if self.probe_lock() && self.omitted != Some(Omitted::CheckAfterReading) {
                self.drive_after_reading();
            }
        }

        /// `Driver::run`, until no wake-up can come but its own.
        fn run_io_task(&self) {
            loop {
                let is_idle = |it: &mut Wakeups| !it.has_permit && !it.have_submitters_ended;
                let wakeups = self.wakeups.lock().unwrap();
                let mut wakeups = self.wakeups_changed.wait_while(wakeups, is_idle).unwrap();
                if !std::mem::take(&mut wakeups.has_permit) {
                    return;
                }
                drop(wakeups);
                self.drive_while(|| true);
            }
        }
    }

    fn run(omitted: Option<Omitted>) {
        let model = Arc::new(Model { omitted, ..Model::default() });
        let spawn = |work: fn(&Model)| {
            let model = model.clone();
            thread::spawn(move || work(&model))
        };
        let io_tasks = [Model::run_io_task; 2].map(|it| spawn(it));
        let submitters = [Model::submit, Model::submit, Model::on_persisted, Model::read_state];

        submitters.map(spawn).into_iter().for_each(|thread| thread.join().unwrap());
        model.wakeups.lock().unwrap().have_submitters_ended = true;
        model.wakeups_changed.notify_all();
        io_tasks.into_iter().for_each(|thread| thread.join().unwrap());

        assert_eq!(model.handled.load(Ordering::SeqCst), 3, "a message is stranded");
    }

    fn explore(scheduler: impl Scheduler + 'static, omitted: Option<Omitted>) {
        let mut config = Config::new();
        config.silence_warnings = true;
        config.failure_persistence = FailurePersistence::None;
        Runner::new(scheduler, config).run(move || run(omitted));
    }

    fn check(omitted: Option<Omitted>) {
        explore(RandomScheduler::new_from_seed(0, SCHEDULES), omitted);
        explore(PctScheduler::new_from_seed(0, BUG_DEPTH, SCHEDULES), omitted);
    }

    #[test]
    fn no_message_is_stranded() {
        check(None);
    }

    #[test]
    #[should_panic(expected = "stranded")]
    fn leaving_after_a_turn_without_a_check_is_caught() {
        check(Some(Omitted::CheckAfterTurn));
    }

    #[test]
    #[should_panic(expected = "stranded")]
    fn leaving_after_reading_without_a_check_is_caught() {
        check(Some(Omitted::CheckAfterReading));
    }

    #[test]
    #[should_panic(expected = "stranded")]
    fn running_out_of_time_without_a_wake_up_is_caught() {
        check(Some(Omitted::WakeWhenOutOfTime));
    }

    #[test]
    #[should_panic(expected = "stranded")]
    fn a_disk_thread_that_wakes_no_io_thread_is_caught() {
        check(Some(Omitted::WakeByDiskThread));
    }
}
