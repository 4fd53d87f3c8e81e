//! Fuzz targets for what the commands and the client library read: archives, exports, settings,
//! client properties and `/zookeeper/config`.

use rookeeper_client::{EnsembleConfig, Security};
use server::config::{CommandLine, JvmSources, Properties};

pub(crate) fn backup(bytes: &[u8]) {
    // The end of an archive is all zeros, which need not take up the fuzzer's input.
    let _ = (inspect::backup::fuzz(bytes), inspect::backup::fuzz(&[bytes, &[0; 2048]].concat()));
}

pub(crate) fn backups() -> Vec<Vec<u8>> {
    let archive = include_bytes!("../../../crates/inspect/src/backup/fixtures/format-1.tar");
    assert!(inspect::backup::fuzz(archive), "the example is damaged");
    let manifest = archive[512..].iter().copied().take_while(|byte| *byte != 0);
    vec![archive[..archive.len() - 1024].into(), manifest.collect()]
}

pub(crate) fn history(bytes: &[u8]) {
    let _ = (inspect::history::fuzz(bytes), inspect::history::fuzz(&[bytes, &[0; 2048]].concat()));
}

pub(crate) fn histories() -> Vec<Vec<u8>> {
    let response = concat!(
        r#"{"change":{"zxid":"0x2","time_ms":1,"session":"0x1","cxid":1,"operation":"setData","#,
        r#""cause":"multi","path":"/a","before":{"data":{"text":"a\nb"},"acl":["ip:::1:r"]},"#,
        r#""after":{"data":{"base64":"/w=="}}}}"#,
        "\n",
        r#"{"end":{"from":{"zxid":"0x1"},"to":{"zxid":"0x2"},"missing":[],"notes":[]}}"#,
        "\n",
    );
    let texts = [
        response,
        "path=%2Fa&depth=subtree&since=1h30m&values=true",
        "path=/&at=2026-12-26T14:00:00.5Z",
        "Sat Dec 26 14:00:00 UTC 2026",
        "12/26/26, 2:00:00 PM +01:00",
    ];
    assert!(texts.iter().all(|it| inspect::history::fuzz(it.as_bytes())), "an example is invalid");
    texts.into_iter().map(Vec::from).chain(backups().into_iter().take(1)).collect()
}

pub(crate) fn exports() -> Vec<Vec<u8>> {
    let text = r#"[{"path": "/", "text": "a\u00e9", "counter": 3},
        {"path": "/n-0000000001", "base64": "/w==", "acl": ["ip:10.0.0.0/8:r", "world:anyone:cdrwa"]}]"#;
    assert_eq!(ops::subtree::export::parse(text.as_bytes()).map(|all| all.len()), Ok(2));
    vec![text.into(), utf16(text)]
}

pub(crate) fn settings(bytes: &[u8]) {
    // YAML aliases multiply a document up to their own limit, which is above that of a target.
    if bytes.split(|byte| *byte == b'*').count() <= 3 {
        cli::recipes::fuzz::settings(bytes);
    }
}

pub(crate) fn settings_files() -> Vec<Vec<u8>> {
    let properties = "# c\na.b = 1\\\n  2\nc\\ d:\\u00e9\\ud83d\\ude00\n#---\ne\n";
    let yaml = "---\na: &x\n  b: [1, 0x1f, ~, 'c']\nd:\n  <<: *x\n  e: |\n    f\n  g: !!str 1.0\n";
    let json = r#"{"a": {"b": [1.50, null, true, {"c": "\u00e9"}]}, "a.d": {}}"#;
    vec![properties.into(), yaml.into(), json.into(), utf16(properties)]
}

/// Takes the input as a file of client properties, and as both kinds of files with JVM options.
pub(crate) fn client_properties(bytes: &[u8]) {
    let sources = JvmSources {
        variable: &|name| (name == "JDK_JAVA_OPTIONS").then(|| "@\0 -XX:VMOptionsFile=\0".into()),
        read_file: &|path| Ok(if path.as_os_str() == "\0" { bytes.into() } else { Vec::new() }),
        script_variables: &[],
    };
    let _ = CommandLine::read_from(&[], sources);
    let Ok(text) = formats::text::decode_properties(bytes) else { return };
    let Ok(parsed) = Properties::parse_unicode(&text) else { return };
    // The input must not choose a file to open. A path with a null character opens none.
    let pairs = parsed.entries().iter().map(|entry| {
        let is_path = ["location", "Path", "Store", ".config", ".conf"]
            .iter()
            .any(|it| entry.key.ends_with(it));
        (entry.key.as_str(), if is_path { "a\0.pem" } else { entry.value.as_str() })
    });
    let _ =
        Security::from_properties(pairs.chain([("zookeeper.ssl.trustStore.location", "a\0.pem")]));
}

pub(crate) fn client_property_files() -> Vec<Vec<u8>> {
    let tls = "zookeeper.client.secure=true\nzookeeper.ssl.enabledProtocols=TLSv1.2,TLSv1.3\n\
               zookeeper.ssl.ciphersuites=TLS_AES_128_GCM_SHA256\nzookeeper.ssl.trustStore.type=PEM\n\
               zookeeper.ssl.hostnameVerification: false\nzookeeper.ssl.keyStore.password=é\\u0041\n";
    let sasl = "zookeeper.sasl.client=true\nzookeeper.sasl.clientconfig=A\\\n  B\n";
    let flags = "# c\n-Da=\"b\\n\\\n c\" -cp d '-javaagent:e=f' @g -XX:VMOptionsFile=h";
    vec![tls.into(), sasl.into(), flags.into(), utf16(tls)]
}

/// Parses the input as a client parses `/zookeeper/config`. Each member must survive its own text
/// form, because a reconfiguration sends that.
pub(crate) fn config_node(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let _ = inspect::backup::archive::Members::parse(&text);
    for member in text.parse::<EnsembleConfig>().iter().flat_map(|config| &config.members) {
        let _ = member.client_address();
        assert_eq!(member.to_string().parse().ok().as_ref(), Some(member));
    }
}

fn utf16(text: &str) -> Vec<u8> {
    [0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}
