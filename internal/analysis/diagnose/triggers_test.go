package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/analysis/causes"
	"brownout/internal/run"
)

func TestTriggerNamesOnlyTheRowsWhoseCountItRaised(t *testing.T) {
	newTrigger := func(culprit string, coverage float64, addsWork bool) *causes.Trigger {
		return &causes.Trigger{
			Suspect: run.Suspect{Culprit: culprit, Node: "n1"}, States: run.States, Coverage: coverage, AddsWork: addsWork,
		}
	}
	burst, snapshot := newTrigger(run.CulpritOverload, 1, false), newTrigger(run.CulpritBackground, 1, true)
	recovery := newTrigger(run.CulpritRecovery, 0.75, true)
	fsyncs := func(before, now float64) *row {
		return newRow(run.InDisk, "n1", 100, func(r *row) { r.signals = []run.Signal{{Unit: "ns", Before: before, Now: now}} })
	}

	for _, tt := range []struct {
		name    string
		trigger *causes.Trigger
		growth  float64 // of the written bytes, and of the CPU time per request
		row     *row
		want    string
	}{
		{"a queue", burst, 1, newRow(run.Queued, "n1", 80), "overload 80, overload 20"},
		{"a slow link", burst, 1, newRow(run.OnLink, "n1", 15), "network 15"},
		{"a link that explains little", burst, 1, newRow(run.OnLink, "n1", 14), "overload 86, network 14"},
		{"a lock while the store keeps up", burst, 1, newRow(run.OnLocks, "n1", 100), "locks 100"},
		{"the same work per request", burst, 1.5, newRow(run.OnCPU, "n1", 100), "overload 100"},
		{"more work per request", burst, 1.6, newRow(run.OnCPU, "n1", 100), "cpu 100"},
		{"fsyncs of more bytes", burst, 4, fsyncs(1e6, 3e6), "overload 100"},
		{"fsyncs that outgrew the bytes", burst, 4, fsyncs(1e6, 5e6), "disk 100"},
		{"fsyncs that no load explains", burst, 4, fsyncs(5e6, 10e6), "disk 100"},
		{"a snapshot that writes", snapshot, 4, fsyncs(1e6, 50e6), "background 100"},
		{"one that hardly does", snapshot, 1, fsyncs(1e6, 50e6), "disk 100"},
		{"a snapshot that computes", snapshot, 9, newRow(run.OnCPU, "n1", 100), "background 100"},
		{"a part of an outage", recovery, 1, newRow(run.Exited, "n1", 100), "recovery 75, down 25"},
		{"the outage of another node", recovery, 1, newRow(run.Exited, "n2", 100), "down 100"},
	} {
		f := findingBetween(clusterBreakdown(1e6, nil), clusterBreakdown(101e6, nil))
		f.before.host = hostUsage{writeRate: 1, nodeCPUs: 0.125}
		f.now.host = hostUsage{writeRate: tt.growth, nodeCPUs: 0.125 * tt.growth}
		tt.row.isCause = true
		f.table = table{rows: []*row{tt.row}, total: 100e6}

		f.annotate([]*causes.Trigger{tt.trigger})
		assertEqual(t, tt.name, formatRows(slices.Concat(f.table.causes()...)), tt.want)
	}
}

func TestHotKeyAndRefusalsAreNamedFromTheHistory(t *testing.T) {
	const full = "database space exceeded"
	for _, tt := range []struct {
		run  scriptedRun
		want string
	}{
		{scriptedRun{hotKeySpans: []run.Span{secs(8, 12)}, delays: []scriptedDelay{{secs(8, 12), 9e6}}}, run.CulpritHotKey},
		{scriptedRun{failureSpan: secs(8, 12), failure: full}, run.CulpritRefused},
		{scriptedRun{failureSpan: entireRun, failure: full}, run.CulpritRefused},
		{scriptedRun{failureSpan: entireRun, failure: full, successesPerFailure: 7}, run.CulpritRefused},
	} {
		d := tt.run.observationsWithCauses(t).diagnoseAndCheck(t, Options{})
		assertEqual(t, d.Text, formatDiagnosis(d), "named "+tt.want+"@n1 leader")
	}
}
