//! The data and the configuration files of ensembles that `reconfig` has changed.

use std::fs;
use std::path::Path;

use anyhow::Result;
use harness::ensemble::{Change, Ports};
use harness::ports;
use harness::release::effects::{self, PORTS, SECURE_PORT};
use harness::release::{self, Expected, FOLDER, tree};

use crate::{Recorder, content};

/// Records an ensemble that has grown to two members.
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
        save_member(&ensemble.folder(id), &fixture.join(id.to_string()), &[])?;
    }
    Expected { epoch: config.version >> 32, tree }.write(&fixture)
}

/// Records a member whose line has gained a secure port.
pub fn record_secure_port(recorder: &Recorder) -> Result<()> {
    let mut ensemble = release::dynamic_ensemble()?;
    let folder = ensemble.folder(1);
    effects::create_certificates(&recorder.binary, &folder)?;
    let lines = [
        format!("ssl.keyStore.location={}/certs/member-127.0.0.1.pem", folder.display()),
        format!("ssl.trustStore.location={}/certs/client-ca.pem", folder.display()),
        ensemble.voter(1),
    ];
    ensemble.launch(1, &recorder.kind(), &lines)?;
    ensemble.wait_until_serving(&[1])?;

    let secure = ports::free(1);
    let line = format!("{};127.0.0.1:{secure}", ensemble.voter(1));
    let config = ensemble.reconfig(1, &Change::add(&[line]))?;
    ensemble.wait_until_active(&[1], &config)?;
    ensemble.kill(&[1])?;

    let Ports { client, quorum, election } = ensemble.ports[&1];
    save_member(&folder, &recorder.folder.join(SECURE_PORT), &[client, quorum, election, secure])
}

/// Copies a member's data, and its configuration files with placeholders for its folder and for
/// `ports`, which are in the order of [`PORTS`].
fn save_member(source: &Path, target: &Path, ports: &[u16]) -> Result<()> {
    release::copy_dir(&source.join("data"), &target.join("data"))?;
    for name in release::file_names(source)?.iter().filter(|it| it.starts_with("zoo.cfg")) {
        let mut text = fs::read_to_string(source.join(name))?;
        text = text.replace(&*source.to_string_lossy(), FOLDER);
        for (port, placeholder) in ports.iter().zip(PORTS) {
            text = text.replace(&format!(":{port}"), &format!(":{placeholder}"));
        }
        fs::write(target.join(name), text)?;
    }
    Ok(())
}
