package program

import (
	"context"
	"time"

	"brownout/cluster"
)

// How long the answer of a leader command is reused: each run is a new process.
const (
	commandEvery      = 500 * time.Millisecond
	commandLeaderless = 100 * time.Millisecond // while no node claims to lead, and clients wait,
	commandRest       = 10                     // but at least so many times as long as it ran
)

// A roleAnswer is what a command said of a node's role, and when.
type roleAnswer struct {
	role, leader string
	at           time.Time
	took         time.Duration
	err          error
}

// HasRoles reports whether a node has ever reported a role.
func (t *Target) HasRoles() bool { return t.hasRoles.Load() }

// LeaderOf returns the node that n names as the leader, "" for none.
func (t *Target) LeaderOf(ctx context.Context, n *cluster.Node) (string, error) {
	st, err := t.Status(ctx, n)
	if st.Role == cluster.RoleLeader {
		return n.Name(), err
	}
	return st.Leader, err
}

// askCommand runs the leader command on a node, one at a time, or reuses its latest answer.
func (t *Target) askCommand(ctx context.Context, n *cluster.Node) roleAnswer {
	v, _ := t.asking.LoadOrStore(n.Name(), make(chan struct{}, 1))
	turn := v.(chan struct{})
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return roleAnswer{err: context.Cause(ctx)}
	}
	if last, ok := t.recent(n.Name()); ok {
		return last
	}
	began := time.Now()
	out, err := n.Run(ctx, ExpandAll(t.p.Leader.Command, n)...)
	now := roleAnswer{at: time.Now(), took: time.Since(began), err: err}
	if err == nil {
		var text string
		if text, now.err = fieldOf(out, t.p.Leader.Field); now.err == nil {
			now.role, now.leader = roleOf(text, n.Rank(), places(n))
		}
	}
	t.remember(n.Name(), now)
	return now
}

// recent returns a node's latest answer, and whether it may be reused.
func (t *Target) recent(node string) (roleAnswer, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	within := min(max(commandLeaderless, commandRest*t.roles[node].took), commandEvery)
	for _, r := range t.roles {
		if r.role == cluster.RoleLeader && time.Since(r.at) < 2*commandEvery {
			within = commandEvery
		}
	}
	return t.roles[node], time.Since(t.roles[node].at) < within
}

func (t *Target) remember(node string, answer roleAnswer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.roles[node] = answer
}
