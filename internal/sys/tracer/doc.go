// Package tracer changes what a tree of running x86-64 processes experiences, without changing their programs: it skews
// their time of day, and delays their calls of a function. One process does both with ptrace, because a thread can have
// only one tracer. The kernel kills the traced processes if that process exits.
//
// # Clock skew
//
// Linux has no namespace for CLOCK_REALTIME, so the tracer does three things:
//
//   - It redirects the clock functions in each process's private copy of the vDSO, where C, Go and Java read the time.
//   - It follows forks and execs, so a new program has the skew from its first instruction.
//   - It installs a seccomp filter that stops only the system calls that return a time of day or take one as a
//     deadline, and converts that time. Otherwise a wait until "now + 1s" would be wrong by the whole skew.
//
// A seccomp filter cannot be removed, and needs its tracer. So the processes stay traced after a skew.
//
// # Delays
//
// The tracer sets a hardware breakpoint in every thread, and keeps a thread that reaches it stopped. A goroutine first
// gives up its place in the Go scheduler; see goroutine_linux.go. The tracer detaches after the last delay.
package tracer
