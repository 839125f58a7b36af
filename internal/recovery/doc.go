// Package recovery handles a database that went back, by a restore, a failover or a snapshot. Package restriction
// repairs what limits the sharing. This package keeps notifications and calls from being repeated or missed, lets
// sources read again, and reports the result. docs/adr/0030-one-path-for-a-database-that-went-back.md has the reasons.
package recovery
