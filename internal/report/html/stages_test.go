package html

import (
	"math"
	"strings"
	"testing"

	"brownout/internal/analysis/opstats"
	"brownout/internal/analysis/trace"
	"brownout/internal/history"
	"brownout/internal/run"
)

// sampleTraces returns 5 s of request traces: writes that take 10 ms, half of it on the leader's disk, and reads that
// take 1 ms.
func sampleTraces() (out []*trace.RequestTrace) {
	for at := int64(1); at < 5e9; at += 1e7 {
		write := &trace.RequestTrace{Op: history.Op{Kind: history.Put, Key: "k1", Due: at, Return: at + 10e6}, Node: "n1"}
		write.Stages = []trace.Stage{
			{Name: "network to n1", Node: "client", Start: at, End: at + 1e6},
			{Name: "hand over", Node: "n1", Start: at + 1e6, End: at + 1.01e6},
			{Name: "decode", Node: "n1", Start: at + 1.01e6, End: at + 1.02e6},
			{Name: "leader's log: fsync", Node: "n1", Start: at + 1.02e6, End: at + 6.02e6},
			{Name: "follower: " + trace.StageRunQueueWait, Node: "n2", Start: at + 6.02e6, End: at + 10e6},
		}
		read := &trace.RequestTrace{Op: history.Op{Kind: history.Get, Key: "k1", Due: at, Return: at + 1e6}, Node: "n1"}
		read.Stages = []trace.Stage{{Name: "confirm leadership", Node: "n1", Start: at, End: at + 1e6}}
		out = append(out, write, read)
	}
	return out
}

func TestChartedStagesSumToRequestLatency(t *testing.T) {
	charts := stageCharts(sampleTraces(), 5e9)
	if len(charts) != 2 || charts[0].ID != "stages-writes" || charts[1].ID != "stages-reads" {
		t.Fatalf("%d charts", len(charts))
	}
	for i, want := range []float64{10e6, 1e6} {
		for at := range 40 {
			sum := 0.0
			for _, l := range charts[i].Lines {
				sum += l.Values[at]
			}
			// Allow an error of 1 %, because the chart omits categories that are too small to see.
			if math.Abs(sum-want) > 0.01*want {
				t.Errorf("%s: at %v s the stages add up to %v ns, want %v", charts[i].ID, charts[i].X[at], sum, want)
			}
		}
	}
	if got := charts[0].Lines[0].Text; got != "stalled" {
		t.Errorf("the first category of writes is %q", got)
	}
}

func TestRequestWaterfallChartMergesShortStagesIntoOneBar(t *testing.T) {
	j := newWaterfall("", sampleTraces()[0])
	want := []string{
		"network to n1, client", "2 short stages", "leader's log: fsync, n1",
		"follower: run-queue wait, n2",
	}
	if len(j.Steps) != len(want) {
		t.Fatalf("%+v", j.Steps)
	}
	for i, s := range j.Steps {
		if s.Text != want[i] || s.From < 0 || s.From+s.Wide > 100.5 {
			t.Errorf("step %d: %+v, want %s", i, s, want[i])
		}
	}
}

// TestLatencyIsReportedPerFault checks that each injected fault gets the waterfall of a typical request and a row of
// median latencies.
func TestLatencyIsReportedPerFault(t *testing.T) {
	periods, _ := periodsOf(run.Result{Faults: []run.Fault{
		{ID: "f1", Kind: "disk.delay", Nodes: []string{"n3"}, Start: 1e9, End: 2e9},
		{ID: "f2", Kind: "disk.delay", Nodes: []string{"n1"}, Start: 3e9, End: 4e9},
		{ID: "f3", Kind: "net.partition", Start: 8e9, End: 9e9},
		{ID: "f4", Kind: "never.injected"},
	}})
	medians := periodLatencies{periods, map[periodKindKey]*opstats.Distribution{}}
	for _, s := range sampleTraces() {
		s.Op.Outcome = history.OK
		medians.add(&s.Op, 0)
	}
	table := medians.table([]history.Kind{history.Get, history.Put})
	for i, want := range []string{
		"Typical write during f1 disk.delay on n3: put of key k1, due at 1.5",
		"Typical write during f2 disk.delay on n1: put of key k1, due at 3.5",
		"Typical request during f3 net.partition: No request",
	} {
		if j := medianWaterfall(periods[i], sampleTraces()); !strings.HasPrefix(j.Title+": "+j.What, want) {
			t.Errorf("%s: %s, want %s", j.Title, j.What, want)
		}
	}
	if len(table) != 4 || strings.Join(table[2], "|") != "f2 disk.delay on n1|1ms|10ms" || table[3][1] != "–" {
		t.Errorf("medians %q", table)
	}
}
