package doctest

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// telemetrySources describes the sources of telemetry, in the order of the manual's page on metrics.
var telemetrySources = []struct{ name, about string }{
	{run.HostSource, "The whole machine, as node `host`, twice a second."},
	{run.CgroupSource, "A node's cgroup. A metric that the host does not provide is missing, never 0."},
	{run.IOSource, "Sums over a node's processes. The totals drop when a process exits."},
	{run.SchedSource, "Sums over a node's threads, including those that have exited."},
	{run.KernelSource, "Sums over a node's threads, from tracepoints. They need Linux 5.18 with BTF."},
	{run.ThreadsSource, "Thread states, five to ten times a second. Of many threads, a subset is sampled."},
	{run.DeviceSource, "Disk latency from slowfs, in buckets 12.5% wide. Without slowfs, only etcd and kvserver have it."},
	{run.ReplicationSource, "Replication lag of the built-in stores. A node that does not respond falls behind."},
	{run.LinkSource, "One-way UDP probes from the node, ten times a second. They bypass the store's processes."},
	{run.TCPSource, "The store's TCP connections, twice a second. The totals include closed connections."},
	{run.RuntimeSource, "The store's own metrics. Counters reset when the process restarts."},
	{run.DiskSource, "Once a second, on `target.disk: slowfs`. Reads and writes count only if a fault needs them."},
	{run.OverheadSource, "CPU time since the start of the load. The sum is exact, and the split approximate."},
	{run.PrometheusSource, "The series of the endpoint that `target.metrics` names, and these two."},
}

func TestGeneratedDocsListEveryTelemetryMetric(t *testing.T) {
	lists := map[string]map[string]string{} // Markdown lists of metrics, by source and kind
	for _, s := range telemetrySources {
		lists[s.name] = map[string]string{}
	}
	for _, m := range run.AllMetrics() {
		if lists[m.Source] == nil {
			t.Fatalf("sources lacks %s", m.Source)
		}
		if m.Origin == run.FromTestbed {
			m.Doc += "†"
		}
		if m.Name != run.FailedSamples {
			lists[m.Source][string(m.Kind)] += ListItem(m.Name, m.Doc)
		}
	}
	var b strings.Builder
	b.WriteString(TableHeader("placeholder", "words", "meaning"))
	for _, p := range run.MetricPlaceholders {
		b.WriteString(TableRow(CodeSpans("{"+p.Name+"}"), CodeSpans(p.Values...), p.Doc))
	}
	for _, s := range telemetrySources {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n", s.name, s.about)
		for _, kind := range sortedKeys(lists[s.name]) {
			fmt.Fprintf(&b, "\nIts %ss:\n\n%s", kind, lists[s.name][kind])
		}
	}
	CheckGenerated(t, docsDir+"reference/metrics.md", "metrics", b.String())
}

func TestGeneratedDocsListEveryStatisticForExpectations(t *testing.T) {
	table := TableHeader("metric", "meaning", "example")
	for _, s := range metric.Statistics {
		table += TableRow(CodeSpans(s.Name), s.Doc, CodeSpans(s.Example+" "+s.Limit))
	}
	CheckGenerated(t, docsDir+"write/expectations.md", "statistics", table)
}
