"""Uploads that break off at awkward moments, and clients that resume them with SIZE and APPE."""

import ftplib
import io
import os
import random
import ssl
import time

CONTENT = random.Random(1).randbytes(3_000_000)


def connect():
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    ftp = ftplib.FTP_TLS(context=context)
    ftp.connect("127.0.0.1", int(os.environ["PORTS"].split()[0]), timeout=60)
    ftp.login(os.environ["ACCOUNT"], os.environ["PASSWORD"])
    ftp.prot_p()
    ftp.voidcmd("TYPE I")
    return ftp


def wait_for_size(ftp, name, size):
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        try:
            if ftp.size(name) == size:
                return
        except ftplib.error_perm:
            pass
        time.sleep(0.02)
    raise AssertionError(f"{name} does not reach {size} bytes")


def resume(ftp, name, offset):
    ftp.storbinary(f"APPE {name}", io.BytesIO(CONTENT[offset:]))
    back = bytearray()
    ftp.retrbinary(f"RETR {name}", back.extend)
    assert back == CONTENT, f"{name} has {len(back)} bytes instead of {len(CONTENT)}"


watcher = connect()

# The old connection delivers more bytes after the new one has asked for the size.
old, new = connect(), connect()
data = old.transfercmd("STOR late")
data.sendall(CONTENT[:1_000_001])
wait_for_size(new, "late", 1_000_000)
data.sendall(CONTENT[1_000_001:2_000_001])
wait_for_size(watcher, "late", 2_000_000)
resume(new, "late", 1_000_000)

# A client gives up after seconds. It ends TLS in order, and closes the control connection a moment later. The pauses are its behaviour.
old = connect()
data = old.transfercmd("STOR given-up")
data.sendall(CONTENT[:1_000_001])
wait_for_size(watcher, "given-up", 1_000_000)
time.sleep(2)
data.setblocking(False)
try:
    data.unwrap()
except ssl.SSLWantReadError:
    pass
time.sleep(0.03)
old.close()
wait_for_size(watcher, "given-up", 1_000_000)
resume(watcher, "given-up", 1_000_000)
