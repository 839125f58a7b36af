// Package bench implements "auroramesh bench": select workloads and print their results. The workloads are in
// app/bench.
package bench
