//! ACL schemes that lack a provider.

use harness::Runner;
use harness::client::{Session, encoded};
use harness::standalone::{folder, settings, start};
use wire::{Acl, Id, OpCode, Perms, SetAclRequest};

const PACKAGE: &str = "org.apache.zookeeper.server.auth";

#[test]
fn the_doctor_and_the_start_name_acl_schemes_that_lack_a_provider() {
    let folder = folder();
    let provider = format!("zookeeper.authProvider.sasl={PACKAGE}.SASLAuthenticationProvider");
    let settings = settings(&folder);
    let mut server = start(&settings.clone().property(provider));
    let acl = Some(vec![Acl { perms: Perms::ALL, id: Id::new("sasl", "kafka") }]);
    let request = encoded(&SetAclRequest { path: "/".into(), acl, version: -1 });
    let mut session = Session::open(server.addr(), 30_000).unwrap();
    session.call(OpCode::SetAcl, &request).unwrap().into_body().unwrap();
    let mut doctor = Runner::rookeeper();
    let doctor = doctor.arg("doctor").arg(folder.path().join("zoo.cfg")).output().unwrap();
    assert_eq!(doctor.status.code(), Some(1));
    server.kill9().unwrap();
    for text in [String::from_utf8(doctor.stdout).unwrap(), start(&settings).log()] {
        assert!(text.contains("unsupported ACL scheme \"sasl\""), "{text}");
    }
}
