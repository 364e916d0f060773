package judge

import (
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// newSearchRun returns a healthy run that belongs to a search for failures. Its load lasts until 16 s, and its fault is
// healed at 8 s.
func newSearchRun(recovery, maxStall time.Duration) *fakeRun {
	st := newHealthyRun()
	st.plan.Phases[3].End *= 2
	st.extendLoad()
	st.plan.Expect = st.plan.Expect[:2]
	st.plan.Search = &plan.Search{Recover: recovery, MaxStall: maxStall}
	return st
}

func node2ExitEvent(at int64, expected bool) run.Event {
	data := run.Pack(run.ExitData{Expected: expected, Code: 1})
	return run.Event{T: at, Type: run.NodeExited, Node: "n2", Text: "exit code 1", Data: data}
}

func TestStallFailsBugSearchRunOnlyIfItExceedsTimeLimits(t *testing.T) {
	down := node2ExitEvent(8*s, true)
	started := func(at int64) run.Event { return run.Event{T: at, Type: run.NodeStarted, Node: "n2"} }
	ready := run.Event{T: 15 * s, Type: run.NodeReady, Node: "n2"}
	laterTrial := run.Event{T: 14 * s, Type: run.TrialStarted, Data: run.Pack(run.TrialData{})}
	busyHost := run.Event{T: 16 * s, Type: run.HostNoise, Phase: "recovery", Data: run.Pack(run.HostData{
		Parts: []run.HostPart{{Still: run.Still{Start: 8 * s, End: 16 * s}, ForeignCPU: 0.9}},
	})}
	const short, long = 5 * time.Second, time.Minute
	for _, tt := range []struct {
		name               string
		recovery, maxStall time.Duration
		events             []run.Event
		progress           string
		want               run.Reason
	}{
		{"a hang", short, long, nil, progressHang, run.Hang},
		{"a hang within the recovery timeout", long, long, nil, progressStalled, run.Undecided},
		{"a short hang hides no crash", long, long, []run.Event{node2ExitEvent(15500*ms, false)}, progressStalled, run.NodeEnded},
		{"a hang on a busy host", short, long, []run.Event{busyHost}, verdictUnknown, run.HostBusy},
		{"a slow restart", short, long, []run.Event{down, started(9 * s), ready}, progressStalled, run.Undecided},
		{"a restart beyond the limit", short, short, []run.Event{down, started(9 * s), ready}, progressStalled, run.NotRecovered},
		{"the plan left the node down", short, short, []run.Event{down, started(14 * s), ready}, progressStalled, run.Undecided},
		{
			"a later plan restarts the node", short, short,
			[]run.Event{down, laterTrial, started(14 * s), ready},
			progressStalled, run.NotRecovered,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newSearchRun(tt.recovery, tt.maxStall)
			st.timeOutWrites(8500*ms, 15*s)
			st.events = append(st.events, tt.events...)
			// The run has no final read of its last key, so it is undecided unless it fails.
			if res := mustJudge(t, st.files(t)); res.Progress.Verdict != tt.progress || res.Reason != tt.want {
				t.Errorf("progress %s, reason %s (%s); want %s, %s", res.Progress.Verdict, res.Reason, res.Why,
					tt.progress, tt.want)
			}
		})
	}
}

func TestBugSearchRunToleratesNodeExitDuringDiskError(t *testing.T) {
	restarted := run.Event{T: 9 * s, Type: run.NodeStarted, Node: "n2"}
	for _, tt := range []struct {
		name   string
		change func(*fakeRun)
		want   run.Reason
	}{
		{"an exit under the fault", func(st *fakeRun) { st.addEvent(node2ExitEvent(6*s, false)) }, run.Held},
		{"an exit after the heal, in the same process", func(st *fakeRun) { st.addEvent(node2ExitEvent(9*s, false)) }, run.Held},
		{"an exit before the fault", func(st *fakeRun) { st.addEvent(node2ExitEvent(4*s, false)) }, run.NodeEnded},
		{"an exit after the restart", func(st *fakeRun) {
			st.events = append(st.events, node2ExitEvent(6*s, false), restarted, node2ExitEvent(10*s, false))
		}, run.NodeEnded},
		{"no recovery after the restart", func(st *fakeRun) {
			st.events = append(st.events, node2ExitEvent(6*s, false), restarted)
			st.event(run.FaultVerified).Healed = run.HealedNo
			addUnreadyFollower(st, nil)
		}, run.NotRecovered},
		{"an exit in a run that is not part of a search", func(st *fakeRun) {
			st.addEvent(node2ExitEvent(6*s, false))
			st.plan.Search = nil
		}, run.NodeEnded},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			st.plan.Expect = st.plan.Expect[:2]
			st.plan.Search = &plan.Search{Recover: time.Minute, MaxStall: time.Minute}
			st.plan.Faults[0].Kind = diskErrorFaultKind
			st.event(run.FaultFired).Kind = diskErrorFaultKind
			st.event(run.FaultHealed).Kind = diskErrorFaultKind
			tt.change(st)
			if res := mustJudge(t, st.files(t)); res.Reason != tt.want {
				t.Errorf("reason = %s (%s), want %s", res.Reason, res.Why, tt.want)
			}
		})
	}
}
