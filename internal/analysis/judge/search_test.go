package judge

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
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
	data := run.Pack(run.ExitData{Expected: expected, ExitCode: 1})
	return run.Event{T: at, Type: run.NodeExited, Node: "n2", Text: "exit code 1", Data: data}
}

func TestStallFailsBugSearchRunOnlyIfItExceedsTimeLimits(t *testing.T) {
	down := node2ExitEvent(8*s, true)
	started := func(at int64) run.Event { return run.Event{T: at, Type: run.NodeStarted, Node: "n2"} }
	ready := run.Event{T: 15 * s, Type: run.NodeReady, Node: "n2"}
	laterTrial := run.Event{T: 14 * s, Type: run.TrialStarted, Data: run.Pack(run.TrialData{})}
	busyHost := run.Event{T: 16 * s, Type: run.HostNoise, Phase: "recovery", Data: run.Pack(run.HostData{
		CPUIntervals: []run.HostCPUInterval{{Span: run.Span{Start: 8 * s, End: 16 * s}, ForeignCPU: 1}},
	})}
	const short, long = 5 * time.Second, time.Minute
	for _, tt := range []struct {
		name               string
		recovery, maxStall time.Duration
		events             []run.Event
		progress           string
		want               run.Reason
	}{
		{"a hang", short, long, nil, findings.Hang, run.Hang},
		{"a hang within the recovery timeout", long, long, nil, findings.Stalled, run.Undecided},
		{
			"a short hang hides no crash", long, long,
			[]run.Event{node2ExitEvent(15500*ms, false)},
			findings.Stalled,
			run.NodeEnded,
		},
		{"a hang on a busy host", short, long, []run.Event{busyHost}, findings.Unknown, run.HostBusy},
		{"a slow restart", short, long, []run.Event{down, started(9 * s), ready}, findings.Stalled, run.Undecided},
		{
			"a restart beyond the limit", short, short,
			[]run.Event{down, started(9 * s), ready},
			findings.Stalled,
			run.NotRecovered,
		},
		{
			"the plan left the node down", short, short,
			[]run.Event{down, started(14 * s), ready},
			findings.Stalled,
			run.Undecided,
		},
		{
			"a later plan restarts the node", short, short,
			[]run.Event{down, laterTrial, started(14 * s), ready},
			findings.Stalled, run.NotRecovered,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newSearchRun(tt.recovery, tt.maxStall)
			st.timeOutWrites(8500*ms, 15*s)
			st.events = append(st.events, tt.events...)
			// The last key has no final read, so a run that does not fail is inconclusive with the reason Undecided.
			if res := mustJudge(t, st.files(t)); res.Progress.Verdict != tt.progress || res.Reason != tt.want {
				t.Errorf("progress %s, reason %s (%s); want %s, %s", res.Progress.Verdict, res.Reason, res.Why,
					tt.progress, tt.want)
			}
		})
	}
}

func TestStalledProxyIsNotBlamedOnTheStore(t *testing.T) {
	const short, long = 5 * time.Second, time.Minute
	unhealed := func(st *fakeRun) { st.event(run.FaultHealVerified).Healed = run.HealedNo }
	ordinary := func(st *fakeRun) { st.plan.Search = nil }
	for _, tt := range []struct {
		name       string
		maxStall   time.Duration
		change     func(*fakeRun)
		stallsFrom int64 // brownout stalls from this time until 15 s
		hasProxy   bool
		want       run.Reason
	}{
		{"a hang in an ordinary run", long, ordinary, 9 * s, true, run.TestbedLate},
		{"a hang without a proxy", long, ordinary, 9 * s, false, run.Hang},
		{"a hang that a short stall cannot explain", long, ordinary, 14 * s, true, run.Hang},
		{"a hang in a search that a short stall cannot explain", long, func(*fakeRun) {}, 14 * s, true, run.Hang},
		{"a long stall in a search", short, unhealed, 9 * s, true, run.TestbedLate},
		{"a long stall without a proxy", short, unhealed, 9 * s, false, run.NotRecovered},
		{"a long stall that a short stall cannot explain", short, unhealed, 14 * s, true, run.NotRecovered},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newSearchRun(short, tt.maxStall)
			st.timeOutWrites(8500*ms, 15*s)
			if tt.hasProxy {
				st.plan.Faults[0].Kind = plan.GRPCError
				st.plan.Faults[0].To = "n1"
			}
			st.stallNodes(run.SupervisorStalled, tt.stallsFrom, 15*s, "")
			tt.change(st)
			res := mustJudge(t, st.files(t))
			namesProxy := strings.Contains(res.Why, "but brownout's proxy stalled for 6s")
			if st.plan.Search != nil && namesProxy {
				judgetest.AssertEqual(t, "reason of the progress check", res.Progress.Reason, run.TestbedLate)
			}
			if res.Reason != tt.want || namesProxy != (tt.want == run.TestbedLate) {
				t.Errorf("reason = %s (%s), want %s", res.Reason, res.Why, tt.want)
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
		{"an exit under the fault", func(st *fakeRun) { st.addEvent(node2ExitEvent(6*s, false)) }, run.AllChecksPassed},
		{"an exit after the heal, in the same process", func(st *fakeRun) { st.addEvent(node2ExitEvent(9*s, false)) }, run.AllChecksPassed},
		{"an exit before the fault", func(st *fakeRun) { st.addEvent(node2ExitEvent(4*s, false)) }, run.NodeEnded},
		{"an exit after the restart", func(st *fakeRun) {
			st.events = append(st.events, node2ExitEvent(6*s, false), restarted, node2ExitEvent(10*s, false))
		}, run.NodeEnded},
		{"no recovery after the restart", func(st *fakeRun) {
			st.events = append(st.events, node2ExitEvent(6*s, false), restarted)
			st.event(run.FaultHealVerified).Healed = run.HealedNo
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
			st.plan.Faults[0].Kind = "disk.error"
			st.event(run.FaultFired).Kind = "disk.error"
			st.event(run.FaultHealed).Kind = "disk.error"
			tt.change(st)
			if res := mustJudge(t, st.files(t)); res.Reason != tt.want {
				t.Errorf("reason = %s (%s), want %s", res.Reason, res.Why, tt.want)
			}
		})
	}
}

// The fault must have affected the very process that exited.
func TestInjectedDiskErrorExplainsOnlyTheExitOfTheProcessItHit(t *testing.T) {
	diskError := func(at int64, kind run.EventType) run.Event {
		return run.Event{T: at, Type: kind, Fault: "f1", Kind: "disk.error", Nodes: []string{"n2"}}
	}
	start := func(at int64, node string) run.Event { return run.Event{T: at, Type: run.NodeStarted, Node: node} }
	fired := diskError(2*s, run.FaultFired)
	healed := diskError(4*s, run.FaultHealed)
	trigger := run.Event{T: 2 * s, Type: run.TriggerFired, Fault: "f1", Kind: "disk.error", Node: "n2"}
	elsewhere := run.Event{T: 2 * s, Type: run.FaultFired, Fault: "f2", Kind: "disk.error", Nodes: []string{"n1"}}
	delay := run.Event{T: 2 * s, Type: run.FaultFired, Fault: "f3", Kind: "disk.delay", Nodes: []string{"n2"}}
	for _, tt := range []struct {
		name   string
		events []run.Event // n2 exits at 6 s
		want   bool
	}{
		{"no fault", nil, false},
		{"an active fault", []run.Event{fired}, true},
		{"a fault at the time of the exit", []run.Event{diskError(6*s, run.FaultFired)}, true},
		{"a later fault", []run.Event{diskError(6*s+1, run.FaultFired)}, false},
		{"only the trigger was recorded", []run.Event{trigger}, true},
		{"a fault on another node", []run.Event{elsewhere}, false},
		{"a fault of another kind", []run.Event{delay}, false},
		{"a restart while the fault is active", []run.Event{fired, start(3*s, "n2")}, true},
		{"a restart at the heal", []run.Event{fired, healed, start(4*s, "n2")}, true},
		{"a restart after the heal", []run.Event{fired, healed, start(5*s, "n2")}, false},
		{"a restart of another node", []run.Event{fired, healed, start(5*s, "n1")}, true},
		{"no restart after the heal", []run.Event{fired, healed, {T: 5 * s, Type: run.NodeReady, Node: "n2"}}, true},
		{
			"a restart after an injection that failed at once",
			[]run.Event{fired, diskError(2*s, run.FaultFailed), start(5*s, "n2")},
			false,
		},
	} {
		judgetest.AssertEqual(t, tt.name, record.ExitedDuringDiskError(tt.events, node2ExitEvent(6*s, false)), tt.want)
	}
}

// On a busy host, the verdict on a longer hang becomes unknown.
func TestBugSearchToleratesShortHangs(t *testing.T) {
	const busy = "gap; but other programs used 90 % of the host's CPU time for 30s at 0s (the run lost up to "
	gap := func(verdict string, end int64) run.Progress {
		return run.Progress{Verdict: verdict, Start: 10 * s, End: end, Why: "gap"}
	}
	unknown := func(end int64, lost string) run.Progress {
		return run.Progress{Verdict: findings.Unknown, Reason: run.HostBusy, Start: 10 * s, End: end, Why: busy + lost}
	}
	short := gap(findings.Stalled, 15*s)
	short.Why = "no write was acknowledged from 10s to 15s"
	for _, tt := range []struct {
		name          string
		otherPrograms float64
		in, want      run.Progress
	}{
		{"a hang as long as the recovery timeout", 0, gap(findings.Hang, 16*s), gap(findings.Hang, 16*s)},
		{"a shorter hang", 0, gap(findings.Hang, 15*s), short},
		{"a short gap that is no hang", 0, gap(findings.OK, 11*s), gap(findings.OK, 11*s)},
		{"a hang with the CPU use at its limit", 0.75, gap(findings.Hang, 16*s), gap(findings.Hang, 16*s)},
		{"a hang on a busy host", 0.9, gap(findings.Hang, 16*s), unknown(16*s, "3.6s of 6s)")},
		{"the longest allowed stall on a busy host", 0.9, gap(findings.Stalled, 20*s), gap(findings.Stalled, 20*s)},
		{"a longer stall on a busy host", 0.9, gap(findings.Stalled, 21*s), unknown(21*s, "6.6s of 11s)")},
	} {
		rec := judgetest.NewSmallRecord(t)
		rec.Plan.Search = &plan.Search{Recover: 6 * time.Second, MaxStall: 10 * time.Second}
		part := run.HostCPUInterval{Span: run.Span{End: 30 * s}, ForeignCPU: tt.otherPrograms}
		rec.Testbed.HostPhases = []record.HostPhaseData{{
			Phase:    "recovery",
			HostData: run.HostData{CPUIntervals: []run.HostCPUInterval{part}},
		}}
		applySearchLimits(rec, &tt.in)
		judgetest.AssertEqual(t, tt.name, tt.in, tt.want)
	}
}

func TestWriteOutageInBugSearchExcludesTimeBeforeTheNodeIsRestarted(t *testing.T) {
	start := func(at int64) run.Event { return run.Event{T: at, Type: run.NodeStarted} }
	trial := func(at int64) run.Event { return run.Event{T: at, Type: run.TrialStarted} }
	for _, tt := range []struct {
		name   string
		events []run.Event // The stall lasts from 10 s to 20 s.
		want   int64
	}{
		{"a start before the stall", []run.Event{start(9 * s)}, 0},
		{"two starts", []run.Event{start(11 * s), start(17 * s), {T: 18 * s, Type: run.NodeReady}}, 7 * s},
		{"a start at the end", []run.Event{start(20 * s)}, 10 * s},
		{"a start after the end", []run.Event{start(20*s + 1)}, 0},
		{"a trial that begins at the hang threshold", []run.Event{trial(15 * s), start(17 * s)}, 7 * s},
		{"a trial that begins later", []run.Event{trial(15*s + 1), start(17 * s)}, 0},
	} {
		got := timeUntilLastNodeStart(&record.Record{Events: tt.events}, run.Progress{Start: 10 * s, End: 20 * s})
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

// With a load tool the verdict is inconclusive instead, and with an HTTP load the stall is ignored.
func TestLongStallFailsABugSearch(t *testing.T) {
	const why = "gap, longer than any plan and its recovery timeout of 6s"
	for _, tt := range []struct {
		name, progress string
		load           plan.Load
		verdict        run.Verdict
		want           findings.Finding
	}{
		{
			"a key-value load", findings.Stalled,
			plan.Load{},
			run.Fail,
			findings.Finding{Reason: run.NotRecovered, Why: why},
		},
		{
			"a load tool", findings.Stalled,
			plan.Load{Tool: &plan.Tool{}},
			run.Inconclusive,
			findings.Finding{Reason: run.TooLittleData, Why: why},
		},
		{"an HTTP load", findings.Stalled, plan.Load{Kind: plan.HTTPKind}, run.Pass, findings.Finding{}},
		{"a gap that is no stall", findings.OK, plan.Load{}, run.Pass, findings.Finding{}},
	} {
		j := newSmallJudgement(judgetest.NewSmallRecord(t))
		j.rec.Plan.Load = tt.load
		j.rec.Plan.Search = &plan.Search{Recover: 6 * time.Second, MaxStall: 10 * time.Second}
		j.res.Progress = run.Progress{Verdict: tt.progress, End: 11 * s, Why: "gap"}
		got := j.weighLongStall()
		judgetest.AssertEqual(t, tt.name, cmp.Or(got.verdict, run.Pass), tt.verdict)
		judgetest.AssertEqual(t, tt.name, got.Finding, tt.want)
	}
}
