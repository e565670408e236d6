"""The differences that remain. Each reason is a line of docs/reference/protocol-differences.md.

Under a reason are its cases, each with Flotilla's outcome. In both, `…` is any text and `‹a¦b›` is a choice.
Every case that matches must differ from the other server, and must have that outcome.
"""

ON_DEMAND = (
    "Missing folders above a new name are created, so that partners need not create them. "
    "`Files.makeFolders=false` turns that off."
)
IN_PLACE = (
    "An upload replaces a stored file or appends to it. A gap is refused, and so is an overwrite in the middle, "
    "unless an SFTP client has read the file through the same handle."
)
NAMES = (
    "Names are UTF-8 without backslashes and control characters, and have at most 255 bytes, "
    "so that every protocol can show them."
)
COMPOSED = "New names are stored in composed Unicode (NFC), so that macOS and other systems reach the same file."
AS_TEXT = (
    "Paths are resolved as text, because there are no links: "
    "`missing/../file` and `file/` name the file, and `~` is the top folder."
)
FOLDERS_STAY = "A rename never replaces a folder, even an empty one."

FTP = {
    ON_DEMAND: {
        "‹STOR¦APPE› missing/x": "226 => +missing/ +missing/x='new\\n'",
        "MKD missing/x": "257 => +missing/ +missing/x/",
        "RNFR file | RNTO missing/x": "350 | 250 => -file +missing/ +missing/x='0123456789'",
    },
    IN_PLACE: {"REST ‹4¦11› | STOR file": "350 | 55‹0¦4›", "REST 4 | ‹STOR new¦APPE file›": "350 | 55‹0¦4›"},
    NAMES: {"… (‹backslash¦tab¦latin-1›)": "553", "MKD NAME (256 bytes)": "553"},
    COMPOSED: {"‹STOR¦MKD› … (decomposed)": "2…\u00fc.txt…"},
    AS_TEXT: {"SIZE ‹file/¦missing/../file›": "213 10", "NLST ‹file/¦missing/../file›": "226 [‹¦missing/../›file]"},
    FOLDERS_STAY: {"RNFR full | RNTO empty": "350 | 550"},
    "A listing of a missing or forbidden place gets `550`. vsftpd reports success, which hides a mistyped folder.": {
        "‹LIST¦NLST¦STAT› ‹missing¦missing/x¦file/x¦/readonly/new¦/closed¦/closed/file¦/closed/new›": "550",
        "‹LIST¦NLST› ‹missing/*¦/closed/*¦f*/a.csv¦[ef]ile›": "550",
    },
    "Listings show names that begin with a dot, so that a folder that looks empty is empty. They never show `.` and `..`.": {
        "STOR .dot | NLST": "226 | 226 [.dot, empty, file, full] => +.dot='new\\n'",
        "LIST -a": "226 [empty/, file:10, full/]",
        "NLST -a": "226 [empty, file, full]",
        "‹LIST¦NLST› -la full": "226 [a.csv:10, b.txt:10]",
        "STAT empty": "213 []",
        "STAT ‹full¦-l full›": "213 [a.csv:10, b.txt:10]",
        "STAT *": "213 [empty/, file:10, full/]",
    },
    "The option `-F` is ignored, so that each listed name can be used as it is.": {
        "LIST -F": "226 [empty/, file:10, full/]",
        "NLST -F": "226 [empty, file, full]",
    },
    "`NLST folder` returns names without their folder. `NLST folder/*` returns paths, as `mget` needs them.": {
        "MDTM 20200102030405 full/a.csv | NLST -t full": "213 | 226 [b.txt, a.csv] => …",
        "NLST full‹¦/›": "226 [a.csv, b.txt]",
    },
    "A pattern also matches the name that is spelled like it, so that `{a,b}.csv` can be listed.": {
        "STOR NAME | NLST ./NAME | LIST ./NAME (braces)": "226 | 226 [{a,b}.csv] | 226 [{a,b}.csv:4] => …",
    },
    "A download that begins beyond the end of the file gets `554`, because the client's part is from another file.": {
        "REST 11 | RETR file": "350 | 554",
    },
    "An upload to a folder, or without the right, gets `550` like other refusals. vsftpd uses `553`.": {
        "‹STOR¦APPE› ‹empty¦full¦file/x¦/readonly/…¦/closed…›": "550",
    },
    "A wrong or missing argument gets `501` or `504`, and an unknown command `502`. `CWD` alone stays in the folder.": {
        "‹SIZE¦MDTM¦RETR¦STOR¦APPE¦DELE¦MKD¦RMD¦RNFR¦REST x¦REST -1¦SITE CHMOD¦SITE CHMOD 644›": "501",
        "‹TYPE E¦TYPE X¦OPTS UTF8 OFF›": "504",
        "‹OTHER¦SITE OTHER›": "502",
        "CWD | PWD": '250 | 257 "/HERE"',
    },
    "`ALLO` gets `200` instead of `202`, because Flotilla uses the announced size.": {
        "ALLO": "200",
        "ALLO … | STOR new": "200 | 226 => +new='new\\n'",
    },
    "`PROT C` is refused: files of an encrypted session are encrypted, too.": {"PROT C": "536"},
    "Flotilla also has `MLSD`, `MLST`, `MFMT`, `CLNT`, `TYPE L 7`, and `MDTM` for folders.": {
        "MLSD": "226 [type=dir; empty, type=dir; full, type=file;size=10; file]",
        "MLST file": "250",
        "MFMT … file": "213 => +file='0123456789'@1577934245",
        "MFMT … ‹missing¦/readonly/file›": "550",
        "‹CLNT x¦TYPE L 7¦OPTS MLST type;›": "200",
        "MDTM ‹empty¦full¦/closed›": "213 now",
    },
}

SFTP = {
    ON_DEMAND: {
        "open missing/x WC‹T¦A› | …": "handle | 0 | 0 => +missing/ +missing/x='new'",
        "mkdir missing/x": "0 => +missing/ +missing/x/",
        "‹¦posix-›rename file missing/x": "0 => -file +missing/ +missing/x='0123456789'",
    },
    IN_PLACE: {
        "setstat file size=‹0¦4¦12›": "4",
        "open file W | ‹fsetstat size=12¦write 0 new¦write 4 new¦write 8 new¦write 12 new› | close": "handle | ‹0¦4› | 4",
        "open new WCT | write 3 def | close": "handle | ‹0¦4› | 4",
    },
    NAMES: {"… (‹256 bytes¦backslash¦tab¦latin-1›)": "4"},
    COMPOSED: {"open … (decomposed)": "handle | 0 | 0 | :3 | … => +\u00fc.txt='new'"},
    AS_TEXT: {
        "stat ‹file/¦missing/../file›": ":10",
        "stat =‹¦~¦~/readonly›": "/",
        "realpath ‹missing/x¦file/x¦missing/../file¦/closed/…¦=~¦=~/readonly›": "/…",
        "remove file/": "0 => -file",
    },
    FOLDERS_STAY: {"posix-rename full empty": "4"},
    "A file exists only after `CLOSE`. Until then, its session cannot rename or remove it.": {
        "open new WCT | write 0 new | ‹rename new other¦remove new› | close": "handle | 0 | 4 | 0 => +new='new'",
    },
    "There are no links, and no users or groups. Their requests get status 8, and the extensions are not offered.": {
        "‹readlink …¦symlink …¦hardlink …¦home-directory¦users-groups-by-id›": "8",
        "offers ‹hardlink¦home-directory¦users-groups-by-id›": "no",
    },
    "A change of the owner succeeds and does nothing, so that clients that preserve owners work.": {
        "‹¦l›setstat file owner=1": "0",
    },
    "`copy-data` copies only whole files into new ones, because a copy shares the stored contents.": {
        "… | copy-data ‹2 4 0¦0 0 2› | …": "handle | handle | 4 | 4 | 0",
    },
    "`statvfs` reports the quota of the folder's owner or the node's disk, also for a missing path or handle.": {
        "‹statvfs missing…¦statvfs file/x¦statvfs /readonly/new¦statvfs /closed/…¦fstatvfs›": "reply",
    },
    "`OPEN` without `WRITE` or `APPEND` never creates or empties a file.": {
        "open file ‹-¦‹¦R›‹¦C›‹¦T›‹¦X›› | write … new | close": "handle | 4 | 0",
        "open missing ‹¦R›C‹¦T›‹¦X› | …": "2",
    },
    "`APPEND` implies `WRITE`, and `EXCL` refuses an existing file even without `CREAT`.": {
        "open file ‹¦R›A‹¦C› | …": "handle | 0 | 0 => +file='0123456789new'",
        "open file ‹¦R›A‹¦C›T | …": "handle | 0 | 0 => +file='new'",
        "open missing ‹¦R›AC‹¦T›‹¦X› | …": "handle | 0 | 0 => +missing='new'",
        "open file ‹¦R›‹W¦A¦WA›‹¦T›X | …": "4",
    },
    "Misused handles and impossible renames get status 4 with a reason, where OpenSSH uses 2 or 5.": {
        "‹close¦fsync¦rename full full/below¦posix-rename full full/below¦posix-rename full file›": "4",
        "open file R | fstat | … | close | close": "handle | :10 | reply | 0 | 4 [] | 0 | 4",
        "open file W | read 0 4 | close": "handle | 4 | 0",
    },
    "A missing right is reported before the kind of an entry, so that a refusal reveals nothing.": {
        "‹remove¦rmdir› /closed": "3",
        "open /closed ‹WCT¦WCA› | write 0 new | close": "3",
    },
    "A folder is refused by `OPEN`, not by the first `READ`.": {"open ‹empty¦full› R | …": "4"},
    "`FSTAT` of a folder and a rename to the same name succeed.": {
        "opendir full | fstat": "handle | /",
        "rename file file": "0",
    },
}

KNOWN = {"ftp": FTP, "sftp": SFTP}
