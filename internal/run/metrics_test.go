package run

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write docs/reference/telemetry.md")

const telemetryDoc = "../../docs/reference/telemetry.md"

// sourceDocs say what the sources are, in the order of [Metrics].
var sourceDocs = []struct{ source, doc string }{
	{HostSource, "The whole machine, as node `host`, twice a second. It includes `brownout` itself and the nodes."},
	{CgroupSource, "The cgroup of a node's processes. A metric that the host does not provide is missing, never 0."},
	{IOSource, "Sums over the target's processes on a node. The totals drop when a process exits."},
	{SchedSource, "Sums over the threads of these processes. The totals include threads that have exited."},
	{KernelSource, "Sums over these threads, from BPF programs on scheduler and system call tracepoints. Times " +
		"grow while\na wait is in progress. The source needs Linux 5.18 with BTF; without it, the diagnosis uses " +
		"`sched` and `threads`."},
	{ThreadsSource, "Thread states, ten times a second. For a process with many threads, a subset is sampled " +
		"and the\ncounts are scaled up."},
	{DeviceSource, "Disk latency as the node sees it, comparable to `iostat`. slowfs measures it for any target, " +
		"in\nbuckets 12.5 % wide. Without slowfs only etcd has it: its WAL's histogram, once a second."},
	{ReplicationSource, "Replication lag of kvserver, etcd, NATS, ZooKeeper and Redis, from the polls of each " +
		"node's role: ten\ntimes a second, or less often with more than nine nodes. A node that does not respond " +
		"falls behind."},
	{LinkSource, "One-way UDP probes between all nodes, the clients and the cache, ten times a second. With more " +
		"than\nten endpoints the links take turns, 100 at a time, and a sample has only those. Each probe carries " +
		"its send time and\ngets a kernel receive timestamp, so it measures the link and not the processes at its " +
		"ends. The sample's node is the sender."},
	{TCPSource, "The TCP connections that the target's processes hold, twice a second, or less often with more " +
		"than nine\nnodes. The totals include closed connections."},
	{RuntimeSource, "The target's own metrics: kvserver and its Go runtime, etcd, Redis, or ZooKeeper and its JVM. " +
		"Counters reset when the\nprocess restarts."},
	{DiskSource, "slowfs, the file system that injects disk faults, once a second. Reads and writes are intercepted only in runs " +
		"with a fault\nthat needs them, so even these totals reveal the plan."},
	{OverheadSource, overheadDoc},
	{PrometheusSource, prometheusDoc},
}

var overheadDoc = code(`CPU time since the start of the load, as node «host», once a second. «overhead» in «result.json» has the same
totals at the end of the load, with their ratio; setup, final reads and judging are not in it.

- Each process is measured by the kernel's CPU clock, and the nodes by their cgroups. Kernel work on a node's thread,
  such as forwarding its packets or recording its stack, counts for the node.
- Within the supervisor and the load generator, the parts are sections timed by thread or process clocks. Their sum is
  exact, and the split is approximate.
- The two runs of a comparison share the supervisor's time equally.
- Load processes that faults inject are not overhead; «result.json» has them as «injected_cpu_ns».`)

var prometheusDoc = code(`The series of a Prometheus endpoint, which any target can name:

«««yaml
target:
  kind: etcd
  metrics: ":2379/metrics"
«««

«««yaml
target:
  metrics: {endpoint: ":9187/metrics", interval: 500ms, keep: [pg_replication_*, pg_locks_count]}
«««

| field | meaning |
|---|---|
| «endpoint» | «:PORT/PATH» on each node; the path defaults to «/metrics». Plain HTTP, in the text format |
| «interval» | time between two scrapes: 100ms or more (default 1s). A scrape times out after 5 s |
| «keep» | metric names to record, in which «*» matches any text (default: all). A metric that an expectation names is always recorded |

«target.metrics» applies to the replicas. A group sets its own in «target.groups.NAME.metrics», and a compose service in
«target.services.NAME.metrics». brownout connects from within the node's network namespace, to the node's address or
else to its loopback, so network faults do not affect a scrape.

Series keep their names and units, with sorted labels: «grpc_server_handled_total{grpc_code="OK",grpc_method="Put"}».
A histogram is «NAME_bucket{le="…"}», «NAME_sum» and «NAME_count»; a summary has «NAME{quantile="…"}» in place of the
buckets. NaN and infinite values are left out. The diagnosis does not use these series.

A sample has only the series that changed since the previous scrape, unless it has «scrape_full». A node records at most
3000 distinct series in a run, and up to 6000 with those that expectations name; the largest metrics are dropped first.
The first failed scrape of a node is a progress message. The result warns if every scrape of a node failed, if no
series matched, or if series were dropped.`)

// code puts backquotes, which a raw string cannot hold, in place of guillemets.
func code(s string) string { return strings.NewReplacer("«", "`", "»", "`").Replace(s) }

// telemetryPage writes docs/reference/telemetry.md.
func telemetryPage() []byte {
	var b bytes.Buffer
	b.WriteString(`# Telemetry

<!-- Written by go test ./internal/run -update; change internal/run/metrics_table.go instead. -->

` + "`telemetry.jsonl`" + ` in a run directory has one sample per line: one source's metrics for one node at one time.
Nodes are sampled five times a second, or half as often if there are more than nine, unless noted below.

` + "```json" + `
{"t_ns":1200000000,"node":"n1","source":"sched","values":{"run_ns":81000000,"slices":912,"stopped":0,"wait_ns":4100000}}
` + "```" + `

| field | meaning |
|---|---|
| ` + "`t_ns`" + ` | time of the reading, in ns since the run's start |
| ` + "`node`" + ` | the node's name, ` + "`cache`" + ` for the downstream store, ` + "`client`" + ` for the clients' namespace, or ` + "`host`" + ` |
| ` + "`source`" + ` | one of the headings below |
| ` + "`values`" + ` | metric values by name |
| ` + "`group`" + ` | the node's group; only if the cluster declares several |

A **counter** is a cumulative total: use the differences between samples. A **gauge** is
the value at that time. ` + "`from`" + ` names the origin:

| from | |
|---|---|
| host | the kernel, for the whole machine |
| node | the kernel, for one node |
| target | the node's process |
| probe | an external probe that brownout runs, as an operator could |
| **testbed** | brownout's internal metrics, which reveal what was injected. An operator would not have them, and the diagnosis does not use them |

If a source could not be read, for example because the process is frozen, its sample holds only ` + "`failed`" + `: the number of
failed readings so far. If the disk fills up, the file ends at its last whole line, and the result has a warning.

A part in braces is a placeholder; # is a number:

| placeholder | values | meaning |
|---|---|---|
`)
	for _, p := range MetricParts {
		fmt.Fprintf(&b, "| `{%s}` | `%s` | %s |\n", p.Name, strings.Join(p.Words, "`, `"), p.Doc)
	}
	for _, s := range sourceDocs {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n| name | unit | type | from | meaning |\n|---|---|---|---|---|\n",
			s.source, s.doc)
		for _, m := range AllMetrics() {
			if m.Source != s.source || m.Name == ReadingsFailed {
				continue
			}
			from := string(m.Origin)
			if m.Origin == FromTestbed {
				from = "**testbed**"
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", m.Name, m.Unit, m.Kind, from, m.Doc)
		}
	}
	return b.Bytes()
}

func TestTelemetryDocIsWhatTheTableSays(t *testing.T) {
	page := telemetryPage()
	if *update {
		if err := os.WriteFile(telemetryDoc, page, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	have, err := os.ReadFile(telemetryDoc)
	if err != nil || !bytes.Equal(have, page) {
		t.Errorf("%s differs from internal/run/metrics_table.go (%v): go test ./internal/run -update", telemetryDoc, err)
	}
}

func TestMetricsAreWhole(t *testing.T) {
	seen := map[metricKey]bool{}
	for _, m := range AllMetrics() {
		if m.Doc == "" || m.Unit == "" || m.Kind == "" || m.Origin == "" {
			t.Errorf("%s %s: a part of the row is missing", m.Source, m.Name)
		}
		if !slices.ContainsFunc(sourceDocs, func(s struct{ source, doc string }) bool { return s.source == m.Source }) {
			t.Errorf("%s %s: docs/reference/telemetry.md has no such source", m.Source, m.Name)
		}
		for _, name := range m.Names() {
			if strings.ContainsAny(name, "{}") || seen[metricKey{m.Source, name}] {
				t.Errorf("%s %s: twice, or of an unknown part", m.Source, name)
			}
			seen[metricKey{m.Source, name}] = true
			if strings.HasSuffix(name, "_ns") != (m.Unit == Nanoseconds) && m.Name != KVRaftLastContact && m.Name != DeviceFsyncBucket || strings.HasSuffix(name, "_bytes") != (m.Unit == Bytes) {
				t.Errorf("%s %s is in %s", m.Source, name, m.Unit)
			}
		}
	}
}

func TestADiagnosisDoesNotSeeTheInjectorsAccount(t *testing.T) {
	for _, tt := range []struct {
		source string
		names  string
		want   string
	}{
		{DiskSource, "fsync_delay_ns fsync_own_count waiting failed", ""},
		{HostSource, "busy_ns own_ns foreign_cpu", "busy_ns"},
		{RuntimeSource, "gc_pause_p99_ns gc_pause_p50_ns shard12_raft_term raft_term shard_raft_term failed", "failed gc_pause_p99_ns raft_term shard12_raft_term"},
		{TCPSource, "rtt_n3_ns rtt_nx_ns peer_conns fsync_delay_ns", "peer_conns rtt_n3_ns"},
		{"another", "failed", ""},
	} {
		s := Sample{T: 1, Node: "n1", Source: tt.source, Values: map[string]float64{}}
		for _, name := range strings.Fields(tt.names) {
			s.Values[name] = 1
		}
		all := len(s.Values)
		got := s.Observed()
		if names := strings.Join(slices.Sorted(maps.Keys(got.Values)), " "); names != tt.want || got.Node != "n1" {
			t.Errorf("of %s %s a diagnosis sees %q, want %q", tt.source, tt.names, names, tt.want)
		}
		if len(s.Values) != all {
			t.Errorf("%s: the sample itself was changed", tt.source)
		}
	}
}
