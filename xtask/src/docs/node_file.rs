//! Generates the node file's reference page from the commented file that `init` writes.

use flotilla_config::NodeFile;

const HEAD: &str = "# The node file

`flotilla.toml`: the startup configuration of one node. `flotilla init` and `flotilla join` write it into the node's folder, with
every key, its explanation and its default. It applies to this node only; cluster-wide settings are
[parameters](parameters.md).

- Defaults come first, then the file, then the environment: `cluster.listen` is `FLOTILLA_CLUSTER__LISTEN`.
- An unknown key, in the file or in a `FLOTILLA_…__…` variable, is an error. All problems are reported together, each with its key and how
  to fix it, before any port is opened; the exit code is 2.
- `flotilla run --check --config FILE` only checks the file.
- The file is read once, when the process starts.

```toml
";

pub(super) fn page() -> String {
    format!("{HEAD}{}```\n", NodeFile::new("node-1.example.org").render())
}
