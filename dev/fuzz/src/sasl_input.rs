//! Fuzz targets for SASL. The `sasl` crate has the entry points of its own parsers.

pub(crate) use sasl::fuzz::{
    auth_to_local, digest, jaas, kerberos, kerberos_examples, keytab, keytab_examples, krb5_conf,
    ticket_cache, ticket_cache_examples,
};
use wire::{QuorumAuthPacket, QuorumAuthStatus};

/// Parses the input as a packet of SASL between servers, which must encode to the same bytes.
pub(crate) fn quorum_auth(bytes: &[u8]) {
    if let Ok(Some((packet, length))) = QuorumAuthPacket::read(bytes) {
        let mut written = Vec::new();
        packet.write(&mut written);
        assert_eq!(written, bytes[..length]);
    }
}

pub(crate) fn quorum_auth_examples() -> Vec<Vec<u8>> {
    let mut packet = Vec::new();
    QuorumAuthPacket { status: QuorumAuthStatus::Success, token: Some(b"token") }
        .write(&mut packet);
    vec![packet]
}

pub(crate) fn jaas_examples() -> Vec<Vec<u8>> {
    let text = "// a\nServer { a.B required user_x=\"\\101\\\"${set}${/}\" y=z; /* b */ };\nE {};";
    vec![text.into()]
}

pub(crate) fn digest_examples() -> Vec<Vec<u8>> {
    let response = r#"charset=utf-8,username="b\ob",realm="zk-sasl-md5",nonce="nonce",nc=00000001,
        cnonce="c",digest-uri="zookeeper/zk-sasl-md5",response=00,qop=auth,authzid="bob""#;
    vec![response.into(), b"rspauth=0".into()]
}

pub(crate) fn auth_to_local_examples() -> Vec<Vec<u8>> {
    vec![b"nn/h@R\nRULE:[2:$1@$0](nn@.*)s/(n)/$1\\x/g RULE:[1:$1] DEFAULT".into()]
}

pub(crate) fn krb5_conf_examples() -> Vec<Vec<u8>> {
    let text = "includedir /d\n[libdefaults]\ndefault_realm = R\nclockskew = 5m\n\
                permitted_enctypes = aes -17\n[realms]\nR = {\nkdc = a:88\nx =\n{\n}\n}\n\
                [domain_realm]\n.test = R\n";
    vec![text.into()]
}
