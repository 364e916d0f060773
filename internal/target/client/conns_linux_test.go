package client

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// A timeout keeps the connection open, unless part of a reply has arrived or the server has closed the connection.
func TestConnectionStaysOpenAfterTimeoutUnlessAReplyWasPartlyRead(t *testing.T) {
	for _, tt := range []struct {
		name, before string // before is the data that the server sends before the timeout
		after        func(net.Conn)
		open         bool
	}{
		{"server never replies", "", func(net.Conn) {}, true},
		{"server replies after the timeout", "", func(c net.Conn) { _, _ = io.WriteString(c, "late\n") }, true},
		{"timeout in the middle of a reply", "la", func(net.Conn) {}, false},
		{"server closes the connection", "", func(c net.Conn) { _ = c.(*net.TCPConn).CloseWrite() }, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer ln.Close()
			var cs Conns
			defer cs.Close()
			addr := ln.Addr().String()
			if err := cs.Open(t.Context(), addr, time.Now().Add(time.Minute)); err != nil {
				t.Fatal(err)
			}
			server, err := ln.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer server.Close()
			raw := cs.byAddr[addr].Conn
			deadline := time.Now().Add(time.Minute)
			sent, err := cs.RoundTrip(t.Context(), addr, deadline, []byte("q\n"), func(in *bufio.Reader) error {
				if _, _ = io.WriteString(server, tt.before); tt.before != "" {
					_, _ = in.Peek(1)
				}
				_ = raw.SetDeadline(time.Now())
				if err := AwaitMessage(in); err != nil {
					return err
				}
				_, err := in.ReadString('\n')
				return err
			})
			if !sent || err == nil {
				t.Fatalf("sent %v, %v; want a timeout", sent, err)
			}
			tt.after(server)
			for end := time.Now().Add(10 * time.Second); cs.IsOpen(addr) != tt.open; time.Sleep(time.Millisecond) {
				if time.Now().After(end) {
					t.Fatalf("the connection is open: %v", !tt.open)
				}
			}
		})
	}
}

func TestFastConnTransfersDataLargerThanSocketBuffers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	sent := bytes.Repeat([]byte("1234567"), 2<<20)
	go func() {
		if echo, err := l.Accept(); err == nil {
			_, _ = io.CopyN(echo, echo, int64(len(sent)))
			echo.Close()
		}
	}()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn = NewFastConn(conn)
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	written := make(chan error)
	go func() {
		_, err := conn.Write(sent)
		written <- err
	}()
	got, err := io.ReadAll(conn)
	if err := errors.Join(err, <-written); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("echo of %d bytes differs: %d bytes, %v", len(sent), len(got), err)
	}
	conn.Close()
	if _, err := conn.Write(sent); !errors.Is(err, net.ErrClosed) {
		t.Errorf("write after close: %v", err)
	}
}
