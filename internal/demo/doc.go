// Package demo groups the packages that make up data: simulated attacks, the tour, and the history for benchmarks.
package demo
