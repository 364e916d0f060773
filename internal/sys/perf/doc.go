// Package perf records thread stacks with perf_event_open(2): periodically for running threads, and when a thread
// leaves a CPU. The threads need no instrumentation.
package perf
