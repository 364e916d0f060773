// Package server implements the faults that the system under test injects into itself on request: in its locks, codec,
// garbage collector and wall clock.
package server
