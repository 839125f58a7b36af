#!/bin/sh
# Stops the site when the package is removed, but not during an upgrade. dpkg passes "remove", and rpm passes 0.
set -e
case $1 in
remove | 0) ;;
*) exit 0 ;;
esac
if [ -d /run/systemd/system ]; then
	systemctl stop 'auroramesh-release@*.service'
	# The NATS server stops last, because the functions need it to finish their work.
	systemctl stop auroramesh.service auroramesh.target 'auroramesh@*.service' auroramesh-replica auroramesh-migrate
	systemctl stop auroramesh-nats
fi
systemctl disable --quiet auroramesh.service auroramesh.target auroramesh@.service auroramesh-replica auroramesh-nats \
	auroramesh-release@.service
