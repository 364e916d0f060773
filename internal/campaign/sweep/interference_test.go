package sweep

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

func TestBusyHostExcludesATrialByItsLostTimeAlone(t *testing.T) {
	median := newRelativeMetric(metric.NewQuery("p50", metric.AllOps, metric.Period{}), "baseline")
	limit := Limit{Text: "p50 > 3x baseline", Metric: median, Value: 3, Cmp: ">"}
	for _, tt := range []struct {
		name                            string
		lostShare                       float64
		value, inFault, inBaseline      float64 // the baseline is 2; the last two are bounds of the interference
		excluded, notesRange, notesSide bool
	}{
		{"far from the limit", 0.4, 100, 5, 0.1, false, false, false},
		{"moved, but not across the limit", 0.4, 20, 5, 0, false, true, false},
		{"the same, with most of the time lost", 0.5, 20, 5, 0, true, true, false},
		{"noise may have crossed the limit", 0.2, 8, 4, 0, false, true, true},
		{"a noisy baseline may hide that", 0.2, 4, 0, 1, false, true, true},
		{"the same on a nearly quiet host", 0.1, 4, 0, 1, false, true, true},
		{"known closely near the limit", 0.4, 6.1, 0.2, 0, false, false, true},
	} {
		trial := Trial{Phases: []run.Phase{{Name: "fault", End: 1000}}, Values: map[string]metric.Measurement{
			median.Query.String():          {Value: tt.value, Interference: tt.inFault},
			median.In("baseline").String(): {Value: 2, Interference: tt.inBaseline},
		}}
		loss := interference.Loss{Span: run.Span{End: 1000}, Cost: interference.Cost{Share: tt.lostShare}}
		model := interference.New([]interference.Loss{loss}, interference.Load{})
		var job Job
		if why := job.whyHostBusy(trial, model); (why != "") != tt.excluded {
			t.Errorf("%s: excluded because %q", tt.name, why)
		}

		job.Busy = true
		notes := fmt.Sprint((&Design{Metric: median, Limits: []Limit{limit}}).incompleteValueNotes([]Trial{trial}))
		if job.whyHostBusy(trial, model) != "" || strings.Contains(notes, "the host was busy") != tt.notesRange ||
			strings.Contains(notes, "moved the threshold") != tt.notesSide {
			t.Errorf("%s: with --busy-host, the notes are %s", tt.name, notes)
		}
	}
}
