//! Parses the file into items, and remembers the line of each key.

use std::collections::BTreeMap;

use serde_json::Value;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::item::{FORMAT_VERSION, Fields, Item, SECTIONS, Section};
use super::references::{resolve, secret_name};
use super::syntax::Surroundings;
use super::writer::key_text;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileError {
    /// `None` if the error is about something that the file lacks.
    pub(super) line: Option<usize>,
    pub(super) key: String,
    pub(super) message: String,
}

/// An item as the file has it.
pub(super) struct Entry {
    pub(super) item: Item,
    pub(super) fields: Fields,
    /// The names of the secrets that the item refers to.
    pub(super) secrets: Vec<String>,
    /// The names of the values that the item uses, each after the path of its key.
    pub(super) values: Vec<(String, String)>,
    /// The keys whose values could not be read. Their errors are already reported.
    pub(super) unread: Vec<String>,
    line: usize,
    /// By the path of the key, such as `steps[1].site`.
    lines: BTreeMap<String, usize>,
}

impl Entry {
    /// An error at a key, or at the nearest key above it that the file has.
    pub(super) fn error(&self, path: &str, message: String) -> FileError {
        let mut above = std::iter::successors(Some(path), |path| path.rfind(['.', '[']).map(|end| &path[..end]));
        let line = above.find_map(|path| self.lines.get(path).copied()).unwrap_or(self.line);
        let is_of_item = path.is_empty() || self.item.section == Section::Parameters;
        let key = if is_of_item { self.item.to_string() } else { format!("{}.{path}", self.item) };
        FileError { line: Some(line), key, message }
    }
}

struct Reader<'a> {
    line_starts: Vec<usize>,
    values: &'a Fields,
    entries: Vec<Entry>,
    errors: Vec<FileError>,
}

/// Returns the entries in the order of their items. There are none if the syntax or the version is wrong.
pub(super) fn read(text: &str, values: &Fields) -> Result<(Vec<Entry>, Vec<FileError>), Vec<FileError>> {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    let line_starts = std::iter::once(0).chain(text.match_indices('\n').map(|(at, _)| at + 1)).collect();
    let mut reader = Reader { line_starts, values, entries: Vec::new(), errors: Vec::new() };
    let (document, errors) = DeTable::parse_recoverable(&text);
    if !errors.is_empty() {
        let line_of = |error: &toml::de::Error| reader.line(error.span().map_or(0, |span| span.start));
        let around = Surroundings::of(&text, &errors.iter().map(line_of).collect());
        return Err(errors.iter().map(|error| around.error(line_of(error), error.message())).collect());
    }
    let document = document.get_ref();
    let version = document.iter().find(|(key, _)| key.get_ref() == "version").map(|(_, value)| value);
    let number = version.and_then(|value| value.get_ref().as_integer()?.as_str().parse::<u64>().ok());
    if number != Some(FORMAT_VERSION) {
        let message = format!("this release reads files that begin with 'version = {FORMAT_VERSION}'");
        reader.fail(version.map_or(0, |value| value.span().start), "version", message);
        return Err(reader.errors);
    }
    for (key, value) in document.iter().filter(|(key, _)| key.get_ref() != "version") {
        reader.section(key.get_ref(), key.span().start, value);
    }
    reader.entries.sort_by(|one, other| one.item.cmp(&other.item));
    for pair in reader.entries.windows(2).filter(|pair| pair[0].item == pair[1].item) {
        reader.errors.push(pair[1].error("", format!("it is also set in line {}", pair[0].line)));
    }
    Ok((reader.entries, reader.errors))
}

type Node<'a> = Spanned<DeValue<'a>>;

impl Reader<'_> {
    fn line(&self, offset: usize) -> usize {
        self.line_starts.partition_point(|start| *start <= offset)
    }

    fn fail(&mut self, offset: usize, key: &str, message: String) {
        self.errors.push(FileError { line: Some(self.line(offset)), key: key.to_owned(), message });
    }

    /// The keys of a table, each with its offset and its value.
    fn children<'n, 'i>(&mut self, path: &str, node: &'n Node<'i>) -> Vec<(&'n str, usize, &'n Node<'i>)> {
        let DeValue::Table(table) = node.get_ref() else {
            self.fail(node.span().start, path, "a table is expected here".to_owned());
            return Vec::new();
        };
        table.iter().map(|(key, value)| (&**key.get_ref(), key.span().start, value)).collect()
    }

    fn section(&mut self, title: &str, offset: usize, node: &Node<'_>) {
        let Some((_, section)) = SECTIONS.into_iter().find(|(name, _)| *name == title) else {
            let known = SECTIONS.map(|(name, _)| name).join(", ");
            return self.fail(offset, &key_text(title), format!("unknown section; the sections are {known}"));
        };
        for (name, offset, node) in self.children(title, node) {
            if section == Section::Parameters {
                self.parameter(name.to_owned(), offset, node);
            } else if section.has_owners() {
                for (inner, offset, node) in self.children(&format!("{title}.{}", key_text(name)), node) {
                    self.table(Item { section, owner: Some(name.to_owned()), name: inner.to_owned() }, offset, node);
                }
            } else {
                self.table(Item::new(section, name), offset, node);
            }
        }
    }

    /// TOML reads a name with dots and without quotes as nested tables.
    fn parameter(&mut self, name: String, offset: usize, node: &Node<'_>) {
        if !matches!(node.get_ref(), DeValue::Table(_)) {
            return self.entry(Item::new(Section::Parameters, &name), offset, vec![("value", offset, node)]);
        }
        for (inner, offset, node) in self.children(&name, node) {
            self.parameter(format!("{name}.{inner}"), offset, node);
        }
    }

    fn table(&mut self, item: Item, offset: usize, node: &Node<'_>) {
        let keys = self.children(&item.to_string(), node);
        if matches!(node.get_ref(), DeValue::Table(_)) {
            self.entry(item, offset, keys);
        }
    }

    fn entry(&mut self, item: Item, offset: usize, keys: Vec<(&str, usize, &Node<'_>)>) {
        let (fields, secrets, values, unread, lines) = Default::default();
        let mut entry = Entry { item, fields, secrets, values, unread, line: self.line(offset), lines };
        for (key, offset, node) in keys {
            let value = self.value(&mut entry, key.to_owned(), offset, node);
            entry.fields.insert(key.to_owned(), value);
        }
        self.entries.push(entry);
    }

    fn value(&mut self, entry: &mut Entry, path: String, offset: usize, node: &Node<'_>) -> Value {
        entry.lines.insert(path.clone(), self.line(offset));
        let mut used = Vec::new();
        let read = match node.get_ref() {
            DeValue::String(text) => resolve(text, self.values, &mut used),
            DeValue::Integer(number) => u64::from_str_radix(number.as_str(), number.radix())
                .map(Value::from)
                .map_err(|_| "the number is negative or too large".to_owned()),
            DeValue::Float(_) => Err("write a whole number, or put the value in quotes".to_owned()),
            DeValue::Boolean(switch) => Ok(Value::Bool(*switch)),
            DeValue::Datetime(time) => Ok(Value::String(time.to_string())),
            DeValue::Array(nodes) => {
                let mut values = Vec::new();
                for (index, node) in nodes.iter().enumerate() {
                    values.push(self.value(entry, format!("{path}[{index}]"), node.span().start, node));
                }
                Ok(Value::Array(values))
            }
            // Items have tables only in lists.
            DeValue::Table(_) if !path.contains('[') => {
                Err("a table is not expected here; if this is part of a name with a dot, put the whole name in quotes"
                    .to_owned())
            }
            DeValue::Table(_) => {
                let mut fields = Fields::new();
                for (key, offset, node) in self.children(&path, node) {
                    fields.insert(key.to_owned(), self.value(entry, format!("{path}.{key}"), offset, node));
                }
                Ok(Value::Object(fields))
            }
        };
        entry.values.extend(used.into_iter().map(|name| (path.clone(), name)));
        let value = read.unwrap_or_else(|message| {
            self.errors.push(entry.error(&path, message));
            entry.unread.push(path);
            Value::Null
        });
        entry.secrets.extend(secret_name(&value).map(str::to_owned));
        value
    }
}
