//! The decisions of the Helm chart's jobs and probes.

pub(crate) mod archives;
pub(crate) mod readiness;
pub(crate) mod scaling;
pub(crate) mod votes;
