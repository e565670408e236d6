//! Lists the files in `texts`, so that a further language needs no code.

use std::error::Error;
use std::path::Path;
use std::{env, fs};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=texts");
    let mut entries = Vec::new();
    for entry in fs::read_dir("texts")? {
        if let Some(tag) = entry?.file_name().to_str().and_then(|name| name.strip_suffix(".toml")) {
            let contents = format!("include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/texts/{tag}.toml\"))");
            entries.push(format!("({tag:?}, {contents})"));
        }
    }
    entries.sort();
    fs::write(Path::new(&env::var("OUT_DIR")?).join("files.rs"), format!("&[{}]", entries.join(", ")))?;
    Ok(())
}
