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
	{run.HostSource, "These metrics describe the whole machine. brownout samples them twice a second, and " +
		"records them under the node name `host`."},
	{run.CgroupSource, "These metrics come from the cgroup that holds a node's processes. A metric that the " +
		"host's kernel does not provide is left out, and never recorded as 0. PSI is the kernel's pressure " +
		"stall information."},
	{run.IOSource, "These metrics count the I/O of a node's processes, including those that have exited."},
	{run.SchedSource, "These metrics come from the kernel's CPU scheduler. They are summed over a node's " +
		"threads, including threads that have exited."},
	{run.KernelSource, "These metrics show what a node's threads waited for, summed over all threads. brownout " +
		"collects them at the kernel's tracepoints, which needs Linux 5.18 with BTF type information."},
	{run.ThreadsSource, "These metrics count how many of a node's threads are in each state. brownout samples " +
		"them up to ten times a second. If a node has many threads, it inspects only some of them each time."},
	{run.DeviceSource, "These metrics describe the latency of a node's fsyncs, as a total and as a histogram. " +
		"They come from slowfs, brownout's fault-injecting file system. There, the upper bound of a bucket is at " +
		"most 12.5% above its lower bound. Without slowfs, they are available only for etcd and kvserver, which " +
		"report the fsyncs of their write-ahead log in their own buckets."},
	{run.ReplicationSource, "These metrics show how far each replica is behind its leader. " +
		"While a node does not respond, brownout uses its last known position, so its `lag` grows as the leader " +
		"moves on."},
	{run.LinkSource, "These metrics describe the network alone. Ten times a second, brownout sends a small UDP " +
		"packet, called a probe packet, from the node to each destination. The store's processes do not handle " +
		"these packets. If there are more than 100 links, brownout probes 100 of them at a time, in rotation."},
	{run.TCPSource, "These metrics describe the store's TCP connections, and are sampled twice a second, or less " +
		"often in a cluster of more than nine nodes. The counters include connections that have since been " +
		"closed."},
	{run.RuntimeSource, "A built-in store reports these metrics about itself, and their counters, except positions " +
		"in the log, start again at 0 when its process restarts. A description that begins with a name, such as " +
		"etcd, applies only to that store (Java means ZooKeeper). The other metrics are kvserver's, and the other " +
		"stores report some of them too. NATS reports none."},
	{run.DiskSource, "These metrics count the file operations that pass through slowfs, brownout's fault-injecting " +
		"file system. They exist only if the nodes' data is on slowfs, and are sampled at most once a second. Reads " +
		"and writes may bypass slowfs, unless a fault or a disk limit needs to intercept them."},
	{run.OverheadSource, "These metrics show how much CPU time brownout itself has used since the load began, next " +
		"to that of the nodes. The division of brownout's total into parts is approximate."},
	{run.PrometheusSource, "This source has the metrics that brownout reads from the Prometheus endpoint in " +
		"`target.metrics`. brownout adds the two metrics below."},
}

// metricKindIntroductions has the sentence that introduces a source's list of each kind of metric.
var metricKindIntroductions = map[run.MetricKind]string{
	run.Counter: "These metrics are counters, which hold a running total:",
	run.Gauge:   "These metrics are gauges, which hold the value at the time of the sample:",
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
	b.WriteString(TableHeader("placeholder", "values", "meaning"))
	for _, p := range run.MetricPlaceholders {
		b.WriteString(TableRow(CodeSpans("{"+p.Name+"}"), CodeSpans(p.Values...), AsSentence(p.Doc)))
	}
	for _, s := range telemetrySources {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n", s.name, s.about)
		for _, kind := range sortedKeys(lists[s.name]) {
			fmt.Fprintf(&b, "\n%s\n\n%s", metricKindIntroductions[run.MetricKind(kind)], lists[s.name][kind])
		}
	}
	CheckGenerated(t, docsDir+"reference/recorded-metrics.md", "metrics", b.String())
}

func TestGeneratedDocsListEveryStatisticForExpectations(t *testing.T) {
	table := TableHeader("metric", "meaning", "example")
	for _, s := range metric.Statistics {
		table += TableRow(CodeSpans(s.Name), AsSentence(s.Doc), CodeSpans(s.Example+" "+s.Limit))
	}
	CheckGenerated(t, docsDir+"reference/metrics.md", "statistics", table)
}
