package etcd

import (
	"sync"

	"google.golang.org/grpc/connectivity"
)

// maxCallersPerConn stays below the 100 concurrent streams that every HTTP/2 server should allow.
const maxCallersPerConn = 64

// sharedConns lets callers multiplex their requests over common connections, as etcd's own client does. A growing pool
// uses it for its extra clients, because a gRPC handshake for each of them would overload the host.
type sharedConns struct {
	mu     sync.Mutex
	newest map[string]*conn // by address, the connection that further callers join
}

// acquire returns a connection to addr. It calls create if there is none with room for another caller.
func (s *sharedConns) acquire(addr string, create func() (*conn, error)) (*conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.newest[addr]
	if c == nil || c.callers == maxCallersPerConn || c.GetState() == connectivity.TransientFailure {
		var err error
		if c, err = create(); err != nil {
			return nil, err
		}
		if s.newest == nil {
			s.newest = map[string]*conn{}
		}
		s.newest[addr] = c
	}
	c.callers++
	return c, nil
}

// release ends a caller's use of a connection, and closes it after the last one. The connection may be broken, so no
// further caller joins it.
func (s *sharedConns) release(addr string, c *conn) error {
	s.mu.Lock()
	if s.newest[addr] == c {
		delete(s.newest, addr)
	}
	c.callers--
	isLast := c.callers == 0
	s.mu.Unlock()

	if !isLast {
		return nil
	}
	return c.Close()
}
