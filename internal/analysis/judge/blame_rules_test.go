package judge

import (
	"slices"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A node is listed with its first unexpected exit. Expected exits are ignored.
func TestCrashedNodeIsListedOnce(t *testing.T) {
	exit := func(at int64, node string, expected bool) run.Event {
		data := run.Pack(run.ExitData{Expected: expected, Cause: "exit code 2", LogError: "panic"})
		return run.Event{T: at, Type: run.NodeExited, Node: node, Data: data}
	}
	rec := &record.Record{Events: []run.Event{
		exit(1, "n1", true), exit(2, "n2", false), exit(3, "n2", false), exit(4, "n3", false),
		{T: 5, Type: run.TestbedFailed},
		{T: 6, Type: run.Note, Kind: run.LegacyUnsettledKind},
	}}
	readStoreAndNodeFailures(rec, fstest.MapFS{})
	judgetest.AssertEqual(t, "nodes", rec.FailedNodes, []run.FailedNode{
		{Node: "n2", State: "exited unexpectedly: exit code 2", FirstError: "panic", Exited: 2},
		{Node: "n3", State: "exited unexpectedly: exit code 2", FirstError: "panic", Exited: 4},
	})
	judgetest.AssertEqual(t, "store failure", rec.Testbed.StoreFailure, nil)
}

func schedWaitSample(node string, at, waited int64) run.Sample {
	values := map[string]float64{run.SchedRunQueueWait: float64(waited)}
	return run.Sample{T: at, Node: node, Source: run.SchedSource, Values: values}
}

// Older runs did not measure the host while they waited for a recovery, so the measurements from the end of the load
// are used.
func TestOldFormatFailureEventIsCompletedWithHostCPUAndDiskMetrics(t *testing.T) {
	rec := &record.Record{Events: []run.Event{{T: 12 * s, Type: run.LoadEnded}}}
	wait := run.Span{Start: 12 * s, End: 27 * s}
	judgetest.AssertEqual(t, "no measurements", convertLegacyFailure(rec, fstest.MapFS{}, run.Event{T: 27 * s}),
		&run.FailureData{Span: wait, Stage: run.StageReady})

	rec.Testbed.HostPhases = []record.HostPhaseData{
		{Phase: "fault", HostData: run.HostData{ForeignCPU: new(0.9)}},
		{Phase: "recovery", HostData: run.HostData{ForeignCPU: new(0.1), StolenCPU: new(0.2), DiskStalled: new(0.3)}},
	}
	files := judgetest.TelemetryOf(t, schedWaitSample("n1", 8*s, 0), schedWaitSample("n1", 12*s, s))
	judgetest.AssertEqual(t, "measurements",
		convertLegacyFailure(rec, files, run.Event{T: 27 * s, Node: "n1", Text: "is down"}),
		&run.FailureData{
			Span: wait, Stage: run.StageReady, ForeignCPU: 0.1, StolenCPU: 0.2, DiskStalled: 0.3,
			CPUWait: new(0.25),
			Nodes:   []run.FailedNode{{Node: "n1", State: "is down"}},
		})
}

// A node counts only if it has two samples of its run-queue wait.
func TestReportedCPUWaitIsTheHighestOfAnyNode(t *testing.T) {
	first := schedWaitSample("n1", s, s)
	otherSource := schedWaitSample("n1", 2*s, 2*s)
	otherSource.Source = run.RuntimeSource
	otherValue := run.Sample{T: 2 * s, Node: "n1", Source: run.SchedSource, Values: map[string]float64{"other": 1}}
	for _, tt := range []struct {
		name string
		more []run.Sample
		want *float64
	}{
		{"a second sample", []run.Sample{schedWaitSample("n1", 5*s, 2*s)}, new(0.25)},
		{"a second sample at the same time", []run.Sample{first}, nil},
		{"a sample of another source", []run.Sample{otherSource}, nil},
		{"a sample without the wait", []run.Sample{otherValue}, nil},
		{
			"a worse node",
			[]run.Sample{schedWaitSample("n2", s, 0), schedWaitSample("n1", 5*s, 2*s), schedWaitSample("n2", 5*s, 2*s)},
			new(0.5),
		},
	} {
		files := judgetest.TelemetryOf(t, append([]run.Sample{first}, tt.more...)...)
		judgetest.AssertEqual(t, tt.name, maxCPUWaitShare(files, s), tt.want)
	}
}

// A failure of the store adds its nodes to the list of failed nodes, unless the failure is discarded.
func TestFailedNodesAreNotListedTwice(t *testing.T) {
	exited := run.FailedNode{Node: "n1", State: "exited"}
	failure := &run.FailureData{Stage: run.StageReady, Nodes: []run.FailedNode{{Node: "n1"}, {Node: "n2"}}}
	rec := &record.Record{FailedNodes: []run.FailedNode{exited}, Testbed: record.TestbedEvents{StoreFailure: failure}}
	confirmStoreFailure(rec)
	judgetest.AssertEqual(t, "confirmed failure", rec.Testbed.StoreFailure, failure)
	judgetest.AssertEqual(t, "nodes of a confirmed failure", rec.FailedNodes, []run.FailedNode{exited, {Node: "n2"}})

	failure.RequestError = string(history.ClientExited)
	rec = &record.Record{Testbed: record.TestbedEvents{StoreFailure: failure}}
	confirmStoreFailure(rec)
	judgetest.AssertEqual(t, "nodes after the client's own failure", rec.FailedNodes, nil)

	failure.Stage = run.StageWrites
	failure.RequestError = "etcdserver: mvcc: database space exceeded"
	rec = &record.Record{Testbed: record.TestbedEvents{StoreFailure: failure}}
	rec.Plan.Target = plan.Target{Nodes: 1, Config: map[string]string{"quota": "1MiB"}}
	confirmStoreFailure(rec)
	judgetest.AssertEqual(t, "discarded failure", rec.Testbed.StoreFailure, nil)
	judgetest.AssertEqual(t, "nodes of a discarded failure", rec.FailedNodes, nil)
}

func TestStoreFailureIsInconclusiveAfterAnInterruptOrClientCrash(t *testing.T) {
	failed := findings.Finding{Reason: run.NeverReady, Why: "the store did not start"}
	exited := string(history.ClientExited)
	crashed := record.ClientCrashes{Count: 1, FirstText: "first crash", FirstKind: history.ClientExited}
	withheld := func(reason run.Reason, why string) candidate {
		return candidate{run.Inconclusive, findings.Finding{Reason: reason, Why: why}}
	}
	for _, tt := range []struct {
		name          string
		failure       *run.FailureData
		isInterrupted bool
		crashes       record.ClientCrashes
		want          candidate
	}{
		{name: "no failure", isInterrupted: true},
		{name: "no excuse", failure: &run.FailureData{Stage: run.StageStart}, want: candidate{run.Fail, failed}},
		{
			name:          "an interrupt",
			failure:       &run.FailureData{},
			isInterrupted: true,
			want:          withheld(run.WasInterrupted, "interrupted"),
		},
		{
			name:    "the probe's client exited",
			failure: &run.FailureData{RequestError: exited},
			want:    withheld(run.ClientBroken, exited),
		},
		{
			name:    "the client exited earlier too",
			failure: &run.FailureData{RequestError: exited},
			crashes: crashed,
			want:    withheld(run.ClientBroken, "first crash (1 of 9 requests ended that way)"),
		},
		{
			name:    "the nodes make progress",
			failure: &run.FailureData{Stage: run.StageStart, StillCatchingUp: true},
			want:    withheld(run.TooLittleData, failed.Why+"; but it was still catching up"),
		},
	} {
		j := &judgement{rec: &record.Record{}, res: &run.Result{}}
		j.rec.Testbed.StoreFailure = tt.failure
		j.rec.History = record.HistorySummary{NumOps: 9, ClientCrashes: tt.crashes}
		if tt.isInterrupted {
			addInterrupt(j)
		}

		got := append(j.doubtUser(), j.doubtStoreFailure()...).weigh(j.findNoRecovery())
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

func TestFailedRecoveryMessageNamesTheLastFaultAndTheTimeWaited(t *testing.T) {
	faults := []run.Fault{{ID: "f1", Kind: "net.loss", End: 8 * s}}
	for _, tt := range []struct {
		stage  run.Stage
		faults []run.Fault
		want   findings.Finding
	}{
		{run.StageStart, faults, findings.Finding{Reason: run.NeverReady, Why: "the store did not start"}},
		{
			run.StageReady, faults,
			findings.Finding{
				Reason: run.NotRecovered,
				Why:    "the store did not recover within 19s after f1 net.loss was healed",
			},
		},
		{run.StageReady, nil, findings.Finding{
			Reason: run.NotRecovered,
			Why:    "the store did not recover within 15s after the load ended, although no fault was injected",
		}},
	} {
		j := &judgement{res: &run.Result{Faults: tt.faults}}
		got := j.describeFailure(&run.FailureData{Span: run.Span{Start: 12 * s, End: 27 * s}, Stage: tt.stage})
		judgetest.AssertEqual(t, string(tt.stage), got, tt.want)
	}
}

func TestFailureMessageNamesFailedNodesAndFirstError(t *testing.T) {
	const failed = "the store did not start"
	down := run.FailedNode{Node: "n1", State: "is down"}
	rivals := []run.FailedNode{{Node: "n1", State: run.ClaimsLeadership}, {Node: "n2", State: run.ClaimsLeadership}}
	for _, tt := range []struct {
		nodes     []run.FailedNode
		contested int64
		want      string
	}{
		{[]run.FailedNode{down}, 0, failed + ": n1 is down"},
		{[]run.FailedNode{down, {Node: "n2"}, {Node: "n3"}}, 0, failed + ": n1 is down (also failed: n2 and n3)"},
		{
			[]run.FailedNode{{Node: "n1", State: "is down", Log: "n1.log"}},
			0, failed + ": n1 is down; no error found in n1.log",
		},
		{
			[]run.FailedNode{{Node: "n1", State: "is down", Log: "n1.log", FirstError: "panic"}},
			0, failed + ": n1 is down; first error in n1.log: panic",
		},
		{rivals, 0, "n1 and n2 both claim to be the leader; " + failed},
		{rivals, 3 * s, "n1 and n2 both claim to be the leader, since 3s; " + failed},
	} {
		j := &judgement{res: &run.Result{}}
		got := j.describeFailure(&run.FailureData{Stage: run.StageStart, Nodes: tt.nodes, MultipleLeadersSince: tt.contested})
		judgetest.AssertEqual(t, "message", got, findings.Finding{Reason: run.NeverReady, Why: tt.want})
	}
}

// The store is still blamed if another node is not ready, or if the damaged node does not catch up.
func TestNodeMayRefuseToStartOnDamagedFiles(t *testing.T) {
	excuse := findings.Finding{
		Reason: run.FaultNotHealed,
		Why:    "f1 damaged the files of n1, and a store may refuse to run on damaged data",
	}
	for _, tt := range []struct {
		name, kind, node string
		stage            run.Stage
		want             findings.Finding
	}{
		{"the damaged node is not ready", plan.DiskDamage, "n1", run.StageReady, excuse},
		{"another fault", "disk.delay", "n1", run.StageReady, findings.Finding{}},
		{"another node", plan.DiskDamage, "n2", run.StageReady, findings.Finding{}},
		{"the node does not catch up", plan.DiskDamage, "n1", run.StageCatchUp, findings.Finding{}},
	} {
		j := &judgement{res: &run.Result{Faults: []run.Fault{{ID: "f1", Kind: tt.kind, Nodes: []string{"n1"}}}}}
		got := j.findDamagedFiles(&run.FailureData{Stage: tt.stage, Nodes: []run.FailedNode{{Node: tt.node}}})
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

// A restart counts as proof only if no probe could have verified the heal.
func TestRestartCanProveThatAFaultWasHealed(t *testing.T) {
	fired := run.Event{T: s, Type: run.FaultFired, Fault: "f1"}
	probed := run.Event{T: 3 * s, Type: run.FaultHealVerified, Fault: "f1"}
	started := func(at int64, node string) run.Event { return run.Event{T: at, Type: run.NodeStarted, Node: node} }
	earliest := s - record.FaultTimeSlackNanos
	for _, tt := range []struct {
		name, kind   string
		healed       run.Healed
		events       []run.Event
		wantUnhealed bool
	}{
		{"never injected", "net.loss", run.HealedNo, nil, false},
		{"verified as healed", "net.loss", run.HealedYes, []run.Event{fired, probed}, false},
		{"no restart", "process.kill", run.HealedNo, []run.Event{fired}, true},
		{"a restart", "process.kill", run.HealedNo, []run.Event{started(earliest, "n1"), fired, probed}, false},
		{"a start before the fault", "process.kill", run.HealedNo, []run.Event{started(earliest-1, "n1"), fired}, true},
		{"another node restarts", "process.kill", run.HealedNo, []run.Event{fired, started(2*s, "n2")}, true},
		{
			"only an exit", "process.kill", run.HealedNo,
			[]run.Event{fired, {T: s, Type: run.NodeExited, Node: "n1"}},
			true,
		},
		{"a torn write", "disk.torn", run.HealedNo, []run.Event{fired, started(s, "n1"), probed}, false},
		{"the probe still sees loss", "net.loss", run.HealedNo, []run.Event{fired, started(s, "n1"), probed}, true},
		{"a restart and no probe", "net.loss", run.HealedNo, []run.Event{fired, started(s, "n1")}, false},
	} {
		fault := run.Fault{ID: "f1", Kind: tt.kind, Nodes: []string{"n1"}, Start: s, Healed: tt.healed, Why: "no reply"}
		j := &judgement{rec: &record.Record{Events: tt.events}, res: &run.Result{Faults: []run.Fault{fault}}}
		var want findings.Finding
		if tt.wantUnhealed {
			want = findings.Finding{Reason: run.FaultNotHealed, Why: "fault f1 " + tt.kind +
				" was not verified as healed: no reply"}
		}
		judgetest.AssertEqual(t, tt.name, j.findUnhealedFault(), want)
	}
}

func TestLastFaultOnAFailedNodeIsChosenByEndTime(t *testing.T) {
	faults := []run.Fault{
		{ID: "f1", Nodes: []string{"n1"}, End: 9},
		{ID: "f2", Nodes: []string{"n2>n3"}, End: 9},
		{ID: "f3", Nodes: []string{"n1"}, End: 5},
		{ID: "never injected", Nodes: []string{"n4"}},
	}
	judgetest.AssertEqual(t, "a tie among all nodes", lastFault(faults, nil), &faults[1])
	for node, want := range map[string]*run.Fault{"n1": &faults[0], "n3": &faults[1], "n4": nil} {
		judgetest.AssertEqual(t, node, lastFault(faults, []run.FailedNode{{Node: node}}), want)
	}
}

// The last fault on a failed node is marked, and so is every fault that was active after that fault started.
func TestFailedRecoveryIsAttributedToTheNodesLastFaultAndLaterFaults(t *testing.T) {
	n1 := []run.FailedNode{{Node: "n1"}}
	for _, tt := range []struct {
		name    string
		nodes   []run.FailedNode
		testbed record.TestbedEvents
		want    []string
	}{
		{"no failure", nil, record.TestbedEvents{}, nil},
		{"a failure without nodes", nil, record.TestbedEvents{StoreFailure: &run.FailureData{}}, []string{"f4"}},
		{"a failed node", n1, record.TestbedEvents{}, []string{"f2", "f3", "f4"}},
		{"a failed node without a fault", []run.FailedNode{{Node: "n3"}}, record.TestbedEvents{}, []string{"f4"}},
		{
			"an exit before all faults", n1,
			record.TestbedEvents{FirstFailure: &run.Event{Type: run.NodeExited}},
			[]string{"f1", "f2", "f3", "f4"},
		},
		{
			"an early failure of the testbed", n1,
			record.TestbedEvents{FirstFailure: &run.Event{Type: run.TestbedFailed}},
			[]string{"f2", "f3", "f4"},
		},
	} {
		faults := []run.Fault{
			{ID: "f1", Nodes: []string{"n2"}, Start: 1, End: 2},
			{ID: "f2", Nodes: []string{"n2"}, Start: 3, End: 4},
			{ID: "f3", Nodes: []string{"n1"}, Start: 4, End: 5},
			{ID: "f4", Nodes: []string{"n2"}, Start: 6, End: 7},
			{ID: "never injected"},
		}
		want := slices.Clone(faults)
		for i := range want {
			if slices.Contains(tt.want, want[i].ID) {
				want[i].NotBack = true
				want[i].Recovery = -1
			}
		}
		rec := &record.Record{FailedNodes: tt.nodes, Testbed: tt.testbed}
		markNotRecovered(rec, faults)
		judgetest.AssertEqual(t, tt.name, faults, want)
	}
}

func TestAbortedTransactionIsNoAcknowledgedWrite(t *testing.T) {
	o := history.Op{Kind: history.Transact, Outcome: history.OK}
	judgetest.AssertEqual(t, "committed", record.IsAcknowledgedWrite(&o), true)
	o.Error = history.ErrAborted.Error()
	judgetest.AssertEqual(t, "aborted", record.IsAcknowledgedWrite(&o), false)
}
