//go:build !linux || race

package client

import "net"

func newSocket(conn net.Conn) socket { return plainSocket{conn} }
