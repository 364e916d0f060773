package html

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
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
		line.add(&history.Op{Kind: history.Put, Outcome: history.OK, Due: due, Return: due + 2e6*(1+due/5e9)})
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
	var got []Outage
	s := collectOutages(&plan.Load{}, nil, &got)
	for at := int64(0); at < 10e9; at += 1e7 {
		op := history.Op{Kind: history.Put, Due: at, Return: at + 1e6, Outcome: history.OK}
		if at > 3e9 && at < 4.5e9 { // these operations block until the store recovers at 4.5 s
			op.Return = 4.5e9
		}
		s.Add(&op)
	}
	s.Finish(10e9)
	if len(got) != 1 || !strings.HasPrefix(got[0].Text, "No write succeeded for 1.49s, starting at 3.01s") {
		t.Errorf("%+v", got)
	}
	got = nil
	sparse := collectOutages(&plan.Load{}, nil, &got)
	for at := int64(0); at < 10e9; at += 5e8 {
		sparse.Add(&history.Op{Kind: history.Put, Due: at, Return: at + 1e6, Outcome: history.OK})
	}
	sparse.Finish(10e9)
	if len(got) > 0 {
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

// mixedTimeline returns 5 s of operations at 1000/s, in which the kinds take turns and each takes 1 ms.
func mixedTimeline(kinds ...history.Kind) *timeline {
	line := newTimeline()
	for i := range 5000 {
		due := int64(i) * 1e6
		line.add(&history.Op{Kind: kinds[i%len(kinds)], Due: due, Return: due + 1e6, Outcome: history.OK})
	}
	line.finish()
	return line
}

func TestLatencyChartHasHeatMapAndSeparatesReadsFromWrites(t *testing.T) {
	for want, kinds := range map[string][]history.Kind{
		"p99 p50(put) p50(get)": {history.CAS, history.Get, history.Put, history.Put},
		"p99 p50":               {history.Put},
	} {
		chart := clientCharts(run.Result{}, mixedTimeline(kinds...))[0]
		var names []string
		for _, line := range chart.Lines {
			names = append(names, line.Text)
		}
		if got := strings.Join(names, " "); got != want || chart.Heat == nil {
			t.Errorf("%v: lines %q, want %q; has a heat map: %t", kinds, got, want, chart.Heat != nil)
		}
	}
}

func TestDistantLimitIsLeftOffTheChart(t *testing.T) {
	result := run.Result{
		Phases: []run.Phase{{Name: "baseline", End: 5e9}},
		Faults: []run.Fault{{ID: "f1", Kind: "disk.delay", Start: 1e9, End: 2e9}},
	}
	line := mixedTimeline(history.Put)
	for expectation, want := range map[string]string{
		"p99 in baseline < 3ms":            "",
		"p99 in baseline < 10s":            "above",
		"p50 in baseline > 10us":           "below",
		"throughput in baseline > 1/s":     "",
		"throughput in baseline > 90000/s": "above",
		"time_to_recover(f1) < 2s":         "",
		"time_to_recover(f1) < 60s":        "after",
	} {
		result.Expectations = []run.Expectation{{Text: expectation}}
		charts := clientCharts(result, line)
		charts[0].markLateDeadlines(5)
		limits := slices.Concat(charts[0].Limits, charts[1].Limits)
		if len(limits) != 1 || limits[0].OffChart != want {
			t.Errorf("%s: %+v, want one limit with OffChart %q", expectation, limits, want)
		}
	}
}
