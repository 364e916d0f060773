package text

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/run"
)

const second = int64(1e9)

// writesOf returns 100 writes with a median of p50 ms, and a p99 of twice that.
func writesOf(p50 int64) run.Ops {
	const ms = second / 1000
	latency := run.Quantiles{N: 100, P50: p50 * ms, P99: 2 * p50 * ms, Max: 2 * p50 * ms}
	return run.Ops{OK: 100, Rate: 50, Response: latency}
}

// resultWithSlowDisk has a baseline, a slow disk f1 with its diagnosis, and a harmless delay f2.
func resultWithSlowDisk() run.Result {
	fault := func(id, kind string, start int64) run.Fault {
		return run.Fault{
			ID:     id,
			Kind:   kind,
			Nodes:  []string{"n1"},
			Bit:    run.EffectVerified,
			Healed: run.HealedYes,
			Why:    "+40ms (requested +40ms)",
			Start:  start * second,
			End:    (start + 2) * second,
		}
	}
	slowdown := run.SlowTime{Start: 2 * second, End: 4 * second, Answer: run.AnswerSingleCause}
	slowdown.Suspects = []run.Suspect{{Culprit: run.CulpritDisk, Node: "n1", Share: new(0.9)}}

	return run.Result{
		Phases: []run.Phase{{Name: "baseline", End: 2 * second, Ops: map[string]run.Ops{"all": writesOf(2)}}},
		Faults: []run.Fault{fault("f1", "disk.delay", 2), fault("f2", "net.delay", 5)},
		Periods: []run.Period{
			{ID: "f1", Kind: "disk.delay", Ops: writesOf(60)},
			{ID: "f2", Kind: "net.delay", Ops: writesOf(2)},
		},
		Diagnosis: run.Diagnosis{Answer: run.AnswerSingleCause, Slow: []run.SlowTime{slowdown}},
	}
}

func formatFaultTable(table FaultTable) string {
	lines := []string{table.WholeRun}
	for _, row := range table.Rows {
		words := []string{row.ID, row.Name, row.Place, row.Timing, row.Intensity}
		for _, cell := range row.Timings {
			words = append(words, cell.Value, cell.Comparison)
		}
		words = append(words, strings.Join(row.Causes, " & "), fmt.Sprint("evidence ", len(row.Slowdowns)))
		lines = append(lines, joinNonEmpty("|", words...))
	}
	return strings.Join(lines, "\n")
}

func TestFaultTableSetsEachFaultBesideItsCostAndCause(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*run.Result)
		want   []string // in this order
	}{
		{"two faults", func(*run.Result) {}, []string{
			"baseline|50|2ms|4ms|4ms|0|evidence 0",
			"f1|disk.delay|on n1|at 2s for 2s|+40ms (requested +40ms)|50|60ms|30×|120ms|30×|120ms|30×|0|" +
				"disk on n1, 90% of the added latency|evidence 1",
			"f2|net.delay", "2ms|1×", "no slowdown|evidence 0",
		}},
		{"a share of errors", func(r *run.Result) { r.Periods[0].Ops.Fail = 25 }, []string{"25|20% of requests"}},
		{"a lower bound stays one", func(r *run.Result) { r.Periods[0].Ops.Dropped = 1 }, []string{">120ms|>30×"}},
		{"no baseline, no factor", func(r *run.Result) { r.Phases[0].Name = "recovery" }, []string{"|60ms|120ms|"}},
		{
			"an unverified fault comes first, with its request",
			func(r *run.Result) {
				r.Faults[1].Bit = run.EffectAbsent
				r.Faults[1].Requested = map[string]any{"add_ns": 5e6}
			},
			[]string{"f2|", "not verified|requested add 5ms", "f1|"},
		},
		{
			"so does one without a recovery",
			func(r *run.Result) { r.Faults[1].NotBack = true },
			[]string{"did not recover", "f1|"},
		},
		{
			"a slowdown outside the faults has its own row",
			func(r *run.Result) { r.Diagnosis.Slow[0].Start, r.Diagnosis.Slow[0].End = 0, second },
			[]string{"f1|", "too brief or too irregular", "slowdown|0s to 1s (baseline)|disk on n1", "evidence 1"},
		},
		{
			"a slowdown that spans two faults says so",
			func(r *run.Result) { r.Diagnosis.Slow[0].End = 7 * second },
			[]string{"f1|", "during f1, f2: disk on n1", "f2|", "during f1, f2: disk on n1"},
		},
		{
			"a diagnosis that did not run clears no fault",
			func(r *run.Result) { r.Diagnosis = run.UncheckedDiagnosis("too few requests") },
			[]string{"not checked: too few requests", "f1|", "not checked|", "f2|", "not checked|"},
		},
	} {
		r := resultWithSlowDisk()
		tt.change(&r)
		got := formatFaultTable(NewFaultTable(r))

		rest := got
		for _, want := range tt.want {
			var found bool
			if _, rest, found = strings.Cut(rest, want); !found {
				t.Errorf("%s: %q is missing or out of order in\n%s", tt.name, want, got)
				break
			}
		}
	}
}

func TestSummaryOfPeriodsNamesTheKindsAndTheWorstPeriods(t *testing.T) {
	periods := resultWithSlowDisk().Periods
	periods = append(periods, run.Period{ID: "f3", Kind: "net.delay", Ops: run.Ops{Fail: 7}})
	periods[1].Downtime = run.Downtime{Of: "writes", Max: second}

	const want = "1 disk.delay, 2 net.delay. Highest p99: 120ms during f1 disk.delay. " +
		"Most errors: 7 during f3 net.delay. Longest downtime: 1s (writes) during f2 net.delay."
	if got := SummarizePeriods(periods); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLastLineNamesAnUnreachedLimitAlsoWithDetails(t *testing.T) {
	r := resultWithSlowDisk()
	r.Verdict = run.Pass
	r.Faults[0].Measured = map[string]any{"limit_reached": false}

	for _, details := range []bool{false, true} {
		var out strings.Builder
		if err := (Terminal{Details: details}).PrintResult(&out, r); err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(out.String(), "limit not reached: f1\n") {
			t.Errorf("with details %t, the last line lacks the limit:\n%s", details, &out)
		}
	}
}
