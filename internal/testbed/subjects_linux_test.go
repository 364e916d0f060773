package testbed

import (
	"path/filepath"
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/internal/faultfs"
	"brownout/internal/run"
	"brownout/internal/run/runtest"
)

func TestDiskMetricsMatchTheDeclaredMetricNames(t *testing.T) {
	st := faultfs.Stats{Ops: map[faultfs.Op]faultfs.OpStats{}}
	for _, op := range faultfs.Ops {
		st.Ops[op] = faultfs.OpStats{}
	}
	runtest.CheckMetricNames(t, run.DiskSource, diskMetrics(st))
}

// Events name their node's group only if the cluster has several groups.
func TestEventsNameTheNodesGroupOnlyIfThereAreSeveralGroups(t *testing.T) {
	store, proxy := cluster.Group{Name: "store", Count: 2, Serves: true}, cluster.Group{Name: "proxy", Count: 1}
	for want, groups := range map[string][]cluster.Group{",,": {store}, "store,proxy,": {store, proxy}} {
		var got []string
		l, err := NewEventLog(filepath.Join(t.TempDir(), run.EventsFile),
			func(e run.Event) { got = append(got, e.Group) })
		if err != nil {
			t.Fatal(err)
		}
		l.GroupsByNode = GroupsByNode(cluster.NewNodes("", groups))
		for _, node := range []string{"n2", "n3", ""} {
			l.Emit(run.Event{Type: run.Note, Node: node})
		}
		if err := l.Close(); err != nil || strings.Join(got, ",") != want {
			t.Errorf("groups %q, %v; want %q", got, err, want)
		}
	}
}
