//! Tests of settings file parsing.

use super::*;

/// Returns the settings as `key=value` without escapes, and all warnings as one text.
fn read(name: &str, bytes: impl AsRef<[u8]>) -> (Vec<String>, String) {
    let file = parse(Path::new(name), bytes.as_ref(), None).unwrap();
    let settings = file.settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
    (settings, file.warnings.join("\n"))
}

#[track_caller]
fn check(name: &str, bytes: impl AsRef<[u8]>, expected: &[&str]) {
    let (settings, warnings) = read(name, bytes);
    assert_eq!(settings, expected);
    assert_eq!(warnings, "");
}

#[test]
fn properties_are_read_as_java_reads_them() {
    let text = "db.password = s3cret\ngreeting=\\u4f60\\u597d\\ud83d\\ude00\nsep=a\\tb\n  # old=5\n\
                ! other=1\nlist=a,\\\n  b=c\nurl: http://h?a=b\nname value # kept \nempty=";
    let expected = [
        "db.password=s3cret",
        "greeting=你好😀",
        "sep=a\tb",
        "list=a,b=c",
        "url=http://h?a=b",
        "name=value # kept ",
        "empty=",
    ];
    check("app.properties", text, &expected);
}

#[test]
fn encodings_and_line_endings_give_the_same_settings() {
    for (name, text) in [
        ("a.properties", "a=你好\nb=2\n"),
        ("a.yml", "a: 你好\nb: 2\n"),
        ("a.json", "{\"a\": \"你好\",\n\"b\": 2}\n"),
    ] {
        let marked = format!("\u{feff}{text}");
        let utf16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
        let forms: [Vec<u8>; 5] = [
            text.replace('\n', "\r\n").into(),
            text.replace('\n', "\r").into(),
            marked.clone().into(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ];
        for bytes in forms {
            check(name, bytes, &["a=你好", "b=2"]);
        }
    }
}

#[test]
fn printed_lines_read_back() {
    let texts =
        [" a b ", "#a=b:c", "!", "a\\n\\", "\r\n\t\x0c\x1b[2J\u{2028}", "{\"你好", "\\u0041"];
    for text in texts {
        let line = format_line(text, text);
        assert!(!line.contains(char::is_control), "{line:?}");
        let file = parse(Path::new("-"), line.as_bytes(), Some(Format::Properties)).unwrap();
        assert_eq!(file.settings, [(text.to_owned(), text.to_owned())]);
    }
}

#[test]
fn keys_that_the_last_release_printed_read_back() {
    let text = "# version 7\n\\#a\\=b=c\\\\d\\ne\nhost:port=1\nmy key=2\n";
    let file = parse(Path::new("saved"), text.as_bytes(), None).unwrap();
    let expected = [("#a=b", "c\\d\ne"), ("host:port", "1"), ("my key", "2")];
    assert_eq!(file.settings, expected.map(|(key, value)| (key.to_owned(), value.to_owned())));
    assert_eq!(file.warnings.len(), 2, "{:?}", file.warnings);
}

#[test]
fn doubtful_properties_get_a_warning() {
    let cases: [(&[u8], &str, &str); 5] = [
        (b"a=\"b\"", "a=\"b\"", "line 1: the quotes are part of the value"),
        (b"\xc2\xa0a=1", "\u{a0}a=1", "contains a non-ASCII space"),
        (b"a=1\na=2", "a=2", "line 2: a replaces the value of line 1"),
        (b"dir=C:\\data", "dir=C:data", "line 1: a single backslash is dropped"),
        (b"\na=caf\xe9", "a=café", "line 2 is not UTF-8"),
    ];
    for (bytes, setting, warning) in cases {
        let (settings, warnings) = read("a.properties", bytes);
        assert_eq!(settings.last().unwrap(), setting);
        assert!(warnings.contains(warning), "{warnings}");
    }
}

#[test]
fn yaml_is_flattened_as_in_spring() {
    let text = "base: &base {size: 5, idle: 1}\npool:\n  <<: *base\n  size: 007\n\
                hosts:\n- a\n- {name: b}\nnone: ~\nempty: []\nerrors:\n  404: 'null'\n  \
                '[a.b]': 1.10\ntext: |\n  x\n";
    let expected = [
        "base.size=5",
        "base.idle=1",
        "pool.size=007",
        "pool.idle=1",
        "hosts[0]=a",
        "hosts[1].name=b",
        "none=",
        "empty=",
        "errors[404]=null",
        "errors[a.b]=1.10",
        "text=x\n",
    ];
    assert_eq!(read("app.YAML", text).0, expected);
    assert_eq!(read("-", text).0, expected);
    check("app.yml", "a: 1\n---\nb: 2\n---\n", &["a=1", "b=2"]);
    check("app.yml", "a: &one 1 # first\nb: *one\nc:\nd: '#fff'", &["a=1", "b=1", "c=", "d=#fff"]);
}

#[test]
fn flat_yaml_is_recognized_without_a_file_name() {
    for (text, setting) in [
        ("port: 80 # http", "port=80"),
        ("# ports\n\nport: '80'", "port=80"),
        ("port : \"80\"", "port=80"),
        ("port: 80  ", "port=80"),
        ("ports: [80]", "ports[0]=80"),
        ("port: >-\n  80", "port=80"),
        ("{port: 80}", "port=80"),
        ("%YAML 1.2\n---\nport: 80", "port=80"),
        ("dir: C:\\temp", "dir=C:\\temp"),
    ] {
        for name in ["-", "/dev/fd/63", "/dev/stdin"] {
            assert_eq!(read(name, text).0, [setting], "{text}");
        }
    }
    assert_eq!(read("-", "port: 80\nurl: http://h?a=b").0, ["port=80", "url=http://h?a=b"]);
    check("-", "port: 80\nmessage=Error: none", &["port=80", "message=Error: none"]);
    check("-", "message=Error: none", &["message=Error: none"]);
    check("-", "port=80 # http", &["port=80 # http"]);
    check("-", "port:80", &["port=80"]);
}

#[test]
fn yaml_that_goes_on_below_its_key_needs_no_extension() {
    for name in ["-", "settings"] {
        check(name, "cert: >-\n  x\n  y==\n", &["cert=x y=="]);
        check(name, "a: [\n  x,\n  y\n  ]\n", &["a[0]=x", "a[1]=y"]);
        check(name, "a: long\n  text\n", &["a=long text"]);
        check(name, "--- !!map\na: \"1\"\n", &["a=1"]);
    }

    assert_eq!(read("settings", "a: x,\\\n  y\n  b: 2\n").0, ["a=x,y", "b=2"]);
}

#[test]
fn a_tab_after_the_colon_does_not_turn_piped_yaml_into_properties() {
    assert_eq!(read("-", "a:\t[x, y]\nb: \"z\"\n").0, ["a[0]=x", "a[1]=y", "b=z"]);
}

#[test]
fn no_key_or_value_changes_without_a_warning() {
    for (name, text, setting, warning) in [
        ("-", "a: 1\nport: 80 # http", "port=80", "read as YAML, but properties can look"),
        ("app.conf", "pw: ab #1", "pw=ab #1", "read as properties, but it looks like YAML"),
        ("a.properties", "port: 80 # http", "port=80 # http", "line 1: the text from # on is part"),
        ("a.properties", "db:\n  size: 5", "size=5", "looks like YAML"),
        ("a.properties", "a=x\\.y", "a=x.y", "a single backslash is dropped"),
        ("a.properties", "a=C:\\temp", "a=C:\temp", "a single backslash is dropped"),
        ("a.properties", "a=x\\\nb=2", "a=xb=2", "line 1: a final backslash"),
        ("a.properties", "a=x\\", "a=x", "line 1: a final backslash"),
        ("a.yml", "color: #fff\n", "color=", "line 1: color: the text from # on is a comment"),
        ("a.yml", "a: 1\npassword: ab #1\n", "password=ab", "line 2: password: the text from #"),
        ("a.yml", "password: &secret\n", "password=", "password: the word after & is an anchor"),
        ("a.yml", "a: {b: null}", "a.b=", "a.b is null"),
        ("a.properties", ";a=1", ";a=1", "; does not start a comment"),
        ("a.yml", "a: []", "a=", "a is an empty list"),
        ("a.yml", "a: {}\nb: 1", "b=1", "a is an empty mapping"),
        ("a.yml", "a:\n  404: x", "a[404]=x", "line 2: the key 404 is stored as [404]"),
        ("a.yml", "a: 1\n---\na: 2", "a=2", "a replaces the value of an earlier document"),
        ("a.json", r#"{"a": null}"#, "a=", "a is null"),
    ] {
        let (settings, warnings) = read(name, text);
        assert_eq!(settings.last().unwrap(), setting, "{text}");
        assert!(warnings.contains(warning), "{text}: {warnings}");
    }
}

#[test]
fn json_is_flattened_as_in_spring() {
    let text = r#"{"a": {"b": [1.10, true, {"c": "\ud83d\ude00"}]}, "none": null}"#;
    let expected = ["a.b[0]=1.10", "a.b[1]=true", "a.b[2].c=😀", "none="];
    assert_eq!(read("app.json", text).0, expected);
    assert_eq!(read("-", text).0, expected);
}

#[test]
fn bad_files_are_refused_with_the_cause() {
    let deep = format!("{{\"a\": {}{}}}", "[".repeat(100), "]".repeat(100));
    let doubled = |n: usize| format!("a{0}: &a{0} [*a{n}, *a{n}]\n", n + 1);
    let bomb =
        format!("a0: &a0 {}\n{}", "x".repeat(1 << 16), (0..40).map(doubled).collect::<String>());
    let cases: [(&str, &[u8], &str); 23] = [
        ("-", b"pattern: %d # date", "invalid YAML"),
        ("a.yml", b"a: caf\xe9", "line 1 is not valid UTF-8"),
        ("a.properties", b"a=1\x1a", "Ctrl-Z"),
        ("a.properties", b"a=1\nb\n", "line 2: expected key=value"),
        ("a.properties", b"a=C:\\users", "line 1: \\u needs four"),
        ("a.properties", b"a=\\ud83d", "half of a surrogate pair"),
        ("a.properties", b"a=\xc4\xe3\xba\xc3", "save the file as UTF-8"),
        ("a.properties", b"a\0=\x001\0", "UTF-16 without a byte order mark"),
        ("a.properties", b"a=1\n#---\nspring.config.activate.on-profile=x", "several documents"),
        ("a.yml", b"a: 1\n---\nspring.config.activate.on-profile: x", "several documents"),
        ("a.yml", b"a: 1\na: 2", "line 2: a is set twice"),
        ("a.yml", b"a.b: 1\na: {b: 2}", "a.b is set twice"),
        ("-", b"// note\n{\"a\": 1}", "line 1: // does not start a comment"),
        ("a.yml", b"a: [1", "invalid YAML"),
        ("a.yml", b"password: !secret", "unknown tag"),
        ("a.yml", b"password: !!secret", "unknown tag"),
        ("a.yml", b"a: !include {b: 1}", "unknown tag"),
        ("a.yml", b"a: {null: 1}", "a key is null"),
        ("a.yml", b"a=1", "at the top level"),
        ("a.yml", bomb.as_bytes(), "too many values"),
        ("a.json", br#"{"a": 1, "a": 2}"#, "a is set twice"),
        ("a.json", b"{\"a\": 1,\n}", "line 2"),
        ("a.json", deep.as_bytes(), "nested too deeply"),
    ];
    for (name, bytes, cause) in cases {
        let error = parse(Path::new(name), bytes, None).unwrap_err();
        assert!(error.contains(cause), "{cause}: {error}");
    }
}

#[test]
fn look_alikes_of_yaml_syntax_are_refused() {
    for line in [
        "  port:\u{a0}8080",
        "  port:\u{3000}8080",
        "  port:\u{200b} 8080",
        "  port：8080",
        "  - port： 8080",
        "  -\u{a0}a",
        "  {port:\u{202f}8080}",
        "\u{a0}\u{a0}port: 8080",
    ] {
        let text = format!("server:\n{line}\n");
        let error = parse(Path::new("a.yml"), text.as_bytes(), None).unwrap_err();
        assert!(error.starts_with("line 2: U+"), "{line}: {error}");
    }

    let prose = "a: Tip：1\u{a0}kg\nb:\n- 注意：好\n- 'c：d'\n";
    check("a.yml", prose, &["a=Tip：1\u{a0}kg", "b[0]=注意：好", "b[1]=c：d"]);
}

#[test]
fn doubtful_separators_get_a_warning() {
    for text in ["port:\u{a0}1", "port=1\u{3000}", "port： 1", "port ＝ 1", "port\u{200b}=1"] {
        assert!(read("a.properties", text).1.contains("non-ASCII"), "{text}");
    }
    assert!(read("a.yml", "server:\n  port:8080\n").1.contains("line 2 is the value of server"));
}

#[test]
fn a_list_item_may_have_a_full_width_colon() {
    assert_eq!(read("a.yaml", "tags:\n  - VIP：说明\n").0, ["tags[0]=VIP：说明"]);
}

#[test]
fn common_mistakes_in_json_are_named() {
    for (text, cause) in [
        ("\n", "the file is empty"),
        ("// note\n{}", "no comments"),
        ("```json\n{}\n```", "Markdown"),
        ("{\"a\": 1,\n}", "stray comma"),
        ("{\"é\":\u{a0}1}", "non-ASCII"),
        ("{“a”: 1}", "non-ASCII"),
    ] {
        let error = parse(Path::new("a.json"), text.as_bytes(), None).unwrap_err();
        assert!(error.contains(cause), "{cause}: {error}");
    }
}
