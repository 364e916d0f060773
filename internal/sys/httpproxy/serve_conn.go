package httpproxy

import (
	"io"
	"log"
	"net"
	"net/http"
)

// ServeConn serves HTTP/1.1 or unencrypted HTTP/2 on one connection, until that connection ends.
func ServeConn(conn net.Conn, handler http.Handler) {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	l := &singleListener{conn: conn, closed: make(chan struct{})}
	server := &http.Server{
		Handler: handler, Protocols: &protocols,
		ErrorLog: log.New(io.Discard, "", 0), // a peer's protocol errors are not brownout's
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				close(l.closed)
			}
		},
	}
	_ = server.Serve(l) // always returns the listener's error
}

// A singleListener hands out one connection, and fails once that connection is closed.
type singleListener struct {
	conn     net.Conn
	accepted bool
	closed   chan struct{}
}

func (l *singleListener) Accept() (net.Conn, error) {
	if l.accepted {
		<-l.closed
		return nil, net.ErrClosed
	}
	l.accepted = true
	return l.conn, nil
}

func (l *singleListener) Close() error   { return nil }
func (l *singleListener) Addr() net.Addr { return l.conn.LocalAddr() }
