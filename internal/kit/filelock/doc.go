// Package filelock lets processes on one machine take turns at changing files.
package filelock
