// Package server implements the faults that the system under test injects into itself on request: in its locks, codec,
// garbage collector and wall clock.
//
// A GC pause goes from gc_linux.go to gcpause_linux.go of kvserver. Any other program is frozen (gc_emulation_linux.go
// of package process), or has its own collections lengthened (gc_linux.go of package code).
package server
