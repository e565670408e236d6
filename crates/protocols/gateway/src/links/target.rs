//! The addresses of a link. None contains a path: a file is named by its position in the link.

use flotilla_model::FilePath;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkTarget {
    Page,
    File(usize),
}

impl LinkTarget {
    /// Each target has exactly one spelling.
    pub(crate) fn parse(rest: &str) -> Option<Self> {
        if rest.is_empty() {
            return Some(Self::Page);
        }
        let number = rest.strip_prefix("files/")?;
        number.parse().ok().filter(|position: &usize| position.to_string() == number).map(Self::File)
    }

    /// The place of a guest's file, directly in the request's folder. Old browsers send the file's whole path, of which only the name counts.
    pub(crate) fn upload_path(folder: &FilePath, sent_name: &str) -> Option<FilePath> {
        let name = sent_name.rsplit(['/', '\\']).next()?;
        FilePath::parse(name).and_then(|name| name.inside(folder.as_str())).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_a_position_and_never_a_path() {
        assert_eq!(LinkTarget::parse(""), Some(LinkTarget::Page));
        assert_eq!(LinkTarget::parse("files/12"), Some(LinkTarget::File(12)));
        for rest in ["files/", "files/01", "files/+1", "files/0/a", "files/a.txt", "files/../0", "0", "/"] {
            assert_eq!(LinkTarget::parse(rest), None, "{rest}");
        }
    }

    #[test]
    fn an_upload_stays_in_its_folder() {
        let folder = FilePath::parse("in/request-1").unwrap();
        for name in ["a.txt", "../a.txt", "/etc/a.txt", "C:\\Users\\a.txt"] {
            assert_eq!(LinkTarget::upload_path(&folder, name).unwrap().as_str(), "in/request-1/a.txt");
        }
        for name in ["", "..", "a/", ".", "a\0b", &"a".repeat(300)] {
            assert_eq!(LinkTarget::upload_path(&folder, name), None, "{name}");
        }
    }
}
