package judge

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/recovery"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newOutageRun returns a run with 20 puts per second, a timeout of 1 s, a fault from 4 s to 6 s, and a recovery phase
// until 16 s. For each put that is due between 4 s and until, it calls fail to get the put's failed attempts.
func newOutageRun(until int64, fail func(due int64) []history.Op) (*record.Record, *run.Result) {
	var ops []history.Op
	for due := int64(0); due < 16*s; due += 50 * ms {
		if due >= 4*s && due < until {
			ops = append(ops, fail(due)...)
		} else {
			ops = append(ops, judgetest.AckedPutOp(due, due+ms))
		}
	}
	rec := judgetest.RecordEndingAt(16*s, ops...)
	rec.Fsys = fstest.MapFS{}
	rec.Plan.Load.Timeout = time.Second
	return rec, &run.Result{Phases: []run.Phase{
		phaseBetween("baseline", 0, 4*s), phaseBetween("fault", 4*s, 6*s), phaseBetween("recovery", 6*s, 16*s),
	}}
}

func refusedAttempt(due int64) []history.Op {
	return []history.Op{judgetest.FailedOpAt(history.Put, due, "down")}
}

func timedOutAttempt(due int64) []history.Op { return judgetest.TimedOutPutsAt(due) }

// retriedTimedOutAttempt returns a put and its retry, which both time out.
func retriedTimedOutAttempt(due int64) []history.Op {
	ops := judgetest.TimedOutPutsAt(due, due+s)
	ops[1].ID = history.RetryIDStep
	ops[1].Due = due
	return ops
}

// summarizeRecovery formats the class and the period of r. If r has a BeforeFix, its summary comes first.
func summarizeRecovery(r *run.Recovery) string {
	if r == nil {
		return ""
	}
	text := fmt.Sprintf("%s %s", r.Class, findings.SpanText(run.Span{Start: r.Start, End: r.End}))
	if r.BeforeFix != nil {
		return summarizeRecovery(r.BeforeFix) + ", " + text
	}
	return text
}

func TestRecoveryIsJudgedOnlyIfRunHasFaultAndRecoveryPhases(t *testing.T) {
	baseline := phaseBetween("baseline", 0, 4*s)
	fault := phaseBetween("fault", 4*s, 6*s)
	after := phaseBetween("recovery", 6*s, 16*s)
	for _, tt := range []struct {
		name   string
		phases []run.Phase
		want   string
	}{
		{"all phases", []run.Phase{baseline, fault, after}, "recovered from 6s to 16s"},
		{"no fault phase", []run.Phase{baseline, after}, ""},
		{"no recovery phase", []run.Phase{baseline, fault}, ""},
		{"an empty recovery phase", []run.Phase{baseline, fault, phaseBetween("recovery", 6*s, 6*s)}, ""},
		{
			"the time before the first fault serves as the baseline",
			[]run.Phase{phaseBetween("fault", 0, 6*s), after},
			"recovered from 6s to 16s",
		},
	} {
		rec, res := newOutageRun(6*s, refusedAttempt)
		res.Phases = tt.phases
		res.Faults = []run.Fault{{Start: 4 * s}}
		classifyRecovery(rec, res)
		judgetest.AssertEqual(t, tt.name, summarizeRecovery(res.Recovery), tt.want)
	}
}

func TestRecoveryIsJudgedSeparatelyBeforeAndAfterARemedy(t *testing.T) {
	for _, tt := range []struct {
		name  string
		fixes []run.Fix
		want  string
	}{
		{"one fix", []run.Fix{{At: 11 * s}}, "unavailable from 6s to 11s, recovered from 11s to 16s"},
		{"two fixes", []run.Fix{{At: 12 * s}, {At: 10 * s}}, "unavailable from 6s to 10s, recovered from 12s to 16s"},
		{"a fix at the start", []run.Fix{{At: 6 * s}}, "recovered from 6s to 16s"},
		{"a fix at the end", []run.Fix{{At: 16 * s}}, "recovered from 6s to 16s"},
	} {
		rec, res := newOutageRun(11*s, refusedAttempt)
		res.Fixes = tt.fixes
		classifyRecovery(rec, res)
		judgetest.AssertEqual(t, tt.name, summarizeRecovery(res.Recovery), tt.want)
	}
}

// A store that stays busy long after the load has ended proves that its queue did not shrink. That says nothing about
// the time before a fix.
func TestStoreStillBusyLongAfterTheLoadEndsIndicatesARetryStorm(t *testing.T) {
	rec, res := newOutageRun(16*s, retriedTimedOutAttempt)
	rec.History.FirstFinalReadAt = 60 * s
	res.Progress = run.Progress{Verdict: findings.Hang, Start: 6 * s, End: 16 * s, Tried: 400}
	classifyRecovery(rec, res)
	judgetest.AssertEqual(t, "without a fix", summarizeRecovery(res.Recovery), "metastable from 6s to 16s")
	judgetest.AssertEqual(t, "the hang", res.Progress, run.Progress{
		Verdict: findings.Hang, Start: 6 * s, End: 16 * s, Tried: 400,
		Why: "no write was acknowledged from 6s to 16s: the recovery is metastable: " + res.Recovery.Why,
	})

	res.Fixes = []run.Fix{{At: 11 * s}}
	classifyRecovery(rec, res)
	judgetest.AssertEqual(t, "before a fix", summarizeRecovery(res.Recovery.BeforeFix), "unknown from 6s to 11s")
}

func TestStoreIsClassifiedAsRecoveredUnavailableOrStuckAfterAnOutage(t *testing.T) {
	const (
		servedNothing = "the store served nothing from 6s to 16s"
		stuck         = "did not recover without load either: it was not serving when the run ended"
		recovered     = "goodput and backlog were back at the baseline's level within 500ms"
	)
	unchanged := func(*record.Record) {}
	rivals := func(rec *record.Record) {
		rec.Testbed.StoreFailure = &run.FailureData{Nodes: []run.FailedNode{
			{Node: "n1", State: run.ClaimsLeadership}, {Node: "n2", State: run.ClaimsLeadership},
		}}
	}
	clientCrash := func(due int64) []history.Op {
		return []history.Op{judgetest.FailedOpAt(history.Put, due, string(history.ClientExited))}
	}
	for _, tt := range []struct {
		name      string
		until     int64
		fail      func(int64) []history.Op
		modify    func(*record.Record)
		class     run.RecoveryClass
		whySuffix string
	}{
		{"the store serves again", 6 * s, refusedAttempt, unchanged, run.Recovered, recovered},
		{
			"the store refuses to the end", 16 * s, refusedAttempt, unchanged,
			run.Unavailable, servedNothing + " (commonest error: down); lengthen timeline.recovery",
		},
		{
			"requests time out without a leader", 16 * s, timedOutAttempt,
			func(rec *record.Record) {
				rec.Testbed.Leaders = []run.LeaderEvent{{At: 5 * s}}
				rec.Testbed.NumShards = 1
			},
			run.Unavailable,
			servedNothing + " (commonest error: timeout); it had no leader since 5s; lengthen timeline.recovery",
		},
		{
			"an event says that the store failed", 16 * s, refusedAttempt,
			func(rec *record.Record) { rec.Events = append(rec.Events, run.Event{T: 20 * s, Type: run.StoreFailed}) },
			run.Stuck, stuck,
		},
		{
			"a node failed", 16 * s, refusedAttempt,
			func(rec *record.Record) { rec.FailedNodes = []run.FailedNode{{Node: "n1"}} }, run.Stuck, stuck,
		},
		{"two leaders serve nothing", 16 * s, refusedAttempt, rivals, run.Stuck, stuck},
		{
			"two leaders serve the clients", 6 * s, refusedAttempt, rivals,
			run.Recovered, recovered + ", but n1 and n2 both claim to be the leader",
		},
		{
			"the store fails in another way after serving the clients", 6 * s, refusedAttempt,
			func(rec *record.Record) { rec.Testbed.StoreFailure = &run.FailureData{} }, run.Recovered, recovered,
		},
		{"the client keeps crashing", 16 * s, clientCrash, unchanged, run.RecoveryUnknown, "the client kept failing"},
		{
			"the client crashes once", 6 * s, refusedAttempt,
			func(rec *record.Record) { rec.MeasuredOps.Add(&clientCrash(15 * s)[0]) }, run.Recovered, recovered,
		},
	} {
		rec, res := newOutageRun(tt.until, tt.fail)
		tt.modify(rec)
		classifyRecovery(rec, res)
		if r := res.Recovery; r.Class != tt.class || !strings.HasSuffix(r.Why, tt.whySuffix) {
			t.Errorf("%s: %s: %s; want %s: …%s", tt.name, r.Class, r.Why, tt.class, tt.whySuffix)
		}
	}
}

// The queue must keep shrinking until the store has recovered.
func TestShrinkingStoreQueueRulesOutAHang(t *testing.T) {
	// The queue shrinks by 100 requests per second until 11 s, and then grows again.
	shrinking := sampledTelemetry(t, run.RuntimeSource, 16*s, func(at int64) map[string]float64 {
		return map[string]float64{run.KVQueuedWrites: float64(max(11*s-at, at-11*s) / (10 * ms))}
	})
	gap := func(verdict, why string) run.Progress {
		return run.Progress{Verdict: verdict, Why: why, Start: 6 * s, End: 11 * s, Tried: 100}
	}
	hang := gap(findings.Hang, "hang")
	for _, tt := range []struct {
		name           string
		until          int64
		telemetry      *fstest.MapFile
		progress, want run.Progress
	}{
		{
			"the queue shrank", 11 * s, shrinking, hang,
			gap(findings.Stalled, "no write was acknowledged from 6s to 11s, while a backlog drained"),
		},
		{"the queue is not known", 11 * s, &fstest.MapFile{}, hang, hang},
		{"the store did not recover", 16 * s, shrinking, hang, hang},
		{
			"the gap was already excused", 11 * s, shrinking, gap(findings.Unknown, "stall"),
			gap(findings.Unknown, "stall"),
		},
	} {
		rec, res := newOutageRun(tt.until, timedOutAttempt)
		rec.Fsys = fstest.MapFS{run.TelemetryFile: tt.telemetry}
		res.Progress = tt.progress
		classifyRecovery(rec, res)
		judgetest.AssertEqual(t, tt.name, res.Progress, tt.want)
	}
}

func TestOutageMessageGivesCommonestErrorAndEndTime(t *testing.T) {
	type ops = []history.Op
	const lengthen = "; lengthen timeline.recovery"
	servedAfter := func(d string) string {
		return "; it served again " + d + " after the trigger ended: lengthen timeline.recovery"
	}
	// The outage lasts from 6 s to at least 10 s, and the load ends at 12 s.
	for _, tt := range []struct {
		name string
		ops  ops
		busy int64
		want string
	}{
		{"nothing is known", nil, 0, lengthen},
		{
			"only sent requests of the second half count",
			ops{
				judgetest.FailedOpAt(history.Put, 6*s, "early"), judgetest.FailedOpAt(history.Put, 7*s, "early"),
				judgetest.UnsentPutOp(8*s, 9*s), judgetest.UnsentPutOp(8*s, 9*s),
				judgetest.FailedOpAt(history.Put, 9*s, "down\nstack"),
			},
			0, " (commonest error: down)" + lengthen,
		},
		{"a request fails afterwards", ops{judgetest.FailedOpAt(history.Put, 11*s, "down")}, 0, lengthen},
		{
			"a request succeeds at the end",
			ops{judgetest.AckedPutOp(9*s, 10*s), judgetest.AckedPutOp(9*s, 11*s)},
			0,
			servedAfter("4s"),
		},
		{"a final read succeeds", nil, 3 * s, servedAfter("9s")},
	} {
		observed := recovery.RunInfo{Start: 6 * s, End: 12 * s, Busy: tt.busy}
		got := explainOutage(judgetest.RecordEndingAt(12*s, tt.ops...), observed, 10*s)
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

func TestStoreIsLeaderlessOnlyIfItHadNoLeaderThroughout(t *testing.T) {
	lost := run.LeaderEvent{At: 2 * s}
	// The period is from 4 s to 6 s.
	for _, tt := range []struct {
		name    string
		leaders []run.LeaderEvent
		shards  int
		want    bool
	}{
		{"lost earlier", []run.LeaderEvent{lost}, 1, true},
		{"lost at the start", []run.LeaderEvent{{At: 4 * s}}, 1, true},
		{"lost within the period", []run.LeaderEvent{{At: 5 * s}}, 1, false},
		{"elected at the end", []run.LeaderEvent{lost, {At: 6 * s, Node: "n1"}}, 1, false},
		{"elected later", []run.LeaderEvent{lost, {At: 7 * s, Node: "n1"}}, 1, true},
		{"one leader", []run.LeaderEvent{{At: 2 * s, Node: "n1"}}, 1, false},
		{"several leaders", []run.LeaderEvent{{At: 2 * s, AllLeaders: []string{"n1", "n2"}}}, 1, false},
		{"no leader since the load started", []run.LeaderEvent{{At: 0}}, 1, false},
		{"one of several shards", []run.LeaderEvent{lost}, 2, false},
	} {
		rec := &record.Record{Testbed: record.TestbedEvents{Leaders: tt.leaders, NumShards: tt.shards}}
		if since, got := leaderlessSince(rec, run.Span{Start: 4 * s, End: 6 * s}); got != tt.want ||
			(got && since != tt.leaders[0].At) {
			t.Errorf("%s: leaderless = %v since %d, want %v", tt.name, got, since, tt.want)
		}
	}
}

func TestStartOfTheEarliestFaultLoadChangeOrActionIsFound(t *testing.T) {
	for _, tt := range []struct {
		name                      string
		fault, load, action, want int64
	}{
		{"a fault", 1, 2, 3, 1},
		{"a load entry", 3, 2, 4, 2},
		{"an action", 5, 4, 3, 3},
		{"all are too late", 7, 8, 9, 6},
	} {
		res := &run.Result{
			Faults: []run.Fault{{Start: tt.fault}}, LoadEntries: []run.LoadEntry{{Start: tt.load}},
			Actions: []run.Action{{Start: tt.action}},
		}
		judgetest.AssertEqual(t, tt.name, firstTimelineEntryStart(res, 6), tt.want)
	}
}

func TestLostStoreCapacityAfterAFaultIsInconclusiveIfHostBecameBusy(t *testing.T) {
	for _, tt := range []struct {
		name        string
		sustainedBy string
		before, now float64 // CPU share of other programs in the baseline and later
		excused     bool
	}{
		{"a quiet host", run.SustainedByLostCapacity, 0, 0, false},
		{"the host became busy", run.SustainedByLostCapacity, 0, 0.25, true},
		{"the host was as busy before", run.SustainedByLostCapacity, 0.25, 0.25, false},
		{"the host became a little busier", run.SustainedByLostCapacity, 0.25, 0.4, false},
		{"the host became much busier", run.SustainedByLostCapacity, 0.25, 0.5, true},
		{"retries sustain the overload", run.SustainedByRetries, 0, 0.5, false},
	} {
		rec := judgetest.RecordEndingAt(12 * s)
		rec.Testbed.HostPhases = judgetest.HostPhaseWithIntervals("",
			judgetest.ContendedCPUInterval(0, 4*s, tt.before, 0), judgetest.ContendedCPUInterval(8*s, 12*s, tt.now, 0))
		r := run.Recovery{Class: run.Metastable, SustainedBy: tt.sustainedBy, Why: "slow", Start: 4 * s, End: 12 * s}
		want := r
		if tt.excused {
			want.Class = run.RecoveryUnknown
			want.SustainedBy = ""
			want.Why = "slow; but " + rec.Interference().Describe(run.Span{Start: 8 * s, End: 12 * s})
		}
		judgetest.AssertEqual(t, tt.name, *markUnknownIfHostBusy(rec, r, phaseBetween("baseline", 0, 4*s)), want)
	}
}

func TestWriteOutageIsNotAHangIfStoreWasDrainingOrARemedyEndedIt(t *testing.T) {
	const gap = "no write was acknowledged from 6s to 12s: "
	classified := func(class run.RecoveryClass) run.Recovery {
		return run.Recovery{Class: class, Why: "details", Start: 6 * s, End: 12 * s}
	}
	metastable := classified(run.Metastable)
	draining := classified(run.Draining)
	storm := metastable
	storm.SustainedBy = run.SustainedByRetries
	abandoned := classified(run.RecoveryUnknown)
	abandoned.Abandoned = 3
	abandonedLonger := abandoned
	abandonedLonger.End++
	drainingLater := run.Recovery{Class: run.Draining, Start: 12 * s, End: 16 * s}
	fixedAt := func(at int64, before run.Recovery, after run.RecoveryClass) run.Recovery {
		return run.Recovery{Class: after, Start: at, End: 16 * s, BeforeFix: &before}
	}
	fixed := func(before run.Recovery) run.Recovery { return fixedAt(12*s, before, run.Recovered) }
	expecting := func(class run.RecoveryClass) []record.Expectation {
		claim := expect.RecoveryClaim{Class: class}
		return []record.Expectation{{Expression: expect.Expression{Kind: expect.Recovery, RecoveryClaim: claim}}}
	}
	progress := func(verdict, why string) run.Progress {
		return run.Progress{Verdict: verdict, Why: why, Start: 6 * s, End: 12 * s, Tried: 5}
	}
	hang := progress(findings.Hang, "hang")
	unknown := progress(findings.Unknown, "excused")
	stalled := progress(findings.Stalled, "stalled")
	halfTimedOut := hang
	halfTimedOut.Tried = 6
	tooLittle := progress(findings.Unknown, gap+"details")
	tooLittle.Reason = run.TooLittleData
	stalledAs := func(class string) run.Progress { return progress(findings.Stalled, gap+"the recovery is "+class) }
	for _, tt := range []struct {
		name           string
		recovery       run.Recovery
		expectations   []record.Expectation
		progress, want run.Progress
	}{
		{"recovered", classified(run.Recovered), nil, hang, hang},
		{"recovered after the gap without a fix", run.Recovery{Class: run.Recovered, Start: 8 * s}, nil, hang, hang},
		{"unknown", classified(run.RecoveryUnknown), nil, hang, hang},
		{"overloaded", classified(run.Overloaded), nil, hang, progress(findings.Hang, "hang; details")},
		{"unavailable", classified(run.Unavailable), nil, hang, progress(findings.Hang, "hang; details")},
		{
			"unavailable although metastability is expected", classified(run.Unavailable), expecting(run.Metastable),
			hang, progress(findings.Hang, "hang; details"),
		},
		{"unavailable without a hang", classified(run.Unavailable), nil, stalled, stalled},

		{"working on timed-out requests", abandoned, nil, hang, tooLittle},
		{"only half of the writes timed out", abandoned, nil, halfTimedOut, halfTimedOut},
		{"the gap ended before the recovery phase did", abandonedLonger, nil, hang, hang},
		{"timed-out requests without a hang", abandoned, nil, stalled, stalled},
		{"timed-out requests until a fix", fixed(abandoned), nil, hang, progress(findings.Stalled, gap+"details")},

		{"draining", draining, nil, hang, stalledAs("draining")},
		{"draining during an excused gap", draining, nil, unknown, stalledAs("draining")},
		{"draining without a hang", draining, nil, stalled, stalled},
		{"draining only after the gap", drainingLater, nil, hang, hang},

		{"metastable", metastable, nil, hang, hang},
		{"a retry storm", storm, nil, hang, progress(findings.Hang, gap+"the recovery is metastable: details")},
		{"a retry storm during an excused gap", storm, nil, unknown, unknown},
		{"metastable as expected", metastable, expecting(run.Metastable), hang, stalledAs("metastable")},
		{"another class is expected", metastable, expecting(run.Recovered), hang, hang},

		{"metastable until a fix", fixed(metastable), nil, hang, stalledAs("metastable")},
		{"unavailable until a fix", fixed(classified(run.Unavailable)), nil, hang, stalledAs("unavailable")},
		{"unknown until a fix", fixed(classified(run.RecoveryUnknown)), nil, hang, hang},
		{"the fix did not help", fixedAt(12*s, metastable, run.Stuck), nil, hang, hang},
		{"the gap began with the fix", fixedAt(6*s, metastable, run.Recovered), nil, hang, hang},
	} {
		rec := judgetest.RecordEndingAt(16*s, judgetest.TimedOutPutsAt(6*s, 7*s, 8*s)...)
		rec.Expectations = tt.expectations
		res := &run.Result{Progress: tt.progress, Recovery: &tt.recovery}
		reclassifyHang(rec, res)
		judgetest.AssertEqual(t, tt.name, res.Progress, tt.want)
	}
}

func TestStoreQueueLengthIsThatOfTheNodeWithTheLongestQueue(t *testing.T) {
	sample := func(at int64, node, source, name string, v int) string {
		return fmt.Sprintf(`{"t_ns":%d,"node":%q,"source":%q,"values":{%q:%d}}`+"\n", at, node, source, name, v)
	}
	queued := func(at int64, node string, v int) string {
		return sample(at, node, run.RuntimeSource, run.KVQueuedWrites, v)
	}
	n1 := []string{queued(s, "n1", 10), queued(s+ms, "n1", 20), queued(1500*ms, "n1", 60)}
	with := func(lines ...string) []string { return slices.Concat(n1, lines) }
	// The phase is [1 s, 3 s), and the mean is requested from 0 to end.
	for _, tt := range []struct {
		name  string
		lines []string
		end   int64
		want  float64 // 0 if unknown
	}{
		{"one node", n1, 2 * s, 30},
		{"a sample at the end of the period", with(queued(2*s, "n1", 900)), 2 * s, 30},
		{"samples outside the phase", with(queued(s-1, "n1", 900), queued(3*s, "n1", 900)), 4 * s, 30},
		{"a shorter queue", with(queued(s, "n2", 5)), 2 * s, 30},
		{"a longer queue of etcd", with(sample(s, "n2", run.RuntimeSource, run.EtcdProposalsPending, 50)), 2 * s, 50},
		{"another metric", with(sample(s, "n2", run.RuntimeSource, run.LogFsyncs, 50)), 2 * s, 30},
		{"another source", with(sample(s, "n2", run.DiskSource, run.KVQueuedWrites, 50)), 2 * s, 30},
		{"a node stopped reporting", with(queued(0, "n2", 5)), 2 * s, 0},
		{"no queue is reported", nil, 2 * s, 0},
		{"corrupt telemetry", with("{\n"), 2 * s, 0},
	} {
		fsys := fstest.MapFS{run.TelemetryFile: {Data: []byte(strings.Join(tt.lines, ""))}}
		length := newStoreQueueLengthFunc(fsys, phaseBetween("recovery", s, 3*s))
		for _, call := range []string{"first call", "second call"} {
			if got, known := length(0, tt.end); got != tt.want || known != (tt.want > 0) {
				t.Errorf("%s, %s: %v, known = %v; want %v", tt.name, call, got, known, tt.want)
			}
			delete(fsys, run.TelemetryFile) // the file is read only once
		}
	}
}

func TestRecoversIsNotMetWhileOneHTTPRequestKeepsFailing(t *testing.T) {
	for _, tt := range []struct {
		text, progress string
		class          run.RecoveryClass
		want           run.Verdict
	}{
		{"recovers", findings.OK, run.Recovered, run.Pass},
		{"recovers", findings.Stalled, run.Recovered, run.Inconclusive},
		{"recovers", findings.Stalled, run.Metastable, run.Fail},
		{"recovery is metastable", findings.Stalled, run.Metastable, run.Pass},
	} {
		j := newSmallJudgement(judgetest.NewSmallRecord(t))
		j.rec.Plan.Load.Kind = plan.HTTPKind
		j.rec.Plan.Load.HTTP = &plan.HTTPLoad{}
		j.res.Progress.Verdict = tt.progress
		j.res.Recovery = &run.Recovery{Class: tt.class}
		e := j.evaluate(parsedExpectationOf(t, tt.text))
		judgetest.AssertEqual(t, tt.text+", "+tt.progress, e.Verdict, tt.want)
	}
}
