package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

// resultWithFaults returns a run without a slowdown, in which f1 lasts from 5 s to 9 s and f2 from 9 s to 13 s.
func resultWithFaults() run.Result {
	usual := run.Ops{OK: 100, Response: run.Quantiles{P50: 1e6, P99: 2e6, N: 100}}
	all := map[string]run.Ops{"all": usual}
	return run.Result{
		Verdict:   run.Pass,
		Phases:    []run.Phase{{Name: "warmup", End: 2e9, Ops: all}, {Name: "baseline", Start: 2e9, End: 5e9, Ops: all}},
		Faults:    []run.Fault{{ID: "f1", Start: 5e9, End: 9.01e9}, {ID: "f2", Start: 9e9, End: 13e9}},
		Periods:   []run.Period{{ID: "f1", Kind: "disk.delay", Ops: usual}, {ID: "f2", Kind: "net.rate", Ops: usual}},
		Diagnosis: run.Diagnosis{Answer: run.AnswerNoSlowdown},
	}
}

func TestEachSlowPeriodHasALineForEachCause(t *testing.T) {
	disk := run.Suspect{Culprit: run.CulpritDisk, Node: "n1", Share: new(0.8)}
	lock := run.Suspect{
		Culprit: run.CulpritLocks, Node: "n2", Queueing: run.Queueing{Queue: run.QueueLock, Behind: run.BehindFsync},
	}
	slow := func(start, end int64, suspects ...run.Suspect) run.SlowTime {
		return run.SlowTime{Start: start * 1e9, End: end * 1e9, Suspects: suspects}
	}
	hidden := slow(7, 9, run.Suspect{Culprit: run.CulpritGC})
	hidden.Answer = run.AnswerNoClientImpact

	const diskLine = "during f1: disk on n1, 80% of the added latency"
	const tooFew = "during f1: unknown, too brief or too irregular to diagnose"
	for name, tt := range map[string]struct {
		slow     []run.SlowTime
		duringF1 run.Quantiles
		want     string
	}{
		"a mild rise":      {duringF1: run.Quantiles{P50: 2.9e6, P99: 50e6}, want: "no slowdown"},
		"a tripled median": {duringF1: run.Quantiles{P50: 3e6}, want: tooFew},
		"one stall":        {duringF1: run.Quantiles{P99: 52e6}, want: tooFew},
		"the warm-up":      {slow: []run.SlowTime{slow(0, 2)}, want: "0s to 2s (warmup): " + UnknownCause},
		"two faults": {
			slow: []run.SlowTime{slow(5, 13, disk)},
			want: "during f1, f2: disk on n1, 80% of the added latency",
		},
		"a repetition":    {slow: []run.SlowTime{slow(5, 6, disk), slow(8, 9, disk)}, want: diskLine},
		"no impact":       {slow: []run.SlowTime{hidden}, want: "during f1: gc, with no client impact"},
		"impact at first": {slow: []run.SlowTime{slow(5, 7, disk), hidden}, want: diskLine},
		"two causes": {
			slow:     []run.SlowTime{slow(5, 10, disk, lock)},
			duringF1: run.Quantiles{P50: 9e6},
			want:     diskLine + "|during f1: locks on n2, waiting for a lock, held during fsync",
		},
	} {
		r := resultWithFaults()
		r.Diagnosis.Slow = tt.slow
		r.Periods[0].Ops.Response = tt.duringF1

		if got := strings.Join(DiagnosisLines(r), "|"); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestScreenQualifiesItsRowsOnlyWhereNeeded(t *testing.T) {
	overlap := func(r *run.Result) { r.Faults[1].Start = 7e9 }
	disturb := func(r *run.Result) { r.Phases[1].Disturbed = "its disk stalled" }
	recoverSlowly := func(r *run.Result) {
		slow := map[string]run.Ops{"all": {Response: run.Quantiles{P50: 3e6}}}
		r.Phases = append(r.Phases, run.Phase{Name: "recovery", Start: 13e9, End: 15e9, Ops: slow})
	}
	outage := run.Downtime{Of: "writes", Max: 2e9}

	for want, change := range map[string]func(*run.Result){
		"f2 net.rate +f1":                                 overlap,
		"+ active at the same time":                       overlap,
		"* the host disturbed baseline: its disk stalled": disturb,
		"most frequent error (2×): timeout":               func(r *run.Result) { r.Periods[0].Ops.Fail = 2 },
		"downtime of f1, f2 together: 2s": func(r *run.Result) {
			r.Periods[0].Downtime, r.Periods[1].Downtime = outage, outage
		},
		"errors\n  baseline *":     disturb,
		"during recovery: unknown": recoverSlowly,
		"during f2 and recovery: ": func(r *run.Result) {
			recoverSlowly(r)
			r.Diagnosis.Slow = []run.SlowTime{{Start: 9e9, End: 14e9}}
		},
		"word…": func(r *run.Result) { r.Verdict, r.Why = run.Inconclusive, strings.Repeat("word ", 99) },
	} {
		r := resultWithFaults()
		r.ClientErrors = []run.ClientError{{Text: "no leader", Count: 9, InWarmup: 8}, {Text: "timeout", Count: 2}}
		if screen := renderShortForm(t, r); strings.Contains(screen, want) {
			t.Errorf("an ordinary run has %q:\n%s", want, screen)
		}

		change(&r)
		if screen := renderShortForm(t, r); strings.Count(screen, want) != 1 {
			t.Errorf("want %q once in:\n%s", want, screen)
		}
	}
}
