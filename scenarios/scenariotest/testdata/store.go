// Package store stands for a user's store and its client library in the example of the manual.
package store

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"sync"
)

type message struct{ Op, Key, Value string }

// Serve keeps values in memory, and appends them to a log in dir.
func Serve(addr, dir string) error {
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	parent, err := os.Open(dir)
	if err != nil {
		return err
	}
	must(parent.Sync())
	s := &server{log: log, values: map[string]string{}}
	var m message
	for dec := json.NewDecoder(log); dec.Decode(&m) == nil; {
		s.values[m.Key] = m.Value
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go s.serve(c)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

type server struct {
	mu     sync.Mutex
	log    *os.File
	values map[string]string
}

func (s *server) serve(c net.Conn) {
	defer c.Close()
	var m message
	for dec := json.NewDecoder(c); dec.Decode(&m) == nil; {
		if json.NewEncoder(c).Encode(s.apply(m)) != nil {
			return
		}
	}
}

func (s *server) apply(m message) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.Op == "SET" {
		must(json.NewEncoder(s.log).Encode(m))
		if os.Getenv("FSYNC") != "never" {
			must(s.log.Sync())
		}
		s.values[m.Key] = m.Value
	}
	return s.values[m.Key]
}

// A Conn is a connection to the store.
type Conn struct {
	net.Conn
	replies *json.Decoder
}

// Dial connects to the store.
func Dial(ctx context.Context, addr string) (*Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: c, replies: json.NewDecoder(c)}, nil
}

// Call sends GET or SET, and returns the key's value.
func (c *Conn) Call(ctx context.Context, op, key, value string) (reply string, err error) {
	deadline, _ := ctx.Deadline()
	if err := c.SetDeadline(deadline); err != nil {
		return "", err
	}
	if err := json.NewEncoder(c).Encode(message{op, key, value}); err != nil {
		return "", err
	}
	err = c.replies.Decode(&reply)
	return reply, err
}
