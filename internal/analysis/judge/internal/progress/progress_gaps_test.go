package progress

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

const noWrite = "no write was acknowledged"

// writeGapOf returns a tracker whose longest time without an acknowledged write is [start, end). A write was
// acknowledged before that time.
func writeGapOf(start, end int64, tried int) GapTracker {
	return GapTracker{Longest: run.Progress{Start: start, End: end, Tried: tried}, AnyAck: true}
}

// progressWithVerdict returns the tracker's longest gap, with the given verdict and message.
func progressWithVerdict(gap GapTracker, verdict, why string) run.Progress {
	p := gap.Longest
	p.Verdict = verdict
	p.Why = why
	return p
}

func hangMessage(noWrite, length, start string, tried int) string {
	return fmt.Sprintf("hang: %s was acknowledged for %s starting at %s (%d attempted), "+
		"with no fault active and a quorum up", noWrite, length, start, tried)
}

func TestWriteGapIsHangOnlyIfLongAndFaultFree(t *testing.T) {
	type gaps = []GapTracker
	atThreshold := writeGapOf(10*s, 15*s, 3)
	tooShort := writeGapOf(10*s, 15*s-1, 3)
	tooFewWrites := writeGapOf(10*s, 15*s, 2)
	equallyLong := writeGapOf(20*s, 25*s, 3)
	longer := writeGapOf(30*s, 36*s, 4)
	neverAcked := GapTracker{Longest: run.Progress{Start: s, End: 2 * s, Tried: 1}}
	hang := progressWithVerdict(atThreshold, findings.Hang, hangMessage("no write", "5s", "10s", 3))
	for _, tt := range []struct {
		name      string
		wholeRun  GapTracker
		faultFree gaps
		want      run.Progress
	}{
		{"5 s and three writes", atThreshold, gaps{atThreshold}, hang},
		{"less than 5 s", tooShort, gaps{tooShort}, progressWithVerdict(tooShort, findings.OK, "")},
		{"two writes", tooFewWrites, gaps{tooFewWrites}, progressWithVerdict(tooFewWrites, findings.OK, "")},
		{"the first of equal gaps", atThreshold, gaps{atThreshold, equallyLong}, hang},
		{
			"the longest of several gaps", longer,
			gaps{atThreshold, longer, equallyLong},
			progressWithVerdict(longer, findings.Hang, hangMessage("no write", "6s", "30s", 4)),
		},
		{
			"during a fault", atThreshold, nil,
			progressWithVerdict(atThreshold, findings.Stalled, "no write was acknowledged for 5s starting at 10s"),
		},
		{
			"a short run without any acknowledgement", neverAcked, nil,
			progressWithVerdict(neverAcked, findings.Stalled, "no write was acknowledged for 1s starting at 1s"),
		},
	} {
		judgetest.AssertEqual(t, tt.name,
			ShardProgress(judgetest.RecordEndingAt(60*s), tt.wholeRun, tt.faultFree, noWrite), tt.want)
	}
}

// The same holds for an outage that the client caused.
func TestWriteOutageCausedByTheTestbedIsNotAHang(t *testing.T) {
	gap := writeGapOf(10*s, 16*s, 6)
	timeouts := judgetest.TimedOutPutsAt(10*s, 11*s, 12*s, 13*s, 14*s, 15*s)
	failures := func(text string) (ops []history.Op) {
		for _, o := range timeouts {
			ops = append(ops, judgetest.FailedOpAt(history.Put, o.Call, text))
		}
		return ops
	}
	stallUntil := func(end int64) *run.LoadData {
		return &run.LoadData{Stalls: []run.Span{{Start: 10 * s, End: end}}}
	}
	hang := progressWithVerdict(gap, findings.Hang, hangMessage("no write", "6s", "10s", 6))
	excused := func(reason run.Reason, excuse string) run.Progress {
		p := progressWithVerdict(gap, findings.Unknown,
			"no write was acknowledged for 6s starting at 10s, but "+excuse+"; the margin to the limit is 1s")
		p.Reason = reason
		return p
	}
	const saturated = "the CPUs were saturated, 75 % by brownout itself, "
	for _, tt := range []struct {
		name string
		ops  []history.Op
		load *run.LoadData
		host run.HostCPUInterval
		want run.Progress
	}{
		{name: "a stall leaves 5 s", ops: timeouts, load: stallUntil(11 * s), want: hang},
		{
			name: "a stall leaves less", ops: timeouts, load: stallUntil(12 * s),
			want: excused(run.TestbedLate, "the load generator stalled for 2s at 10s"),
		},
		{
			name: "saturated CPUs", ops: timeouts, host: judgetest.SaturatedCPUInterval(10*s, 12*s),
			want: excused(run.TestbedLate, saturated+"for 2s at 10s"),
		},
		{
			name: "a CPU quota", ops: timeouts, host: throttledCPUInterval(10*s, 16*s, 0.25),
			want: excused(run.HostBusy,
				"a quota of 1 CPU throttled brownout (25 % of the time) for 6s at 10s (the run lost up to 1.5s of 6s)"),
		},
		{
			name: "a stall and equally long starvation", ops: timeouts,
			load: stallUntil(11 * s), host: judgetest.SaturatedCPUInterval(12*s, 13*s),
			want: excused(run.TestbedLate, "the load generator stalled for 1s at 10s (the run lost up to 2s of 6s)"),
		},
		{
			name: "the client crashed", ops: failures(string(history.ClientExited)),
			want: progressWithVerdict(gap, findings.Unknown, "the client failed on most requests from 10s to 16s"),
		},
		{
			name: "the store says that it is full", ops: failures("no space left"), want: hang,
		},
	} {
		rec := judgetest.RecordEndingAt(60*s, tt.ops...)
		rec.Testbed.Load = tt.load
		rec.Testbed.HostPhases = judgetest.HostPhaseWithIntervals("recovery", tt.host)
		judgetest.AssertEqual(t, tt.name, ShardProgress(rec, gap, []GapTracker{gap}, noWrite), tt.want)
	}
}

// A hang takes precedence. Among the outages that the testbed explains, the first of the longest is reported.
func TestHangIsReportedInPreferenceToALongerOutageCausedByTestbed(t *testing.T) {
	rec := judgetest.RecordEndingAt(60 * s)
	rec.Testbed.Load = &run.LoadData{Stalls: []run.Span{{Start: 0, End: 40 * s}}}
	gaps := []GapTracker{writeGapOf(0, 5*s, 3), writeGapOf(10*s, 16*s, 3), writeGapOf(20*s, 26*s, 3)}
	want := progressWithVerdict(gaps[1], findings.Unknown, "no write was acknowledged for 6s starting at 10s, "+
		"but the load generator stalled for 40s at 0s; the margin to the limit is 1s")
	want.Reason = run.TestbedLate
	judgetest.AssertEqual(t, "all gaps are excused", ShardProgress(rec, gaps[1], gaps, noWrite), want)

	hang := writeGapOf(50*s, 55*s, 3)
	judgetest.AssertEqual(t, "a shorter gap is not excused",
		ShardProgress(rec, gaps[1], append(gaps, hang), "no write was acknowledged"),
		progressWithVerdict(hang, findings.Hang, hangMessage("no write", "5s", "50s", 3)))
}

func TestDrainingABacklogIsNotAHang(t *testing.T) {
	// After the gap, queued requests complete at 2/s, so the six that timed out took half of the gap.
	ops := judgetest.TimedOutPutsAt(10*s, 11*s, 12*s, 13*s, 14*s, 15*s)
	for at := 16 * s; at < 18*s; at += 500 * ms {
		ops = append(ops, judgetest.AckedPutOp(at-600*ms, at))
	}
	rec := judgetest.RecordEndingAt(60*s, ops...)
	rec.Plan.Load.Timeout = time.Second
	rec.Events = append(rec.Events, run.Event{T: s, Type: run.FaultFired})
	gap := writeGapOf(10*s, 16*s, 6)
	judgetest.AssertEqual(t, "the longest gap", ShardProgress(rec, gap, []GapTracker{gap}, "no write was acknowledged"),
		progressWithVerdict(gap, findings.Stalled,
			"no write was acknowledged from 10s to 16s, while a backlog drained"))

	longer := writeGapOf(30*s, 40*s, 9)
	judgetest.AssertEqual(t, "a longer gap during a fault",
		ShardProgress(rec, longer, []GapTracker{gap}, "no write was acknowledged"),
		progressWithVerdict(longer, findings.Stalled, "no write was acknowledged for 10s starting at 30s"))
}

func TestHangDetectionIgnoresReadsAndUnsentWrites(t *testing.T) {
	notChecked := run.Progress{Verdict: run.NotChecked, Why: "no write was attempted"}
	for _, tt := range []struct {
		name    string
		loadEnd int64
		ops     []history.Op
		want    run.Progress
	}{
		{"only reads", 5 * s, []history.Op{judgetest.OnTimeOp(history.Get, history.OK, 0, ms)}, notChecked},
		{"only an unsent write", 5 * s, []history.Op{judgetest.UnsentPutOp(s, 2*s)}, notChecked},
		{
			"a write is acknowledged after the load ended", 5 * s,
			[]history.Op{judgetest.AckedPutOp(4*s, 6*s)},
			run.Progress{Verdict: findings.OK, Start: 4 * s, End: 5 * s, Tried: 1},
		},
		{
			"a write is sent as the load ends", 5 * s,
			[]history.Op{judgetest.AckedPutOp(5*s, 6*s)},
			run.Progress{Verdict: findings.OK},
		},
		{
			"a write times out after the load ended", 5 * s, judgetest.TimedOutPutsAt(4 * s),
			progressWithVerdict(writeGapOf(4*s, 5*s, 1), findings.Stalled,
				"no write was acknowledged for 1s starting at 4s"),
		},
		{
			"a run of exactly 5 s hangs throughout", 5 * s, judgetest.TimedOutPutsAt(0, s, 2*s),
			progressWithVerdict(writeGapOf(0, 5*s, 3), findings.Hang, hangMessage("no write", "5s", "0s", 3)),
		},
	} {
		judgetest.AssertEqual(t, tt.name, AssessProgress(judgetest.RecordEndingAt(tt.loadEnd, tt.ops...), nil), tt.want)
	}
}

// A fault that starts after the load must not extend the outage so that it counts as a hang.
func TestWriteOutageIsNotCountedPastTheEndOfTheLoad(t *testing.T) {
	rec := judgetest.RecordEndingAt(10*s,
		append([]history.Op{judgetest.AckedPutOp(s, 2*s)}, judgetest.TimedOutPutsAt(7*s, 8*s, 9*s)...)...)
	judgetest.AssertEqual(t, "progress",
		AssessProgress(rec, []run.Fault{{Start: 13 * s, End: 14 * s, Healed: run.HealedYes}}),
		progressWithVerdict(writeGapOf(7*s, 10*s, 3), findings.OK, ""))
}

// Among shards with the same verdict, the longest time without an acknowledged write decides.
func TestHangDetectionReportsTheShardWithTheWorstWriteOutage(t *testing.T) {
	type ops = []history.Op
	type outcome struct {
		shard   int
		verdict string
	}
	hang := func() ops { return append(judgetest.TimedOutPutsAt(s, 2*s, 3*s), judgetest.AckedPutOp(5*s, 6*s)) }
	for _, tt := range []struct {
		name          string
		first, second ops
		want          outcome
	}{
		{
			"the first gap is longer",
			ops{judgetest.AckedPutOp(0, 2*s)},
			ops{judgetest.AckedPutOp(0, s)},
			outcome{0, findings.OK},
		},
		{
			"the second gap is longer",
			ops{judgetest.AckedPutOp(0, s)},
			ops{judgetest.AckedPutOp(0, 2*s)},
			outcome{1, findings.OK},
		},
		{"equal gaps", ops{judgetest.AckedPutOp(0, s)}, ops{judgetest.AckedPutOp(0, s)}, outcome{0, findings.OK}},
		{"the first shard hangs", hang(), ops{judgetest.AckedPutOp(0, 9*s)}, outcome{0, findings.Hang}},
		{"the second shard hangs", ops{judgetest.AckedPutOp(0, 9*s)}, hang(), outcome{1, findings.Hang}},
		{"only one shard has a write", nil, ops{judgetest.AckedPutOp(9*s, 11*s)}, outcome{1, findings.OK}},
		{
			"only the other shard acknowledges a write after the load",
			judgetest.TimedOutPutsAt(9 * s),
			ops{judgetest.AckedPutOp(9*s, 11*s)},
			outcome{0, findings.Stalled},
		},
	} {
		all := slices.Concat(judgetest.OpsOnKey(judgetest.KeyOfFirstShard, tt.first...),
			judgetest.OpsOnKey(judgetest.KeyOfSecondShard, tt.second...))
		rec := judgetest.RecordEndingAt(10*s, all...)
		rec.Plan.Target.Config = map[string]string{"shards": "2"}
		p := AssessProgress(rec, nil)
		judgetest.AssertEqual(t, tt.name, outcome{p.Shard, p.Verdict}, tt.want)
	}
}

// An outage lasts from the first unanswered write to the next acknowledgement.
func TestWriteOutageLastsFromFirstUnansweredWriteToNextAcknowledgement(t *testing.T) {
	type ops = []history.Op
	gap := func(start, end int64, tried int, firstAck int64) GapTracker {
		return GapTracker{
			Longest: run.Progress{Start: start, End: end, Tried: tried}, anyAttempt: true,
			AnyAck: firstAck > 0,
		}
	}
	// The period is [100, 200).
	for _, tt := range []struct {
		name string
		ops  ops
		want GapTracker
	}{
		{
			"two writes overlap",
			ops{judgetest.AckedPutOp(110, 150), judgetest.AckedPutOp(120, 140)},
			gap(110, 140, 2, 140),
		},
		{
			"the history is not sorted",
			ops{judgetest.AckedPutOp(120, 140), judgetest.AckedPutOp(110, 150)},
			gap(110, 140, 2, 140),
		},
		{"equal gaps", ops{judgetest.AckedPutOp(110, 120), judgetest.AckedPutOp(130, 140)}, gap(110, 120, 1, 120)},
		{
			"a call at an acknowledgement",
			ops{judgetest.AckedPutOp(110, 120), judgetest.AckedPutOp(120, 150)},
			gap(120, 150, 1, 120),
		},
		{"acknowledged after the period", ops{judgetest.AckedPutOp(110, 250)}, gap(110, 200, 1, 0)},
		{"called before the period", ops{judgetest.AckedPutOp(50, 150)}, GapTracker{AnyAck: true}},
		{"a read", ops{judgetest.OnTimeOp(history.Get, history.OK, 110, 120)}, GapTracker{}},
	} {
		period := servicePeriod{Span: run.Span{Start: 100, End: 200}}
		got := gapsByShard(judgetest.RecordEndingAt(s, tt.ops...), period, false)
		judgetest.AssertEqual(t, tt.name, got, []GapTracker{tt.want})
	}
}

func TestFaultFreeTimeExcludesInjectedFaultsAndUnplannedNodeStalls(t *testing.T) {
	healed := func(start, end int64) run.Fault { return run.Fault{Start: start, End: end, Healed: run.HealedYes} }
	stall := func(how run.StallKind) []interference.NodeStall {
		return []interference.NodeStall{judgetest.StallOf("n1",
			run.StallData{Span: run.Span{Start: 2 * s, End: 4 * s}, Kind: how})}
	}
	whole := []run.Span{{Start: 0, End: 10 * s}}
	around := []run.Span{{Start: 0, End: 2 * s}, {Start: 4 * s, End: 10 * s}}
	for _, tt := range []struct {
		name   string
		faults []run.Fault
		stalls []interference.NodeStall
		want   []run.Span
	}{
		{"a fault that was never injected", []run.Fault{{}}, nil, whole},
		{"a healed fault", []run.Fault{healed(2*s, 4*s)}, nil, around},
		{"a heal that was not verified", []run.Fault{{Start: 2 * s, End: 4 * s}}, nil, around[:1]},
		{"adjacent faults out of order", []run.Fault{healed(3*s, 4*s), healed(2*s, 3*s)}, nil, around},
		{"a fault within another", []run.Fault{healed(2*s, 4*s), healed(2500*ms, 3*s)}, nil, around},
		{"a fault throughout", []run.Fault{healed(0, 10*s)}, nil, nil},
		{"a stopped node", nil, stall(run.NodeStopped), around},
		{"a stall of brownout itself", nil, stall(run.SupervisorStalled), whole},
	} {
		rec := judgetest.RecordEndingAt(10 * s)
		rec.Testbed.NodeStalls = tt.stalls
		judgetest.AssertEqual(t, tt.name, faultFreeSpans(rec, tt.faults), tt.want)
	}
}

// Two replicas are compared only if they belong to the same replica set and are at the same log index.
func TestReplicaStatesAreComparedOnlyAtTheSameAppliedLogIndex(t *testing.T) {
	state := func(node string, applied uint64, sum string) record.ReplicaState {
		return record.ReplicaState{Node: node, ReplicaData: run.ReplicaData{Applied: applied, SHA256: sum}}
	}
	first := state("n1", 9, "aa")
	const differentIndexes = "the nodes were at different applied log indexes when their digests were read"
	for _, tt := range []struct {
		name         string
		states       []record.ReplicaState
		verdict, why string
	}{
		{"no digests", nil, findings.Unknown, ""},
		{"one node", []record.ReplicaState{first}, findings.OK, ""},
		{"equal states", []record.ReplicaState{first, state("n2", 9, "aa")}, findings.OK, ""},
		{"another replica set", []record.ReplicaState{first, state("cache", 9, "bb")}, findings.OK, ""},
		{"a node is behind", []record.ReplicaState{first, state("n2", 8, "bb")}, findings.Unknown, differentIndexes},
		{
			"one of three nodes is behind",
			[]record.ReplicaState{first, state("n2", 9, "aa"), state("n3", 8, "bb")},
			findings.Unknown, differentIndexes,
		},
		{
			"a digest is missing",
			[]record.ReplicaState{first, {Node: "n2", Why: "timeout"}},
			findings.Unknown, "state digest unavailable: n2: timeout",
		},
		{
			"different states outrank a missing digest",
			[]record.ReplicaState{first, {Node: "n2", Why: "timeout"}, state("n3", 9, "bb")},
			findings.Diverged,
			"replicas differ: n1 and n3 both applied the log up to 9, but their states differ (sha256 aa… and bb…)",
		},
	} {
		rec := &record.Record{Nodes: plan.Layout{
			{Name: "n1"},
			{Name: "n2"},
			{Name: "n3"},
			{Name: "cache", Set: "cache"},
		}}
		rec.Testbed.Replicas = tt.states
		got := CompareReplicas(rec)
		got.States = nil
		judgetest.AssertEqual(t, tt.name, got, run.Replicas{Verdict: tt.verdict, Why: tt.why})
	}
}

func TestOperationOverlapsFaultIfInFlightWhileFaultIsActive(t *testing.T) {
	fault := run.Fault{Start: 2 * s, End: 4 * s}
	queued := judgetest.AckedPutOp(3*s, 6*s)
	queued.Call = 5 * s
	for _, tt := range []struct {
		name              string
		fault             run.Fault
		ops               []history.Op
		tool              *run.Tool
		overlap, answered int
	}{
		{"returns at the start", fault, []history.Op{judgetest.AckedPutOp(s, 2*s)}, nil, 1, 1},
		{"returns before the start", fault, []history.Op{judgetest.AckedPutOp(s, 2*s-1)}, nil, 0, 0},
		{"returns at the end", fault, []history.Op{judgetest.AckedPutOp(3*s, 4*s)}, nil, 1, 1},
		{"called at the end", fault, []history.Op{judgetest.AckedPutOp(4*s, 5*s)}, nil, 1, 0},
		{"due during the fault and called after it", fault, []history.Op{queued}, nil, 0, 0},
		{"times out", fault, judgetest.TimedOutPutsAt(2 * s), nil, 1, 0},
		{"the fault was never injected", run.Fault{}, []history.Op{judgetest.AckedPutOp(0, s)}, nil, 0, 0},
		{"the fault starts with the load", run.Fault{End: s}, []history.Op{judgetest.AckedPutOp(0, s)}, nil, 1, 1},
		{"a load tool was active just before", fault, []history.Op{judgetest.AckedPutOp(s, 2*s-1)}, &run.Tool{}, 1, 0},
		{
			"a load tool was active during the fault too", fault,
			[]history.Op{judgetest.AckedPutOp(s, 2*s), judgetest.AckedPutOp(2*s, 3*s)},
			&run.Tool{}, 2, 2,
		},
	} {
		rec := judgetest.RecordEndingAt(10*s, tt.ops...)
		rec.Testbed.Tool = tt.tool
		got := []run.Fault{tt.fault}
		CountOpsOverlappingFaults(rec, got)
		want := tt.fault
		want.Overlap = tt.overlap
		want.Answered = tt.answered
		judgetest.AssertEqual(t, tt.name, got[0], want)
	}
}

func TestHangNamesItsShardIfThereAreSeveral(t *testing.T) {
	rec := judgetest.RecordEndingAt(5*s,
		judgetest.OpsOnKey(judgetest.KeyOfSecondShard, judgetest.TimedOutPutsAt(0, s, 2*s)...)...)
	rec.Plan.Target.Config = map[string]string{"shards": "2"}
	judgetest.AssertEqual(t, "message", AssessProgress(rec, nil).Why, hangMessage("no write to shard 1", "5s", "0s", 3))
}

func TestFaultFreeTimeExcludesNodeDowntime(t *testing.T) {
	rec := judgetest.RecordEndingAt(10 * s)
	rec.Events = append(rec.Events,
		run.Event{T: 2 * s, Type: run.NodeExited, Node: "n1"}, run.Event{T: 4 * s, Type: run.NodeReady, Node: "n1"})
	judgetest.AssertEqual(t, "periods", faultFreeSpans(rec, nil),
		[]run.Span{{Start: 0, End: 2 * s}, {Start: 4 * s, End: 10 * s}})
}

// The history is so long that it is processed in several parts.
func TestWriteOutageIsMeasuredInALongHistory(t *testing.T) {
	// One put per millisecond for 30 s. Only those of the first second are acknowledged.
	rec := judgetest.RecordEndingAt(30 * s)
	defer rec.MeasuredOps.Close()
	for call := int64(0); call < 30*s; call += ms {
		o := judgetest.AckedPutOp(call, call+1)
		o.Key = fmt.Sprintf("%064d", call) // long keys make the table large enough to be split
		if call >= s {
			o.Outcome = history.Unknown
		}
		rec.MeasuredOps.Add(&o)
	}
	if len(rec.MeasuredOps.SplitTimes(0, 30*s)) == 0 {
		t.Fatal("the history is too short to be split")
	}
	period := servicePeriod{Span: run.Span{End: 30 * s}}
	judgetest.AssertEqual(t, "longest gap", gapsByShard(rec, period, false)[0].Longest,
		run.Progress{Start: s, End: 30 * s, Tried: 29000})
}

func TestWriteWithoutErrorCountsAsSentEvenIfItTookNoTime(t *testing.T) {
	if !isAttemptedWrite(new(judgetest.AckedPutOp(s, s))) {
		t.Error("the write does not count as attempted")
	}
}
