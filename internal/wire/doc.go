// Package wire is a userspace link emulator: it delays, drops, duplicates, reorders, corrupts and rate-limits frames.
//
// [Engine] is pure: it has no clock, goroutine or socket. The caller supplies the time, so its statistics are tested in
// virtual time, without root. [Main] is the process around it: one real-time thread that moves frames through a TAP
// device. [Client] controls that process.
//
// The switch in package cluster decides which frames go through the wire, and drops them if the wire has exited.
package wire
