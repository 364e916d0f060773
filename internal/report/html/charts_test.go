package html

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestLimitsAreDrawnWhereTheyCount(t *testing.T) {
	r := run.Result{
		Phases: []run.Phase{
			{Name: "baseline", Start: 0, End: 5e9, Ops: map[string]run.Ops{
				"put": {Rate: 90, Response: run.Quantiles{P50: 2e6, P99: 5e6}}, "all": {Rate: 200, Response: run.Quantiles{P99: 4e6}},
			}},
			{Name: "fault", Start: 5e9, End: 9e9},
			{Name: "recovery", Start: 9e9, End: 12e9},
		},
		Faults: []run.Fault{{ID: "f1", Kind: "disk.delay", Start: 6e9, End: 8e9}},
	}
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
		{"p99(cas) during disk.delay < 2x baseline", 0, 0, 0, ""}, // the baseline had none
		{"errors = 0", 0, 0, 0, ""},
		{"linearizable", 0, 0, 0, ""},
		{"of another version", 0, 0, 0, ""},
	} {
		r.Expectations = []run.Expectation{{Text: tt.text, Line: 7}}
		got := limitsOf(r)
		if tt.shown == "" {
			if len(got) > 0 {
				t.Errorf("%s: %+v", tt.text, got)
			}
			continue
		}
		if len(got) != 1 || got[0].Start != tt.start || got[0].End != tt.end || got[0].Value != tt.value || got[0].Text != tt.shown {
			t.Errorf("%s: %+v", tt.text, got)
		}
	}
}

func TestNumbersAreShort(t *testing.T) {
	b, err := json.Marshal(Numbers{0, 1234567, 12.345678, 0.00012345678, 99999.9, math.NaN(), -3})
	if want := `[0,1235000,12.35,0.0001235,100000,null,-3]`; err != nil || string(b) != want {
		t.Errorf("%s, %v; want %s", b, err, want)
	}
}

func TestOutages(t *testing.T) {
	s := availability{what: "write"}
	for at := int64(0); at < 10e9; at += 1e7 {
		op := history.Op{Due: at, Return: at + 1e6, Outcome: history.OK}
		if at > 3e9 && at < 4.5e9 { // all wait until the store is back
			op.Return = 4.5e9
		}
		s.add(&op)
	}
	got := s.outages()
	if len(got) != 1 || !strings.HasPrefix(got[0].Text, "No write succeeded for 1.49s, starting at 3.01s") {
		t.Errorf("%+v", got)
	}
	seldom := availability{what: "read"}
	for at := int64(0); at < 10e9; at += 5e8 {
		seldom.add(&history.Op{Due: at, Return: at + 1e6, Outcome: history.OK})
	}
	if got := seldom.outages(); len(got) > 0 {
		t.Errorf("two operations a second leave pauses, and no outages: %+v", got)
	}
}
