package zookeeper

import (
	"regexp"
	"sync"
	"time"

	"brownout/internal/run"
	"brownout/internal/target/kind"
)

var noForceSyncPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`forceSync[\s=:]+no\b`) })

// guarantees returns what the section "Consistency Guarantees" of ZooKeeper Internals promises for these settings.
func guarantees(config map[string]string, nodes int) run.Guarantees {
	g := run.Guarantees{Durability: kind.Promised("ZooKeeper guarantees linearizable, durable writes")}
	switch {
	case nodes == 1:
		g.Consistency = kind.Promised("a single ZooKeeper server serves reads from its latest state")
	case config["reads"] == readsLocal:
		g.Consistency = kind.NotPromised("ZooKeeper guarantees linearizable writes, " +
			"but each server answers reads from its own state, which may be stale")
	default:
		g.Consistency = kind.NotPromised("ZooKeeper guarantees linearizable writes but not linearizable reads, " +
			"even after sync, which does not contact a quorum")
	}
	g.Lease = new(kind.Promised("ZooKeeper keeps an ephemeral znode until its session is closed or times out"))
	if noForceSyncPattern().MatchString(config["zoo_cfg"] + "\n" + config["jvm"]) {
		g.Durability = kind.Promised("ZooKeeper with forceSync=no may lose writes when a node loses power",
			kind.PowerLossFaults...)
		g.Lease = new(g.Durability)
	}
	return g
}

const (
	// joinTimeout bounds how long a node may take to connect to the leader and catch up (initLimit).
	joinTimeout = 10 * time.Second
	// electionConnectTimeout is ZooKeeper's default timeout for connecting to a peer in an election (cnxTimeout).
	electionConnectTimeout = 5 * time.Second
)

// failoverTime returns the time allowed for electing a new leader. It covers twice the timeout after which a follower
// and its leader disconnect, an election with an unreachable peer, and one failed attempt to join a leader. A cut of
// the link from a follower to the leader has delayed a failover by 13 s with the default settings.
func failoverTime(config map[string]string) time.Duration {
	return 2*detector(config).Timeout + electionConnectTimeout + joinTimeout
}
