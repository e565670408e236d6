"""Imports drawn hosts, and fails if Flotilla allows a login or a request that sshd refuses.

Arguments: the program, a node's configuration file, its SFTP port, a free port for sshd, and the seeds.
"""

import contextlib
import logging
import os
import socket
import subprocess
import sys
import threading
import tomllib
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import paramiko
from host import FOLDERS, PASSWORD, Host

PROGRAM, CONFIG, NEW_PORT, OLD_PORT, *SEEDS = sys.argv[1:]
KEY = Path("key").absolute()


class EarlyEventHandler(paramiko.auth_handler.AuthOnlyHandler):
    """paramiko creates its event after sending the request, so it would miss a fast answer."""

    answered = None
    auth_event = property(lambda self: self.answered, lambda _self, _event: None)

    def send_auth_request(self, *arguments):
        self.answered = threading.Event()
        return super().send_auth_request(*arguments)


class SingleRequestTransport(paramiko.ServiceRequestingTransport):
    def get_auth_handler(self):
        return EarlyEventHandler(self)


def flotilla(*words, codes=(0,)):
    done = subprocess.run([PROGRAM, *words], capture_output=True, text=True, check=False)
    assert done.returncode in codes, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def move(host):
    name = host.root.name
    values = ["--values", f"{name}-values.toml"]
    report = flotilla("import", "openssh", "--root", name, "--group", name, "--out", f"{name}.toml", *values, codes=(0, 5))
    flotilla("apply", f"{name}.toml", *values, "--config", CONFIG)
    accounts = tomllib.loads(Path(f"{name}.toml").read_text())["accounts"]
    for account, row in accounts.items():
        home = host.at(row.get("variables", ["/none"])[0].removeprefix("old_home="))
        if row.get("is_enabled", True) and home.is_dir():
            flotilla("file", "import", home, "--account", account, "--config", CONFIG, codes=(0, 5))
    return report


def log_in(stack, port, user, address, proofs):
    """Returns None if the server refuses the connection, the login or the session."""
    line = socket.create_connection(("127.0.0.1", int(port)), 30, (address, 0))
    line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    # The default transport cannot present a second credential to Flotilla: see docs/design/partner-protocols.md.
    kind = SingleRequestTransport if port == NEW_PORT and len(proofs) > 1 else paramiko.Transport
    transport = stack.enter_context(kind(line))
    with contextlib.suppress(paramiko.SSHException, paramiko.SFTPError, EOFError, OSError):
        transport.start_client()
        if "key" in proofs:
            transport.auth_publickey(user.name, paramiko.Ed25519Key(filename=str(KEY)))
        if "password" in proofs and not transport.is_authenticated():
            transport.auth_password(user.name, PASSWORD, fallback=False)
        if transport.is_authenticated():
            return transport.open_sftp_client()
    # An address may have only so many connections without a login.
    transport.close()
    return None


def requests(user):
    yield "read", f"{user.neighbour}/a.txt"
    yield "listdir", user.neighbour
    for folder in (user.home + folder for folder in reversed(FOLDERS)):
        yield "listdir", folder or "/"
        for action, name in [("read", "a.txt"), ("write", "a.txt"), ("write", "b.txt"), ("read", "b.txt")]:
            yield action, f"{folder}/{name}"
        yield "mkdir", f"{folder}/new"
        yield "rmdir", f"{folder}/new"
        yield "rename", f"{folder}/a.txt", f"{folder}/c.txt"
        for name in ["a.txt", "b.txt", "c.txt"]:
            yield "remove", f"{folder}/{name}"
        if folder != user.home:
            yield "rmdir", folder


def allows(client, action, *paths):
    try:
        if action == "read":
            with client.open(paths[0]) as file:
                file.read()
        elif action == "write":
            with client.open(paths[0], "w") as file:
                file.write("new")
        else:
            getattr(client, action)(*paths)
    except OSError:
        return False
    return True


def compare(host, user):
    """Returns the differences. sshd is not asked what Flotilla may refuse, so both keep the same files."""
    must_equal = user.is_plain and not host.access_files
    faults = []
    clients = None
    with contextlib.ExitStack() as stack:
        for address in ["127.0.0.1", "127.0.0.2"]:
            for proofs in [["key"], ["password"], ["key", "password"]]:
                new = log_in(stack, NEW_PORT, user, address, proofs)
                old = (new or must_equal) and log_in(stack, OLD_PORT, user, address, proofs)
                if bool(new) != bool(old):
                    faults.append(f"only {'Flotilla' if new else 'sshd'} accepts {proofs} from {address}")
                elif new:
                    clients = (new, old)
        if must_equal and not clients:
            faults.append("no login works at both servers")
        for request in requests(user) if clients else []:
            is_allowed = allows(clients[0], *request)
            if (is_allowed or must_equal) and is_allowed != allows(clients[1], *request):
                faults.append(f"only {'Flotilla' if is_allowed else 'sshd'} allows {request}")
                break
    return [f"{user.name}: {fault}" for fault in faults]


def main():
    logging.getLogger("paramiko").setLevel(logging.CRITICAL)
    os.umask(0o022)
    for seed in map(int, SEEDS):
        host = Host(Path(f"host-{seed}").absolute(), seed, OLD_PORT, KEY)
        report = move(host)
        with host.running(), ThreadPoolExecutor(len(host.users)) as pool:
            faults = [fault for found in pool.map(partial(compare, host), host.users) for fault in found]
        if faults:
            sys.exit("\n".join([report, f"seed {seed}:", *faults]))


if __name__ == "__main__":
    main()
