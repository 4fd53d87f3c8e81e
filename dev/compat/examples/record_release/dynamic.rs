//! The data and the configuration files of an ensemble that `reconfig` has grown to two members.

use std::fs;

use anyhow::Result;
use compat::ensemble::Change;
use compat::release::{self, Expected, FOLDER, tree};

use crate::{Recorder, content};

pub fn record(recorder: &Recorder) -> Result<()> {
    let mut ensemble = release::dynamic_ensemble()?;
    ensemble.launch(1, &recorder.kind(), &ensemble.voters(&[1]))?;
    ensemble.wait_until_serving(&[1])?;
    ensemble.join(&[2], &recorder.kind())?;
    let config = ensemble.reconfig(1, &Change::add(&[ensemble.voter(2)]))?;
    ensemble.wait_until_active(&[1, 2], &config)?;
    content::write(&ensemble[1])?;
    let tree = tree::read(ensemble.addr(1))?;
    ensemble.kill(&[1, 2])?;

    let fixture = recorder.folder.join("dynamic");
    for id in [1, 2] {
        let (source, target) = (ensemble.folder(id), fixture.join(id.to_string()));
        release::copy_dir(&source.join("data"), &target.join("data"))?;
        for name in release::file_names(&source)?.iter().filter(|it| it.starts_with("zoo.cfg")) {
            let text = fs::read_to_string(source.join(name))?;
            fs::write(target.join(name), text.replace(&*source.to_string_lossy(), FOLDER))?;
        }
    }
    Expected { epoch: config.version >> 32, tree }.write(&fixture)
}
