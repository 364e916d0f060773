package sqldb

import (
	"slices"
	"time"

	"brownout/cluster"
)

// Units of positions.
const (
	unitBytes        = "bytes"
	unitTransactions = "transactions"
)

// A LogState is what a server reports about its replication log. [Config.Position] turns it into a position.
type LogState struct {
	Node string // set by the caller
	Role string // the node's role in its [cluster.Status]; set by the caller

	isReplica bool          // whether the server is set up to apply another server's log
	delay     time.Duration // how long it waits before it applies a transaction
	// reconnectTime is how long a MySQL replica may take to notice a broken connection and open a new one.
	reconnectTime time.Duration
	hidesDelay    bool // the user may not read a MySQL replica's delay

	// log and position are set for PostgreSQL, Galera and Group Replication, whose nodes all count in the same way.
	log      string
	position uint64

	binlog binlogState // set for MySQL and MariaDB
}

// Position returns a server's position. peers holds the latest states of the other running servers of its replica set.
func (c Config) Position(own LogState, peers []LogState) (uint64, cluster.Replication) {
	switch {
	case c.Protocol == Postgres:
		return own.position, cluster.Replication{Known: true, Unit: unitBytes, Log: walName(own, peers), Delay: own.delay}
	case own.log != "":
		return own.position, cluster.Replication{Known: true, Unit: unitTransactions, Log: own.log}
	}
	return c.binlogPosition(own, peers)
}

// walName identifies the WAL of a PostgreSQL server. Primaries that began as copies of one database share a system
// identifier, but each writes its own WAL. Only the leader among them is then compared with the standbys.
func walName(own LogState, peers []LogState) string {
	hasRival := slices.ContainsFunc(peers, func(peer LogState) bool {
		outranksPeer := own.Role == cluster.RoleLeader && peer.Role != cluster.RoleLeader
		return !peer.isReplica && peer.log == own.log && !outranksPeer
	})
	if !own.isReplica && hasRival {
		return own.Node
	}
	return own.log
}
