//! The directory of a member that kept its history when it got a snapshot from its leader.

use anyhow::{Result, ensure};
use harness::ensemble::Ensemble;
use harness::release::{self, Records, tree};

use crate::{Recorder, content, settings, staged};

const NAME: &str = "member_with_history";

pub fn record(recorder: &Recorder) -> Result<()> {
    let mut ensemble = Ensemble::of(&vec![recorder.kind(); 3])
        .settings(settings)
        .customize(|_, it| it.line("snapshotSizeFactor=-1").line("rookeeper.historyRetention=7d"))
        .start()?;
    content::write(&ensemble[1])?;
    ensemble[1].terminate()?;
    staged::advance(&mut ensemble)?;
    ensemble.respawn(&[1])?;
    ensemble.wait_for_write(1)?;

    let server = &mut ensemble[1];
    let files = release::file_names(&server.files())?;
    ensure!(files.iter().any(|name| name.starts_with("history.")), "no history in {files:?}");
    let (live, records) = (tree::read(server.addr())?, Records::collect(&recorder.binary, server)?);
    server.kill9()?;
    recorder.save(NAME, &server.settings().folder, &live, None)?;
    records.write(&recorder.folder.join("data").join(NAME))
}
