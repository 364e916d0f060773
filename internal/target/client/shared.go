package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"brownout/internal/workload"
)

// redialInterval is how often the clients, taken together, try to connect to a node that is down. Attempts may overlap,
// so a recovered node is noticed within this time even if earlier attempts hang.
const redialInterval = 20 * time.Millisecond

// A sharedState holds the state common to all clients of one cluster.
type sharedState struct {
	refCount     int              // number of open clients; guarded by the Dialer's mutex
	discovery    *leaderDiscovery // nil if there is one node, or no way to ask for the leader
	nearestOnce  sync.Once
	nearestIndex int // index of the nearest endpoint, measured once

	mu                 sync.Mutex
	downNodes          map[string]outage          // nodes that are unreachable, by address
	connectedAt        map[string]time.Time       // time of the latest successful connection, by address
	idleLeaderQueriers map[string][]LeaderQuerier // idle callers for leader queries, by address
	// knownLeader is the leader's address according to redirects and acknowledged writes. It is "" before the first
	// redirect.
	knownLeader string
}

// An outage records that the latest attempt to connect to a node failed.
type outage struct {
	err        error
	lastDialAt time.Time
}

func (s *sharedState) close() {
	if s.discovery != nil {
		s.discovery.close()
	}
	for _, idle := range s.idleLeaderQueriers {
		for _, a := range idle {
			_ = a.Close() // The error does not matter, because a [LeaderQuerier] sends no writes.
		}
	}
}

// open connects a client to a node. While the node is down, most calls do not dial, and immediately return the error
// that marked the node as down.
func (s *sharedState) open(ctx context.Context, c Opener, addr string, deadline time.Time) error {
	s.mu.Lock()
	if o, down := s.downNodes[addr]; down {
		if time.Since(o.lastDialAt) < redialInterval {
			s.mu.Unlock()
			return o.err
		}
		s.downNodes[addr] = outage{o.err, time.Now()}
	}
	s.mu.Unlock()
	began := time.Now()
	err := c.Open(ctx, addr, deadline)
	if errors.Is(err, workload.ErrConnectionLimit) {
		return err // the node is up, and may have room for the next client
	}
	if err != nil && workload.Cancellable(ctx) && errors.Is(ctx.Err(), context.Canceled) {
		return err // the client gave up, which says nothing about the node
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.downNodes, addr)
		s.connectedAt[addr] = time.Now()
	} else if _, down := s.downNodes[addr]; !down && s.connectedAt[addr].Before(began) {
		s.downNodes[addr] = outage{err, time.Now()}
	}
	return err
}

func (s *sharedState) isDown(addr string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, down := s.downNodes[addr]
	return down
}

// newPooledLeaderQuery returns a function that queries nodes for the leader through dedicated callers. The callers are
// pooled, so that their connections are reused.
func (s *sharedState) newPooledLeaderQuery(newAsker func() (LeaderQuerier, error)) leaderQueryFunc {
	return func(ctx context.Context, node workload.Endpoint) (leaders []string, err error) {
		var a LeaderQuerier
		s.mu.Lock()
		if idle := s.idleLeaderQueriers[node.Addr]; len(idle) > 0 {
			a = idle[len(idle)-1]
			s.idleLeaderQueriers[node.Addr] = idle[:len(idle)-1]
		}
		s.mu.Unlock()
		if a == nil {
			if a, err = newAsker(); err != nil {
				return nil, err
			}
		}
		deadline, _ := ctx.Deadline()
		leaders, err = a.Leaders(ctx, node.Addr, deadline)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.idleLeaderQueriers[node.Addr] = append(s.idleLeaderQueriers[node.Addr], a)
		return leaders, err
	}
}

// newSupervisorLeaderQuery returns a function that queries nodes for the leader through [workload.Cluster.LeaderOf].
func newSupervisorLeaderQuery(to workload.Cluster) leaderQueryFunc {
	return func(ctx context.Context, node workload.Endpoint) ([]string, error) {
		name, err := to.LeaderOf(ctx, node.Node)
		for _, e := range to.Endpoints {
			if err == nil && e.Node == name {
				return []string{e.Addr}, nil
			}
		}
		return nil, err
	}
}

// recordLeader records that the node at addr is the leader. redirect is true if a redirect named the node, and false if
// the node acknowledged a write. Acknowledged writes are ignored until the store has sent its first redirect.
func (s *sharedState) recordLeader(addr string, redirect bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if redirect || s.knownLeader != "" {
		s.knownLeader = addr
	}
}

func (s *sharedState) lastLeader() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.knownLeader
}
