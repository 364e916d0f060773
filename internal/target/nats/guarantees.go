package nats

import (
	"strings"

	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// guarantees returns what the JetStream documentation promises: writes are linearizable, but reads are not. The leader
// serves a get without a quorum or a lease, so a partitioned leader keeps serving reads until it detects the partition.
func guarantees(config map[string]string, _ int) run.Guarantees {
	g := run.Guarantees{
		Consistency: kind.NotPromised("NATS guarantees linearizable writes but not linearizable reads, " +
			"even from the leader: a partitioned leader still serves them"),
		Durability: kind.Promised("NATS with sync_interval: always guarantees linearizable, durable writes"),
	}
	if config[settingReads] == readsFromAnyReplica {
		g.Consistency = kind.NotPromised("NATS guarantees linearizable writes but not linearizable reads: " +
			"any replica answers a direct get")
	}
	switch {
	case strings.Contains(config[settingConf], settingSync):
		g.Durability = kind.Undeclared("conf sets sync_interval, which determines NATS's durability guarantee")
	case config[settingSync] != syncAlways:
		g.Durability = kind.Promised("NATS guarantees linearizable writes that last until a node loses power; "+
			"to outlast that, they need sync_interval: always", kind.PowerLossFaults...)
	}
	g.Watch = new(g.Durability)
	g.Queue = new(g.Durability)
	g.Stream = new(g.Durability)
	return g
}
