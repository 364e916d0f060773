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
	{HostSource, "The machine, as node `host`, twice a second. `brownout` itself and the nodes are part of it."},
	{CgroupSource, "The control group of a node's processes. What the host does not count is missing, never 0."},
	{IOSource, "The processes of a node's target, added up. A process that ends takes its numbers with it."},
	{SchedSource, "The threads of these processes, added up. Totals go on when a thread ends."},
	{ThreadsSource, "What these threads do at that instant. Of a program with many threads some are looked at, and the\nnumbers scaled up."},
	{DeviceSource, "The node's disk as the node meets it, as `iostat` would tell. Missing on a disk without brownout's file system."},
	{LinkSource, "A small UDP packet goes one way from each node, the clients and the cache to every other, ten times a second\n(less often between more than ten). It carries the time at which it was sent, and the receiving kernel notes\nwhen it came, so that it tells of the link and not of the programs at its ends. The sample's node is the sender."},
	{TCPSource, "A node's TCP connections, five times a second. Totals go on when a connection ends."},
	{RuntimeSource, "What the node's program says of itself: kvserver and its Go runtime, or ZooKeeper and its Java. Totals begin at 0 when it is started again."},
	{DiskSource, "The file system that brownout puts below a node for faults of its disk. Reads and writes are seen only\nin runs with a fault that needs them, so that even these totals tell what the plan holds."},
}

// telemetryPage writes docs/reference/telemetry.md.
func telemetryPage() []byte {
	var b bytes.Buffer
	b.WriteString(`# Telemetry

<!-- Written by go test ./internal/run -update; change internal/run/metrics.go instead. -->

` + "`telemetry.jsonl`" + ` in a run's directory has one sample a line: what one source said of one node at one time.
Nodes are sampled ten times a second, unless it says otherwise below.

` + "```json" + `
{"t_ns":1200000000,"node":"n1","source":"sched","values":{"run_ns":81000000,"slices":912,"stopped":0,"wait_ns":4100000}}
` + "```" + `

| field | meaning |
|---|---|
| ` + "`t_ns`" + ` | when the answer came, in ns since the run's start |
| ` + "`node`" + ` | the node's name, ` + "`cache`" + ` for the one downstream, ` + "`client`" + ` for where the clients are, or ` + "`host`" + ` |
| ` + "`source`" + ` | one of the headings below |
| ` + "`values`" + ` | numbers by name |

A **counter** is a total since some start: only differences between samples mean something. A **gauge** is
how things stood at that time. ` + "`from`" + ` says who counted:

| from | |
|---|---|
| host | the kernel, for the whole machine |
| node | the kernel, for one node |
| target | the node's own program |
| probe | a probe of brownout's beside the nodes, such as an operator would use |
| **testbed** | brownout's own account, which tells what was injected from what was not. An operator would not have it, and a diagnosis must not use it |

If a source could not be read, as of a program that is frozen, its sample holds only ` + "`failed`" + `: how often that
happened so far.

A part of a name in braces stands for several words, in which # is a number:

| part | words | meaning |
|---|---|---|
`)
	for _, p := range MetricParts {
		fmt.Fprintf(&b, "| `{%s}` | `%s` | %s |\n", p.Name, strings.Join(p.Words, "`, `"), p.Doc)
	}
	for _, s := range sourceDocs {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n| name | unit | | from | meaning |\n|---|---|---|---|---|\n", s.source, s.doc)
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
		t.Errorf("%s differs from internal/run/metrics.go (%v): go test ./internal/run -update", telemetryDoc, err)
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
