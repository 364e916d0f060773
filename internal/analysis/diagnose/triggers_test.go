package diagnose

import (
	"testing"

	"brownout/internal/analysis/causes"
	"brownout/internal/run"
)

func TestFailoverGoesToTheGCPauseThatStoppedTheLeader(t *testing.T) {
	const measured, outage = 40e6, 700e6

	for name, tt := range map[string]struct {
		node       string
		signal     run.Signal
		wantGCTime float64
	}{
		"a long pause":           {"n1", run.Signal{Name: gcPauseName, Now: 1}, outage},
		"short pauses":           {"n1", run.Signal{Name: gcPauseName, Now: 0.2}, measured},
		"a pause of a follower":  {"n2", run.Signal{Name: gcPauseName, Now: 1}, measured},
		"a concurrent collector": {"n1", run.Signal{Name: "GC CPU time", Now: 1}, measured},
	} {
		gc := &row{delaySite: delaySite{state: run.InGC, node: tt.node}, ns: measured, isCause: true}
		gc.signals = []run.Signal{tt.signal}
		f := &finding{table: table{rows: []*row{gc}, total: outage}}
		election := &causes.Trigger{States: []run.State{run.Unexplained}, Coverage: 1}
		election.Culprit = run.CulpritElection
		election.Node = "n1"

		f.annotate([]*causes.Trigger{election})
		assertEqual(t, name, gc.ns, tt.wantGCTime)
		assertEqual(t, name+": the election has a row", len(f.table.rows) > 1, tt.wantGCTime != outage)
	}
}

func TestLargerValuesAccountOnlyForAHealthyCollector(t *testing.T) {
	for gcShare, want := range map[float64]string{0.3: run.CulpritLargeValues, 0.4: run.CulpritGC} {
		gc := &row{delaySite: delaySite{state: run.InGC, node: "n1"}, ns: 4e6, isCause: true}
		f := &finding{table: table{rows: []*row{gc}, total: gc.ns}}
		f.now = &timeBreakdown{nodes: map[string]*nodeBreakdown{"n1": {gcCPUShare: gcShare}}}
		largeValues := &causes.Trigger{States: []run.State{run.InGC}, Coverage: 1, AddsWork: true}
		largeValues.Culprit = run.CulpritLargeValues

		f.annotate([]*causes.Trigger{largeValues})
		assertEqual(t, "cause with "+formatPercent(gcShare)+" of the CPU time in GC", gc.culprit(), want)
	}
}
