package exampletest

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/treetest"
	"brownout/internal/run"
	"brownout/scenarios"
)

const repoRoot = "../../.."

// An example is one command on one scenario, and its expected verdict.
type example struct {
	file     string      // path below docs, or the name of a built-in scenario
	variant  string      // distinguishes several examples that use the same file
	software string      // the store or runtime that the example needs, as .ci/test-examples names it
	command  string      // the brownout command; the default is "run"
	flags    []string    // more arguments of the command
	want     run.Verdict // the expected verdict, pass by default; commands other than run must return its exit code
	reason   run.Reason  // expected reason, if the verdict is not a pass
	replicas string      // expected verdict on the replicas; "" for any
}

// kvserver is the value of example.software for the examples that need only brownout and Go.
const kvserver = "kvserver"

var (
	// These flags set time budgets that suffice to show that a command works on an example. They are too small to find
	// a rare bug.
	searchBudgetFlags = []string{"--for", "10s", "--jobs", "1", "--seed", "1", "--shrink", "0"}
	whatifBudgetFlags = []string{"--for", "15s"}
)

var examples = []example{
	{file: "examples/compose/scenario.yaml", software: "etcd", replicas: "ok"},
	{file: "examples/failover/failover.yaml", software: kvserver},
	{file: "examples/failover/slow-failover.yaml", software: kvserver},

	{file: "examples/go-raft/scenario.yaml", software: kvserver},
	{
		file: "examples/go-raft/scenario.yaml", variant: "stale-reads", software: kvserver,
		flags: setFlags("target.env.READS=stale"), want: run.Violation, reason: run.NotLinearizable,
	},
	{file: "examples/mystore/mystore.yaml", software: "python", want: run.Violation, reason: run.WriteLost},
	{
		// The scenario names the Python in /opt/mongodb. Here the installation's Python is the first on the PATH.
		file: "examples/mongodb/replica-set.yaml", software: "mongodb", replicas: "ok",
		flags: setFlags("target.client=python3 ./client.py"),
	},
	{file: "examples/minio/distributed.yaml", software: "minio"},
	{file: "examples/minio/failed-overwrite.yaml", software: "minio", want: run.Violation, reason: run.WriteLost},
	{file: "examples/mysql/group-replication.yaml", software: "mysql", replicas: "ok"},
	{file: "examples/rabbitmq/quorum.yaml", software: "rabbitmq"},
	{file: "examples/watch/scenario.yaml", software: "python"},

	{file: "examples/mariadb/galera.yaml", software: "galera", replicas: "ok"},
	{
		file: "examples/mariadb/jepsen-repeatable-read.yaml", software: "mariadb",
		want: run.Violation, reason: run.CheckFailed,
	},
	{file: "examples/mariadb/txn.yaml", software: "mariadb"},

	{
		file: "examples/postgresql/jepsen-12.3.yaml", software: "postgresql-12.3",
		want: run.Violation, reason: run.CheckFailed,
	},
	{file: "examples/postgresql/jepsen-12.3.yaml", variant: "control", software: "postgresql"},
	{file: "examples/postgresql/kv.yaml", software: "postgresql"},
	{
		file: "examples/postgresql/kv.yaml", variant: "client-program", software: "postgresql",
		flags: setFlags(
			"target.client=python3 ./client.py", "target.leader=primary", "target.ready.command=pg_isready",
			`target.setup=[{on: primary, command: "psql -c 'create table kv (k text primary key, v text)'"}]`,
		),
	},
	{file: "examples/postgresql/kv-async-commit.yaml", software: "postgresql", want: run.Violation, reason: run.WriteLost},
	{file: "examples/postgresql/patroni.yaml", software: "patroni", replicas: "ok"},
	{file: "examples/postgresql/pgbench.yaml", software: "postgresql"},
	{file: "examples/postgresql/search.yaml", software: "postgresql", command: "crashtest", flags: searchBudgetFlags},
	{file: "examples/postgresql/standby.yaml", software: "postgresql", replicas: "ok"},
	{
		file: "examples/postgresql/standby.yaml", variant: "replay-paused", software: "postgresql",
		flags: setFlags(
			"timeline.faults=[{at: 0s, for: 2s, net.partition: {isolate: standby}}]", "workload.endpoints=leader",
			`timeline.actions=[{at: 0s, exec: {on: standby, command: "psql -c 'select pg_wal_replay_pause()'"}}]`,
		),
		want: run.Fail, reason: run.NotRecovered, replicas: "stuck",
	},
	{
		file: "examples/postgresql/sync-standby.yaml", software: "postgresql", command: "profile",
		flags: []string{"--role", "follower", "--fault", "fsync", "--for", "40s", "--busy-host"},
	},
	{file: "examples/postgresql/txn.yaml", software: "postgresql"},

	{file: "examples/raft-bugs/raft-612.yaml", software: kvserver, want: run.Fail, reason: run.NotRecovered},
	{file: "examples/raft-bugs/raft-612-control.yaml", software: kvserver},
	{file: "examples/raft-bugs/raft-697.yaml", software: kvserver, want: run.Fail, reason: run.NotRecovered},
	{file: "examples/raft-bugs/raft-697-control.yaml", software: kvserver},

	{file: "examples/redis/cluster-search.yaml", software: "redis", command: "hunt", flags: searchBudgetFlags},
	{file: "examples/redis/stream.yaml", software: "redis"},

	{file: "examples/shop/scenario.yaml", software: "python"},
	{
		file: "examples/shop/scenario.yaml", variant: "hunt", software: "python", command: "hunt",
		flags: []string{"--for", "40s", "--shrink", "0", "--set", "target.env.BUG=new-key-per-retry"},
		want:  run.Violation,
	},

	{file: "examples/whatif/all-disks.yaml", software: "etcd", command: "whatif", flags: whatifBudgetFlags},
	{file: "examples/whatif/client-link.yaml", software: "redis", command: "whatif", flags: whatifBudgetFlags},
	{file: "examples/whatif/closed-disk.yaml", software: "redis", command: "whatif", flags: whatifBudgetFlags},
	{file: "examples/whatif/closed-links.yaml", software: "etcd", command: "whatif", flags: whatifBudgetFlags},
	{file: "examples/whatif/cpu.yaml", software: kvserver, command: "whatif", flags: whatifBudgetFlags},
	{file: "examples/whatif/leader-disk.yaml", software: kvserver, command: "whatif", flags: whatifBudgetFlags},
	{file: "examples/whatif/peer-links.yaml", software: "etcd", command: "whatif", flags: whatifBudgetFlags},
	{file: "examples/whatif/quota.yaml", software: kvserver, command: "whatif", flags: whatifBudgetFlags},

	{file: "sweep/depfast.yaml", software: "etcd", command: "sweep"},
	{file: "sweep/election-timeout.yaml", software: "etcd", command: "sweep"},
	{file: "sweep/leader-disk.yaml", software: kvserver, command: "sweep"},
	{file: "sweep/leader-disk-grid.yaml", software: kvserver, command: "sweep"},
	{file: "sweep/pipelining.yaml", software: kvserver, command: "sweep"},
	{file: "sweep/retry-storm-map.yaml", software: kvserver, command: "sweep"},
	{file: "sweep/saturation.yaml", software: kvserver, command: "sweep"},
	{file: "sweep/xinda-delay.yaml", software: "etcd", command: "sweep"},
	{file: "sweep/xinda-disk.yaml", software: "etcd", command: "sweep"},
	{file: "sweep/xinda-loss.yaml", software: "etcd", command: "sweep"},
	{file: "sweep/zones.yaml", software: kvserver, command: "sweep"},
	{file: "sweep/zones-grid.yaml", software: kvserver, command: "sweep"},

	// There is at least one built-in scenario for each third-party store.
	{file: "etcd-replace-member", software: "etcd"},
	{file: "galera-unsynced-copy", software: "galera", want: run.Fail, reason: run.NodeEnded},
	{file: "mariadb-failed-update", software: "mariadb", want: run.Violation, reason: run.WriteLost},
	{file: "nats-power-loss-synced", software: "nats"},
	{file: "postgresql-empty-lock", software: "postgresql", want: run.Fail, reason: run.NodeEnded},
	{file: "redis-failover", software: "redis", want: run.Violation, reason: run.WriteLost},
	{
		file: "redis-failover", variant: "valkey", software: "valkey", flags: []string{"--target", "valkey"},
		want: run.Violation, reason: run.WriteLost,
	},
	{file: "zookeeper-stale-reads", variant: "sync", software: "zookeeper", flags: setFlags("target.config.reads=sync")},
}

// nonScenarioFiles are the YAML files below docs that other programs read.
var nonScenarioFiles = []string{
	"examples/compose/compose.yaml", "examples/shop/compose.yaml",
	"sweep/github.yml", "sweep/gitlab-ci.yml", "sweep/kubernetes.yaml", "examples/go-raft/github-workflow.yml",
}

// setFlags returns a --set flag for each override.
func setFlags(overrides ...string) (flags []string) {
	for _, override := range overrides {
		flags = append(flags, "--set", override)
	}
	return flags
}

func (e example) isBuiltin() bool { return !strings.HasSuffix(e.file, ".yaml") }

// name returns the name of the example's subtest, such as postgresql/txn or builtin/redis-failover.valkey.
func (e example) name() string {
	name := strings.TrimSuffix(strings.TrimPrefix(e.file, "examples/"), ".yaml")
	if e.isBuiltin() {
		name = "builtin/" + name
	}
	if e.variant != "" {
		name += "." + e.variant
	}
	return name
}

func TestEveryExampleFileHasATestCase(t *testing.T) {
	err := fs.WalkDir(treetest.DirFS(repoRoot+"/docs"), ".", func(file string, _ fs.DirEntry, err error) error {
		isYAML := path.Ext(file) == ".yaml" || path.Ext(file) == ".yml"
		hasRow := slices.ContainsFunc(examples, func(e example) bool { return e.file == file })
		if isYAML && !hasRow && !slices.Contains(nonScenarioFiles, file) {
			t.Errorf("docs/%s has no row in the table of examples, so make test-examples does not run it", file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Each example's scenario must exist, and .ci/test-examples must install its software. Otherwise the example would
// always be skipped.
func TestEveryExampleCanRunInCI(t *testing.T) {
	script, err := os.ReadFile(repoRoot + "/.ci/test-examples")
	if err != nil {
		t.Fatal(err)
	}
	var installed []string
	for line := range strings.Lines(string(script)) {
		if words := strings.Fields(line); len(words) > 1 && strings.HasPrefix(words[0], "from_") {
			installed = append(installed, words[1])
		}
	}
	for _, e := range examples {
		if e.software != kvserver && !slices.Contains(installed, e.software) {
			t.Errorf("%s uses %s, which .ci/test-examples does not install", e.name(), e.software)
		}
		if e.isBuiltin() {
			if _, ok := scenarios.Get(e.file); !ok {
				t.Errorf("there is no built-in scenario %s", e.file)
			}
		} else if _, err := os.Stat(repoRoot + "/docs/" + e.file); err != nil {
			t.Error(err)
		}
	}
}
