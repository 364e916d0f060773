package html

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// TestChartsDrawExpectationThresholds checks the value and label of each threshold line, and the period over which it
// is drawn.
func TestChartsDrawExpectationThresholds(t *testing.T) {
	r := run.Result{
		Phases: []run.Phase{
			{Name: "baseline", Start: 0, End: 5e9, Ops: map[string]run.Ops{
				"put": {Rate: 90, Response: run.Quantiles{P50: 2e6, P99: 5e6}},
				"all": {Rate: 200, Response: run.Quantiles{P99: 4e6}},
			}},
			{Name: "fault", Start: 5e9, End: 9e9},
			{Name: "recovery", Start: 9e9, End: 12e9},
		},
		Faults: []run.Fault{{ID: "f1", Kind: "disk.delay", Start: 6e9, End: 8e9}},
	}
	line := newTimeline()
	for due := int64(0); due < 12e9; due += 1e7 {
		line.add(&history.Op{Kind: history.Put, Due: due, Return: due + 2e6*(1+due/5e9)})
	}
	line.finish()
	for _, tt := range []struct {
		text       string
		start, end float64
		value      float64
		shown      string
	}{
		{"p99(put) during disk.delay < 3x baseline", 6, 8, 15e6, "p99(put) < 15ms (line 7)"},
		{"p50(get) in recovery < 20ms", 9, 12, 20e6, "p50(get) < 20ms (line 7)"},
		{"throughput during f1 > 80% of baseline", 6, 8, 160, "throughput > 160/s (line 7)"},
		{"throughput(put) during f1 > 50/s", 6, 8, 50, "throughput(put) > 50/s (line 7)"},
		{"time_to_recover(disk.delay) < 3s", 8, 11, 0, "recovery deadline (line 7)"},
		{"p99 during disk.delay < 2x baseline", 6, 8, 8e6, "p99 < 8ms (line 7)"},
		{"p95(put) during f1 < 3x baseline", 6, 8, 6e6, "p95(put) < 6ms (line 7)"},
		{"mean during f1 < 3x baseline", 6, 8, 6e6, "mean < 6ms (line 7)"},
		{"p99(cas) during disk.delay < 2x baseline", 0, 0, 0, ""}, // the baseline has no cas operations
		{"errors = 0", 0, 0, 0, ""},
		{"linearizable", 0, 0, 0, ""},
		{"of another version", 0, 0, 0, ""},
	} {
		r.Expectations = []run.Expectation{{Text: tt.text, Line: 7}}
		got := expectationLimits(r, line)
		if tt.shown == "" {
			if len(got) > 0 {
				t.Errorf("%s: %+v", tt.text, got)
			}
			continue
		}
		if len(got) != 1 || got[0].Start != tt.start || got[0].End != tt.end || got[0].Value != tt.value ||
			got[0].Text != tt.shown {
			t.Errorf("%s: %+v", tt.text, got)
		}
	}
}

func TestChartNumbersMarshalWithFourSignificantDigits(t *testing.T) {
	b, err := json.Marshal(Numbers{0, 1234567, 12.345678, 0.00012345678, 99999.9, math.NaN(), -3})
	if want := `[0,1235000,12.35,0.0001235,100000,null,-3]`; err != nil || string(b) != want {
		t.Errorf("%s, %v; want %s", b, err, want)
	}
}

// TestBlockedWritesCountAsAnOutageButIdleGapsDoNot checks that blocked writes are reported as an outage, and that the
// pauses between infrequent operations are not.
func TestBlockedWritesCountAsAnOutageButIdleGapsDoNot(t *testing.T) {
	s := outageDetector{opClass: "write"}
	for at := int64(0); at < 10e9; at += 1e7 {
		op := history.Op{Due: at, Return: at + 1e6, Outcome: history.OK}
		if at > 3e9 && at < 4.5e9 { // these operations block until the store recovers at 4.5 s
			op.Return = 4.5e9
		}
		s.add(&op)
	}
	got := s.outages()
	if len(got) != 1 || !strings.HasPrefix(got[0].Text, "No write succeeded for 1.49s, starting at 3.01s") {
		t.Errorf("%+v", got)
	}
	sparse := outageDetector{opClass: "read"}
	for at := int64(0); at < 10e9; at += 5e8 {
		sparse.add(&history.Op{Due: at, Return: at + 1e6, Outcome: history.OK})
	}
	if got := sparse.outages(); len(got) > 0 {
		t.Errorf("two operations a second leave pauses, and no outages: %+v", got)
	}
}

func TestOperationHasSameColourInEveryChart(t *testing.T) {
	kinds := []history.Kind{"get", "put", "cas", "scan", "incr", "watch", "txn"}
	line := newTimeline()
	for i := range int64(7000) {
		line.add(&history.Op{Kind: kinds[i%7], Due: i * 1e6, Return: i*1e6 + 5e5, Outcome: history.OK})
	}
	line.finish()
	r := run.Result{Phases: []run.Phase{{Name: "baseline", End: 7e9}}}
	for _, text := range []string{
		"p99(get) in baseline < 9ms", "p50(put) in baseline < 9ms",
		"p99(put) in baseline < 9ms", "throughput(put) in baseline > 9/s",
	} {
		r.Expectations = append(r.Expectations, run.Expectation{Text: text})
	}
	colours, owners, seen := map[history.Kind]int{}, map[int]history.Kind{}, 0
	for _, c := range clientCharts(r, line) {
		for _, l := range c.Lines {
			i := slices.IndexFunc(kinds, func(k history.Kind) bool { return strings.Contains(l.Text, string(k)) })
			if i < 0 {
				continue
			}
			if colour, ok := colours[kinds[i]]; (ok && colour != l.Colour) || (!ok && owners[l.Colour] != "") {
				t.Errorf("%s: %s has the colour %d; so far: %v", c.ID, l.Text, l.Colour, colours)
			}
			colours[kinds[i]], owners[l.Colour] = l.Colour, kinds[i]
			seen++
		}
	}
	if len(colours) != len(kinds) || seen != len(kinds)+4 {
		t.Errorf("%d lines of the operations %v", seen, colours)
	}
}
