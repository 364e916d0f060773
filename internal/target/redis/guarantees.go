package redis

import (
	"regexp"
	"slices"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// durabilityOverridePattern matches the lines of the "conf" setting that override the persistence settings or enable
// key eviction.
var durabilityOverridePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?im)^\s*(appendonly|appendfsync|no-appendfsync-on-rewrite)\b` +
		`|^\s*maxmemory-policy\s+allkeys`)
})

// newGuaranteesFunc returns a function that computes the guarantees of Redis or Valkey. It follows the documentation of
// Sentinel, WAIT and persistence, which is the same for both stores.
func newGuaranteesFunc(store string) func(map[string]string, int) run.Guarantees {
	return func(config map[string]string, nodes int) run.Guarantees {
		g := keyValueGuarantees(store, config, nodes)
		// Queues, streams and leases need only durable writes, so they inherit the durability guarantee.
		g.Queue = new(g.Durability)
		g.Stream = new(g.Durability)
		g.Lease = new(g.Durability)
		g.Lease.Text = store + " expires locks by the wall clock, and " + g.Lease.Text
		g.Lease.Except = append(slices.Clone(g.Lease.Except), "clock.skew")
		return g
	}
}

func keyValueGuarantees(store string, config map[string]string, nodes int) run.Guarantees {
	if nodes > (plan.Target{Config: config}).Shards() { // If there are more nodes than shards, some nodes are replicas.
		return run.Guarantees{
			Consistency: kind.NotPromised(store + " with replicas does not guarantee linearizable reads, " +
				"even from the primary or with WAIT"),
			Durability: kind.NotPromised(store + " replicates asynchronously and may lose " +
				"acknowledged writes in a failover, even with WAIT"),
		}
	}
	g := run.Guarantees{Consistency: kind.Promised("one " + store + " server runs commands one at a time")}
	with := "one " + store + " server with appendfsync: " + config[settingFsync]
	switch {
	case durabilityOverridePattern().MatchString(config[settingConf]):
		g.Durability = kind.Undeclared("conf changes how " + store + " persists or evicts keys")
	case config[settingFsync] == "always":
		g.Durability = kind.Promised(with + " syncs each write before it acknowledges it")
	case config[settingFsync] == "everysec":
		// With everysec, Redis also delays writing to the file while an fsync is slow, so any exit can lose writes.
		g.Durability = kind.Promised(with+" may lose the last seconds of writes when it stops", run.AnyExit)
	default:
		g.Durability = kind.Promised(with+" may lose writes when it loses power", kind.PowerLossFaults...)
	}
	return g
}

// failoverTime returns the time allowed for a failover. It covers one failed attempt, after which Sentinel waits twice
// failover_timeout before it retries.
func failoverTime(config map[string]string) time.Duration {
	return kind.DurationSetting(config, settingDownAfter) + 2*kind.DurationSetting(config, settingFailoverTimeout)
}
