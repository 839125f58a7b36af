// Package systemd reports to the service manager when a process is ready, and keeps the HTTP socket of a unit open
// while the unit restarts. Without systemd, and on other systems than Linux, it has no effect.
package systemd
