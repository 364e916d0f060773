//go:build !linux || race

package client

import "net"

func newSocket(conn net.Conn) socket { return plainSocket{conn} }

// NewFastConn returns conn unchanged. The faster path needs Linux and a build without the race detector.
func NewFastConn(conn net.Conn) net.Conn { return conn }
