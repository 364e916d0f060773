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
	{ThreadsSource, "Thread states at the time of the sample. For a process with many threads, a subset is sampled " +
		"and the\ncounts are scaled up."},
	{DeviceSource, "Disk latency as the node sees it, comparable to `iostat`. Missing on a disk without slowfs."},
	{LinkSource, "One-way UDP probes between all nodes, the clients and the cache, ten times a second (less often " +
		"with more\nthan ten endpoints). Each carries its send time and gets a kernel receive timestamp, so it " +
		"measures the link and\nnot the processes at its ends. The sample's node is the sender."},
	{TCPSource, "A node's TCP connections, five times a second. The totals include closed connections."},
	{RuntimeSource, "The target's own metrics: kvserver and its Go runtime, etcd, Redis, or ZooKeeper and its JVM. " +
		"Counters reset when the\nprocess restarts."},
	{DiskSource, "slowfs, the file system that injects disk faults. Reads and writes are intercepted only in runs " +
		"with a fault\nthat needs them, so even these totals reveal the plan."},
}

// telemetryPage writes docs/reference/telemetry.md.
func telemetryPage() []byte {
	var b bytes.Buffer
	b.WriteString(`# Telemetry

<!-- Written by go test ./internal/run -update; change internal/run/metrics_table.go instead. -->

` + "`telemetry.jsonl`" + ` in a run directory has one sample per line: one source's metrics for one node at one time.
Nodes are sampled ten times a second, unless noted below.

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
failed readings so far.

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
			if strings.HasSuffix(name, "_ns") != (m.Unit == Nanoseconds) && m.Name != KVRaftLastContact || strings.HasSuffix(name, "_bytes") != (m.Unit == Bytes) {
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
