package etcd

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// guarantees returns what etcd's documentation ("API guarantees") promises for these settings. The guarantees hold at
// every endpoint.
func guarantees(config map[string]string, _ int) run.Guarantees {
	g := run.Guarantees{
		Consistency: kind.Promised("etcd guarantees linearizable reads and writes"),
		Durability:  kind.Promised("etcd guarantees that completed writes are durable and totally ordered"),
		Isolation:   string(history.StrictSerializable),
	}
	if config["reads"] == serializable {
		g.Isolation = string(history.Serializable)
		g.Consistency = kind.NotPromised("etcd documents that serializable reads may be stale; " +
			"reads: linearizable prevents this")
	}
	if skipsFsync(config["flags"]) {
		g.Durability = kind.Promised("etcd with --unsafe-no-fsync may lose writes when a node stops", run.AnyExit)
	}
	const (
		watch = "etcd guarantees that revisions rise, and that watches are ordered, unique, atomic and without gaps"
		lease = "etcd guarantees that a lease lasts for its TTL after each keep-alive"
	)
	g.Watch = new(kind.Promised(watch, g.Durability.Except...))
	g.Lease = new(kind.Promised(lease, g.Durability.Except...))
	g.Txn = new(kind.Promised("etcd guarantees that transactions are "+g.Isolation, g.Durability.Except...))
	g.Consecutive = true
	return g
}

// failoverTime returns the time allowed for electing a new leader. It covers two elections in case of a split vote, and
// each election timeout is random, up to twice the setting.
func failoverTime(config map[string]string) time.Duration {
	return 4 * kind.DurationSetting(config, "election")
}

// skipsFsync reports whether etcd's flags turn --unsafe-no-fsync on, in any spelling that Go's flag package accepts.
func skipsFsync(flags string) (isOn bool) {
	for flag := range strings.FieldsSeq(flags) {
		name, value, _ := strings.Cut(strings.TrimLeft(flag, "-"), "=")
		if name == "unsafe-no-fsync" {
			isOn, _ = strconv.ParseBool(cmp.Or(value, "true")) // etcd refuses an invalid value.
		}
	}
	return isOn
}
