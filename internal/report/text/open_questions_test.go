package text

import (
	"bytes"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/run"
)

func TestEveryViewSaysWhatAPassLeftOpen(t *testing.T) {
	outage := &run.Outage{Span: run.Span{Start: 6e9, End: 10e9}, Of: "writes", Phase: "recovery"}
	r := run.Result{
		Verdict:       run.Pass,
		Phases:        []run.Phase{{Name: "baseline", End: 1e9, Ops: map[string]run.Ops{"all": {OK: 1}}}},
		Failovers:     &run.Failovers{Outages: 9},
		LongestOutage: outage,
		Partitions:    []run.Partition{{Faults: []string{"f2"}, Outcome: run.ProgressUnknown, Why: "make it last 10s"}},
		Expectations: []run.Expectation{{
			Text:         "downtime below 3s",
			Verdict:      run.Pass,
			Observed:     new(3e7),
			Unit:         "ns",
			Period:       "in fault",
			LongerOutage: outage,
		}},
	}

	var summary bytes.Buffer
	if err := WriteMarkdownSummary(&summary, fstest.MapFS{}, r); err != nil {
		t.Fatal(err)
	}
	views := map[string]string{
		"screen":  Terminal{Width: 200}.fitToScreen(r).String(),
		"summary": summary.String(),
		"JUnit":   newJUnitSuite(r).Output,
	}

	for name, view := range views {
		for _, want := range []string{
			"0 of 9 outages of the leader ended in a failover",
			"during f2, make it last 10s",
			"in fault leaves out a longer outage: 4s (writes) from 6s, in recovery",
		} {
			if !strings.Contains(strings.ReplaceAll(view, `\`, ""), want) {
				t.Errorf("%s lacks %q:\n%s", name, want, view)
			}
		}
	}
}
