// Package diskspace reads how much room a file system has.
package diskspace
