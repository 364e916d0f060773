package zookeeper

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"brownout/internal/target/client"
	"brownout/internal/workload"
)

// sharedSessions holds one session with each node, which all extra clients of a load use at once, as the threads of an
// application do. Creating a session is a replicated write, so one for each request in flight would prolong a stall.
type sharedSessions struct {
	to      workload.Cluster
	opening singleflight.Group // by address
	lastXID atomic.Uint32

	mu        sync.Mutex
	users     int
	sessions  map[string]session // by address; a session outlives its connection
	pipelines map[string]*pipeline
}

// joinSharedSessions returns the sessions of a client's load. The client must call leave.
func joinSharedSessions(to workload.Cluster) *sharedSessions {
	fresh := &sharedSessions{to: to, sessions: map[string]session{}, pipelines: map[string]*pipeline{}}
	stored, _ := to.Shared.ByProtocol.LoadOrStore("zookeeper", fresh)

	s := stored.(*sharedSessions)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users++
	return s
}

// leave closes the connections once no client uses them.
func (s *sharedSessions) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users--
	s.closeIfUnused()
}

func (s *sharedSessions) closeIfUnused() {
	if s.users > 0 {
		return
	}
	for _, p := range s.pipelines {
		p.close(net.ErrClosed)
	}
}

// pipelineTo returns the open connection to a node, or nil.
func (s *sharedSessions) pipelineTo(addr string) *pipeline {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.pipelines[addr]; p != nil && p.isOpen() {
		return p
	}
	return nil
}

// open returns the connection to a node. Clients that need it at the same time share one attempt to connect.
func (s *sharedSessions) open(ctx context.Context, addr string, deadline time.Time) (*pipeline, error) {
	if p := s.pipelineTo(addr); p != nil {
		return p, nil
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	select {
	case opened := <-s.opening.DoChan(addr, func() (any, error) { return s.connect(addr, deadline) }):
		return opened.Val.(*pipeline), opened.Err
	case <-ctx.Done():
		return nil, fmt.Errorf("attach the session: %w", ctx.Err())
	}
}

func (s *sharedSessions) connect(addr string, deadline time.Time) (*pipeline, error) {
	if p := s.pipelineTo(addr); p != nil {
		return p, nil
	}
	owner := newSessionCaller(s.to, sessionTimeout)
	s.mu.Lock()
	owner.session = s.sessions[addr]
	s.mu.Unlock()

	if err := owner.Open(context.Background(), addr, deadline); err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions[addr] = owner.session
	s.pipelines[addr] = startPipeline(owner.conns.To(addr), &s.lastXID)
	s.closeIfUnused()
	return s.pipelines[addr], nil
}

// errNodeBehind is the error for a read from a node that lacks a transaction that the client has seen. The node would
// have refused a session of the client's own.
var errNodeBehind = errors.New("the node is behind the client")

// sharedRoundTrip is like [client.Conns.RoundTrip] for the caller's buffered requests, but uses the shared session.
func (o *operation) sharedRoundTrip(isRead bool, read func(in *bufio.Reader) error) (sent bool, err error) {
	p, err := o.caller.shared.open(o.ctx, o.addr, o.deadline)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithDeadline(o.ctx, o.deadline)
	defer cancel()

	pending, err := p.send(ctx, o.caller.sendBuf)
	if err != nil {
		return pending != nil, err
	}
	if err := p.await(ctx, pending); err != nil {
		return true, &client.NoAnswerError{Err: err}
	}

	if isRead && pending.lastZxid < o.caller.session.lastZxid {
		return true, errNodeBehind
	}
	return true, read(bufio.NewReader(bytes.NewReader(pending.replies)))
}
