//! Recipes that make a process wait for others: locks, semaphores, elections and barriers.

pub(crate) mod kind;
mod kind_check;
mod waiter;

pub(crate) mod multi;
pub(crate) mod mutex;
pub(crate) mod read_write;
pub(crate) mod semaphore;

pub(crate) mod barrier;
pub(crate) mod election;
pub(crate) mod latch;
