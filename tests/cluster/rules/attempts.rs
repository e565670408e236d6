//! The files and operations that test each limit. Each way (access method) tries the operations that it supports.
//!
//! The folder `box` belongs to the account or is shared with it. All other paths belong to the account. Every operation that changes a file
//! has its own file, so that the control runs do not interfere with each other.

use flotilla_model::Right;

use super::access_methods::Operation::*;
use super::access_methods::{Action, Way};
use super::table::{Limit, Source, Spelling};

/// A name that appears in no request, so a response that contains it has leaked it.
pub(super) const HIDDEN_NAME: &str = "undisclosed";
/// Paths with the first word exist, and paths with the second one do not.
pub(super) const TWINS: [&str; 2] = ["present", "missing"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The request is refused with the cell's status, but succeeds without the rule.
    Refused,
    /// The request may succeed, but the response reveals no name, contents or checksum. Without the rule, it reveals them.
    Concealed,
    /// Succeeds in spite of the rule.
    Allowed,
    /// Succeeds, but not faster than the bandwidth allows.
    Slowed,
}

#[derive(Default)]
pub(super) struct Plan {
    /// The first file always exists, and the others only if an attempt uses them. A trailing slash creates an empty folder.
    pub(super) files: Vec<String>,
    pub(super) rights: Vec<(String, Vec<Right>)>,
    pub(super) attempts: Vec<(Verdict, Action)>,
}

impl Plan {
    /// A star stands for [`HIDDEN_NAME`].
    fn with_files(files: &str) -> Self {
        Self { files: files.split(' ').map(|path| path.replace('*', HIDDEN_NAME)).collect(), ..Self::default() }
    }

    fn rights(mut self, folder: &str, rights: &[Right]) -> Self {
        self.rights.push((folder.to_owned(), rights.to_vec()));
        self
    }

    fn expect(mut self, verdict: Verdict, actions: impl IntoIterator<Item = Action>) -> Self {
        self.attempts.extend(actions.into_iter().map(|action| (verdict, action)));
        self
    }

    fn refuses(self, actions: impl IntoIterator<Item = Action>) -> Self {
        self.expect(Verdict::Refused, actions)
    }

    fn allows(self, actions: impl IntoIterator<Item = Action>) -> Self {
        self.expect(Verdict::Allowed, actions)
    }

    pub(super) fn of(limit: Limit, source: Source, way: Way) -> Self {
        let mut plan = match limit {
            Limit::Without(right) => without(right).rights("box", &all_but(right)),
            Limit::WithoutBelow(right) => without_below(right),
            Limit::Only(right) => only(right).rights("", &[]).rights("box", &[right]),
            Limit::NoRights => no_rights("box", "box").rights("box", &[]),
            Limit::TemporaryName => temporary_name(way).rights("box", &[Right::List, Right::Write]),
            Limit::Spelled { rule, request } => spelled(rule, request),
            Limit::LockedFile => locked(),
            Limit::LockedFolder => locked().refuses([Put.on("box/new"), MakeFolder.on("box/folder")]),
            Limit::Held => Self::with_files("box/copied/a box/a box/tree/*")
                .refuses([Read.on("box/a"), Copy.between("box/a", "copy"), Read.on("copies/a")])
                .expect(Verdict::Concealed, [List.on("box/tree"), ReadTree.on("box/tree")]),
            Limit::Unscanned => Self::with_files("a b c tree/* more/*").refuses([
                Copy.between("a", "box/copy"),
                Move.between("b", "box/b"),
                MoveOverFile.between("c", "box/c"),
                CopyTree.between("tree", "box/copies"),
                Move.between("more", "box/more"),
            ]),
            Limit::Unrouted => Self::with_files("box/a.tmp box/b.tmp")
                .refuses([Put.on("box/new"), PutInParts.on("box/joined"), Move.between("box/a.tmp", "box/named")])
                .allows([Put.on("box/new.pgp"), Move.between("box/b.tmp", "box/b.pgp")]),
            Limit::QuotaBytes | Limit::QuotaFiles => over_quota(limit, source),
            Limit::Sessions => Self::with_files("a").refuses([Read.on("a"), Put.on("new")]),
            Limit::Bandwidth => Self::with_files("a").expect(Verdict::Slowed, [Read.on("a"), Put.on("new")]),
        };
        plan.attempts.retain(|(_, action)| way.offers(action.operation));
        for (verdict, action) in &mut plan.attempts {
            // The partner page shows a folder without its files, so that users can reach its subfolders. An archive omits held files.
            let omits = (way == Way::Page && matches!(action.operation, List | Enter))
                || (way == Way::Zip && limit == Limit::Held);
            if omits && *verdict == Verdict::Refused {
                *verdict = Verdict::Concealed;
            }
        }
        plan
    }
}

fn all_but(right: Right) -> Vec<Right> {
    Right::ALL.into_iter().filter(|other| *other != right).collect()
}

/// Operations that would expose the names and contents in a folder to the partner.
fn tree_reads() -> [Action; 3] {
    [ReadTree.on("box/tree"), CopyTree.between("box/tree", "copies"), Move.between("box/tree", "moved")]
}

/// Operations that remove the folders `box/tree`, `box/t2` and `box/t3`.
fn tree_removals() -> [Action; 3] {
    [DeleteTree.on("box/tree"), MoveOverFolder.between("box/x.tmp", "box/t2"), CopyTree.between("box/a", "box/t3")]
}

fn without(right: Right) -> Plan {
    match right {
        Right::List => Plan::with_files("box/a box/tree/*").refuses([List.on("box/tree")]).refuses(tree_reads()),
        Right::Read => Plan::with_files("box/a box/b box/tree/*")
            .refuses([Read.on("box/a"), Copy.between("box/a", "copy"), Move.between("box/b", "b")])
            .refuses(tree_reads()),
        Right::Write => Plan::with_files("box/a box/b box/c box/d box/e box/f own own2").refuses([
            Put.on("box/new"),
            Put.on("box/b"),
            PutInParts.on("box/joined"),
            Append.on("box/c"),
            MakeFolder.on("box/folder"),
            SetTime.on("box/a"),
            SetTimeOfOpenFile.on("box/a"),
            Copy.between("own", "box/copy"),
            Move.between("own2", "box/moved"),
            MoveOverFile.between("box/d", "box/e"),
            Lock.on("box/f"),
        ]),
        Right::Delete => Plan::with_files("box/a box/b box/c box/d box/x.tmp box/empty/ box/tree/* box/t2/* box/t3/*")
            .refuses([Delete.on("box/b"), DeleteEmptyFolder.on("box/empty")])
            .refuses(tree_removals())
            .allows([Put.on("box/d"), Copy.between("box/a", "box/d"), MoveOverFile.between("box/c", "box/d")]),
        Right::Rename => Plan::with_files("box/a box/b box/c box/d box/e box/tree/*").refuses([
            Move.between("box/b", "box/renamed"),
            Move.between("box/c", "moved"),
            MoveOverFile.between("box/d", "box/e"),
            Move.between("box/tree", "box/wood"),
        ]),
    }
}

fn without_below(right: Right) -> Plan {
    let rights = all_but(right);
    let plan = Plan::with_files("box/a box/tree/inner/* box/t2/inner/* box/t3/inner/* box/x.tmp");
    let plan = match right {
        Right::List | Right::Read => plan.refuses(tree_reads()),
        Right::Write => {
            let plan = plan.rights("box/copies/inner", &rights).rights("box/moved/inner", &rights);
            return plan.refuses([CopyTree.between("box/t2", "box/copies"), Move.between("box/t3", "box/moved")]);
        }
        Right::Delete => plan.refuses(tree_removals()).rights("box/t2/inner", &rights).rights("box/t3/inner", &rights),
        Right::Rename => plan.refuses([Move.between("box/tree", "box/moved")]),
    };
    plan.rights("box/tree/inner", &rights)
}

/// The operations that need only this right. They are allowed in `box` and refused outside it.
fn only(right: Right) -> Plan {
    let actions = |folder: &str| {
        let path = |name: &str| format!("{folder}/{name}");
        match right {
            Right::List => vec![List.on(&path("tree")), Stat.on(&path("a")), Checksum.on(&path("a"))],
            Right::Read => [Read, Stat, Checksum, Headers].map(|operation| operation.on(&path("a"))).into(),
            Right::Write => vec![
                Stat.on(&path("a")),
                SetTime.on(&path("a")),
                Put.on(&path("new")),
                Put.on(&path("b")),
                PutInParts.on(&path("joined")),
                Append.on(&path("c")),
                MakeFolder.on(&path("folder")),
            ],
            Right::Delete => vec![Delete.on(&path("b")), DeleteTree.on(&path("tree"))],
            Right::Rename => vec![Move.between(&path("b"), &path("renamed"))],
        }
    };
    let plan = Plan::with_files("box/a box/b box/c box/tree/* other/a other/b other/c other/tree/*");
    let plan = plan.allows(actions("box")).refuses(actions("other"));
    // The account has no rights on the top folder, but has rights on a folder below it.
    let entering = [Enter.on(""), Enter.on("box")];
    match right {
        Right::List => plan.allows(entering),
        Right::Write => plan.allows(entering).expect(Verdict::Concealed, [Checksum.on("box/a"), Headers.on("box/a")]),
        Right::Read | Right::Delete | Right::Rename => plan,
    }
}

/// Each request is also sent for its twin path, and both must get the same response.
fn no_rights(stored: &str, requested: &str) -> Plan {
    let path = |name: &str| format!("{requested}/{name}");
    let files = ["present-a", "present-b", "present-c", "present-d", "present-tree/*", "present-folder/"];
    Plan::with_files(&files.map(|name| format!("{stored}/{name}")).join(" ")).refuses([
        Stat.on(&path("present-a")),
        Checksum.on(&path("present-a")),
        Headers.on(&path("present-a")),
        Read.on(&path("present-a")),
        Enter.on(&path("present-tree")),
        List.on(&path("present-tree")),
        ReadTree.on(&path("present-tree")),
        Copy.between(&path("present-a"), "copy"),
        SetTime.on(&path("present-a")),
        Put.on(&path("present-b")),
        PutInParts.on(&path("present-b")),
        MakeFolder.on(&path("missing-folder")),
        Delete.on(&path("present-c")),
        Move.between(&path("present-d"), "moved"),
        Lock.on(&path("present-a")),
    ])
}

fn spelled(rule: Spelling, request: Spelling) -> Plan {
    let [composed, decomposed] = ["Vertr\u{e4}ge", "Vertra\u{308}ge"];
    let plan = match request {
        Spelling::Composed => no_rights(decomposed, composed),
        Spelling::Decomposed => no_rights(composed, decomposed),
    };
    plan.rights(if rule == Spelling::Composed { composed } else { decomposed }, &[])
}

fn temporary_name(way: Way) -> Plan {
    let plan = Plan::with_files("box/a box/b box/c box/new.filepart box/a.filepart box/b.filepart")
        .allows([Move.between("box/new.filepart", "box/new"), MoveOverFile.between("box/a.filepart", "box/a")])
        .refuses([Move.between("box/c", "box/renamed")]);
    if way != Way::Sftp {
        return plan;
    }
    // WinSCP tries to delete the existing file, and then sends a plain RENAME.
    plan.refuses([Delete.on("box/b")]).allows([Move.between("box/b.filepart", "box/b")])
}

fn locked() -> Plan {
    Plan::with_files("box/a box/b box/c box/d box/e box/f box/g box/tree/a box/t2/a own own2")
        .allows([Read.on("box/a")])
        .refuses([
            SetTime.on("box/a"),
            SetTimeOfOpenFile.on("box/a"),
            Put.on("box/b"),
            PutInParts.on("box/b"),
            Append.on("box/c"),
            Delete.on("box/d"),
            Move.between("box/e", "box/renamed"),
            Copy.between("own", "box/f"),
            MoveOverFile.between("own2", "box/g"),
            DeleteTree.on("box/tree"),
            Move.between("box/t2", "box/wood"),
            Lock.on("box/a"),
        ])
}

fn over_quota(limit: Limit, source: Source) -> Plan {
    let into = |folder: &str| [Put.on(&format!("{folder}/new")), Copy.between("box/a", &format!("{folder}/copy"))];
    match source {
        // The member's own quota does not count in the owner's folder.
        Source::Member => Plan::with_files("own/a box/a").allows(into("box")).refuses(into("own")),
        Source::Account | Source::Group | Source::Share | Source::Login | Source::AboveLogin => {
            Plan::with_files("box/a box/b own")
                .refuses(into("box"))
                .refuses([PutInParts.on("box/joined")])
                .refuses((limit == Limit::QuotaBytes).then(|| Append.on("box/b")))
                .refuses((source == Source::Share).then(|| Move.between("own", "box/moved")))
        }
    }
}
