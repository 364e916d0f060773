//go:build !linux

package transport

import (
	"context"
	"net"
	"syscall"
	"time"
)

// withTCPUserTimeout returns nil, because only Linux supports TCP_USER_TIMEOUT.
func withTCPUserTimeout(time.Duration) func(context.Context, string, string, syscall.RawConn) error {
	return nil
}

// nonblockingWriter returns a function that writes nothing, so that peerClient.writeBacklog does all writes.
func nonblockingWriter(net.Conn) func([]byte) (int, error) {
	return func([]byte) (int, error) { return 0, nil }
}
