package etcd

import (
	"fmt"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/target/install"
	"brownout/internal/target/kind"
)

// Kind describes the etcd target.
var Kind = kind.Kind{
	Name: "etcd", Client: "etcdctl --endpoints NODE:2379 endpoint status",
	Doc:      "etcd 3.5 to 3.7, installed or built with brownout target build etcd",
	Settings: settings, Check: checkSettings, Guarantees: guarantees, FailoverTime: failoverTime,
	Detector: detector, Overrides: overrides,
	Actions: []string{
		plan.LeaderMove, plan.MemberAdd, plan.MemberRemove, plan.StoreSnapshot, plan.StoreCompact, plan.StoreDefragment,
	},
	FixedSettings: []string{optionReads, optionRole},
	AuthForms:     []string{kind.AuthPassword, kind.AuthUserPassword},
	CheckAuth:     checkAuth,
	Workloads:     []string{"watch", "lease", "txn"}, Operations: []string{"range", "txn", "compact"},
}

// Recipe builds etcd from its Go module.
var Recipe = install.Recipe{
	Name: "etcd", Program: "etcd", Package: "go.etcd.io/etcd/server/v3", KnownVersions: []string{
		"3.5.36",
		"3.6.17", "3.7.4",
	},
}

const linearizable, serializable = "linearizable", "serializable"

// optionRole is the setting that selects the role of the clients' user: the role named rootUser, or readWriteRole.
const optionRole, readWriteRole = "role", "readwrite"

const optionCommitInterval, optionCompactionBatch = "commit_interval", "compaction_batch"

// settings lists the etcd options that a plan can set by name. Any other option goes into the "flags" setting. The
// defaults are etcd's, except for "procs".
var settings = []kind.Setting{
	{
		Name: "version", Type: kind.Text, Default: "latest",
		Doc: "the version of etcd to run, or its beginning, such as 3.6. `latest` is the newest version that " +
			"`brownout target build` has built, or else the one installed on the host",
	},
	{
		Name: "reads", Type: kind.Enum, Choices: []string{linearizable, serializable}, Default: linearizable,
		Doc: "the consistency of reads. A `linearizable` read returns the latest write. A `serializable` read " +
			"is served from any node's own copy, and may be stale",
	},
	{
		Name: optionRole, Type: kind.Enum, Choices: []string{rootUser, readWriteRole},
		Doc: "the role of the user in `target.auth`. By default it is `root`, for which etcd checks no " +
			"permissions. With `readwrite`, the user may only read and write keys, and brownout logs in as root " +
			"with the same password for its probes and actions",
	},
	{
		Name: "heartbeat", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(10 * time.Second),
		Default: "100ms", Doc: "how often the leader sends heartbeats, in whole milliseconds",
	},
	{
		Name: "election", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(50 * time.Second),
		Default: "1s",
		Doc: "how long a follower waits without a heartbeat before it starts an election, in whole milliseconds. " +
			"It must be at least 5 times `heartbeat`. The actual wait is random, and up to twice as long",
	},
	{
		Name: "snapshot_count", Min: 1, Max: 1 << 40, Default: "10000",
		Doc: "the number of new log entries after which a node takes a snapshot. Outside brownout, etcd 3.5 " +
			"defaults to 100000",
	},
	{
		Name: optionCommitInterval, Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Hour),
		Default: "100ms", Doc: "the longest time until a node commits the applied writes to its database",
	},
	{
		Name: optionCompactionBatch, Min: 1, Max: 1 << 30,
		Default: "1000", Doc: "the number of revisions that a compaction deletes in one step",
	},
	{
		Name: "quota", Type: kind.Bytes, Min: 1 << 16, Max: 1 << 40, Default: "2GiB",
		Doc: "the size of the database above which etcd rejects writes",
	},
	{
		Name: "procs", Min: 0, Max: 1 << 10, Default: "0",
		Doc: "the number of CPUs that each node's Go runtime uses (GOMAXPROCS). With 0, the host's CPUs are " +
			"divided among the nodes",
	},
	{
		Name: "flags", Type: kind.Text,
		Doc: "further command-line flags for etcd, such as `--max-txn-ops=256 --unsafe-no-fsync`",
	},
}

// reservedFlags lists the etcd flags that the "flags" setting must not contain. Each maps to the setting to use
// instead, or to "" if brownout sets the flag itself.
var reservedFlags = map[string]string{
	"name": "", "data-dir": "", "wal-dir": "", "config-file": "", "listen-peer-urls": "", "listen-client-urls": "",
	"listen-client-http-urls":     "",
	"initial-advertise-peer-urls": "", "advertise-client-urls": "", "initial-cluster": "", "initial-cluster-state": "",
	"initial-cluster-token": "",
	"discovery":             "", "discovery-srv": "", "force-new-cluster": "",
	"heartbeat-interval": "heartbeat", "election-timeout": "election", "snapshot-count": "snapshot_count",
	"quota-backend-bytes": "quota",
}

// checkSettings returns the errors in the heartbeat and election settings, and in the extra flags.
func checkSettings(config map[string]string) (out []kind.SettingError) {
	addError := func(setting, format string, a ...any) {
		out = append(out, kind.SettingError{Setting: setting, Msg: fmt.Sprintf(format, a...)})
	}
	all := withDefaults(config)
	heartbeat := kind.DurationSetting(all, "heartbeat")
	election := kind.DurationSetting(all, "election")
	if election < 5*heartbeat {
		at := "election"
		if config[at] == "" {
			at = "heartbeat"
		}
		addError(at, "election %s is less than 5 times heartbeat %s, which etcd refuses", quantity.Duration(election),
			quantity.Duration(heartbeat))
	}
	for _, name := range []string{"heartbeat", "election"} {
		if d := kind.DurationSetting(all, name); d%time.Millisecond != 0 {
			addError(name, "%s %s is not in whole milliseconds", name, quantity.Duration(d))
		}
	}
	for i, word := range strings.Fields(config["flags"]) {
		flag, dashed := strings.CutPrefix(word, "--")
		if !dashed && i == 0 {
			addError("flags", "%q is not a flag: want --NAME=VALUE", word)
		}
		name, _, _ := strings.Cut(flag, "=")
		instead, reserved := reservedFlags[name]
		switch {
		case !dashed || !reserved:
		case instead == "":
			addError("flags", "--%s is set by brownout", name)
		default:
			addError("flags", "--%s: use the setting %s instead", name, instead)
		}
	}
	return out
}

// checkAuth rejects a limited role unless the clients log in as a user other than root.
func checkAuth(config map[string]string, auth *plan.Auth) []kind.SettingError {
	if withDefaults(config)[optionRole] != readWriteRole || (auth != nil && auth.User != "" && auth.User != rootUser) {
		return nil
	}
	return []kind.SettingError{{
		Setting: optionRole,
		Msg:     "role readwrite needs a login; set target.auth to a password and a user other than root",
	}}
}

// withDefaults returns config with the default added for each setting that it omits.
func withDefaults(config map[string]string) map[string]string {
	return kind.Kind{Settings: settings}.WithDefaults(config)
}
