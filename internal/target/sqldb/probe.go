package sqldb

import (
	"cmp"
	"context"
	"sync"
	"time"

	"brownout/internal/sys/access"
	"brownout/internal/target/client"
)

const (
	probeTimeout = 3 * time.Second // probeTimeout limits a query if the caller's context has no deadline.
	// probeIdleTimeout is how long an idle connection stays open, so that no connection outlives its cluster.
	probeIdleTimeout = 2 * time.Second
)

// A Probe queries nodes for their roles and positions. It reuses its connections, because PostgreSQL starts a process
// for each connection. It is safe for concurrent use.
type Probe struct {
	Config

	mu   sync.Mutex
	idle map[string]idleSession // keyed by address
}

// An idleSession is a session with a timer that closes it. A caller may use the session only if it stops the timer
// before it fires.
type idleSession struct {
	*session
	closeTimer *time.Timer
}

// Role returns the replication role of the node at addr.
func (p *Probe) Role(ctx context.Context, dial access.DialFunc, a *access.Access, addr string) (role Role, err error) {
	err = p.withSession(ctx, dial, a, addr, func(s *session) error {
		role, err = s.queryRole()
		return err
	})
	return role, err
}

// LogState returns the state of the replication log of the node at addr.
func (p *Probe) LogState(
	ctx context.Context, dial access.DialFunc, a *access.Access, addr string,
) (state LogState, err error) {
	sessionErr := p.withSession(ctx, dial, a, addr, func(s *session) error {
		state, err = s.queryLog()
		if s.classify(err) != classNoResponse { // The server refused the query, so the session is still usable.
			return nil
		}
		return err
	})
	return state, cmp.Or(sessionErr, err)
}

// withSession calls query with an idle or a new session, and keeps the session if the query succeeds.
func (p *Probe) withSession(
	ctx context.Context, dial access.DialFunc, a *access.Access, addr string, query func(*session) error,
) (err error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(probeTimeout)
	}
	s := p.takeIdle(addr)
	if s == nil {
		if s, err = p.connect(ctx, dial, a, addr, deadline); err != nil {
			return err
		}
	}

	stop := s.applyDeadline(ctx, deadline)
	err = query(s)
	if !stop() || err != nil {
		s.close()
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil {
		p.idle = map[string]idleSession{}
	}
	if old, ok := p.idle[addr]; ok && old.closeTimer.Stop() {
		old.quit()
	}
	p.idle[addr] = idleSession{s, time.AfterFunc(probeIdleTimeout, s.quit)}
	return nil
}

// Disconnect closes the idle session for addr, if there is one.
func (p *Probe) Disconnect(addr string) {
	s := p.takeIdle(addr)
	if s != nil {
		s.quit()
	}
}

// takeIdle removes and returns the idle session for addr, or nil if there is no usable one.
func (p *Probe) takeIdle(addr string) *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, ok := p.idle[addr]
	delete(p.idle, addr)
	if !ok || !s.closeTimer.Stop() {
		return nil
	}
	if client.IsStale(s.socket) {
		s.close()
		return nil
	}
	return s.session
}
