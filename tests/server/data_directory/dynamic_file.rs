//! A script reads the dynamic configuration file right after a `reconfig` has returned.

use anyhow::Result;
use harness::ensemble::{Change, Ensemble};
use harness::slow_disk::with_fsync_delay;
use harness::{Kind, Settings};

on_both!(leader_has_the_file_before_any_server_replies);

/// Only the leader's disk is slow, so that a follower could answer long before it.
fn leader_has_the_file_before_any_server_replies(kind: &Kind) -> Result<()> {
    let customize = |id, settings: Settings| {
        if id == 2 { with_fsync_delay(settings, 100_000) } else { settings }
    };
    let ensemble = Ensemble::dynamic(&vec![kind.clone(); 2]).customize(customize).start()?;
    assert_eq!(ensemble.leader()?, 2, "of two equal servers, the higher id leads");
    for (through, observer) in [(2, 3), (1, 4)] {
        let config = ensemble.reconfig(through, &Change::add(&[ensemble.observer(observer)]))?;
        assert_eq!(ensemble.stored_config(2)?, config);
        assert_eq!(ensemble.stored_config(through)?, config);
    }
    // The slow disk has not cost the leader its follower.
    let elections = ensemble[1].log().matches("state changed to LOOKING").count();
    assert!(elections <= 1, "{}", ensemble[1].log());
    Ok(())
}
