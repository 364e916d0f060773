package program

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/escape/secret"
	"brownout/internal/run"
	"brownout/internal/target/inside"
	"brownout/internal/workload"
)

// standbyStatusCodes are the HTTP statuses that a load-balancer health endpoint returns on a follower.
var standbyStatusCodes = []int{http.StatusTooManyRequests, http.StatusServiceUnavailable}

func isStandbyResponse(err error) bool {
	e, ok := errors.AsType[*inside.StatusError](err)
	return ok && slices.Contains(standbyStatusCodes, e.Code)
}

// Status implements [cluster.Target].
func (t *Target) Status(ctx context.Context, n *cluster.Node) (cluster.Status, error) {
	st, leaderResponse, err := t.roleStatus(ctx, n)
	if err == nil && n.Serves() {
		t.addPosition(ctx, n, &st, leaderResponse)
	}
	return st, err
}

// roleStatus returns a node's readiness and role, and its response to the leader probe, if it was asked.
func (t *Target) roleStatus(ctx context.Context, n *cluster.Node) (st cluster.Status, response []byte, err error) {
	defer func() { t.prober.setIsLeader(n, st.Role == cluster.RoleLeader) }()
	if !n.Running() {
		return cluster.Status{Node: n.Name()}, nil, cluster.ErrNotRunning
	}
	if err := t.checkReady(ctx, n, false); err != nil {
		return cluster.Status{Node: n.Name()}, nil, err
	}
	st = cluster.Status{Node: n.Name(), Ready: true}
	q := t.spec.Leader
	a := ProbeReport{Probe: leaderProbe}
	places := NodeInfos(n)
	self := slices.Index(n.All(), n)
	switch {
	case !n.Serves() || t.spec.Leaders == cluster.NoLeader:
		return st, nil, nil
	case q.Node != "":
		a.Request = "fixed by the scenario"
		response = []byte(q.Node)
		st.Role, st.Leader = fixedRole(q.Node, self, places)
	case q.HTTP != "":
		a.Request, response, a.Err = t.httpProbe(ctx, n, q, false)
	case q.Command != nil:
		s := t.prober.run(ctx, n, leaderProbe, q,
			func(s probeResult) time.Duration { return t.leaderPollInterval(ctx, n, s) },
			func(probeResult) bool { return true })
		a.Request = strings.Join(ExpandArgsForNode(q.Command, n), " ")
		response = s.out
		a.Err = s.err
	case q.Log != "":
		st, response = t.logStatus(n, &a)
	case t.spec.FindsLeaderByWrites() || t.usesTestWrites.Load():
		st, response = t.writeStatus(ctx, n, &a)
	case t.etcd != nil:
		a.Request = "etcd's status call"
		st, a.Err = t.etcd.Status(ctx, n)
		response = []byte(st.Leader)
	case t.sql != nil:
		st, response = t.sqlStatus(ctx, n, &a)
	case t.clientProtocol == "redis":
		st, response = t.redisStatus(ctx, n, &a)
	default:
		st.RoleOnly = true
		return st, nil, nil
	}
	if isStandbyResponse(a.Err) {
		st.Role = cluster.RoleFollower
		st.RoleOnly = true
		st.RoleAssumed = slices.ContainsFunc(n.Replicas(), answersAsFollower)
		a.Err = nil
	} else if a.Err == nil && (q.HTTP != "" || q.Command != nil) {
		a.Err = t.interpretLeaderProbe(&st, n, response)
		st.ClaimCount = n.Lives()
		if a.Err == nil && st.Role == cluster.RoleFollower {
			t.followersAnswer.Store(true)
		}
	}
	a.Response = string(response)
	a.Interpretation = describeStatus(st)
	if a.Err == nil || ctx.Err() == nil {
		t.prober.recordReport(n, a)
	}
	if a.Err != nil {
		return cluster.Status{}, nil, a.Err
	}
	if st.Role != "" || st.Absent {
		t.hasRoles.Store(true)
	}
	return st, response, nil
}

// interpretLeaderProbe sets the role of n from its response to the scenario's probe.
func (t *Target) interpretLeaderProbe(st *cluster.Status, n *cluster.Node, response []byte) error {
	q := t.spec.Leader
	answer, _, err := extractProbeValue(response, q)
	if err != nil {
		return &cluster.MismatchError{Text: "target.leader.field: " + err.Error()}
	}

	meaning := firstProgramOf(n).leaderNumbers.translate(n.Name(), answer, t.assumedNumbering, replicaInfos(n))
	st.Role, st.Leader = parseRole(meaning, slices.Index(n.All(), n), NodeInfos(n))
	st.RoleOnly = st.Leader == ""
	if st.RoleOnly && meaning == answer {
		st.Unmatched = describeUnrecognizedRole(q, response)
		st.RoleAssumed = q.Command != nil && len(bytes.TrimSpace(response)) == 0 // A pipeline hides its failure.
	}
	if st.Unmatched != "" {
		st.RoleAnswer = secret.Mask(strings.TrimSpace(answer))
	}
	if q.Term == "" {
		return nil
	}

	// A node that has seen no election yet may leave out its term.
	if st.Term, err = extractTerm(response, q.Term); err != nil && st.Role == cluster.RoleLeader {
		return &cluster.MismatchError{Text: err.Error()}
	}
	return nil
}

// replicaInfos describes the members of n's replica set.
func replicaInfos(n *cluster.Node) []NodeInfo {
	return slices.DeleteFunc(NodeInfos(n), func(info NodeInfo) bool {
		return !slices.ContainsFunc(n.Peers(), func(peer *cluster.Node) bool { return peer.Name() == info.Name })
	})
}

// statusUnder returns n's status in a replica set whose leader is known, or which has none if leader is "".
func statusUnder(leader string, n *cluster.Node) cluster.Status {
	st := cluster.Status{Node: n.Name(), Ready: true, Role: cluster.RoleFollower, Leader: leader}
	st.RoleOnly = leader == ""
	st.ClaimCount = n.Lives()
	if leader == n.Name() {
		st.Role = cluster.RoleLeader
	}
	return st
}

// answersAsFollower reports whether a follower in n's group has answered the leader probe with a success. One of the
// standbyStatusCodes is then a sign of overload.
func answersAsFollower(n *cluster.Node) bool {
	t := programOf(n)
	return t != nil && t.followersAnswer.Load()
}

// programOf returns the target of a node, or nil if the node runs a built-in store.
func programOf(n *cluster.Node) *Target {
	if wrapper, ok := n.Target().(interface{ program() *Target }); ok {
		return wrapper.program()
	}
	return nil
}

func (t *Target) program() *Target { return t }

// firstProgramOf returns the target of the first replica in n's replica set. Each group has its own target, so that
// one holds what the groups of a set share.
func firstProgramOf(n *cluster.Node) *Target { return cmp.Or(programOf(n.Replicas()[0]), programOf(n)) }

func describeStatus(st cluster.Status) string {
	for i, s := range st.Shards {
		if !s.Absent {
			return fmt.Sprintf("%s in shard %d", describeStatus(st.Shard(i)), i)
		}
	}
	switch {
	case st.Role == cluster.RoleLeader:
		return st.Role + run.TermNote(st.Term)
	case st.Role == "":
		return "no role"
	case st.RoleAnswer != "":
		return "unknown role"
	case st.Role == cluster.RoleFollower && st.Leader != "":
		return "follower of " + st.Leader
	}
	return st.Role
}

// leaderPollInterval returns the pause after a run of the leader probe's command. The pause is short only while there
// is no leader, or a fault or a client looks for one.
func (t *Target) leaderPollInterval(ctx context.Context, n *cluster.Node, s probeResult) time.Duration {
	if cluster.WantsFreshRoles(ctx) {
		return waitingPace.pauseAfter(s.duration)
	}
	if t.spec.Leader.Interval > 0 {
		return t.spec.Leader.Interval
	}
	for _, peer := range n.Peers() {
		o := programOf(peer)
		switch {
		case o == nil || !o.isReportedLeader(peer) || s.err != nil:
		case t.isReportedLeader(n):
			return leaderPace.pauseAfter(s.duration)
		default:
			return followerPace.pauseAfter(s.duration)
		}
	}
	return waitingPace.pauseAfter(s.duration)
}

// HasRoles reports whether any node has ever reported a role. It is false for a Redis Cluster, whose clients query the
// roles themselves.
func (t *Target) HasRoles() bool { return t.hasRoles.Load() && t.Slots() == nil }

// LeaderOf returns the node that n names as the leader, or "" if n names none. A client waits for this answer, so an
// old one would lengthen its outage.
func (t *Target) LeaderOf(ctx context.Context, n *cluster.Node) (string, error) {
	if t.spec.Leader.Interval == 0 {
		ctx = cluster.WithFreshRoles(ctx)
	}

	st, _, err := t.roleStatus(ctx, n)
	if st.Role == cluster.RoleLeader {
		return n.Name(), err
	}

	if isOverloaded := st.RoleAssumed && t.spec.Leader.HTTP != ""; isOverloaded {
		err = errors.New("the leader probe's status shows an overload")
	}
	if mayBeSlow := n.Running() && !n.Starting(); err != nil && mayBeSlow {
		err = workload.MarkError(err, workload.ErrNoResponse)
	}
	return st.Leader, err
}
