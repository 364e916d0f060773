//go:build !linux

package client

import "net"

// isStale always returns false, because this system cannot check a connection. The next operation detects a closed one.
func isStale(net.Conn) bool { return false }

// IsRetransmitting always returns true, which is the safe assumption on a system that cannot query the TCP state.
func IsRetransmitting(net.Conn) bool { return true }
