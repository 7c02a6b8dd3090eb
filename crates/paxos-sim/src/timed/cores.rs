//! The CPU cores that the simulated nodes and clients share. Tasks start in the order in which they become ready.

use super::event_queue::Time;

/// A pool of CPU cores.
pub(super) struct Cores {
    /// The time at which each core becomes free. The list is empty if each node has a core of its own.
    free_at: Vec<Time>,
}

impl Cores {
    /// Creates `count` shared cores. With `None`, each node has its own core and no task ever waits.
    pub(super) fn new(count: Option<usize>) -> Self {
        Self { free_at: vec![0; count.unwrap_or(0)] }
    }

    /// The earliest time at which a task that is ready at `ready_at` can start.
    pub(super) fn earliest_start(&self, ready_at: Time) -> Time {
        self.free_at.iter().min().map_or(ready_at, |free_at| ready_at.max(*free_at))
    }

    /// Occupies the core that becomes free first until `finish_time`.
    pub(super) fn occupy_until(&mut self, finish_time: Time) {
        if let Some(free_at) = self.free_at.iter_mut().min() {
            *free_at = finish_time.max(*free_at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn third_task_waits_for_one_of_two_cores() {
        let mut cores = Cores::new(Some(2));
        let start_times = [5, 6, 7].map(|ready_at| {
            let start = cores.earliest_start(ready_at);
            cores.occupy_until(start + 10);
            start
        });

        assert_eq!(start_times, [5, 6, 15]);
        assert_eq!(Cores::new(None).earliest_start(7), 7);
    }
}
