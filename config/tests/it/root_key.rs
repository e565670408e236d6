//! The source of the root key in the node file.

use std::path::Path;

use flotilla_config::{NodeConfig, NodeFile, RootKeySource, replace_root_key};

const VAULT: &str = "root_key_vault_key = 'k'\nroot_key_vault_token_file = 'token'\nroot_key_vault = ";

fn parse(text: &str) -> Result<Option<RootKeySource>, String> {
    let config = NodeConfig::parse(text, "flotilla.toml", Path::new("/etc/flotilla"), []);
    config.map(|config| config.node.root_key).map_err(|error| error.to_string())
}

fn source(lines: &str) -> Result<Option<RootKeySource>, String> {
    parse(&format!("[node]\nname = 'a'\n{lines}\n"))
}

#[test]
fn each_source_survives_rendering_and_replacing() {
    let mut text = NodeFile::new("a").render();
    let original = text.clone();
    for (lines, shown) in [
        ("root_key_file = 'keys/a\"b'", "the file /etc/flotilla/keys/a\"b"),
        ("root_key_credential = 'root.key'", "the systemd credential root.key"),
        (r#"root_key_command = "'/opt/a b/key' --pin '1 $2' \"it's\"""#, "the command /opt/a b/key"),
        (&format!("{VAULT}'https://v:8200/'"), "the key transit/k of Vault at https://v:8200"),
        (
            &format!("{VAULT}'http://[::1]:1'\nroot_key_vault_mount = 'a/b/'\nroot_key_vault_namespace = 'n'"),
            "the key a/b/k of Vault at http://[::1]:1",
        ),
    ] {
        let found = source(lines).unwrap();
        assert_eq!(found.as_ref().unwrap().to_string(), shown);
        assert_eq!(parse(&NodeFile::new("a").root_key(found.as_ref()).render()).unwrap(), found);
        text = replace_root_key(&text, found.as_ref()).unwrap();
        assert_eq!(parse(&text).unwrap(), found);
    }
    assert_eq!(replace_root_key(&text, None).unwrap(), original);
}

#[test]
fn mistakes_in_the_source_are_named() {
    for (lines, expected) in [
        ("root_key_file = 'a'\nroot_key_credential = 'b'", "keep one source"),
        ("root_key_file = ' '", "the path is empty"),
        ("root_key_credential = '../a'", "not a valid name"),
        ("root_key_command = 'fetch-key'", "absolute path"),
        ("root_key_command = '/bin/a \"b'", "not closed"),
        ("root_key_vault_key = 'k'", "no Vault is named"),
        ("root_key_vault = 'https://v'", "node.root_key_vault_token_file: a value is missing"),
        (&format!("{VAULT}'http://v:8200'"), "in clear text"),
        (&format!("{VAULT}'https://v:8200/v1'"), "must consist of"),
        (&format!("{VAULT}'https://v'\nroot_key_vault_mount = 'a/../sys'"), "not a valid name"),
    ] {
        let error = source(lines).unwrap_err();
        assert!(error.contains(expected), "{lines}: {error}");
    }
}

#[test]
fn a_node_file_in_an_unknown_notation_is_not_edited() {
    let new = RootKeySource::File("/new".into());
    for text in ["", "node = { name = 'a' }", "node.name = 'a'", "[node]\nname = 'a'\n'root_key_credential' = 'old'"] {
        assert!(replace_root_key(text, Some(&new)).is_err(), "{text}");
    }
}
