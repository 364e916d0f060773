package judge

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A runEdit modifies a fakeRun.
type runEdit = func(*fakeRun)

func withExpectation(text string) runEdit {
	return func(st *fakeRun) { st.plan.Expect = []plan.Expectation{{Text: text}} }
}

func withEvent(e run.Event) runEdit { return func(st *fakeRun) { st.addEvent(e) } }

func withCheckExitCode(code int) runEdit {
	return func(st *fakeRun) {
		st.plan.Checks = []plan.Check{{Name: "sum", Command: []string{"true"}}}
		st.addEvent(run.Event{T: 13 * s, Type: run.CheckRan, Node: "n1", Data: run.Pack(run.CheckData{ExitCode: code})})
	}
}

func withHostDiskFull(at int64) runEdit {
	return withEvent(run.Event{T: at, Type: run.DiskSpaceLow, Text: "full", Data: run.Pack(run.SpaceData{Stopped: true})})
}

func withUnknownOutcomesFrom(at int64, why string) runEdit {
	return func(st *fakeRun) { st.setOutcomes(at, 12*s, history.Unknown, 200*ms, why) }
}

func withNodeNotReady(node, state string) runEdit {
	d := run.FailureData{
		Span: run.Span{Start: 12 * s, End: 27 * s}, Stage: run.StageReady, CPUWait: new(0.01),
		Nodes: []run.FailedNode{{Node: node, State: state}},
	}
	return withEvent(run.Event{T: d.End, Type: run.StoreFailed, Node: node, Data: run.Pack(d)})
}

// withFixAt returns a function that adds a verified fix to a run at the given time.
func withFixAt(at int64, kind string, params plan.Params) runEdit {
	return func(st *fakeRun) {
		st.plan.Fixes = []plan.Fix{{ID: "fix1", Kind: kind, At: time.Duration(at), Params: params}}
		st.addEvent(run.Event{T: at, Type: run.FixApplied, Fix: "fix1", Data: run.Pack(run.FixData{StartNS: at})})
		if kind != "load.thin" { // A load.thin fix needs no measurement event, because it is verified from the history.
			st.addEvent(run.Event{T: at, Type: run.FixMeasured, Fix: "fix1", Bit: run.EffectVerified})
		}
	}
}

// withHalvedLoad returns a function that adds a fix to a run, which requests half the load from 9 s on. active is how
// many of the eight clients keep sending.
func withHalvedLoad(active int) runEdit {
	return func(st *fakeRun) {
		withFixAt(9*s, "load.thin", plan.Params{"to": 50.0})(st)
		st.plan.Load.Clients = 8
		st.plan.Load.Thin = []plan.Thin{{At: 9 * time.Second, To: 0.5}}
		st.ops = slices.DeleteFunc(st.ops, func(o history.Op) bool {
			return o.Phase == "" && o.Due >= 9*s && o.Client >= active
		})
		// With an empty period, this call only updates the reads to match the remaining writes.
		st.setOutcomes(0, 0, history.OK, 0, "")
	}
}

func withLoadEntry(start, end time.Duration) runEdit {
	return func(st *fakeRun) {
		st.plan.Load.Rate = 50
		st.plan.Load.Entries = []plan.LoadEntry{{ID: "l1", Start: start, End: end, LoadChange: plan.LoadChange{Rate: 50}}}
	}
}

// The cases come in groups. Within a group, the runs differ in one detail that decides the verdict.
func TestVerdictReasonChangesWhenOneDetailOfRunChanges(t *testing.T) {
	var (
		earlyFault = withStalledSingleQueueStore(ms/10, 4*s)
		noFault    = (*fakeRun).removeFault
		closed     = func(st *fakeRun) { st.plan.Load.Closed = true }
		damage     = func(st *fakeRun) { st.plan.Faults[0].Kind = plan.DiskDamage }
		tool       = func(st *fakeRun) { *st = *newLoadToolRun(run.Tool{Source: run.FromLink, Packets: 1000}) }
		noRequests = func(st *fakeRun) { st.removeRequests(0, 12*s) }
		oneExit    = func(st *fakeRun) { st.addToolExits(s) }
		slow       = withExpectation("p99(put) during f1 < 10ms")
		clientGone = string(history.ClientExited) + ": KeyError"
		unreadable = history.ErrUnreadable.Error() + ": entry id"
	)
	stall := run.StallData{Span: run.Span{Start: 5500 * ms, End: 5700 * ms}, Kind: run.NodeStopped}
	stopped := withEvent(run.Event{T: stall.End, Type: run.NodeStalled, Node: "n2", Data: run.Pack(stall)})
	elected := withEvent(run.Event{T: 7 * s, Type: run.LeaderChanged, Node: "n1", Data: run.Pack(run.LeaderData{Term: 3})})
	outage := func(st *fakeRun) {
		withExpectation("errors during f1 < 1%")(st)
		st.setOutcomes(stall.Start, 7*s, history.Fail, ms, "no leader")
	}
	failed := func(text string) runEdit { return withEvent(run.Event{T: 12 * s, Type: run.TestbedFailed, Text: text}) }
	for _, tt := range []struct {
		name  string
		edits []runEdit
		want  run.Reason
	}{
		{"a named check passes", []runEdit{withCheckExitCode(0), withExpectation("check sum")}, run.AllChecksPassed},
		{"a named check fails", []runEdit{withCheckExitCode(1), withExpectation("check sum")}, run.CheckFailed},
		{"a named check fails on a broken testbed", []runEdit{withCheckExitCode(1), withExpectation("check sum"), failed("x")}, run.TestbedBroken},
		{"a check fails on a full host disk", []runEdit{withCheckExitCode(1), withHostDiskFull(9 * s)}, run.DiskFull},

		{"an outage outlasts an unplanned stop", []runEdit{stopped, outage}, run.ExpectationMissed},
		{"the stop caused an election", []runEdit{stopped, outage, elected}, run.NodesWereStalled},

		{"a latency limit is missed", []runEdit{slow}, run.ExpectationMissed},
		{"a latency limit is missed on a full host disk", []runEdit{slow, withHostDiskFull(6 * s)}, run.DiskFull},

		{"all requests time out", []runEdit{earlyFault, withUnknownOutcomesFrom(5*s, "timeout")}, run.Hang},
		{"all requests time out on a full host disk", []runEdit{earlyFault, withUnknownOutcomesFrom(5*s, "timeout"), withHostDiskFull(5 * s)}, run.DiskFull},
		{"the client crashes on all requests", []runEdit{earlyFault, withUnknownOutcomesFrom(5*s, clientGone)}, run.ClientBroken},
		{"all replies are unreadable", []runEdit{earlyFault, withUnknownOutcomesFrom(5*s, unreadable)}, run.ReplyUnreadable},

		{"the load failed", []runEdit{failed("load: killed")}, run.TestbedBroken},
		{"the load's client program failed", []runEdit{failed("load: " + clientGone)}, run.ClientBroken},

		{"not ready without a fault", []runEdit{noFault, withNodeNotReady("n1", "is not ready")}, run.NotRecovered},
		{"not ready because the client crashed", []runEdit{withNodeNotReady("n1", "serves no read: "+clientGone)}, run.ClientBroken},
		{"a damaged node refuses to run", []runEdit{damage, withNodeNotReady("n2", "is not ready")}, run.FaultNotHealed},
		{"an undamaged node refuses to run", []runEdit{damage, withNodeNotReady("n1", "is not ready")}, run.NotRecovered},

		{"an open loop is halved", []runEdit{withHalvedLoad(4)}, run.AllChecksPassed},
		{"an open loop with a planned load change is halved", []runEdit{withLoadEntry(5*time.Second, 8*time.Second), withHalvedLoad(4)}, run.AllChecksPassed},
		{"an open loop is not halved", []runEdit{withHalvedLoad(8)}, run.FixUnverified},
		{"an open loop stops", []runEdit{withHalvedLoad(0)}, run.FixUnverified},
		{"a closed loop is halved", []runEdit{closed, withHalvedLoad(4)}, run.AllChecksPassed},
		{"a closed loop is not halved", []runEdit{closed, withHalvedLoad(6)}, run.FixUnverified},

		{"a load entry ends", []runEdit{withLoadEntry(5*time.Second, 12*time.Second)}, run.AllChecksPassed},
		{"the run ends before a load entry does", []runEdit{withLoadEntry(5*time.Second, time.Minute)}, run.LoadNotSent},

		{"a tool exits once", []runEdit{tool, noFault, oneExit}, run.AllChecksPassed},
		{"a tool completes no request", []runEdit{tool, noFault, noRequests}, run.ToolBroken},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			st.enableStallRecording()
			withExpectation("linearizable")(st)
			for _, apply := range tt.edits {
				apply(st)
			}
			if res := mustJudge(t, st.files(t)); res.Reason != tt.want {
				t.Errorf("%s, %s: %s; want %s", res.Verdict, res.Reason, res.Why, tt.want)
			}
		})
	}
}

// It counts only as a stall if the scenario expects it, or if a fix ended it.
func TestMetastableFailureCountsAsAHang(t *testing.T) {
	metastable := run.Recovery{Class: run.Metastable, SustainedBy: run.SustainedByRetries, Start: 4 * s, End: 9 * s}
	for _, tt := range []struct {
		name, expect string
		recovery     run.Recovery
		want         string
	}{
		{"metastable", "linearizable", metastable, findings.Hang},
		{"expected", "recovery is metastable", metastable, findings.Stalled},
		{
			"fixed", "linearizable",
			run.Recovery{Class: run.Recovered, Start: 9 * s, BeforeFix: &metastable},
			findings.Stalled,
		},
		{
			"not fixed", "linearizable",
			run.Recovery{Class: run.Metastable, Start: 9 * s, BeforeFix: &metastable},
			findings.Hang,
		},
	} {
		p := &plan.Plan{Expect: []plan.Expectation{{Text: tt.expect}}}
		rec := record.Record{Expectations: record.ParseExpectations(p)}
		res := run.Result{
			Recovery: &tt.recovery,
			Progress: run.Progress{Verdict: findings.Hang, Start: 4 * s, End: 10 * s},
		}
		reclassifyHang(&rec, &res)
		if res.Progress.Verdict != tt.want {
			t.Errorf("%s: %+v, want %s", tt.name, res.Progress, tt.want)
		}
	}
}

// A limit above the offered rate would be missed on an idle host too.
func TestMissedThroughputGoalAboveTheOfferedRateIsNotBlamedOnCPUStarvation(t *testing.T) {
	for limit, want := range map[string]run.Reason{"45/s": run.TestbedLate, "80/s": run.ExpectationMissed} {
		st := newHealthyRun()
		st.enableStallRecording()
		st.plan.Load.Timeout = 200 * time.Millisecond
		withExpectation("throughput in recovery > " + limit)(st)
		st.addCPUUse("recovery", 9*s, 10*s, run.CPUUse{Testbed: 0.6, Idle: 0.02})
		st.setOutcomes(9*s, 10*s, history.Unknown, 200*ms, "i/o timeout")
		if res := mustJudge(t, st.files(t)); res.Reason != want {
			t.Errorf("a load of 50/s, limit %s: %s: %s; want %s", limit, res.Reason, res.Why, want)
		}
	}
}

// sampledTelemetry returns telemetry of n1 with one sample every 100 ms up to the time until.
func sampledTelemetry(
	t *testing.T, source string, until int64, values func(at int64) map[string]float64,
) *fstest.MapFile {
	var file bytes.Buffer
	for at := 50 * ms; at < until; at += 100 * ms {
		if err := json.NewEncoder(&file).Encode(run.Sample{T: at, Node: "n1", Source: source, Values: values(at)}); err != nil {
			t.Fatal(err)
		}
	}
	return &fstest.MapFile{Data: file.Bytes()}
}

func TestExpectationOnMissingTelemetryDoesNotPass(t *testing.T) {
	fsyncs := func(hangsAt int64) *fstest.MapFile {
		return sampledTelemetry(t, run.DeviceSource, 12*s, func(at int64) map[string]float64 {
			done := min(at, hangsAt) / (100 * ms)
			values := map[string]float64{run.DeviceFsyncCount: float64(done), run.DeviceFsyncTime: float64(done*ms + max(at-hangsAt, 0))}
			if at < hangsAt {
				values[run.FsyncBucketName(ms, 2*ms)] = 1
			}
			return values
		})
	}
	positions := func(until int64) *fstest.MapFile {
		return sampledTelemetry(t, run.ReplicationSource, until, func(at int64) map[string]float64 {
			return map[string]float64{run.ReplicationLeaderPosition: 9, run.ReplicationPosition: 9, run.ReplicationLag: float64(at / s)}
		})
	}
	for _, tt := range []struct {
		expect    string
		telemetry *fstest.MapFile
		want      run.Verdict
		why       string
	}{
		{"max(fsync) < 1s", fsyncs(12 * s), run.Pass, ""},
		{"max(fsync) < 1s", fsyncs(6 * s), run.Fail, ""},
		{"mean(fsync) < 3ms", fsyncs(12 * s), run.Pass, ""},
		{"mean(lag) = 6", positions(12 * s), run.Pass, ""},
		{"p90(lag) = 7", positions(12 * s), run.Pass, ""},
		{"max(lag) of n1,n2 < 100", positions(12 * s), run.Inconclusive, "sample of n2"},
		{"time_to_catch_up(n1) < 1s", positions(12 * s), run.Pass, ""},
		{"time_to_catch_up(n2) < 1s", positions(12 * s), run.Inconclusive, "position of n2"},
		{"time_to_catch_up(n1) < 1s", positions(7 * s), run.Inconclusive, "after"},
		{"max(wal_seconds) < 1", positions(12 * s), run.Inconclusive, "no scrape"},
		{"last(wal_seconds) < 1s", fakeStoreTelemetry(t), run.Inconclusive, "histogram"},
		{`increase(rpc_total{code="Aborted"}) > 0`, fakeStoreTelemetry(t), run.Inconclusive, "labels"},
	} {
		st := newHealthyRun()
		withExpectation(tt.expect)(st)
		files := st.files(t)
		files[run.TelemetryFile] = tt.telemetry
		if e := mustJudge(t, files).Expectations[0]; e.Verdict != tt.want || !strings.Contains(e.Why, tt.why) {
			t.Errorf("%s: %s, %s; want %s, %q", tt.expect, e.Verdict, e.Why, tt.want, tt.why)
		}
	}
}

func TestNodeCPUWaitIgnoresSamplesBeforeTheMeasuredPeriod(t *testing.T) {
	files := fstest.MapFS{run.TelemetryFile: sampledTelemetry(t, run.SchedSource, 12*s, func(at int64) map[string]float64 {
		return map[string]float64{run.SchedRunQueueWait: float64(max(at-8*s, 0) / 2)}
	})}
	if got := record.ValueOrZero(maxCPUWaitShare(files, 8*s)); got != 0.5 {
		t.Errorf("share %v, want 0.5", got)
	}
}

func TestStoreQueueLengthIsUnknownAfterNodeStopsReporting(t *testing.T) {
	files := fstest.MapFS{run.TelemetryFile: sampledTelemetry(t, run.RuntimeSource, 10*s, func(at int64) map[string]float64 {
		return map[string]float64{run.KVQueuedWrites: float64(at / s)}
	})}
	queue := newStoreQueueLengthFunc(files, run.Phase{Start: 8 * s, End: 12 * s})
	if length, known := queue(8*s, 10*s); !known || length != 8.5 {
		t.Errorf("while n1 reports: %v, known %v; want 8.5", length, known)
	}
	if length, known := queue(10*s, 12*s); known {
		t.Errorf("afterwards: %v, want unknown", length)
	}
}

func TestEachKindOfViolationIsComparedWithMatchingStoreGuarantee(t *testing.T) {
	yes := run.Claim{Promised: run.PromisedYes}
	no := run.Claim{Promised: run.PromisedNo}
	undeclared := run.Claim{Promised: run.Undeclared}
	labelled := func(label string) run.Result {
		return run.Result{Consistency: run.Consistency{Violations: []run.Conflict{{Label: label}}}}
	}
	revisions := run.Result{Checks: []run.Check{{Verdict: run.Violation}}}
	for _, tt := range []struct {
		name          string
		res           run.Result
		reads, writes run.Claim
		want          string
	}{
		{"a revision violation in a durable store", revisions, no, yes, run.GuaranteeBroken},
		{"a revision violation in a store without durability", revisions, yes, no, run.GuaranteeNotPromised},
		{"replicas", run.Result{Replicas: run.Replicas{Verdict: findings.Diverged}}, no, yes, run.GuaranteeBroken},
		{"a stale read may be a loss", labelled("stale read"), yes, undeclared, run.GuaranteeUndeclared},
		{"a loss may be a stale read", labelled("lost acknowledged write"), no, yes, run.GuaranteeNotPromised},
		{"a read of an unwritten value", labelled("phantom value"), no, no, run.GuaranteeBroken},
		{"a read of an unwritten value without declared guarantees", labelled("phantom value"), undeclared, undeclared, run.GuaranteeUndeclared},
	} {
		j := judgement{rec: &record.Record{}, res: &tt.res}
		j.rec.Manifest.Target.Guarantees = &run.Guarantees{Consistency: tt.reads, Durability: tt.writes}
		if got := j.assessGuarantees(); got == nil || got.Verdict != tt.want {
			t.Errorf("%s: %+v, want %s", tt.name, got, tt.want)
		}
	}
}

// A fault must be injected, take effect, overlap an operation and be healed.
func TestFaultIsVerifiedOnlyIfItTookEffectOverlappedOperationsAndHealed(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*run.Fault)
		want   run.Reason
	}{
		{"verified and healed", func(*run.Fault) {}, ""},
		{"never injected", func(f *run.Fault) { *f = run.Fault{} }, run.FaultNotFired},
		{"no effect", func(f *run.Fault) { f.Bit = run.EffectAbsent }, run.FaultHadNoEffect},
		{"not measured", func(f *run.Fault) { f.Bit = run.EffectUnmeasured }, run.FaultUnmeasured},
		{"no operation in flight", func(f *run.Fault) { f.Overlap = 0 }, run.FaultOverlappedNoOps},
		{"not healed", func(f *run.Fault) { f.Healed = run.HealedNo }, run.FaultNotHealed},
	} {
		f := run.Fault{Provider: "fuse", Start: s, End: 2 * s, Bit: run.EffectVerified, Overlap: 1, Healed: run.HealedYes}
		tt.change(&f)
		if got := unverifiedFaultFinding(&f); got.Reason != tt.want {
			t.Errorf("%s: reason %q (%s), want %q", tt.name, got.Reason, got.Why, tt.want)
		}
	}
}
