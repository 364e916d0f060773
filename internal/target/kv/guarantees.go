package kv

import (
	"time"

	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// guarantees returns kvserver's guarantees for config. They apply at every endpoint. They stay the same if config
// enables a deliberate bug, because the bug is meant to violate them.
func guarantees(config map[string]string, _ int) run.Guarantees {
	g := run.Guarantees{
		Consistency: kind.Promised("kvserver with reads: readindex guarantees linearizable reads and writes"),
		Durability:  kind.Promised("kvserver guarantees that acknowledged writes are durable and totally ordered"),
	}
	switch config["reads"] {
	case "lease":
		g.Consistency = kind.Promised("kvserver with reads: lease is linearizable while clocks run at the same rate "+
			"and the leader is not paused", "clock", "process.pause", "gc.pause", "memory.stall", "code.delay")
	case "local":
		g.Consistency = kind.NotPromised("kvserver with reads: local may return stale reads; reads: readindex does not")
	}
	if config["log"] == "memory" {
		g.Durability = kind.Promised("kvserver with log: memory keeps writes only while its nodes run", run.AnyExit)
	}
	return g
}

// failoverTime returns how long kvserver's timeouts may delay a failover. It allows for one RPC that times out and for
// a split vote. Raft randomizes the heartbeat and election timeouts up to twice their settings.
func failoverTime(config map[string]string) time.Duration {
	return kind.DurationSetting(config, "rpc_timeout") + 2*kind.DurationSetting(config, "heartbeat") +
		2*kind.DurationSetting(config, "election")
}
