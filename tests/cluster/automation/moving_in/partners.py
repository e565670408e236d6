"""One visit of each partner that uses paramiko. Each line of the input has a name, a password and a folder, separated by tabs."""

import sys
from pathlib import Path

import paramiko


def visit(port, round_name, name, password, folder):
    local = Path(folder)
    home = (local / "home").read_text()
    with paramiko.SSHClient() as client:
        client.load_system_host_keys(str(local / "known_hosts"))
        key = None if password else str(local / "key")
        client.connect("127.0.0.1", port, name, password or None, key_filename=key, allow_agent=False, look_for_keys=False)
        sftp = client.open_sftp()
        for payment in (local / "send").iterdir():
            sftp.put(str(payment), f"{home}/in/{payment.name}.part")
            sftp.rename(f"{home}/in/{payment.name}.part", f"{home}/in/{payment.name}")
        for statement in sftp.listdir("out"):
            sftp.get(f"out/{statement}", str(local / round_name / statement))
            sftp.remove(f"out/{statement}")


for line in sys.stdin:
    fields = line.rstrip("\n").split("\t")
    try:
        visit(int(sys.argv[1]), sys.argv[2], *fields)
    except (paramiko.SSHException, OSError) as error:
        print(f"{fields[0]}\t{error!r}")
