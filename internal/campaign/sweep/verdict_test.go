package sweep

import (
	"testing"

	"brownout/internal/run"
)

func TestSweepHasTheWorstStoreVerdictOfItsTrialsEvenIfTheyAreInvalid(t *testing.T) {
	d := mustDesign(t, "vary: {target.nodes: [1, 3]}\n")
	trials := fakeStore{slowdown: constantSlowdown(2)}.runSweep(t, d)

	for _, verdict := range []run.Verdict{run.Pass, run.Inconclusive, run.Fail, run.Violation} {
		repeated := trials[0]
		repeated.Excluded = "the fault was not verified"
		repeated.StoreVerdict = verdict
		trials = append(trials, repeated)

		if got := d.Results(trials, "").Verdict; got != verdict {
			t.Errorf("got %s, want %s", got, verdict)
		}
	}
}

func TestStabilityMapMeasuresACollapseButFailsForACrash(t *testing.T) {
	for _, tt := range []struct {
		name           string
		reason, hidden run.Reason
		class          run.RecoveryClass
		want           run.Verdict
	}{
		{"a hang", run.Hang, "", run.Metastable, run.Pass},
		{"no recovery", run.Hang, run.NotRecovered, run.Unavailable, run.Pass},
		{"a stuck replica", run.NotRecovered, "", run.Recovered, run.Fail},
		{"a crash", run.NodeEnded, "", run.Unavailable, run.Fail},
		{"a crash behind a hang", run.Hang, run.NodeEnded, run.Unavailable, run.Fail},
		{"a data race", run.DataRace, run.Hang, run.Metastable, run.Fail},
	} {
		res := run.Result{Verdict: run.Fail, Reason: tt.reason, HiddenReason: tt.hidden}
		res.Recovery = &run.Recovery{Class: tt.class}

		inMap, _ := Job{forStabilityMap: true}.storeVerdictOf(res)
		elsewhere, _ := Job{}.storeVerdictOf(res)
		if inMap != tt.want || elsewhere != run.Fail {
			t.Errorf("%s: %s in a map and %s elsewhere, want %s and fail", tt.name, inMap, elsewhere, tt.want)
		}
	}
}
