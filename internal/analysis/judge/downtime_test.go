package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestDowntimeIsTheLongestTimeWithoutASuccess(t *testing.T) {
	fault := run.Span{Start: 2 * s, End: 6 * s}
	failover := newSteadyLoad(failPuts(s, run.Span{Start: 2*s - 20*ms, End: 3480 * ms}), fault)
	outlasting := newSteadyLoad(failPuts(ms, run.Span{Start: 5 * s, End: 8 * s}), fault)
	endless := newSteadyLoad(failPuts(s, run.Span{Start: 5 * s, End: 10 * s}), fault)
	idle := newSteadyLoad(func(o *history.Op) {
		failPuts(ms, run.Span{Start: 3 * s, End: 3*s + 1})(o)
		if o.Due > 3*s && o.Due < 5*s {
			o.Kind = ""
		}
	}, fault)
	sparse := newSteadyLoad(func(o *history.Op) {
		failPuts(ms, run.Span{Start: 3 * s, End: 5*s + 1})(o)
		if o.Due%s != 0 {
			o.Kind = ""
		}
	}, fault)
	// Each client of a closed loop waits for its timeout, and the first requests after 5 s succeed.
	closed := newSteadyLoad(func(o *history.Op) {
		failPuts(s, run.Span{Start: 2 * s, End: 5 * s})(o)
		if o.Due > 2*s && o.Due < 5*s && o.Due%s > 20*ms {
			o.Kind = ""
		}
	}, fault)

	for _, tt := range []struct {
		load        *judgement
		expectation string
		want        run.Verdict
		says        string
	}{
		{failover, "downtime during f1 < 1s", run.Fail, "1.5s during f1 (writes"},
		{failover, "downtime(get) during f1 < 1s", run.Pass, " 1ms"},
		{failover, "downtime in baseline < 1s", run.Pass, " 20ms"},
		{failover, "downtime(cas) < 1s", run.Inconclusive, "no cas operation"},
		{outlasting, "downtime during f1 < 2s", run.Fail, " 3s"},
		{outlasting, "downtime < 4s", run.Pass, " 3s"},
		{outlasting, "downtime in recovery < 1s", run.Fail, " 2s"},
		{endless, "downtime during f1 < 4s", run.Fail, ">5s"},
		{endless, "downtime during f1 < 1m", run.Inconclusive, "timeline.recovery"},
		{endless, "downtime in baseline < 1s", run.Pass, " 1ms"},
		{sparse, "downtime during f1 < 1s", run.Fail, " 2s"},
		{closed, "downtime(put) during f1 < 1.5s", run.Fail, " 3s"},
		{closed, "downtime(put) during f1 < 2.5s", run.Inconclusive, "and 3s: the load does not show"},
		{closed, "downtime(put) during f1 < 3.5s", run.Pass, " 3s"},
		{idle, "downtime during f1 < 1s", run.Pass, " 1ms"},
	} {
		if e := evaluateFirstOf(tt.load, tt.expectation); e.Verdict != tt.want || !strings.Contains(e.Why, tt.says) {
			t.Errorf("%s: %s (%s), want %s with %q", tt.expectation, e.Verdict, e.Why, tt.want, tt.says)
		}
	}
}

func TestRestartOfALoadToolFailsNoLimit(t *testing.T) {
	// The store is down from 2 s on. The tool's last request fails at 3.5 s, and its next one succeeds at 4.5 s.
	newRun := func(exits []record.ToolExit) *judgement {
		j := newSteadyLoad(func(o *history.Op) {
			failPuts(ms, run.Span{Start: 2 * s, End: 4500 * ms})(o)
			if o.Due > 3500*ms && o.Due < 4500*ms {
				o.Kind = ""
			}
		}, run.Span{Start: 2 * s, End: 3 * s})
		j.rec.Plan.Load.Tool = &plan.Tool{}
		j.rec.Testbed.ToolExits = exits
		j.res.Faults[0].Healed = run.HealedYes
		j.res.Faults[0].Recovery = 1500 * ms
		return j
	}

	restart := toolExitsAt(3500 * ms)
	for _, tt := range []struct {
		exits       []record.ToolExit
		expectation string
		want        run.Verdict
	}{
		{restart, "downtime during f1 < 1s", run.Fail},
		{restart, "downtime during f1 < 2s", run.Inconclusive},
		{restart, "downtime during f1 < 3s", run.Pass},
		{nil, "downtime during f1 < 2s", run.Fail}, // The pause was the tool's own choice.
		{restart, "time_to_recover(f1) < 400ms", run.Fail},
		{restart, "time_to_recover(f1) < 1s", run.Inconclusive},
		{restart, "time_to_recover(f1) < 2s", run.Pass},
		{nil, "time_to_recover(f1) < 1s", run.Fail},
	} {
		if e := evaluateFirstOf(newRun(tt.exits), tt.expectation); e.Verdict != tt.want {
			t.Errorf("%s after %d exits: %s (%s), want %s", tt.expectation, len(tt.exits), e.Verdict, e.Why, tt.want)
		}
	}
}

func TestOnlyTheFaultThatCausedAnOutageHasADowntime(t *testing.T) {
	lasting := func(start, length int64) run.Span { return run.Span{Start: start, End: start + length} }
	j := newSteadyLoad(failPuts(ms, lasting(3*s, 100*ms), lasting(4*s, 700*ms), lasting(5*s, 200*ms)),
		lasting(3*s, 50*ms), lasting(4*s, 50*ms), lasting(5*s, 50*ms))
	j.res.Faults = append(j.res.Faults, run.Fault{ID: "f2", Start: 2 * s, End: 6 * s})

	periods := timelineEntryMetrics(j.rec, j.res)
	judgetest.AssertEqual(t, "repeated fault", periods[0].Downtime,
		run.Downtime{Of: "writes", Max: 701 * ms, Median: 201 * ms, Repetitions: 3})
	judgetest.AssertEqual(t, "harmless fault around it", periods[1].Downtime, run.Downtime{})
}
