package exampletest

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
	"brownout/scenarios"
)

const repo = "../../.."

// An example is one command on one scenario, and its expected verdict.
type example struct {
	file    string      // path below docs, or the name of a built-in scenario
	variant string      // distinguishes the rows of one file
	uses    string      // the software whose version varies, as .ci/test-examples names it
	command string      // default: run
	flags   []string    // more arguments of the command
	want    run.Verdict // default: pass. Commands other than run are judged by this verdict's exit code.
	reason  run.Reason  // expected reason, if the verdict is not a pass
}

// kvserver is the value of example.software for the examples that need only brownout.
const kvserver = "kvserver"

var (
	// These time budgets suffice to show that a command works on the example. They are too small to find a rare bug.
	searchBudget = []string{"--for", "10s", "--jobs", "1", "--seed", "1", "--shrink", "0"}
	whatifBudget = []string{"--for", "15s"}
)

var examples = []example{
	{file: "examples/compose/scenario.yaml", uses: "etcd"},
	{file: "examples/mystore/mystore.yaml", uses: "python", want: run.Violation, reason: run.WriteLost},
	{file: "examples/rabbitmq/quorum.yaml", uses: "rabbitmq"},
	{file: "examples/watch/scenario.yaml", uses: "python"},

	{file: "examples/mariadb/galera.yaml", uses: "galera"},
	{
		file: "examples/mariadb/jepsen-repeatable-read.yaml", uses: "mariadb",
		want: run.Violation, reason: run.CheckFailed,
	},
	{file: "examples/mariadb/txn.yaml", uses: "mariadb"},

	{
		file: "examples/postgresql/jepsen-12.3.yaml", uses: "postgresql-12.3",
		want: run.Violation, reason: run.CheckFailed,
	},
	{file: "examples/postgresql/jepsen-12.3.yaml", variant: "control", uses: "postgresql"},
	{file: "examples/postgresql/kv.yaml", uses: "postgresql"},
	{
		file: "examples/postgresql/kv.yaml", variant: "client-program", uses: "postgresql",
		flags: set(
			"target.client=python3 ./client.py", "target.leader=primary", "target.ready.command=pg_isready",
			`target.setup=[{on: primary, command: "psql -c 'create table kv (k text primary key, v text)'"}]`,
		),
	},
	{file: "examples/postgresql/kv-async-commit.yaml", uses: "postgresql", want: run.Violation, reason: run.WriteLost},
	{file: "examples/postgresql/patroni.yaml", uses: "patroni"},
	{file: "examples/postgresql/pgbench.yaml", uses: "postgresql"},
	{file: "examples/postgresql/search.yaml", uses: "postgresql", command: "crashtest", flags: searchBudget},
	{file: "examples/postgresql/standby.yaml", uses: "postgresql"},
	{file: "examples/postgresql/txn.yaml", uses: "postgresql"},

	{file: "examples/redis/cluster-search.yaml", uses: "redis", command: "hunt", flags: searchBudget},
	{file: "examples/redis/stream.yaml", uses: "redis"},

	{file: "examples/whatif/all-disks.yaml", uses: "etcd", command: "whatif", flags: whatifBudget},
	{file: "examples/whatif/client-link.yaml", uses: "redis", command: "whatif", flags: whatifBudget},
	{file: "examples/whatif/closed-disk.yaml", uses: "redis", command: "whatif", flags: whatifBudget},
	{file: "examples/whatif/closed-links.yaml", uses: "etcd", command: "whatif", flags: whatifBudget},
	{file: "examples/whatif/cpu.yaml", uses: kvserver, command: "whatif", flags: whatifBudget},
	{file: "examples/whatif/leader-disk.yaml", uses: kvserver, command: "whatif", flags: whatifBudget},
	{file: "examples/whatif/peer-links.yaml", uses: "etcd", command: "whatif", flags: whatifBudget},
	{file: "examples/whatif/quota.yaml", uses: kvserver, command: "whatif", flags: whatifBudget},

	{file: "sweep/depfast.yaml", uses: "etcd", command: "sweep"},
	{file: "sweep/leader-disk.yaml", uses: kvserver, command: "sweep"},
	{file: "sweep/leader-disk-grid.yaml", uses: kvserver, command: "sweep"},
	{file: "sweep/retry-storm-map.yaml", uses: kvserver, command: "sweep"},
	{file: "sweep/saturation.yaml", uses: kvserver, command: "sweep"},
	{file: "sweep/xinda-delay.yaml", uses: "etcd", command: "sweep"},
	{file: "sweep/xinda-disk.yaml", uses: "etcd", command: "sweep"},
	{file: "sweep/xinda-loss.yaml", uses: "etcd", command: "sweep"},
	{file: "sweep/xinda-zones-delay.yaml", uses: "etcd", command: "sweep"},
	{file: "sweep/xinda-zones-loss.yaml", uses: "etcd", command: "sweep"},
	{file: "sweep/zones.yaml", uses: kvserver, command: "sweep"},
	{file: "sweep/zones-grid.yaml", uses: kvserver, command: "sweep"},

	// There is at least one built-in scenario for each third-party store.
	{file: "etcd-replace-member", uses: "etcd"},
	{file: "galera-unsynced-copy", uses: "galera", want: run.Fail, reason: run.NodeEnded},
	{file: "mariadb-failed-update", uses: "mariadb", want: run.Violation, reason: run.WriteLost},
	{file: "nats-power-loss-synced", uses: "nats"},
	{file: "postgresql-empty-lock", uses: "postgresql", want: run.Fail, reason: run.NodeEnded},
	{file: "redis-failover", uses: "redis", want: run.Violation, reason: run.WriteLost},
	{
		file: "redis-failover", variant: "valkey", uses: "valkey", flags: []string{"--target", "valkey"},
		want: run.Violation, reason: run.WriteLost,
	},
	{file: "zookeeper-stale-reads", variant: "sync", uses: "zookeeper", flags: set("target.config.reads=sync")},
}

// notScenarios are the YAML files below docs that other programs read.
var notScenarios = []string{
	"examples/compose/compose.yaml", "sweep/github.yml", "sweep/gitlab-ci.yml", "sweep/kubernetes.yaml",
}

// set returns a --set flag for each override.
func set(overrides ...string) (flags []string) {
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

func TestEveryExampleHasARow(t *testing.T) {
	err := fs.WalkDir(os.DirFS(repo+"/docs"), ".", func(file string, _ fs.DirEntry, err error) error {
		isYAML := path.Ext(file) == ".yaml" || path.Ext(file) == ".yml"
		hasRow := slices.ContainsFunc(examples, func(e example) bool { return e.file == file })
		if isYAML && !hasRow && !slices.Contains(notScenarios, file) {
			t.Errorf("docs/%s has no row in the table of examples, so make test-examples does not run it", file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A row whose software the script never installs would be skipped on every source.
func TestEveryRowCanRun(t *testing.T) {
	script, err := os.ReadFile(repo + "/.ci/test-examples")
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
		if e.uses != kvserver && !slices.Contains(installed, e.uses) {
			t.Errorf("%s uses %s, which .ci/test-examples does not install", e.name(), e.uses)
		}
		if e.isBuiltin() {
			if _, ok := scenarios.Get(e.file); !ok {
				t.Errorf("there is no built-in scenario %s", e.file)
			}
		} else if _, err := os.Stat(repo + "/docs/" + e.file); err != nil {
			t.Error(err)
		}
	}
}
