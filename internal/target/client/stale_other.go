//go:build !linux

package client

import "net"

// stale cannot be told here; the next operation finds out.
func stale(net.Conn) bool { return false }

// Retransmitting cannot be determined on this system, and assumes the worst.
func Retransmitting(net.Conn) bool { return true }
