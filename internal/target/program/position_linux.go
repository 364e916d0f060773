package program

import (
	"cmp"
	"context"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
)

// protocolPositionTimeout is longer than a status query may take, so that a slow server keeps its connection.
const protocolPositionTimeout = 3 * time.Second

// addPosition adds a replica's position to its status. The scenario's probe takes precedence over the protocol's
// query, which is skipped if the query for the role has read the position too.
func (t *Target) addPosition(ctx context.Context, n *cluster.Node, st *cluster.Status, leaderResponse []byte) {
	declared := t.spec.Position
	lacksPosition := st.Replication == cluster.Replication{}

	var query positionQuery
	switch {
	case declared.None:
		st.Replication.Exempt = true
	case declared.HasProbe():
		query = t.declaredPositionQuery(n, leaderResponse)
	case lacksPosition && len(n.Replicas()) > 1 && plan.ProtocolOf(t.clientProtocol).Roles:
		query = t.protocolPositionQuery(n, st.Role)
	}
	if query != nil {
		st.Applied, st.Replication = t.positionPollerOf(n).latest(ctx, query, declared.Interval)
	}

	if declaresLimit := declared.Delay > 0 || declared.MaxPause > 0; declaresLimit {
		st.Replication.PauseReason = ""
	}
	st.Replication.Delay = cmp.Or(declared.Delay, st.Replication.Delay)
	st.Replication.MaxPause = cmp.Or(declared.MaxPause, st.Replication.MaxPause) + declared.Interval
}

// ReadsOwnCopy implements [cluster.LocalReader]. A server that reports its position in the client's protocol replicates
// like the store that defines the protocol. Any other program may forward reads to its leader.
func (t *Target) ReadsOwnCopy() bool {
	return plan.ProtocolOf(t.clientProtocol).Roles && !t.spec.Position.HasProbe()
}

func (t *Target) positionPollerOf(n *cluster.Node) *positionPoller {
	t.prober.mu.Lock()
	defer t.prober.mu.Unlock()
	return &t.prober.stateOf(n, positionProbe).position
}

// declaredPositionQuery returns the query for the scenario's probe. It sends no request that the leader probe has just
// sent.
func (t *Target) declaredPositionQuery(n *cluster.Node, leaderResponse []byte) positionQuery {
	probe := t.spec.Position
	parse := func(response []byte) (uint64, cluster.Replication, error) {
		position, err := extractPosition(response, probe)
		return position, cluster.Replication{Known: true, Unit: probe.Unit}, err
	}

	return func(ctx context.Context) (uint64, cluster.Replication, error) {
		if probe.HTTP != "" && probe.HTTP == t.spec.Leader.HTTP && leaderResponse != nil {
			return parse(leaderResponse)
		}

		response, err := t.runPositionProbe(ctx, n)
		if err != nil {
			return 0, cluster.Replication{}, err
		}
		return parse(response)
	}
}

func (t *Target) runPositionProbe(ctx context.Context, n *cluster.Node) (response []byte, _ error) {
	probe := t.spec.Position.Question
	var result probeResult
	if probe.Command != nil {
		result = runProbeCommand(ctx, n, positionProbe, probe)
	} else {
		_, result.out, result.err = t.httpProbe(ctx, n, probe, true)
	}

	if isStandbyResponse(result.err) {
		return result.out, nil
	}
	return result.out, result.err
}

// HashesState tells [cluster.AsReplicated] whether the scenario names a hash.
func (t *Target) HashesState() bool { return t.spec.Position.Hash != "" }

// HashMayLag reports that the program's position may run ahead of the state that it hashes.
func (*Target) HashMayLag() bool { return true }

// Digests implements [cluster.Replicated].
func (t *Target) Digests(ctx context.Context, n *cluster.Node) ([]cluster.Digest, error) {
	digest, err := readStableDigest(func() (cluster.Digest, error) {
		response, err := t.runPositionProbe(ctx, n)
		if err != nil {
			return cluster.Digest{}, err
		}
		return extractDigest(response, t.spec.Position)
	})
	if err == nil {
		err = firstProgramOf(n).hashes.check(digest)
	}

	if err != nil {
		return nil, err
	}
	return []cluster.Digest{digest}, nil
}

func (t *Target) protocolPositionQuery(n *cluster.Node, role string) positionQuery {
	return func(ctx context.Context) (uint64, cluster.Replication, error) {
		ctx, cancel := context.WithTimeout(ctx, protocolPositionTimeout)
		defer cancel()

		switch {
		case t.sql != nil:
			return t.sqlPosition(ctx, n, role)
		case t.etcd != nil:
			status, err := t.etcd.Status(ctx, n)
			return status.Applied, status.Replication, err
		}
		singlePrimary := !hasManyLeaders(t.spec) && t.spec.Leaders != cluster.NoLeader
		return t.redis.Position(ctx, n, t.spec.Port, singlePrimary)
	}
}
