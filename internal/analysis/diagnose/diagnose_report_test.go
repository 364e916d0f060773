package diagnose

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A load tool such as iperf3 has one long request, which it sends before the timeline begins.
func TestRunWhoseOnlyRequestPrecedesTheLoadHasNoSlowdown(t *testing.T) {
	stream := history.Op{Kind: history.ToolRequest, Outcome: history.Unknown, Due: -5e8, Return: 4e9}
	table := history.NewTable([]history.Op{stream})
	defer table.Close()

	if d := RunWithTable(fstest.MapFS{}, table, Options{}); len(d.Slow) > 0 {
		t.Errorf("slowdowns: %+v", d.Slow)
	}
}

func TestRunWithoutOperationsHasNothingToDiagnose(t *testing.T) {
	d := RunWithTable(fstest.MapFS{}, tableWithOps(t), Options{})
	assertEqual(t, "answer", d.Answer, run.AnswerNoSlowdown)
	assertEqual(t, "text", d.Text, "no operations to diagnose")
	assertEqual(t, "bottleneck", d.Bottleneck, nil)
}

func TestOnlyRunsOverFiveMinutesAreDiagnosedIncrementally(t *testing.T) {
	for length, stepped := range map[int64]bool{longRunThreshold: false, longRunThreshold + 1: true} {
		last := history.Op{Kind: history.Get, Outcome: history.OK, Due: length, Call: length, Return: length}
		table := tableWithOps(t, append([]history.Op{{Kind: history.Get}}, slices.Repeat([]history.Op{last}, minQuantileOps)...)...)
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
