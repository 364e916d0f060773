// Package wire is a userspace link emulator: it delays, drops, duplicates, reorders, corrupts and rate-limits frames.
//
// [Engine] is pure: it has no clock, goroutine or socket. The caller supplies the time, so the engine's statistics are
// tested in virtual time, without root. [Main] runs an engine in a process of its own, in which one real-time thread
// moves frames through a TAP device. [Client] controls that process.
//
// The virtual switch in package cluster decides which frames go through the link emulator, and drops those frames if
// the emulator has exited.
package wire
