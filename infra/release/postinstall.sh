#!/bin/sh
# Creates the service user and its directories, and loads the units. It enables, starts and restarts nothing, so an
# upgraded site keeps its form: one process, or one process per function.
set -e
systemd-sysusers auroramesh.conf
for dir in /etc/auroramesh /var/lib/auroramesh; do
	[ -e "$dir" ] || install -d -m 700 -o auroramesh -g auroramesh "$dir"
done
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
