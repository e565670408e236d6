//! Compares the parsed values and the errors of node files with golden files.
//!
//! After an intended change, run `UPDATE_GOLDEN=1 cargo xtask test -p flotilla-config` and review the diff.

use std::path::{Path, PathBuf};

use flotilla_config::{HostPort, LogFormat, NodeConfig, NodeFile};

fn golden_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

#[track_caller]
fn assert_golden(name: &str, actual: &str) {
    let path = golden_path(name);
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(&path, actual).unwrap();
    }
    let expected = std::fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(actual, expected, "{}", path.display());
}

fn parse(name: &str, environment: &[(&str, &str)]) -> String {
    let text = std::fs::read_to_string(golden_path(name)).unwrap();
    let environment = environment.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    match NodeConfig::parse(&text, name, Path::new("/etc/flotilla"), environment) {
        Ok(config) => format!("{config:#?}\n"),
        Err(error) => format!("{error}\n"),
    }
}

#[test]
fn only_the_node_name_is_required() {
    assert_golden("minimal.txt", &parse("minimal.toml", &[]));
}

#[test]
fn every_key_can_be_set() {
    assert_golden("full.txt", &parse("full.toml", &[]));
}

#[test]
fn all_mistakes_are_reported_together() {
    let environment = [
        ("FLOTILLA_CLUSTER__LISTN", "0.0.0.0:44431"),
        ("FLOTILLA_LIMITS__ADMIN_CONNECTIONS_MAX", "3"),
        ("FLOTILLA_CONFIG", "a variable of the command line"),
        ("PATH", "/bin"),
    ];
    assert_golden("mistakes.txt", &parse("mistakes.toml", &environment));
}

#[test]
fn a_port_for_weak_algorithms_needs_an_end_date() {
    let read = |lines: &str| {
        let text = format!("[node]\nname = \"a.example\"\n[sftp]\nlegacy_listen = \"0.0.0.0:8023\"\n{lines}");
        let config = NodeConfig::parse(&text, "flotilla.toml", Path::new(""), []);
        config.map_or_else(|error| error.to_string(), |config| format!("{:?}", config.sftp.legacy))
    };
    for (lines, expected) in [
        ("legacy_until = \"2027-12-31\"", "Some((0.0.0.0:8023, 2027-12-31))"),
        ("legacy_until = 2027-12-31", "Some((0.0.0.0:8023, 2027-12-31))"),
        ("", "has no end date"),
        ("legacy_until = \"31.12.2027\"", "is not a date"),
        ("legacy_until = 2027-12-31\nlisten = \"off\"", "SFTP is off"),
    ] {
        assert!(read(lines).contains(expected), "{lines}: {}", read(lines));
    }
}

#[test]
fn a_syntax_error_names_its_line() {
    assert_golden("syntax.txt", &parse("syntax.toml", &[]));
    assert_golden("appended.txt", &parse("appended.toml", &[]));
}

#[test]
fn the_environment_overrides_the_file_which_overrides_the_defaults() {
    let text = "[node]\nname = \"from-file\"\n[log]\nlevel = \"warn\"\n";
    let environment = [("FLOTILLA_NODE__NAME", "from-environment"), ("FLOTILLA_LIMITS__GATEWAY_CONNECTIONS_MAX", "7")]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    let config = NodeConfig::parse(text, "flotilla.toml", Path::new(""), environment).unwrap();
    assert_eq!(config.node.name, "from-environment");
    assert_eq!(config.cluster.advertise.to_string(), "from-environment:44431");
    assert_eq!(config.log.level, "warn");
    assert_eq!(config.log.format, LogFormat::Text);
    assert_eq!(config.limits.gateway_connections_max, 7);
    assert_eq!(config.node.data_dir, Path::new("data"));
}

#[test]
fn the_environment_alone_can_name_the_node() {
    let environment = [("FLOTILLA_NODE__NAME".to_owned(), "node-9".to_owned())];
    let config = NodeConfig::parse("", "flotilla.toml", Path::new(""), environment).unwrap();
    assert_eq!(config.node.name, "node-9");
}

#[test]
fn the_error_for_a_missing_file_explains_how_to_create_one() {
    let error = NodeConfig::load_with(Path::new("/nonexistent/flotilla.toml"), []).unwrap_err();
    assert_eq!(error.problems.len(), 1);
    assert_eq!(error.problems[0].key, "/nonexistent/flotilla.toml");
    assert!(error.problems[0].remedy.contains("flotilla init"));
}

#[test]
fn rendered_files_round_trip() {
    let file = NodeFile::new("node-1.example.org")
        .data_dir("da\"ta \\ folder")
        .cluster_listen("127.0.0.1:45001".parse().unwrap())
        .cluster_advertise(&"[::1]:45001".parse::<HostPort>().unwrap())
        .admin_listen("127.0.0.1:45002".parse().unwrap())
        .admin_url("https://127.0.0.1:45002")
        .gateway_listen("127.0.0.1:45003".parse().unwrap())
        .gateway_url("https://127.0.0.1:45003");
    assert_golden("rendered.toml", &file.render());
    let environment = [("FLOTILLA_LOG__FORMAT".to_owned(), "json".to_owned())];
    let config = NodeConfig::parse(&file.render(), "rendered", Path::new("/srv"), environment).unwrap();
    assert_golden("rendered.txt", &format!("{config:#?}\n"));
}

#[test]
fn shipped_examples_are_valid_and_match_the_rendered_output() {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples");
    assert_golden("../../examples/flotilla.toml", &NodeFile::new("node-1.example.org").render());
    let config = NodeConfig::load_with(&examples.join("flotilla.toml"), []).unwrap();
    assert_eq!(config.admin.url, "https://node-1.example.org:8444");
    assert_eq!(config.node.data_dir, examples.join("data"));
    let servers = flotilla_config::servers::parse(&std::fs::read_to_string(examples.join("servers")).unwrap()).unwrap();
    assert_eq!(servers.len(), 3);
    assert_eq!(servers[0].admin_url, config.admin.url);
}

#[test]
fn a_file_parses_the_same_regardless_of_how_it_was_saved() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("flotilla.toml");
    let text = "[node]\nname = \"node-1\"\ndata_dir = \"Zürich 東京\"\n";
    let load = |bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        NodeConfig::load_with(&path, [])
    };
    let expected = load(text.as_bytes()).unwrap();
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (name, saved) in [
        ("byte-order mark", format!("\u{feff}{text}").into_bytes()),
        ("UTF-16", utf16),
        ("Windows line ends", text.replace('\n', "\r\n").into_bytes()),
        ("old Mac line ends", text.replace('\n', "\r").into_bytes()),
        ("no-break spaces", text.replace(" = ", "\u{a0}=\u{a0}").into_bytes()),
    ] {
        assert_eq!(load(&saved).as_ref(), Ok(&expected), "{name}");
    }
    for (saved, cause) in [
        (&b"[node]\nname = \"Z\xfcrich\"\n"[..], "line 2 is not UTF-8"),
        (b"```toml\n[node]\nname = \"a\"\n```\n", "Markdown fence"),
        ("[node]\nname = “node-1”\n".as_bytes(), "typographic quotation mark"),
    ] {
        let error = load(saved).unwrap_err().to_string();
        assert!(error.contains(cause) && !error.contains("flotilla init"), "{error}");
    }
}

#[test]
fn misspelt_variables_are_reported_but_platform_variables_are_not() {
    let load = |name: &str| {
        NodeConfig::parse(
            "[node]\nname = \"a\"\n",
            "flotilla.toml",
            Path::new(""),
            [(name.to_owned(), "0.0.0.0:99".to_owned())],
        )
    };
    for (name, meant) in [
        ("FLOTILLA_GATEWAY_LISTEN", "FLOTILLA_GATEWAY__LISTEN"),
        ("FLOTILLA_NODE_DATA_DIR", "FLOTILLA_NODE__DATA_DIR"),
        ("FLOTILLA_GATEWAY_LISTN", "FLOTILLA_GATEWAY__LISTEN"),
        ("FLOTILLA_DATA_DIR", "FLOTILLA_NODE__DATA_DIR"),
    ] {
        let error = load(name).unwrap_err().to_string();
        assert!(error.contains(&format!("did you mean {meant}?")), "{error}");
    }
    for name in
        ["FLOTILLA_PROFILE", "FLOTILLA_SERVICE_HOST", "FLOTILLA_PORT_8443_TCP_ADDR", "FLOTILLA_SERVICE_PORT_HTTPS"]
    {
        assert!(load(name).is_ok(), "{name}");
    }
}
