package judge

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
)

func TestLimitOnAFailoverNeedsTheTimeoutInTheScenario(t *testing.T) {
	long, brief := run.Span{Start: 2 * s, End: 6 * s}, run.Span{Start: 2 * s, End: 3 * s}

	for _, tt := range []struct {
		name, expectation       string
		fault                   run.Span
		hasElection, byScenario bool
		want                    run.Verdict
	}{
		{"met only with our timeout", "downtime < 5s", long, true, false, run.Inconclusive},
		{"the scenario's timeout", "downtime < 5s", long, true, true, run.Pass},
		{"no failover", "downtime < 5s", long, false, false, run.Pass},
		{"met with either timeout", "downtime < 63s", long, true, false, run.Pass},
		{"almost so", "downtime < 61s", long, true, false, run.Inconclusive},
		{"missed with either timeout", "downtime < 1s", long, true, false, run.Fail},
		{"a fault that the store could sit out", "downtime < 1500ms", brief, true, false, run.Inconclusive},
		{"another period", "downtime in baseline < 1s", long, true, false, run.Pass},
	} {
		j := newSteadyLoad(failPuts(ms, run.Span{Start: 2 * s, End: 4 * s}), tt.fault)
		j.rec.Manifest.Target.Stores = []run.StoreSettings{{
			Detector: run.FailureDetector{Setting: "down_after", Timeout: time.Second, Default: 30 * time.Second},
			Changed:  []run.ChangedSetting{{Name: "down_after", Default: "30s", ByScenario: tt.byScenario}},
		}}
		j.rec.Testbed.Leaders = run.Leadership{{At: -s, Node: "n1"}}
		if tt.hasElection {
			j.rec.Testbed.Leaders = append(j.rec.Testbed.Leaders, run.LeaderEvent{At: 3900 * ms, Node: "n2"})
		}

		e := evaluateFirstOf(j, tt.expectation)
		if f := j.findUnrequestedTimeout(j.rec.Expectations[0], e.Verdict); f.Why != "" {
			markInconclusive(&e, f)
		}
		if e.Verdict != tt.want || !strings.Contains(e.Why, "with down_after=1s (default 30s)") {
			t.Errorf("%s: %s (%s), want %s with the timeout", tt.name, e.Verdict, e.Why, tt.want)
		}
	}
}
