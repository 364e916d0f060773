package judge

import (
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// addUnreadyFollower records a store failure in which follower n1 is still not ready 15 s after the load. change, if
// not nil, edits the failure's data.
func addUnreadyFollower(st *fakeRun, change func(*run.FailureData)) {
	d := run.FailureData{
		Span: run.Span{Start: 12 * s, End: 27 * s}, Stage: run.StageReady, CPUWait: new(0.01),
		Nodes: []run.FailedNode{{
			Node: "n1", State: "is not ready", FirstError: "ERROR disk",
			Log: "nodes/n1/stderr.log",
		}},
	}
	if change != nil {
		change(&d)
	}
	st.addEvent(run.Event{T: d.End, Type: run.StoreFailed, Node: "n1", Data: run.Pack(d)})
}

// refuseWrites makes the store refuse the writes that are due in [from, to), and keeps the history linearizable.
func refuseWrites(st *fakeRun, from, to int64) {
	state := map[string]*string{}
	for i := range st.ops {
		switch o := &st.ops[i]; {
		case o.Kind == history.Get:
			o.Result = state[o.Key]
		case o.Due >= from && o.Due < to:
			o.Outcome, o.Error = history.Fail, "space exceeded"
		default:
			state[o.Key] = o.Value
		}
	}
	st.plan.Expect = st.plan.Expect[:2]
}

// The same holds for a store that does not start. The run is inconclusive instead if the testbed may have caused the
// failure.
func TestStoreThatDoesNotRecoverFailsTheRun(t *testing.T) {
	type data = run.FailureData
	killed := func(st *fakeRun) { // The killed node never came back, so no heal is recorded.
		st.plan.Faults[0].Kind, st.plan.Expect = "process.kill", nil
		st.removeEvents(run.FaultHealed)
		st.removeEvents(run.FaultHealVerified)
	}
	restarted := func(st *fakeRun) { killed(st); st.addEvent(run.Event{T: 8 * s, Type: run.NodeStarted, Node: "n2"}) }
	event := func(e run.Event) func(*fakeRun) { return func(st *fakeRun) { st.addEvent(e) } }
	exit := func(d run.ExitData) func(*fakeRun) {
		return event(run.Event{T: 6 * s, Type: run.NodeExited, Node: "n1", Text: "ended: boom", Data: run.Pack(d)})
	}
	for _, tt := range []struct {
		name   string
		modify func(*fakeRun)
		change func(*data)
		exit   int
		reason run.Reason
		why    string
	}{
		{
			"a node stays unready after the fault", nil, nil, 1, run.NotRecovered,
			"within 19s after f1 disk.delay was healed: n1 is not ready; " +
				"first error in nodes/n1/stderr.log: ERROR disk",
		},
		{"a restarted node is never ready", restarted, nil, 1, run.NotRecovered, "f1 process.kill"},
		{"the node was never started again", killed, nil, 4, run.FaultNotHealed, "but fault f1"},
		{
			"the fault was not healed", func(st *fakeRun) { st.event(run.FaultHealVerified).Healed = run.HealedNo },
			nil, 4,
			run.FaultNotHealed, "",
		},
		{"a later fault was never injected", func(st *fakeRun) {
			st.plan.Faults = append(st.plan.Faults, plan.Fault{ID: "f2", Kind: "net.delay"})
		}, nil, 1, run.NotRecovered, "after f1"},
		{
			"a violation takes precedence", func(st *fakeRun) { st.ops[420].Result = st.ops[400].Value }, nil, 3,
			run.NotLinearizable, "",
		},
		{"a node crashed", exit(run.ExitData{ExitCode: 2}), nil, 1, run.NodeEnded, "boom"},
		{"something else killed a node", exit(run.ExitData{Signal: "SIGKILL"}), nil, 4, run.NodeEnded, ""},
		{
			"the testbed failed, too", event(run.Event{T: 28 * s, Type: run.TestbedFailed, Text: "a box hangs"}), nil,
			4, run.TestbedBroken, "",
		},
		{"interrupted", event(run.Event{T: 28 * s, Type: run.Interrupted}), nil, 4, run.WasInterrupted, ""},
		{
			"other programs starved the nodes of CPU", nil, func(d *data) { d.CPUWait, d.ForeignCPU = new(0.9), 0.9 },
			4,
			run.HostBusy, "n1 is not ready",
		},
		{"the nodes starved each other", nil, func(d *data) { d.CPUWait = new(0.9) }, 4, run.TestbedLate, ""},
		{
			"other programs were busy but the nodes did not wait for a CPU", nil,
			func(d *data) { d.ForeignCPU = 0.95 }, 1,
			run.NotRecovered, "",
		},
		{"the hypervisor stole the CPUs", nil, func(d *data) { d.StolenCPU = 0.6 }, 4, run.HostBusy, "hypervisor"},
		{"a stalled disk", nil, func(d *data) { d.DiskStalled = 0.8 }, 4, run.HostBusy, "disk stalled"},
		{"another program stopped a node", nil, func(d *data) { d.NodeStalled = 1 }, 4, run.NodesWereStalled, ""},
		{"a replica stays behind", nil, func(d *data) { d.Stage = run.StageCatchUp }, 1, run.NotRecovered, ""},
		{
			"a replica is slow", nil, func(d *data) { d.Stage, d.StillCatchingUp = run.StageCatchUp, true }, 4,
			run.TooLittleData,
			"catching up",
		},
		{"two nodes claim to lead", nil, func(d *data) {
			d.Nodes = []run.FailedNode{{Node: "n1", State: run.ClaimsLeadership}, {Node: "n2", State: run.ClaimsLeadership}}
			d.MultipleLeadersSince = 6 * s
		}, 1, run.NotRecovered, "n1 and n2 both claim to be the leader, since 6s"},
		{"no read is answered", nil, func(d *data) { d.Stage = run.StageReads }, 1, run.NotRecovered, ""},
		{
			"no write since the fault", func(st *fakeRun) { refuseWrites(st, 7500*ms, 12*s) },
			func(d *data) { d.Stage = run.StageWrites }, 1, run.NotRecovered, "",
		},
		{
			"the store recovered and then stopped", func(st *fakeRun) { refuseWrites(st, 10*s, 12*s) },
			func(d *data) { d.Stage = run.StageWrites }, 1, run.NotRecovered, "",
		},
		{"never ready", nil, func(d *data) { d.Stage = run.StageStart }, 1, run.NeverReady, "did not start: n1"},
		{
			"never ready on a busy host", nil,
			func(d *data) { d.Stage, d.CPUWait, d.ForeignCPU = run.StageStart, nil, 0.9 }, 4, run.HostBusy, "",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			if tt.modify != nil {
				tt.modify(st)
			}
			addUnreadyFollower(st, tt.change)
			res := mustJudge(t, st.files(t))
			if res.ExitCode != tt.exit || res.Reason != tt.reason || !strings.Contains(res.Why, tt.why) {
				t.Errorf("exit %d, %s: %s\nwant %d, %s: %s", res.ExitCode, res.Reason, res.Why, tt.exit, tt.reason,
					tt.why)
			}
			if f := res.Faults[0]; tt.exit != 0 && (!f.NotBack || f.Recovery != -1 || res.FailedNodes[0].Node != "n1") {
				t.Errorf("fault %+v, failed nodes %+v", f, res.FailedNodes)
			}
			if tt.exit == 0 && (res.Faults[0].NotBack || res.FailedNodes != nil) {
				t.Errorf("a pass with fault %+v, failed nodes %+v", res.Faults[0], res.FailedNodes)
			}
			if tt.exit == 3 && !strings.Contains(strings.Join(res.Warnings, ""), "did not recover") {
				t.Errorf("warnings %q", res.Warnings)
			}
		})
	}
}

func TestOldFormatEventForUnreadyNodeIsJudgedAsNotRecovered(t *testing.T) {
	for text, node := range map[string]string{
		"n3 is not ready: it says that it is not: not within 15s; the end of its log:\nn1 5": "n3",
		"applied indexes still differ after 15s: n1 580, n2 580, n3 12":                      "n3",
		"applied indexes still differ after 15s: n1 580, n2 580, n3 does not answer":         "n3",
	} {
		st := newHealthyRun()
		text = "the nodes did not settle after the run: " + text
		st.addEvent(run.Event{T: 27 * s, Type: run.TestbedFailed, Kind: run.LegacyUnsettledKind, Text: text})
		files := st.files(t)
		files["nodes/n3/stderr.log"] = &fstest.MapFile{Data: []byte("[ERR] dial tcp: i/o timeout\n[ERR] disabled\n")}
		res := mustJudge(t, files)
		if res.Reason != run.NotRecovered || res.FailedNodes[0].Node != node ||
			!strings.HasSuffix(res.Why, "[ERR] disabled") {
			t.Errorf("%s: %s: %s", text, res.Reason, res.Why)
		}
	}
}

func TestRunWithoutSuccessfulWritesReportsChecksAsNotChecked(t *testing.T) {
	st := newHealthyRun()
	st.ops = nil
	st.events = []run.Event{
		{
			T: -s, Type: run.NodeExited, Node: "n1", Text: "exit code 1: ERROR one\nmore",
			Data: run.Pack(run.ExitData{ExitCode: 1}),
		},
		{Type: run.RunEnded, Text: "start cluster: n1 ended before it was ready"},
	}
	files := st.files(t)
	files["nodes/n1/stdout.log"] = &fstest.MapFile{Data: []byte("ERROR one\ntwo\n")}
	res := mustJudge(t, files)
	for part, got := range map[string]string{
		"consistency": res.Consistency.Verdict, "durability": res.Durability.Verdict, "replicas": res.Replicas.Verdict,
		"progress": res.Progress.Verdict, "load": res.Load.Verdict, "diagnosis": string(res.Diagnosis.Answer),
	} {
		if got != run.NotChecked {
			t.Errorf("%s is %q", part, got)
		}
	}
	for _, e := range res.Expectations {
		if e.Verdict != run.Inconclusive {
			t.Errorf("%s: %s", e.Text, e.Verdict)
		}
	}
	n := res.FailedNodes[0]
	if res.ExitCode != 1 || res.Host.Noise != findings.Unknown || n.FirstError != "ERROR one" || len(n.LogTail) != 2 {
		t.Errorf("exit %d, host %s, node %+v", res.ExitCode, res.Host.Noise, n)
	}

	st = newHealthyRun()
	refuseWrites(st, 0, 12*s)
	res = mustJudge(t, st.files(t))
	if res.Consistency.Verdict != run.NotChecked || res.Durability.Verdict != run.NotChecked ||
		res.Progress.Verdict == "ok" {
		t.Errorf("without a write: %s, %s, %s", res.Consistency.Verdict, res.Durability.Verdict, res.Progress.Verdict)
	}
}

func TestPassingRunWarnsAboutRefusedWrites(t *testing.T) {
	for _, tt := range []struct {
		name     string
		from, to int64
		want     string
	}{
		{"none", 0, 0, ""},
		{"a short outage", 5 * s, 8 * s, ""},
		{"an outage shortly before the end", 8 * s, 11 * s, ""},
		{"only the last few writes are refused", 11900 * ms, 12 * s, ""},
		{
			"writes are refused for most of the run", 1500 * ms, 9 * s,
			"250 of the 400 writes (62 %) of the run were not acknowledged: space exceeded",
		},
	} {
		st := newHealthyRun()
		refuseWrites(st, tt.from, tt.to)
		if res := mustJudge(t, st.files(t)); res.Verdict != run.Pass || strings.Join(res.Warnings, "\n") != tt.want {
			t.Errorf("%s: %s, warnings %q, want %q", tt.name, res.Verdict, res.Warnings, tt.want)
		}
	}
}

func TestViolationReportsWhetherItBreaksADocumentedGuarantee(t *testing.T) {
	yes, no := run.Claim{Promised: run.PromisedYes}, run.Claim{Promised: run.PromisedNo}
	open := run.Claim{Promised: run.Undeclared}
	except := func(what string) run.Claim { return run.Claim{Promised: run.PromisedYes, Except: []string{what}} }
	stale := func(st *fakeRun) { st.ops[420].Result = st.ops[400].Value }
	lost := func(st *fakeRun) { st.ops[604].Result = st.ops[4].Value }
	phantom := func(st *fakeRun) { st.ops[420].Result = new("never written") }
	after := func(modify func(*fakeRun), e run.Event) func(*fakeRun) {
		return func(st *fakeRun) { modify(st); st.addEvent(e) }
	}
	fault := func(at int64, kind, data string) run.Event {
		return run.Event{T: at, Type: run.FaultFired, Fault: "f2", Kind: kind, Requested: map[string]any{"data": data}}
	}
	exit := run.Event{T: 6 * s, Type: run.NodeExited, Node: "n1", Data: run.Pack(run.ExitData{Expected: true})}
	emptied := func(nodes ...string) func(*fakeRun) {
		return func(st *fakeRun) {
			lost(st)
			st.plan.Phases = st.plan.Phases[1:]
			st.plan.Phases[0].Start = 0
			for _, n := range nodes {
				wipe, gone := fault(-300*ms, "process.restart", "lost"), exit
				wipe.Nodes, gone.Node, gone.T = []string{n}, n, -200*ms
				st.addEvent(wipe)
				st.addEvent(gone)
			}
		}
	}
	const broken, notPromised = run.GuaranteeBroken, run.GuaranteeNotPromised
	for _, tt := range []struct {
		name          string
		modify        func(*fakeRun)
		reads, writes run.Claim
		want          string
	}{
		{"a stale read", stale, yes, yes, broken},
		{"a stale read that is documented", stale, no, yes, notPromised},
		{"a loss where only reads may be stale", lost, no, yes, broken},
		{"a stale read and a lost write", func(st *fakeRun) { stale(st); lost(st) }, no, yes, broken},
		{
			"a loss that may be a stale final read", func(st *fakeRun) { lost(st); addUnreadyFollower(st, nil) }, no,
			yes,
			run.GuaranteeUnknown,
		},
		{"a loss that is documented", lost, no, no, notPromised},
		{"a loss after a power cut", after(lost, fault(6*s, "power.loss", "")), no, except("power.loss"), notPromised},
		{"a lost write without a power cut", lost, no, except("power.loss"), broken},
		{"a stale read that a loss explains", after(stale, exit), yes, except(run.AnyExit), notPromised},
		{
			"a stale read after a clock fault", after(stale, fault(6*s, "clock.skew", "")), except("clock"), yes,
			notPromised,
		},
		{"a stale read before a clock fault", after(stale, fault(11*s, "clock.skew", "")), except("clock"), yes, broken},
		{"a loss after data were removed", after(lost, fault(6*s, "process.restart", "lost")), yes, yes, notPromised},
		{"a lost write after all nodes were wiped before the load", emptied("n1", "n2", "n3"), yes, yes, broken},
		{"a lost write after one node was wiped before the load", emptied("n1"), yes, yes, notPromised},
		{"a value that no client wrote", phantom, no, no, broken},
		{"a program that declares no guarantees", stale, open, open, run.GuaranteeUndeclared},
	} {
		st := newHealthyRun()
		st.manifest.Target.Guarantees = &run.Guarantees{Consistency: tt.reads, Durability: tt.writes}
		tt.modify(st)
		if res := mustJudge(t,
			st.files(t)); res.ExitCode != 3 || res.Guarantee == nil || res.Guarantee.Verdict != tt.want {
			t.Errorf("%s: exit %d, %+v, want %s (%s)", tt.name, res.ExitCode, res.Guarantee, tt.want, res.Why)
		}
	}
}

func TestStoreAtALimitOfTheScenarioIsNotReportedAsHung(t *testing.T) {
	for _, tt := range []struct {
		name, errorText, conf string
		want                  run.Reason
	}{
		{"the load filled the store", "OOM command not allowed", "maxmemory 1mb", run.AllChecksPassed},
		{"the store has no limit", "OOM command not allowed", "", run.Hang},
		{"the store refuses writes for another reason", "no leader", "maxmemory 1mb", run.Hang},
	} {
		st := newHealthyRun()
		st.event(run.FaultFired).T, st.event(run.FaultHealed).T = 2*s, 3*s
		st.plan.Target.Config = map[string]string{"conf": tt.conf}
		refuseWrites(st, 4*s, 12*s)
		for i := range st.ops {
			if st.ops[i].Error != "" {
				st.ops[i].Error = tt.errorText
			}
		}
		if res := mustJudge(t, st.files(t)); res.Reason != tt.want || !strings.Contains(res.Warnings[0], tt.errorText) {
			t.Errorf("%s: %s: %s, warnings %q", tt.name, res.Reason, res.Why, res.Warnings)
		}
	}
}

func TestOnlyAWriteThatTookEffectCountsAsAcknowledged(t *testing.T) {
	for _, tt := range []struct {
		name string
		op   history.Op
		want bool
	}{
		{"a put", history.Op{Kind: history.Put, Outcome: history.OK}, true},
		{"a put that timed out", history.Op{Kind: history.Put, Outcome: history.Unknown}, false},
		{"a get", history.Op{Kind: history.Get, Outcome: history.OK}, false},
		{"a compare-and-swap that swapped", history.Op{Kind: history.CAS, Outcome: history.OK, Swapped: true}, true},
		{"a compare-and-swap that was refused", history.Op{Kind: history.CAS, Outcome: history.OK}, false},
	} {
		if got := record.IsAcknowledgedWrite(&tt.op); got != tt.want {
			t.Errorf("%s: acknowledged = %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestRestartProvesHealOnlyIfTheFaultStoppedTheOldProcess(t *testing.T) {
	for kind, want := range map[string]bool{
		"process.kill": true, "gc.pause": true, "disk.torn": true, "disk.error": true,
		"clock.offset": false, "memory.limit": false, "gc.storm": false, "disk.hang": false,
	} {
		judgetest.AssertEqual(t, kind, restartProvesHeal(run.Fault{Kind: kind}), want)
	}
}
