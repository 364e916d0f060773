package workload

import (
	"context"
	"errors"
	"sync"
	"time"
)

// leaderQueryTimeout limits how long the supervisor waits for a node to report the leader.
const leaderQueryTimeout = 3 * time.Second

// A leaderReply is the supervisor's reply to the load generator's query for the leader.
type leaderReply struct {
	Leader string `json:"leader,omitempty"`
	Error  string `json:"error,omitempty"`
	// NoResponse is set if the error matches [ErrNoResponse].
	NoResponse bool `json:"no_response,omitempty"`
}

// SetLeaderLookup makes the supervisor query nodes for the leader on behalf of the clients; see [Cluster.LeaderOf]. It
// must be called before the clients are created. If leaderOf is nil, the clients find the leader themselves.
func (g *Generator) SetLeaderLookup(leaderOf LeaderOf) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaderOf = leaderOf
}

// OnTakeover sets the function that is told of each [Takeover]. It must not block.
func (g *Generator) OnTakeover(record func(leader, successor string)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.onTakeover = record
}

// SetNodes sends the current nodes and their roles to the load generator, whose clients get them from [Cluster.Nodes].
func (g *Generator) SetNodes(nodes []Node) {
	_, _, _ = g.send(controlCall{Verb: "nodes", Nodes: nodes}) // an error means that the generator has already exited
}

// answerLeaderQuery asks a node for the leader and sends the result to the load generator.
func (g *Generator) answerLeaderQuery(leaderOf LeaderOf, node string, queryID int64) {
	ctx, cancel := context.WithTimeout(context.Background(), leaderQueryTimeout)
	defer cancel()
	var a leaderReply
	var err error
	if a.Leader, err = leaderOf(ctx, node); err != nil {
		a.Error = err.Error()
		a.NoResponse = errors.Is(err, ErrNoResponse)
	}
	// An error means that the generator has already exited.
	_, _, _ = g.send(controlCall{Verb: "role", QueryID: queryID, Role: &a})
}

// leaderQueries holds the load generator's queries for the leader that the supervisor has not answered yet.
type leaderQueries struct {
	mu      sync.Mutex
	lastID  int64
	pending map[int64]chan leaderReply
}

// leaderOf implements [LeaderOf] in the load generator's process.
func (s *service) leaderOf(ctx context.Context, node string) (string, error) {
	q := &s.leaderQueries
	reply := make(chan leaderReply, 1)
	q.mu.Lock()
	if q.pending == nil {
		q.pending = map[int64]chan leaderReply{}
	}
	q.lastID++
	id := q.lastID
	q.pending[id] = reply
	q.mu.Unlock()
	s.send(controlReply{LeaderQueryNode: node, QueryID: id})
	select {
	case a := <-reply:
		if a.NoResponse {
			return "", MarkError(errors.New(a.Error), ErrNoResponse)
		}
		if a.Error != "" {
			return "", errors.New(a.Error)
		}
		return a.Leader, nil
	case <-ctx.Done():
		q.resolve(id, leaderReply{})
		return "", context.Cause(ctx)
	}
}

// resolve delivers the reply to a pending query and removes the query.
func (q *leaderQueries) resolve(id int64, a leaderReply) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if reply := q.pending[id]; reply != nil {
		reply <- a
		delete(q.pending, id)
	}
}
