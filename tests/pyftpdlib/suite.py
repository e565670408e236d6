"""Points pyftpdlib's tests of the protocol at Flotilla. Its other classes configure or inspect its own server. See run.sh."""

import ftplib
import os
import re

import pytest
from tests import test_functional as theirs

CLASSES = "Authentication DummyCmds CmdsSemantic FsOperations StoreData RetrieveData ListingCmds Abort"

# Tests that have to fail, by reason.
DIFFERENCES = {
    "no anonymous login": "anon_auth stou_orphaned_file",
    "one login for each connection": "rein rein_during_transfer user user_during_transfer auth_cmds no_auth_cmds",
    "wrong passwords are limited by account and address, not by connection": "max_auth",
    "no active mode": "stor_active abor_port stou",
    "SITE CHMOD changes nothing, and single commands have no help": "site_help site_chmod help",
    "TYPE A changes no bytes, so REST and SIZE work with it": "stor_ascii retr_ascii rest size",
    "the facts of MLST cannot be chosen, and folders have no size": "opts_feat mlst mlsd_all_facts",
    "the test compares the wording of a reply": "stat abor_no_data",
    "arguments that are not needed are not checked": "arg_cmds no_arg_cmds",
    "an upload has to end TLS": "stor_ascii_2",
    "MDTM works for folders": "mdtm",
    "CWD without a path stays in the folder": "cwd",
    "an upload without PASV is refused before its offset is checked": "rest_on_stor stou_rest",
    "QUIT is answered after the transfer, as RFC 959 describes": "quit_during_transfer",
    "Python cannot send urgent data over TLS": "oob_abor",
}

theirs.PASSWD = os.environ["PASSWORD"]
theirs.GLOBAL_TIMEOUT = 10


class Server:
    host, port = "127.0.0.1", int(os.environ["FTPS_PORT"])

    def start(self):
        pass

    stop = start


class Client(ftplib.FTP_TLS):
    def login(self, *arguments, **named):
        super().login(*arguments, **named)
        self.prot_p()

    def putcmd(self, line):
        # close() returns before sshfs has closed the file on the server. A listing waits for that.
        os.listdir()
        super().putcmd(line)


@pytest.fixture(autouse=True)
def adapt(request, monkeypatch):
    raises = pytest.raises
    # Of an expected error, the class and the code count, but not the wording.
    monkeypatch.setattr(pytest, "raises", lambda kind, match="": raises(kind, match="^" + re.match(r"\d*", match)[0]))
    for reason, names in DIFFERENCES.items():
        if request.node.name.removeprefix("test_") in names.split():
            request.applymarker(pytest.mark.xfail(reason=reason, strict=True))


for name in ("TestFtp" + name for name in CLASSES.split()):
    globals()[name] = type(name, (getattr(theirs, name),), {"server_class": Server, "client_class": Client})
