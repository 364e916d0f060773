// Package zookeeper runs an Apache ZooKeeper ensemble with the host's ZooKeeper and JVM, whose GC pauses are real.
package zookeeper

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/target/kind"
	"brownout/internal/workload/catalog"
)

// Kind describes the Apache ZooKeeper target.
var Kind = kind.Kind{
	Name: "zookeeper", Doc: "Apache ZooKeeper on the JVM, with a choice of garbage collector",
	Settings: settings, Check: checkSettings, AdminPaths: adminPaths, Guarantees: guarantees,
	FailoverTime: failoverTime, Detector: detector, Overrides: overrides,
	AuthForms: []string{kind.AuthUserPassword},
	Actions:   []string{plan.MemberAdd, plan.MemberRemove}, FixedSettings: []string{"reads"},
	Workloads: []string{catalog.Lease},
}

// adminPaths lists the paths that jvm/Garbage.java serves on each node's admin socket.
var adminPaths = []string{"/metrics", "/debug/pprof/heap", "/fault/gcstorm"}

// Values of the "reads" setting.
const (
	readsLocal = "local"
	readsSync  = "sync"
)

var settings = []kind.Setting{
	{
		Name: "gc", Type: kind.Enum, Choices: []string{"serial", "g1", "zgc"}, Default: "g1",
		Doc: "the JVM's garbage collector. `serial` pauses the program for all of its work, `g1` for most of " +
			"it, and `zgc` for almost none",
	},
	{
		Name: "heap", Type: kind.Bytes, Min: 32 << 20, Max: 1 << 40, Default: "256MiB",
		Doc: "the size of each node's Java heap",
	},
	{
		Name: "reads", Type: kind.Enum, Choices: []string{readsSync, readsLocal}, Default: readsSync,
		Doc: "how reads are served. With `sync`, the node first catches up with the leader. With `local`, it " +
			"answers from its own copy, which may be stale",
	},
	{
		Name: "tick_time", Type: kind.Time, Min: int64(10 * time.Millisecond), Max: int64(time.Minute),
		Default: "200ms",
		Doc:     "the length of a tick, ZooKeeper's unit of time (tickTime). Heartbeats are sent twice in each tick",
	},
	{
		Name: "sync_limit", Min: 2, Max: 10000, Default: "5",
		Doc: "the number of ticks (see `tick_time`) without a reply after which a follower and its leader " +
			"disconnect",
	},
	{
		Name: "snap_count", Min: 2, Max: 1 << 30, Default: "100k",
		Doc: "the maximum number of transactions between two snapshots",
	},
	{
		Name: "garbage", Type: kind.Text, Default: "0B/s",
		Doc: "makes each node allocate extra memory at this rate, such as 200MiB/s, to give its garbage " +
			"collector work. To do so for only part of a run, use the fault `gc.storm`",
	},
	{
		Name: "garbage_kept", Type: kind.Bytes, Min: 0, Max: 1 << 40, Default: "0B",
		Doc: "how much of the memory that the setting `garbage` allocates stays in use, so that the garbage " +
			"collector has to copy or mark it. It can be at most half of the heap",
	},
	{Name: "zoo_cfg", Type: kind.Text, Doc: "further lines for ZooKeeper's configuration file, zoo.cfg"},
	{Name: "jvm", Type: kind.Text, Doc: "further options for the java command, separated by spaces"},
	{
		Name: "home", Type: kind.Text,
		Doc: "the directory of an unpacked ZooKeeper release, which must be under /opt, /usr or /nix. By default, " +
			"brownout uses the host's ZooKeeper package",
	},
}

// reservedFields lists the zoo.cfg fields that "zoo_cfg" must not contain, because brownout sets them or they have
// their own setting.
var reservedFields = []string{
	"dataDir", "dataLogDir", "clientPort", "clientPortAddress", "tickTime", "syncLimit",
	"dynamicConfigFile", "4lw.commands.whitelist",
}

// checkSettings returns the errors in the settings for extra allocation ("garbage") and in the extra zoo.cfg lines.
func checkSettings(config map[string]string) (out []kind.SettingError) {
	addError := func(setting, hint, format string, a ...any) {
		out = append(out, kind.SettingError{Setting: setting, Msg: fmt.Sprintf(format, a...), Hint: hint})
	}
	if g := config["garbage"]; g != "" {
		if _, err := quantity.ParseByteRate(g); err != nil {
			addError("garbage", "", "%v", err)
		}
	}
	heap := settingInt(config, "heap")
	kept := settingInt(config, "garbage_kept")
	if kept > heap/2 {
		addError("garbage_kept", "increase heap", "%s is more than half of the heap of %s", quantity.Size(kept),
			quantity.Size(heap))
	}
	if kept > 0 && garbageRate(config) == 0 {
		out = append(out, kind.SettingError{
			Setting:  "garbage_kept",
			Msg:      "garbage_kept has no effect without garbage",
			Hint:     "add garbage: 50MiB/s",
			IsUnused: true,
		})
	}
	for line := range strings.Lines(config["zoo_cfg"]) {
		name, _, ok := strings.Cut(strings.TrimSpace(line), "=")
		name = strings.TrimSpace(name)
		switch {
		case name == "" || strings.HasPrefix(name, "#"):
		case !ok:
			addError("zoo_cfg", "write NAME=VALUE", "%q is not a valid zoo.cfg line", name)
		case slices.Contains(reservedFields, name) || strings.HasPrefix(name, "server."):
			addError("zoo_cfg", "", "%s is set by brownout, or has its own setting", name)
		}
	}
	return out
}

// settingValue returns a setting in its canonical form. It falls back to the default, or to "" if there is none.
func settingValue(config map[string]string, name string) string {
	return kind.Kind{Settings: settings}.WithDefaults(config)[name]
}

// settingInt returns a setting that is a count or a size in bytes.
func settingInt(config map[string]string, name string) int64 {
	// The canonical form is a plain integer, so it always parses.
	v, _ := strconv.ParseInt(settingValue(config, name), 10, 64)
	return v
}

// garbageRate returns each node's extra allocation rate, in bytes per second.
func garbageRate(config map[string]string) int64 {
	// checkSettings reports an invalid rate, so the error can be ignored here.
	v, _ := quantity.ParseByteRate(settingValue(config, "garbage"))
	return v
}
