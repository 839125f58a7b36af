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
	# A NATS server that 0.2.0 or older has started lacks the directory that prevents the start of auroramesh.service.
	# systemd deletes the directory when the server stops.
	if systemctl is-active --quiet auroramesh-nats; then
		mkdir -p /run/auroramesh-per-function-nats
	fi
fi
