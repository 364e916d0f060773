package program

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/inside"
	"brownout/internal/target/sqldb"
)

// loginGracePeriod is how long a node may refuse the login before that counts as an error. The user or the database may
// not have been replicated to the node yet.
const loginGracePeriod = 2 * time.Second

// An sqlProbe asks the nodes of an SQL database for their readiness, roles and positions.
type sqlProbe struct {
	sqldb.Probe
	lastQueryOK  sync.Map // lastQueryOK records, by node name, whether the latest role query succeeded.
	refusedSince sync.Map // refusedSince records, by node name, when the current streak of refused logins began.
	logStates    sync.Map // logStates holds the latest [sqldb.LogState] by node name.
}

// newSQLProbe returns a probe for the program's database, or nil if the program has no SQL client.
func newSQLProbe(p plan.Program) *sqlProbe {
	protocol := plan.ProtocolOf(p.Client...)
	if !protocol.SQL {
		return nil
	}
	probe := new(sqlProbe)
	probe.Protocol = protocol.Name
	probe.Database = p.Database
	probe.ManyLeaders = hasManyLeaders(p)
	return probe
}

func hasManyLeaders(p plan.Program) bool {
	return p.Leaders == cluster.ManyLeaders || p.Leader.Node == "all" || strings.Contains(p.Leader.Node, ",")
}

// disconnectIfStopping lets a node shut down. After SIGTERM, PostgreSQL waits until all its sessions have ended.
func (t *Target) disconnectIfStopping(n *cluster.Node) {
	if n.Stopping() {
		t.sql.Disconnect(n.Addr(t.spec.Port))
	}
}

func (t *Target) sqlRole(ctx context.Context, n *cluster.Node) (sqldb.Role, error) {
	defer t.disconnectIfStopping(n)
	role, err := t.sql.Role(ctx, inside.Dialer(n), n.Access(), n.Addr(t.spec.Port))
	if errors.Is(err, syscall.ECONNREFUSED) {
		err = t.ports.explainConnectError(fmt.Errorf("client port %d: %w", t.spec.Port, err), n, t.spec.Port)
	} else if err == nil {
		t.ports.recordAccepted(n.Name(), t.spec.Port)
	}
	return role, err
}

// sqlReady returns an error if an SQL server is not ready. It replaces the TCP probe: PostgreSQL listens during its
// recovery, and MySQL blocks a host that connects without logging in. A refused login counts as ready, since a setup
// step may create the user.
func (t *Target) sqlReady(ctx context.Context, n *cluster.Node, fresh bool) error {
	if answered, _ := t.sql.lastQueryOK.Load(n.Name()); answered == true && !fresh {
		return nil // The caller runs sqlStatus next, which connects anyway.
	}
	if _, err := t.sqlRole(ctx, n); !access.IsRefused(err) {
		return err
	}
	return nil
}

// sqlStatus queries whether a server is writable. It records the request and any error in a.
func (t *Target) sqlStatus(ctx context.Context, n *cluster.Node, a *ProbeReport) (st cluster.Status, response []byte) {
	role, err := t.sqlRole(ctx, n)
	a.Request = "SQL: is the node writable?"
	a.Err = err
	t.sql.lastQueryOK.Store(n.Name(), err == nil)
	if !access.IsRefused(err) {
		t.sql.refusedSince.Delete(n.Name())
	} else if first, _ := t.sql.refusedSince.LoadOrStore(n.Name(),
		time.Now()); time.Since(first.(time.Time)) < loginGracePeriod {
		// During the grace period, return a plain error, because an access.RefusedError would end the run.
		a.Err = errors.New(err.Error())
	}
	st = cluster.Status{Node: n.Name(), Ready: true, Role: cluster.RoleFollower, RoleOnly: true}
	if role.IsLeader {
		st.Role = cluster.RoleLeader
		st.Leader = n.Name()
		st.RoleOnly = false
	}
	return st, []byte(role.Text)
}

// sqlPosition queries a server's replication log, and relates it to what the node's peers last reported.
func (t *Target) sqlPosition(ctx context.Context, n *cluster.Node, role string) (uint64, cluster.Replication, error) {
	defer t.disconnectIfStopping(n)
	state, err := t.sql.LogState(ctx, inside.Dialer(n), n.Access(), n.Addr(t.spec.Port))
	if err != nil {
		return 0, cluster.Replication{}, err
	}

	state.Node = n.Name()
	state.Role = role
	if previous, ok := latestLogState(n); ok {
		state.Continue(previous)
	}
	t.sql.logStates.Store(n.Name(), state)

	var peers []sqldb.LogState
	for _, peer := range n.Peers() {
		if latest, ok := latestLogState(peer); ok && peer != n && peer.Running() {
			peers = append(peers, latest)
		}
	}
	position, replication := t.sql.Position(state, peers)
	return position, replication, nil
}

// latestLogState returns what a node last reported to its group's target.
func latestLogState(n *cluster.Node) (state sqldb.LogState, ok bool) {
	owner, ok := n.Target().(interface{ databaseProbe() *sqlProbe })
	if !ok || owner.databaseProbe() == nil {
		return state, false
	}
	latest, _ := owner.databaseProbe().logStates.Load(n.Name())
	state, ok = latest.(sqldb.LogState)
	return state, ok
}

func (t *Target) databaseProbe() *sqlProbe { return t.sql }
