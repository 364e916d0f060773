package nats

import (
	"strings"

	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// guarantees follows the JetStream documentation: writes are linearizable, reads are not. A get at the leader asks
// no quorum and holds no lease, so a leader that is cut off answers until it notices.
func guarantees(config map[string]string, _ int) run.Guarantees {
	g := run.Guarantees{
		Consistency: kind.NotPromised("NATS promises linearizable writes but not linearizable reads, " +
			"also not at its leader: a leader that is cut off still answers them"),
		Durability: kind.Promised("NATS with sync_interval: always promises linearizable, durable writes"),
	}
	if config[setReads] == fromAny {
		g.Consistency = kind.NotPromised("NATS promises linearizable writes but not linearizable reads: " +
			"any replica answers a direct get")
	}
	switch {
	case strings.Contains(config[setConf], setSync):
		g.Durability = kind.Undeclared("conf sets sync_interval, which decides what NATS promises of writes")
	case config[setSync] != always:
		g.Durability = kind.Promised("NATS promises linearizable writes, but without sync_interval: always "+
			"it may lose acknowledged ones when even one node loses power", kind.PowerCuts...)
	}
	return g
}
