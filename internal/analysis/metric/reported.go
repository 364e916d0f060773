package metric

import (
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// A reportedMetrics describes which runtime metrics a built-in store reports.
type reportedMetrics struct {
	own                []run.Metric // the store's own rows of the table of metrics
	sharedWithKVServer []string     // names of kvserver series that this store also reports
}

// reportedMetricsByStore maps each built-in store to the runtime metrics that it reports. Any other target is assumed
// to be able to report any metric.
var reportedMetricsByStore = map[string]reportedMetrics{
	"kvserver": {own: run.KVServerMetrics},
	"nats":     {},
	"redis":    {run.RedisMetrics, []string{run.KVClients, run.KVCommands, run.KVFailures}},
	"etcd": {run.EtcdMetrics, []string{
		run.KVTotalAllocBytes, run.KVGCCycles, run.KVGCPause, run.KVGoroutines, run.KVHeap, run.KVMemory,
		run.KVLogBytesWritten,
		run.KVRaftAppliedIndex, run.KVRaftCommitIndex, run.KVRaftRole, run.KVRaftTerm,
		run.LogFsyncs, run.LogFsyncTime, run.SnapshotsInstalled,
	}},
	"zookeeper": {run.ZooKeeperMetrics, []string{
		run.KVTotalAllocBytes, run.KVClients, run.KVGCCPU, run.KVGCCycles, run.KVGCPause,
		run.KVPauseCount, run.KVPauseMax, run.KVPauseP99,
	}},
}

// mayReportSeries reports whether a store may have the named runtime series. It returns false only if the store is
// known to lack the series.
func mayReportSeries(store, name string) bool {
	r, known := reportedMetricsByStore[store]
	return !known || name == run.FailedSamples || slices.ContainsFunc(run.AllMetrics(), func(m run.Metric) bool {
		row, _ := run.LookupMetric(run.RuntimeSource, name) // several metrics may share the name
		named := m == row || (m.Source == run.RuntimeSource && slices.Contains(m.Names(), name))
		return named && (slices.Contains(r.own, m) || slices.Contains(r.sharedWithKVServer, m.Name))
	})
}

// builtinStoresOf returns the kinds of built-in store in a target, whose state brownout knows how to query. A node
// group counts as such a store if either its kind or its client protocol is built in.
func builtinStoresOf(t plan.Target) (stores []string) {
	for _, g := range t.NodeGroups() {
		if groupTarget := t.Of(g); groupTarget.Program == nil {
			stores = append(stores, groupTarget.Kind)
		} else if _, builtin := reportedMetricsByStore[strings.Join(groupTarget.Program.Client, " ")]; builtin {
			stores = append(stores, groupTarget.Program.Client[0])
		}
	}
	return stores
}

// checkTargetReportsData records a problem if the target never reports the data that the query needs.
func (v *queryValidator) checkTargetReportsData(q Query) {
	const scrape = "name a series of the kernel, such as memory, or one of the program's own with target.metrics"
	stores := builtinStoresOf(v.Target)
	has := func(store string) bool { return mayReportSeries(store, q.Series.Name) }
	switch source := q.Series.Source; {
	case source == run.ReplicationSource && !v.Target.ReportsPositions():
		v.addProblem("", q.MetricText()+" needs replication positions, which this program does not report",
			run.DeclarePositionHint, "target")
	case source == run.RuntimeSource && !slices.ContainsFunc(stores, has):
		v.addProblem(q.Series.Text, "this target does not report "+q.Series.Text, scrape, "target")
	case source == run.DiskSource && v.Target.Disk == plan.DiskPlain:
		v.addProblem(q.Series.Text, "only slowfs reports "+q.Series.Text, "set target.disk: slowfs")
	case q.Name == LeaderChanges && !v.Cluster.Nodes.HasLeader() && len(v.Cluster.Nodes.Replicas()) > 1:
		v.addProblem("", q.MetricText()+" needs a leader, and brownout cannot determine this program's",
			"set target.leader", "target")
	}
}
