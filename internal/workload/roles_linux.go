package workload

import (
	"context"
	"errors"
	"sync"
	"time"
)

// leaderQueryTimeout limits how long the supervisor waits for a node to report the leader.
const roleWithin = 3 * time.Second

// A leaderReply is the supervisor's reply to the load generator's query for the leader.
type roleAnswer struct {
	Leader string `json:"leader,omitempty"`
	Error  string `json:"error,omitempty"`
}

// AnswerRoles makes the supervisor query nodes for the leader on behalf of the clients; see [Cluster.LeaderOf]. It must
// be called before the clients are created. If leaderOf is nil, the clients find the leader themselves.
func (g *Generator) AnswerRoles(leaderOf LeaderOf) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaderOf = leaderOf
}

// SetNodes updates [Cluster.Nodes].
func (g *Generator) SetNodes(nodes []Node) {
	_, _, _ = g.send(call{Verb: "nodes", Nodes: nodes}) // an error means that the generator has already exited
}

// answerLeaderQuery asks a node for the leader and sends the result to the load generator.
func (g *Generator) answerRole(leaderOf LeaderOf, node string, question int64) {
	ctx, cancel := context.WithTimeout(context.Background(), roleWithin)
	defer cancel()
	var a roleAnswer
	var err error
	if a.Leader, err = leaderOf(ctx, node); err != nil {
		a.Error = err.Error()
	}
	// an error means that the generator has already exited
	_, _, _ = g.send(call{Verb: "role", Question: question, Role: &a})
}

// leaderQueries holds the load generator's queries for the leader that the supervisor has not answered yet.
type roleQuestions struct {
	mu   sync.Mutex
	last int64
	open map[int64]chan roleAnswer
}

// leaderOf implements [LeaderOf] in the load generator's process.
func (s *service) leaderOf(ctx context.Context, node string) (string, error) {
	q := &s.roles
	reply := make(chan roleAnswer, 1)
	q.mu.Lock()
	if q.open == nil {
		q.open = map[int64]chan roleAnswer{}
	}
	q.last++
	id := q.last
	q.open[id] = reply
	q.mu.Unlock()
	s.send(answer{RoleOf: node, Question: id})
	select {
	case a := <-reply:
		if a.Error != "" {
			return "", errors.New(a.Error)
		}
		return a.Leader, nil
	case <-ctx.Done():
		q.answer(id, roleAnswer{})
		return "", context.Cause(ctx)
	}
}

// resolve delivers the reply to a pending query and removes the query.
func (q *roleQuestions) answer(id int64, a roleAnswer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if reply := q.open[id]; reply != nil {
		reply <- a
		delete(q.open, id)
	}
}
