#!/bin/sh
# The data of the node stay, also when the package is purged: they may be the only copy of a partner's file.
set -e

if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
    systemctl --system daemon-reload >/dev/null || true
fi
if [ "$1" = purge ]; then
    if [ -x /usr/bin/deb-systemd-helper ]; then
        deb-systemd-helper purge flotilla.service >/dev/null || true
    fi
    if [ -e /var/lib/flotilla ]; then
        echo "flotilla: the node's data are still in /var/lib/flotilla, and belong to the user flotilla."
    fi
    # The data are unreadable without their root key, so only an empty folder goes.
    rmdir /etc/flotilla/keys /etc/flotilla 2>/dev/null || true
    if [ -e /etc/flotilla/keys ]; then
        echo "flotilla: the node's root key is still in /etc/flotilla/keys."
    fi
fi
