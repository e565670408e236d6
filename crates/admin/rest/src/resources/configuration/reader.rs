//! Parses the files into items, and remembers the line of each key.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use flotilla_api::ConfigurationRequest;
use serde_json::Value;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::errors::{ERRORS_MAX, FileError, Place, ValueError};
use super::item::{FORMAT_VERSION, Fields, Item, KEEP_PARTNER_KEYS, SECTIONS, Section};
use super::limits::{Amount, Budget, FILES_MAX, KEY_BYTES_MAX, PATH_BYTES_MAX, TEXT_BYTES_MAX};
use super::pieces::pieces;
use super::references::{resolve, secret_name};
use super::syntax::Surroundings;
use super::writer::key_text;

/// Every byte can be a syntax error that takes hundreds of bytes, so a larger piece reports only its first.
const ALL_ERRORS_BYTES_MAX: usize = 128 << 10;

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
    place: Place,
    /// The line of each key, after the hash of its path, such as `steps[1].site`.
    lines: Vec<(u64, usize)>,
}

fn hash_of(path: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(path)
}

impl Entry {
    /// An item that comes from no file. All its errors have this line.
    pub(super) fn of_fields(item: Item, fields: Fields, secrets: Vec<String>, line: usize) -> Self {
        let (values, unread, lines) = Default::default();
        Self { item, fields, secrets, values, unread, place: Place { file: 0, line }, lines }
    }

    /// An error at a key, or at the nearest key above it that the file has.
    pub(super) fn error(&self, path: &str, message: String) -> FileError {
        let above = std::iter::successors(Some(path), |path| path.rfind(['.', '[']).map(|end| &path[..end]));
        let found = above.map(hash_of).find_map(|hash| self.lines.iter().rfind(|(other, _)| *other == hash));
        let line = found.map_or(self.place.line, |(_, line)| *line);
        let is_of_item = path.is_empty() || self.item.section == Section::Parameters;
        let key = if is_of_item { self.item.to_string() } else { format!("{}.{path}", self.item) };
        FileError { place: Some(Place { line, ..self.place }), key, message }
    }
}

/// The contents of all files.
#[derive(Default)]
pub(super) struct Contents {
    /// In the order of their items.
    pub(super) entries: Vec<Entry>,
    pub(super) errors: Vec<FileError>,
    pub(super) keeps_partner_keys: bool,
}

/// The errors after which nothing more is read: a wrong syntax or version, a limit, or too many errors.
type Fatal = Vec<FileError>;

type Node<'a> = Spanned<DeValue<'a>>;

/// A key of a table, its offset and its value.
type Child<'n, 'i> = (&'n str, usize, &'n Node<'i>);

pub(super) fn read(request: &ConfigurationRequest) -> Result<Contents, Fatal> {
    let bytes: usize = request.files().map(|(_, text)| text.len()).sum();
    if bytes > TEXT_BYTES_MAX || request.files().count() > FILES_MAX {
        let message = format!("a request can have {FILES_MAX} files with {} MiB in total", TEXT_BYTES_MAX >> 20);
        return Err(vec![FileError::general(message)]);
    }
    let mut contents = Contents::default();
    let mut budget = Budget::default();
    for (file, (_, text)) in request.files().enumerate() {
        let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
        let pieces = pieces(&text).map_err(|(offset, message)| {
            let line = text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
            vec![FileError { place: Some(Place { file, line }), key: String::new(), message }]
        })?;
        let mut start = Place { file, line: 1 };
        for piece in pieces {
            let is_first = piece.start == 0;
            let text = &text[piece];
            let line_ends: Vec<u32> = text.match_indices('\n').map(|(at, _)| at as u32).collect();
            let values = &request.values;
            let contents = &mut contents;
            let budget = &mut budget;
            Reader { start, line_ends: &line_ends, values, contents, budget }.piece(text, is_first)?;
            start.line += line_ends.len();
        }
    }
    contents.entries.sort_by(|one, other| one.item.cmp(&other.item));
    let names: Vec<&str> = request.files().map(|(name, _)| name).collect();
    for pair in contents.entries.windows(2).filter(|pair| pair[0].item == pair[1].item).take(ERRORS_MAX) {
        let Place { file, line } = pair[0].place;
        let ending = if file == pair[1].place.file {
            ": keep all tables of an item together".to_owned()
        } else {
            format!(" of {:.300}", names[file])
        };
        contents.errors.push(pair[1].error("", format!("it is also set in line {line}{ending}")));
    }
    Ok(contents)
}

/// Reads one piece of a file.
struct Reader<'a> {
    start: Place,
    line_ends: &'a [u32],
    values: &'a Fields,
    contents: &'a mut Contents,
    budget: &'a mut Budget,
}

impl Reader<'_> {
    fn place(&self, offset: usize) -> Place {
        Place { line: self.start.line + self.line_ends.partition_point(|end| (*end as usize) < offset), ..self.start }
    }

    fn error(&self, offset: usize, key: &str, message: String) -> FileError {
        FileError { place: Some(self.place(offset)), key: key.to_owned(), message }
    }

    fn report(&mut self, error: FileError) -> Result<(), Fatal> {
        self.contents.errors.push(error);
        if self.contents.errors.len() < ERRORS_MAX { Ok(()) } else { Err(std::mem::take(&mut self.contents.errors)) }
    }

    fn spend(&mut self, entry: &Entry, path: &str, amount: Amount) -> Result<(), Fatal> {
        self.budget.spend(amount).map_err(|error| vec![entry.error(path, error.to_string())])
    }

    fn parse<'i>(&self, text: &'i str) -> Result<DeTable<'i>, Fatal> {
        let mut errors = match DeTable::parse(text) {
            Ok(document) => return Ok(document.into_inner()),
            Err(first) if text.len() > ALL_ERRORS_BYTES_MAX => vec![first],
            Err(_) => DeTable::parse_recoverable(text).1,
        };
        errors.truncate(ERRORS_MAX);
        let place_of = |error: &toml::de::Error| self.place(error.span().map_or(0, |span| span.start));
        let around =
            Surroundings::of(text, self.start.line, &errors.iter().map(|error| place_of(error).line).collect());
        Err(errors.iter().map(|error| around.error(place_of(error), error.message())).collect())
    }

    fn piece(&mut self, text: &str, is_first: bool) -> Result<(), Fatal> {
        let document = self.parse(text)?;
        let version = document.iter().find(|(key, _)| key.get_ref() == "version").map(|(_, value)| value);
        let number = version.and_then(|value| value.get_ref().as_integer()?.as_str().parse::<u64>().ok());
        if number != Some(FORMAT_VERSION) && (is_first || version.is_some()) {
            let message = format!("this release reads files that begin with 'version = {FORMAT_VERSION}'");
            return Err(vec![self.error(version.map_or(0, |value| value.span().start), "version", message)]);
        }
        for (key, node) in document.iter().filter(|(key, _)| key.get_ref() != "version") {
            let title = &**key.get_ref();
            let offset = key.span().start;
            match (title, node.get_ref()) {
                (KEEP_PARTNER_KEYS, DeValue::Boolean(keeps)) => self.contents.keeps_partner_keys |= *keeps,
                (KEEP_PARTNER_KEYS, _) => self.report(self.error(offset, title, "write true or false".to_owned()))?,
                _ => self.section(title, offset, node)?,
            }
        }
        Ok(())
    }

    fn children<'n, 'i>(&mut self, path: &str, node: &'n Node<'i>) -> Result<Vec<Child<'n, 'i>>, Fatal> {
        let DeValue::Table(table) = node.get_ref() else {
            self.report(self.error(node.span().start, path, "a table is expected here".to_owned()))?;
            return Ok(Vec::new());
        };
        let children: Vec<Child<'n, 'i>> =
            table.iter().map(|(key, value)| (&**key.get_ref(), key.span().start, value)).collect();
        match children.iter().find(|(key, ..)| key.len() > KEY_BYTES_MAX) {
            Some((_, offset, _)) => {
                Err(vec![self.error(*offset, path, format!("a key can have at most {KEY_BYTES_MAX} bytes"))])
            }
            None => Ok(children),
        }
    }

    fn section(&mut self, title: &str, offset: usize, node: &Node<'_>) -> Result<(), Fatal> {
        let Some((_, section)) = SECTIONS.into_iter().find(|(name, _)| *name == title) else {
            let message = format!("unknown section; the sections are {}", SECTIONS.map(|(name, _)| name).join(", "));
            return self.report(self.error(offset, &key_text(&format!("{title:.300}")), message));
        };
        for (name, offset, node) in self.children(title, node)? {
            if section == Section::Parameters {
                self.parameter(name, offset, node)?;
            } else if section.has_owners() {
                for (inner, offset, node) in self.children(&format!("{title}.{}", key_text(name)), node)? {
                    self.table(Item { section, owner: Some(name.to_owned()), name: inner.to_owned() }, offset, node)?;
                }
            } else {
                self.table(Item::new(section, name), offset, node)?;
            }
        }
        Ok(())
    }

    fn check_path(&self, path: &str, offset: usize) -> Result<(), Fatal> {
        let too_deep = || vec![self.error(offset, path, "the key is nested too deeply".to_owned())];
        if path.len() > PATH_BYTES_MAX { Err(too_deep()) } else { Ok(()) }
    }

    /// TOML reads a name with dots and without quotes as nested tables.
    fn parameter(&mut self, name: &str, offset: usize, node: &Node<'_>) -> Result<(), Fatal> {
        self.check_path(name, offset)?;
        if !matches!(node.get_ref(), DeValue::Table(_)) {
            return self.entry(Item::new(Section::Parameters, name), offset, vec![("value", offset, node)]);
        }
        for (inner, offset, node) in self.children(name, node)? {
            self.parameter(&format!("{name}.{inner}"), offset, node)?;
        }
        Ok(())
    }

    fn table(&mut self, item: Item, offset: usize, node: &Node<'_>) -> Result<(), Fatal> {
        let keys = self.children(&item.to_string(), node)?;
        if matches!(node.get_ref(), DeValue::Table(_)) { self.entry(item, offset, keys) } else { Ok(()) }
    }

    fn entry(&mut self, item: Item, offset: usize, keys: Vec<Child<'_, '_>>) -> Result<(), Fatal> {
        let name_bytes = item.name.len() + item.owner.as_ref().map_or(0, String::len);
        let (fields, secrets, values, unread, lines) = Default::default();
        let mut entry = Entry { item, fields, secrets, values, unread, place: self.place(offset), lines };
        self.budget.begin_item();
        self.spend(&entry, "", Amount { bytes: name_bytes, ..Amount::TABLE })?;
        entry.fields = self.fields(&mut entry, "", keys)?;
        entry.lines.shrink_to_fit();
        self.contents.entries.push(entry);
        Ok(())
    }

    /// `prefix` is the path of the table, with a dot.
    fn fields(&mut self, entry: &mut Entry, prefix: &str, keys: Vec<Child<'_, '_>>) -> Result<Fields, Fatal> {
        let mut fields = Fields::new();
        for (key, offset, node) in keys {
            let path = format!("{prefix}{key}");
            self.spend(entry, &path, Amount::value(key.len()))?;
            fields.insert(key.to_owned(), self.value(entry, &path, offset, node)?);
        }
        Ok(fields)
    }

    fn value(&mut self, entry: &mut Entry, path: &str, offset: usize, node: &Node<'_>) -> Result<Value, Fatal> {
        self.check_path(path, offset)?;
        entry.lines.push((hash_of(path), self.place(offset).line));
        let mut used = BTreeSet::new();
        let read = match node.get_ref() {
            DeValue::String(text) => resolve(text, self.values, &mut used),
            DeValue::Integer(number) => u64::from_str_radix(number.as_str(), number.radix())
                .map(Value::from)
                .map_err(|_| ValueError::OutOfRange),
            DeValue::Float(_) => Err(ValueError::Fraction),
            DeValue::Boolean(switch) => Ok(Value::Bool(*switch)),
            DeValue::Datetime(time) => Ok(Value::String(time.to_string())),
            DeValue::Array(nodes) => {
                self.spend(entry, path, Amount { values: nodes.len(), ..Amount::default() })?;
                let mut values = Vec::with_capacity(nodes.len());
                for (index, node) in nodes.iter().enumerate() {
                    values.push(self.value(entry, &format!("{path}[{index}]"), node.span().start, node)?);
                }
                return Ok(Value::Array(values));
            }
            // Items have tables only in lists.
            DeValue::Table(_) if !path.contains('[') => Err(ValueError::Table),
            DeValue::Table(_) => {
                self.spend(entry, path, Amount::TABLE)?;
                let keys = self.children(path, node)?;
                let table = Value::Object(self.fields(entry, &format!("{path}."), keys)?);
                entry.secrets.extend(secret_name(&table).map(str::to_owned));
                return Ok(table);
            }
        };
        for name in used {
            self.spend(entry, path, Amount::value(path.len() + name.len()))?;
            entry.values.push((path.to_owned(), name.to_owned()));
        }
        match read {
            Ok(value) => {
                let secret = secret_name(&value).and_then(|name| self.values.get(name));
                self.spend(entry, path, Amount::within(secret.unwrap_or(&value)))?;
                entry.secrets.extend(secret_name(&value).map(str::to_owned));
                Ok(value)
            }
            Err(error) => {
                entry.unread.push(path.to_owned());
                self.report(entry.error(path, format!("{:.1000}", error.to_string()))).map(|()| Value::Null)
            }
        }
    }
}
