// Package proc reads process and host statistics from /proc, waits for and signals processes by pidfd, and drops
// privileges before an exec.
//
// Parsers are pure functions of a file's bytes (see proc(5)); readers only add the path. Counters are cumulative, as
// the kernel keeps them: the caller computes rates.
package proc
