package diagnose

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestRunWithoutOperationsHasNothingToDiagnose(t *testing.T) {
	d := RunWithTable(fstest.MapFS{}, tableWithOps(t), Options{})
	assertEqual(t, "answer", d.Answer, run.AnswerNoSlowdown)
	assertEqual(t, "text", d.Text, "no operations to diagnose")
	assertEqual(t, "bottleneck", d.Bottleneck, nil)
}

func TestOnlyRunsOverFiveMinutesAreDiagnosedIncrementally(t *testing.T) {
	for length, stepped := range map[int64]bool{longRunThreshold: false, longRunThreshold + 1: true} {
		last := history.Op{Kind: history.Get, Due: length, Call: length}
		table := tableWithOps(t, history.Op{Kind: history.Get}, last)
		b := RunWithTable(fstest.MapFS{}, table, Options{}).Bottleneck
		assertEqual(t, "the bottleneck covers only the last step", b.Start > warmUpTime, stepped)
		assertEqual(t, "end", b.End, length)
	}
}

func TestDiagnosisDoesNotReadWhichFaultsWereInjected(t *testing.T) {
	files := fstest.MapFS{run.EventsFile: {Data: []byte(`{"t_ns":1,"type":"fault.that.cannot.be.read"}` + "\n")}}
	for _, note := range RunWithTable(files, tableWithOps(t), Options{}).Missing {
		if strings.HasPrefix(note, "events") {
			t.Errorf("the diagnosis read a fault event: %s", note)
		}
	}
}

// A slowdownSummary holds the fields of a [finding] that show how it was found.
type slowdownSummary struct {
	span, baseline  run.Span
	severe, failing bool
}

func TestSlowdownEndsWhenClientLatencyRecoversIfRequestsWereTraced(t *testing.T) {
	r := slowLeaderDisk(20, secs(8, 12))
	r.delays = []scriptedDelay{{secs(8, 14), 8e6}}
	fast := clientFlow()
	slow := clientFlow(parsePart(8, "disk"))
	fast.count, slow.count = 12, 12 // about as many as there are writes
	o := r.observations()
	assertEqual(t, "from node metrics", o.findSlowdowns()[0].now.Span, secs(8, 12.25))
	o.requests = slices.Concat(requestSamplesOf(secs(0, 8), fast), requestSamplesOf(secs(8, 14), slow),
		requestSamplesOf(secs(14, 20), fast))
	assertEqual(t, "from traced requests", o.findSlowdowns()[0].now.Span, secs(8, 14))
}
