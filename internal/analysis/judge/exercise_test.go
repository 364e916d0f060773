package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/run"
)

// withQuota lets a CPU quota throttle brownout for a share of the first 8 s.
func withQuota(share float64) judgementEdit {
	throttled := run.HostCPUInterval{Span: run.Span{End: 8 * s}, Throttled: share, Quota: "a quota"}
	data := run.HostData{CPUIntervals: []run.HostCPUInterval{throttled}}
	return withRecordedEvent(run.Event{Type: run.HostNoise, Phase: "baseline", Data: run.Pack(data)})
}

// withTimeouts replaces the load with 100 puts a second, of which some time out in the second that begins at from.
func withTimeouts(from int64, timeouts int) judgementEdit {
	return func(j *judgement) {
		j.rec.MeasuredOps = history.NewTable(judgetest.PutsWithTimeouts(from, 100, timeouts))
	}
}

func TestCleanHistoryIsNoPassIfTheHostKeptTheStoreFromServing(t *testing.T) {
	type edits = []judgementEdit
	inFault := func(site string) judgementEdit {
		return func(j *judgement) {
			withThreeNodes("process.pause", site)(j)
			withTimeouts(4*s, 100)(j)
			j.res.Phases = j.res.Phases[:1]
		}
	}
	restartedAt := func(at int64) judgementEdit {
		return func(j *judgement) {
			inFault("n1 n2")(j)
			j.res.Faults[0].Kind = "process.kill"
			for _, node := range j.res.Faults[0].Nodes {
				withRecordedEvent(run.Event{T: at, Type: run.NodeStarted, Node: node})(j)
			}
		}
	}
	trial := withRecordedEvent(run.Event{Type: run.TrialStarted, Data: run.Pack(run.TrialData{})})

	for name, tt := range map[string]struct {
		edits edits
		want  run.Reason
	}{
		"a starved baseline":   {edits{withQuota(0.16), withTimeouts(s, 16)}, run.HostBusy},
		"too little lost time": {edits{withQuota(0.14), withTimeouts(s, 90)}, run.AllChecksPassed},
		"too few timeouts":     {edits{withQuota(0.9), withTimeouts(s, 15)}, run.AllChecksPassed},
		"a starved recovery":   {edits{withQuota(0.5), withTimeouts(5*s, 16)}, run.HostBusy},
		"a starved failover":   {edits{withQuota(0.5), inFault("n1")}, run.HostBusy},
		"a failover that ended": {
			edits{withQuota(0.9), inFault("n1"), withTimeouts(4*s, 50)}, run.AllChecksPassed,
		},
		"a failover on a busier host":  {edits{withQuota(0.49), inFault("n1")}, run.AllChecksPassed},
		"the scenario took a majority": {edits{withQuota(0.9), inFault("n1 n2")}, run.AllChecksPassed},
		"a starved restart":            {edits{withQuota(0.9), restartedAt(4 * s)}, run.HostBusy},
		"timeouts before a restart":    {edits{withQuota(0.9), restartedAt(5 * s)}, run.AllChecksPassed},
		"a violation":                  {edits{withQuota(0.9), withTimeouts(s, 90), addViolation}, run.WriteLost},
		"a run of a campaign":          {edits{withQuota(0.9), withTimeouts(s, 90), trial}, run.AllChecksPassed},
	} {
		j := newPassingJudgement(t, tt.edits...)
		j.decideVerdict()
		judgetest.AssertEqual(t, name, j.res.Reason, tt.want)
	}
}

func TestBusyHostIsNoProgramThatRemovedACPUFault(t *testing.T) {
	for _, tt := range []struct {
		kind       string
		share      float64
		byCPUUsage any // nil in an older run
		want       run.Cause
	}{
		{"cpu.contend", 0.5, true, run.CauseProbeStarved},
		{"cpu.contend", 0.5, nil, run.CauseProbeStarved},
		{"cpu.contend", 0.4, true, run.CauseRemovedExternally},
		{"cpu.quota", 0.9, false, run.CauseRemovedExternally},
		{"net.delay", 0.9, nil, run.CauseRemovedExternally},
	} {
		removed := run.CauseRemovedExternally.Mark(map[string]any{run.UndoneByCPUUsageKey: tt.byCPUUsage})
		j := newPassingJudgement(t, withQuota(tt.share), withHealedFault(tt.kind, run.EffectAbsent, removed))

		experiment.BlameHostForCPUFaults(j.rec, j.res.Faults)
		judgetest.AssertEqual(t, tt.kind, run.CauseOf(j.res.Faults[0].Measured), tt.want)
	}
}

func TestBusyHostLeavesAVerifiedCPUFaultVerified(t *testing.T) {
	j := newPassingJudgement(t, withQuota(0.9), withHealedFault("cpu.quota", run.EffectVerified, nil))

	experiment.BlameHostForCPUFaults(j.rec, j.res.Faults)
	judgetest.AssertEqual(t, "effect", j.res.Faults[0].Bit, run.EffectVerified)
}

func TestLimitOnDowntimeNamesItsPeriodAndALongerOutage(t *testing.T) {
	for text, wantPeriod := range map[string]string{"downtime < 3s": "in fault", "downtime in baseline < 3s": ""} {
		j, expectation := newTwoPhaseJudgement(t, text, func(o *history.Op) {
			if 12*s <= o.Due && o.Due < 16*s {
				o.Return = 16 * s
			}
		})
		j.res.Phases = append(j.res.Phases, run.Phase{Name: "fault"})

		e := run.Expectation{Verdict: run.Pass, Observed: new(float64(ms))}
		j.addScope(expectation, &e)
		want := &run.Outage{Span: run.Span{Start: 12 * s, End: 16 * s}, Of: "writes", Phase: "recovery"}
		judgetest.AssertEqual(t, text, []any{e.Period, e.LongerOutage}, []any{wantPeriod, want})
	}
}
