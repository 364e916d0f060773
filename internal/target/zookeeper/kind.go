// Package zookeeper runs an ensemble of Apache ZooKeeper on a cluster's nodes: a store in Java,
// whose garbage collector pauses are real. The ZooKeeper and the Java are the host's.
package zookeeper

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/target/kind"
)

// Kind is Apache ZooKeeper.
var Kind = kind.Kind{
	Name: "zookeeper", Doc: "Apache ZooKeeper, with its Java virtual machine and a collector of your choice",
	Settings: settings, Check: check, Admin: adminPaths, Guarantees: guarantees, Failover: failover,
}

// adminPaths are what jvm/Garbage.java serves on each node's admin socket.
var adminPaths = []string{"/metrics", "/debug/pprof/heap", "/fault/gcstorm"}

// Words of settings.
const (
	readsLocal = "local"
	readsSync  = "sync"
)

var settings = []kind.Setting{
	{Name: "gc", Form: kind.Word, Words: []string{"serial", "g1", "zgc"}, Default: "g1", Doc: "garbage collector. serial stops the program for all that it does, g1 for most of it, zgc for almost nothing"},
	{Name: "heap", Form: kind.Bytes, Least: 32 << 20, Most: 1 << 40, Default: "256MiB", Doc: "size of each node's heap"},
	{Name: "reads", Form: kind.Word, Words: []string{readsSync, readsLocal}, Default: readsSync, Doc: "how clients read. sync: after a sync, which has the node catch up with its leader first; local: what the node has, which may be stale"},
	{Name: "tick_time", Form: kind.Time, Least: int64(10 * time.Millisecond), Most: int64(time.Minute), Default: "200ms", Doc: "ZooKeeper's unit of time; nodes send each other a sign of life every half of it"},
	{Name: "sync_limit", Least: 2, Most: 10000, Default: "5", Doc: "number of ticks without an answer after which a follower and its leader give each other up"},
	{Name: "snap_count", Least: 2, Most: 1 << 30, Default: "100k", Doc: "number of transactions after which a node writes a snapshot, at the latest"},
	{Name: "garbage", Form: kind.Text, Default: "0B/s", Doc: "garbage that each node makes beside its work, as 200MiB/s; see also the fault gc.storm"},
	{Name: "garbage_kept", Form: kind.Bytes, Least: 0, Most: 1 << 40, Default: "0B", Doc: "how much of it is in use at any time: what a collector has to copy or to follow. At most half of the heap"},
	{Name: "zoo_cfg", Form: kind.Text, Doc: "further lines of zoo.cfg"},
	{Name: "jvm", Form: kind.Text, Doc: "further options of java, separated by spaces"},
	{Name: "home", Form: kind.Text, Doc: "directory of another ZooKeeper, as unpacked from Apache's archive, below /opt or /usr; the host's package if absent"},
}

// decided are the fields of zoo.cfg that the cluster decides, or that other settings are for.
var decided = []string{"dataDir", "dataLogDir", "clientPort", "clientPortAddress", "tickTime", "syncLimit", "dynamicConfigFile", "4lw.commands.whitelist"}

// check says what is wrong with settings together.
func check(config map[string]string) (out []kind.Mistake) {
	bad := func(setting, hint, format string, a ...any) {
		out = append(out, kind.Mistake{Setting: setting, Msg: fmt.Sprintf(format, a...), Hint: hint})
	}
	if g := config["garbage"]; g != "" {
		if _, err := quantity.ParseByteRate(g); err != nil {
			bad("garbage", "", "%v", err)
		}
	}
	heap, kept := number(config, "heap"), number(config, "garbage_kept")
	if kept > heap/2 {
		bad("garbage_kept", "a larger heap", "%s is more than half of the heap of %s", quantity.Size(kept), quantity.Size(heap))
	}
	if kept > 0 && garbage(config) == 0 {
		bad("garbage_kept", "write garbage: 50MiB/s, too", "there is no garbage of which anything could be kept")
	}
	for line := range strings.Lines(config["zoo_cfg"]) {
		name, _, ok := strings.Cut(strings.TrimSpace(line), "=")
		name = strings.TrimSpace(name)
		switch {
		case name == "" || strings.HasPrefix(name, "#"):
		case !ok:
			bad("zoo_cfg", "write NAME=VALUE", "%q is no line of zoo.cfg", name)
		case slices.Contains(decided, name) || strings.HasPrefix(name, "server."):
			bad("zoo_cfg", "", "%s is decided by the cluster, or has a setting of its own", name)
		}
	}
	return out
}

// value returns a setting in its canonical form, or its default; "" if it has neither.
func value(config map[string]string, name string) string {
	return kind.Kind{Settings: settings}.WithDefaults(config)[name]
}

// number is a setting that is a count or a size.
func number(config map[string]string, name string) int64 {
	v, _ := strconv.ParseInt(value(config, name), 10, 64) // canonical
	return v
}

// garbage is how much of it each node makes, in bytes a second.
func garbage(config map[string]string) int64 {
	v, _ := quantity.ParseByteRate(value(config, "garbage")) // check has seen it
	return v
}
