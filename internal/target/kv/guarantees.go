package kv

import (
	"time"

	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// guarantees hold at every endpoint, and also with a planted bug: that is what makes it a bug.
func guarantees(config map[string]string, _ int) run.Guarantees {
	g := run.Guarantees{
		Consistency: kind.Promised("kvserver with reads: readindex guarantees linearizable reads and writes"),
		Durability:  kind.Promised("kvserver guarantees that acknowledged writes are durable and totally ordered"),
	}
	switch config["reads"] {
	case "lease":
		g.Consistency = kind.Promised("kvserver with reads: lease is linearizable while clocks run at the same rate "+
			"and the leader is not paused", "clock", "process.pause", "gc.pause", "memory.stall")
	case "local":
		g.Consistency = kind.NotPromised("kvserver with reads: local may return stale reads; reads: readindex does not")
	}
	if config["log"] == "memory" {
		g.Durability = kind.Promised("kvserver with log: memory keeps writes only while its nodes run", run.AnyExit)
	}
	return g
}

// failover allows for a message that times out and a split vote: each timeout is drawn up to twice its setting.
func failover(config map[string]string) time.Duration {
	return kind.Duration(config, "rpc_timeout") + 2*kind.Duration(config, "heartbeat") +
		2*kind.Duration(config, "election")
}
