"""What clients do around an upload, over SFTP and FTPS. The first argument names the scenario."""

import ftplib
import io
import os
import ssl
import sys
import time

import paramiko

ACCOUNT, PASSWORD = os.environ["ACCOUNT"], os.environ["ANSWER"]
OLD, NEW = b"Y" * 1000, b"N" * 3000


def sftp():
    transport = paramiko.Transport(("127.0.0.1", int(os.environ["PORTS"])))
    transport.connect(username=ACCOUNT, password=PASSWORD)
    return paramiko.SFTPClient.from_transport(transport)


def ftps():
    client = ftplib.FTP_TLS(context=ssl._create_unverified_context(), timeout=60)
    client.connect("127.0.0.1", int(sys.argv[2].rsplit(":", 1)[1]))
    client.login(ACCOUNT, PASSWORD)
    client.prot_p()
    return client


def refusal(action):
    try:
        action()
    except (OSError, ftplib.Error) as error:
        return str(error)
    raise AssertionError("this must fail")


def wait_until(what, condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.05)


def send(client, command, data):
    return client.storbinary(command, io.BytesIO(data))


def contents(client, name):
    pieces = []
    client.retrbinary(f"RETR {name}", pieces.append)
    return b"".join(pieces)


def taken():
    """The account's route deletes every file. Its sender can still check and date it, and a later connection cannot."""
    shell, client = sftp(), ftps()
    shell.putfo(io.BytesIO(NEW), "a", confirm=False)
    wait_until("the route takes the file", lambda: not shell.listdir())
    shell.utime("a", (1_700_000_000, 1_700_000_000))
    assert (shell.stat("a").st_size, shell.stat("a").st_mtime) == (len(NEW), 1_700_000_000)
    send(client, "STOR b.writing", NEW)
    client.rename("b.writing", "b")
    wait_until("the route takes the renamed file", lambda: not shell.listdir())
    assert "b" in client.nlst() and client.size("b") == len(NEW)
    assert "changed" in refusal(lambda: send(client, "APPE b", b"tail"))
    assert ftps().nlst() == []


def broken():
    """A part is completed only by a client that knows its size and sends the rest."""
    client, shell = ftps(), sftp()
    send(client, "STOR d/f", OLD)
    leaving = sftp()
    file = leaving.open("d/f", "w", bufsize=0)
    file.write(NEW[:2000])
    leaving.get_channel().get_transport().close()
    wait_until("the part is kept", lambda: [row.st_size for row in shell.listdir_attr("d")] == [1999])
    assert "was interrupted" in refusal(lambda: send(client, "APPE d/f", b"line"))
    with shell.open("d/f", "a", bufsize=0) as appended:
        assert "could mix two files" in refusal(lambda: appended.write(b"line"))
    assert client.size("d/f") == 1999
    assert "whole file" in refusal(lambda: send(client, "APPE d/f", b""))
    client.rename("d", "moved")
    assert "has not finished" in refusal(lambda: send(client, "APPE moved/f", NEW[1000:]))
    client.rename("moved", "d")
    send(client, "APPE d/f", NEW[1999:])
    assert contents(client, "d/f") == NEW


def paused():
    """An upload and an append continue after the server has stored the bytes before their pause."""
    putting, appending = ftps(), ftps()
    send(appending, "STOR log", OLD)
    running = [(putting, putting.transfercmd("STOR new")), (appending, appending.transfercmd("APPE log"))]
    for _, data in running:
        data.sendall(NEW[:2000])
    sys.stdin.readline()
    assert contents(ftps(), "log") == OLD
    for client, data in running:
        data.sendall(NEW[2000:])
        data.unwrap().close()
        client.voidresp()
    assert (contents(putting, "new"), contents(putting, "log")) == (NEW, OLD + NEW)


def unshared():
    """An upload into a share is refused if the share ends meanwhile."""
    client = ftps()
    data = client.transfercmd("STOR shared/x")
    data.sendall(NEW)
    print("begun", flush=True)
    sys.stdin.readline()
    assert "share" in refusal(client.voidresp)
    data.close()
    assert client.nlst() == []


globals()[sys.argv[1]]()
