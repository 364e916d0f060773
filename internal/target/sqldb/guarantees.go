package sqldb

import (
	"fmt"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/target/kind"
	"brownout/internal/workload/catalog"
)

// DocumentedIsolation returns the isolation guarantee that a database documents for the SQL isolation level that the
// load requests.
func DocumentedIsolation(protocol string, l plan.Load, replicas plan.Layout) (history.Isolation, run.Claim) {
	requested := l.Settings[catalog.Isolation]
	// A standby or a second writable node does not share the first node's locks and snapshots.
	multiNode := len(replicas) > 1 && (l.Endpoints != "leader" || replicas[0].Leaders != selector.OneLeader)
	level := history.ReadCommitted
	switch {
	case protocol == MySQL && requested == catalog.ReadUncommitted:
		level = history.ReadUncommitted
	case requested == catalog.Serializable && (protocol == Postgres || !multiNode):
		level = history.Serializable
	case requested == catalog.RepeatableRead && protocol == Postgres && !multiNode:
		level = history.SnapshotIsolation
	}
	name := map[string]string{Postgres: "PostgreSQL", MySQL: "InnoDB"}[protocol]
	text := fmt.Sprintf("%s documents the guarantee %q for its SQL level %s", name, level, requested)
	if len(replicas) > 1 {
		return level, kind.Undeclared(text + "; whether that survives a failover depends on the replication")
	}
	return level, kind.Promised(text)
}
