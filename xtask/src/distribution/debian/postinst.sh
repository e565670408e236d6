#!/bin/sh
# Makes the user and the folder of the node, and has it start with the system.
set -e

case "$1" in
configure | abort-upgrade | abort-deconfigure | abort-remove) ;;
*) exit 0 ;;
esac

if ! getent passwd flotilla >/dev/null; then
    useradd --system --user-group --home-dir /var/lib/flotilla --no-create-home --shell /usr/sbin/nologin flotilla
fi
if [ ! -d /var/lib/flotilla ]; then
    install -d -m 700 -o flotilla -g flotilla /var/lib/flotilla
fi
# 'flotilla init' and 'flotilla join' create the root key here. The empty folder changes nothing for an existing node.
if [ ! -d /etc/flotilla/keys ]; then
    [ -d /etc/flotilla ] || install -d -m 755 /etc/flotilla
    install -d -m 700 -o flotilla -g flotilla /etc/flotilla/keys
fi

# Enabled once: an administrator who disables the unit has the last word.
if [ -x /usr/bin/deb-systemd-helper ]; then
    deb-systemd-helper unmask flotilla.service >/dev/null || true
    if deb-systemd-helper --quiet was-enabled flotilla.service; then
        deb-systemd-helper enable flotilla.service >/dev/null || true
    else
        deb-systemd-helper update-state flotilla.service >/dev/null || true
    fi
fi

# A running node is left alone. Upgraded on all hosts at the same time, restarted nodes would take the cluster's majority away.
if [ -d /run/systemd/system ]; then
    systemctl --system daemon-reload >/dev/null || true
    if systemctl --quiet is-active flotilla.service; then
        echo "flotilla: the running node keeps its version until you restart it, one node of the cluster after the other:"
        echo "    systemctl restart flotilla && flotilla status --wait 300 --config /var/lib/flotilla/flotilla.toml"
    fi
fi
