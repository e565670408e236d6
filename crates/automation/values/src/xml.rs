//! Finds values in a stream of XML. Only the five predefined entities are known, and a DOCTYPE is refused, so nothing is ever expanded
//! or loaded.

use flotilla_text::Charset;
use quick_xml::errors::IllFormedError;
use quick_xml::events::{BytesRef, BytesStart, Event};
use quick_xml::{Reader, XmlVersion};

use crate::text::{Text, is_blank};
use crate::wanted::{Found, Tally, Wanted};
use crate::xml_path::{Target, XmlPath};
use crate::{DEPTH_MAX, ReadError, ReadPosition, ReadProblem, TOKEN_BYTES_MAX};

const NAME_BYTES_MAX: usize = 1000;
/// The part of an element's text that is kept: the longest value, and the indentation behind it.
const KEPT_BYTES_MAX: usize = 4096;

/// An open element that has a condition.
struct Scope {
    depth: usize,
    has_equal: bool,
    matches: Tally,
}

/// The search for one value.
struct Search<'a> {
    wanted: &'a Wanted,
    path: &'a XmlPath,
    scopes: Vec<Scope>,
    matches: Tally,
}

impl Search<'_> {
    fn targets(&self) -> impl Iterator<Item = &Target> {
        std::iter::once(&self.path.target).chain(self.path.condition.iter().map(|condition| &condition.tested))
    }

    fn enter(&mut self, open: &[String]) {
        if self.path.condition.as_ref().is_some_and(|condition| condition.holder.is_at(open)) {
            self.scopes.push(Scope { depth: open.len(), has_equal: false, matches: Tally::default() });
        }
    }

    /// Offers the text of the current element, or one of its attributes.
    fn offer(&mut self, open: &[String], attribute: Option<&str>, found: &Found<'_>, position: ReadPosition) {
        let (path, wanted) = (self.path, self.wanted);
        let is_this = |target: &Target| target.attribute.as_deref() == attribute && target.is_at(open);
        let Some(condition) = &path.condition else {
            if is_this(&path.target) {
                wanted.add(&mut self.matches, found.clone(), position);
            }
            return;
        };
        for scope in &mut self.scopes {
            let depth = scope.depth;
            let is_within =
                |target: &Target| is_this(target) && depth + target.levels_below(&condition.holder) == open.len();
            scope.has_equal |=
                is_within(&condition.tested) && found.as_ref().is_ok_and(|text| condition.test.is_equal(text));
            if is_within(&path.target) {
                wanted.add(&mut scope.matches, found.clone(), position);
            }
        }
    }

    fn leave(&mut self, depth: usize) {
        if let Some((scope, condition)) =
            self.scopes.pop_if(|scope| scope.depth == depth).zip(self.path.condition.as_ref())
            && scope.has_equal != condition.test.is_negated
        {
            self.wanted.merge(&mut self.matches, scope.matches);
        }
    }
}

/// The place in the document, and all searches.
struct Document<'a> {
    searches: Vec<Search<'a>>,
    open: Vec<String>,
    has_root: bool,
    /// The start of the current element, if it has no child elements so far.
    leaf: Option<ReadPosition>,
    text: String,
    is_text_cut: bool,
}

fn text_of(bytes: &[u8]) -> Result<&str, ReadProblem> {
    str::from_utf8(bytes).map_err(|_| ReadProblem::NotText(Charset::UTF_8))
}

fn resolved(reference: &BytesRef<'_>) -> Result<String, ReadProblem> {
    let text = match reference.resolve_char_ref() {
        Ok(None) => quick_xml::escape::resolve_xml_entity(text_of(reference)?).map(str::to_owned),
        number => number.ok().flatten().map(String::from),
    };
    text.ok_or(ReadProblem::Malformed("an entity is unknown"))
}

impl Document<'_> {
    fn start(&mut self, tag: &BytesStart<'_>, position: ReadPosition) -> Result<(), ReadProblem> {
        match self.open.len() {
            0 if self.has_root => return Err(ReadProblem::Malformed("a second document follows the first")),
            DEPTH_MAX => return Err(ReadProblem::TooDeep),
            _ if tag.name().as_ref().len() > NAME_BYTES_MAX => {
                return Err(ReadProblem::TooLarge { what: "name", bytes_max: NAME_BYTES_MAX });
            }
            _ => self.open.push(text_of(tag.local_name().as_ref())?.to_owned()),
        }
        (self.has_root, self.leaf, self.is_text_cut) = (true, Some(position), false);
        self.text.clear();
        let open = self.open.as_slice();
        self.searches.iter_mut().for_each(|search| search.enter(open));
        if !self
            .searches
            .iter()
            .flat_map(Search::targets)
            .any(|target| target.attribute.is_some() && target.is_at(open))
        {
            return Ok(());
        }
        // A repeated attribute is offered twice, and so fails if its values differ.
        for attribute in tag.attributes().with_checks(false) {
            let malformed = ReadProblem::Malformed("an attribute cannot be read");
            let attribute = attribute.map_err(|_| malformed.clone())?;
            let value = attribute.normalized_value(XmlVersion::Implicit1_0).map_err(|_| malformed)?;
            if !attribute.key.as_ref().starts_with(b"xmlns:") {
                let name = text_of(attribute.key.local_name().into_inner())?;
                self.searches.iter_mut().for_each(|search| search.offer(open, Some(name), &Ok(&*value), position));
            }
        }
        Ok(())
    }

    fn append(&mut self, text: &str) -> Result<(), ReadProblem> {
        if self.open.is_empty() && !is_blank(text.as_bytes()) {
            return Err(ReadProblem::Malformed("there is text outside the root element"));
        }
        let text = if self.text.is_empty() { text.trim_start() } else { text };
        if self.text.len() + text.len() > KEPT_BYTES_MAX {
            self.is_text_cut = true;
        } else if self.leaf.is_some() {
            self.text += text;
        }
        Ok(())
    }

    fn end(&mut self, position: ReadPosition) {
        let found = match self.leaf {
            None => Err(ReadProblem::HasChildren),
            Some(_) if self.is_text_cut => Err(ReadProblem::TooLong),
            Some(_) => Ok(self.text.as_str()),
        };
        for search in &mut self.searches {
            search.offer(&self.open, None, &found, self.leaf.unwrap_or(position));
            search.leave(self.open.len());
        }
        self.open.pop();
        self.leaf = None;
    }

    /// Returns whether the document has ended.
    fn take(&mut self, event: &Event<'_>, position: ReadPosition) -> Result<bool, ReadProblem> {
        match event {
            Event::Start(tag) => self.start(tag, position)?,
            Event::Empty(tag) => {
                self.start(tag, position)?;
                self.end(position);
            }
            Event::End(_) => self.end(position),
            Event::Text(text) => self.append(text_of(text)?)?,
            Event::CData(text) => self.append(text_of(text)?)?,
            Event::GeneralRef(reference) => self.append(&resolved(reference)?)?,
            Event::DocType(_) => return Err(ReadProblem::Doctype),
            Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
            Event::Eof if !self.has_root => return Err(ReadProblem::Malformed("the file has no element")),
            Event::Eof if !self.open.is_empty() => {
                return Err(ReadProblem::Malformed("the file ends inside an element"));
            }
            Event::Eof => return Ok(true),
        }
        Ok(false)
    }
}

/// The library's own messages quote the file.
fn problem_of(error: &quick_xml::Error) -> ReadProblem {
    ReadProblem::Malformed(match error {
        quick_xml::Error::IllFormed(IllFormedError::MismatchedEndTag { .. } | IllFormedError::UnmatchedEndTag(_)) => {
            "an end tag does not match its start tag"
        }
        quick_xml::Error::IllFormed(IllFormedError::UnclosedReference) => "an & is not written as &amp;",
        _ => "a tag or a comment is invalid, or is not closed",
    })
}

pub(crate) fn read(text: Text<'_>, wanted: &[Wanted], paths: &[XmlPath]) -> Result<Vec<Tally>, ReadError> {
    let searches = wanted.iter().zip(paths);
    let searches =
        searches.map(|(wanted, path)| Search { wanted, path, scopes: Vec::new(), matches: Tally::default() });
    let mut document = Document {
        searches: searches.collect(),
        open: Vec::new(),
        has_root: false,
        leaf: None,
        text: String::new(),
        is_text_cut: false,
    };
    let (mut reader, mut token) = (Reader::from_reader(text), Vec::new());
    loop {
        token.clear();
        reader.get_mut().begin("tag or text", TOKEN_BYTES_MAX);
        let position = reader.get_ref().position();
        let taken = match reader.read_event_into(&mut token) {
            Ok(event) => document.take(&event, position),
            Err(error) => match reader.get_mut().take_failure() {
                Some(failure) => return Err(failure),
                None => Err(problem_of(&error)),
            },
        };
        let has_ended = taken.map_err(|problem| ReadError::File { position, problem })?;
        document.searches.iter().try_for_each(|search| search.wanted.check(&search.matches))?;
        if has_ended || document.searches.iter().all(|search| search.wanted.is_settled(&search.matches)) {
            return Ok(document.searches.into_iter().map(|search| search.matches).collect());
        }
    }
}
