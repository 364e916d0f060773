//go:build !linux

package transport

import (
	"net"
	"syscall"
	"time"
)

// withTCPUserTimeout returns nil, because only Linux supports TCP_USER_TIMEOUT.
func withTCPUserTimeout(time.Duration) func(string, string, syscall.RawConn) error {
	return nil
}

// nonblockingWriter returns a function that writes nothing, so that peerClient.writeBacklog does all writes.
func nonblockingWriter(net.Conn) func([]byte) (int, error) {
	return func([]byte) (int, error) { return 0, nil }
}

// acknowledgedBytes returns 0, because only Linux reports them. Only a reply then counts as a request's progress.
func acknowledgedBytes(net.Conn) uint64 { return 0 }
