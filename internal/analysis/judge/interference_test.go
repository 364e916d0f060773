package judge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// enableStallRecording marks the run as having recorded the times of testbed stalls, and adds measurements of a quiet
// host.
func (r *fakeRun) enableStallRecording() {
	r.event(run.LoadEnded).Data["still"] = []any{}
	r.event(run.LoadEnded).Data["still_least_ns"] = 10 * ms
	for _, phase := range []string{"baseline", "fault", "recovery"} {
		r.addHostData(phase, run.HostData{ForeignCPU: new(0.04), StolenCPU: new(0.0)})
	}
}

// removeFaultEffect removes the latency that the fault adds, so that any slowness has another cause.
func (r *fakeRun) removeFaultEffect() {
	for i := range r.ops {
		if o := &r.ops[i]; o.Due >= 5*s && o.Due < 8*s {
			o.Return = o.Call + 2*ms
		}
	}
}

// delayReplies delays every operation that is due in [from, to), or in flight at from, until after to.
func (r *fakeRun) delayReplies(from, to int64) {
	for i := range r.ops {
		if o := &r.ops[i]; o.Due < to && o.Return > from && o.Phase == "" {
			o.Return = to + o.Return - max(o.Call, from)
			o.Client = 1000 + i // concurrent operations need distinct clients
		}
	}
}

func (r *fakeRun) stallLoadGenerator(from, to int64) {
	r.delayReplies(from, to)
	d := r.event(run.LoadEnded).Data
	d["still"] = append(d["still"].([]any), run.Pack(run.Span{Start: from, End: to}))
}

func (r *fakeRun) stallNodes(how run.StallKind, from, to int64, nodes ...string) {
	r.delayReplies(from, to)
	for _, n := range nodes {
		r.addEvent(run.Event{T: to, Type: run.NodeStalled, Node: n, Data: run.Pack(run.StallData{Span: run.Span{Start: from, End: to}, Kind: how})})
	}
}

func (r *fakeRun) saturateLinkEmulator(from, to int64, lateShare float64) {
	period := run.WireSaturation{Span: run.Span{Start: from, End: to}, LateShare: lateShare}
	r.event(run.WireReport).Data = run.Pack(run.WireData{MinStallNS: 5 * ms, Saturations: []run.WireSaturation{period}})
}

func (r *fakeRun) addHostData(phase string, d run.HostData) {
	r.addEvent(run.Event{T: 9 * s, Type: run.HostNoise, Phase: phase, Data: run.Pack(d)})
}

// addForeignCPU records that other programs used a share of the host's CPU time in [from, to).
func (r *fakeRun) addForeignCPU(from, to int64, share float64) {
	r.addHostData("fault", run.HostData{CPUIntervals: []run.HostCPUInterval{{Span: run.Span{Start: from, End: to}, ForeignCPU: share}}})
}

// limitClients replays the load with a fixed number of clients, so that an operation is sent only when a client is
// free. Operations that are due in [from, to) have the given latency.
func (r *fakeRun) limitClients(clients int, latency, from, to int64) {
	r.plan.Load.Clients = clients
	free := make([]int64, clients)
	for i := range r.ops {
		o := &r.ops[i]
		if o.Phase != "" {
			continue
		}
		next := 0
		for c := range free {
			if free[c] < free[next] {
				next = c
			}
		}
		o.Call = max(o.Due+50_000, free[next]+1000)
		o.Return = o.Call + 2*ms
		if o.Due >= from && o.Due < to {
			o.Return = o.Call + latency
		}
		free[next], o.Client = o.Return, next
	}
}

// This test checks that a disturbance of the testbed, the host or the nodes makes an expectation inconclusive only if
// it may have changed the verdict during the expectation's periods.
func TestUnplannedStallOrHostNoiseMakesOnlyAffectedExpectationsInconclusive(t *testing.T) {
	const late = "; but the load generator stalled for 300ms at 6s"
	for _, tt := range []struct {
		name   string
		expect string
		modify func(*fakeRun)
		want   run.Verdict
		why    string
	}{
		{"a generator stall may cause a pass", "p99(put) during disk.delay > 5x baseline", func(st *fakeRun) { st.removeFaultEffect(); st.stallLoadGenerator(6*s, 6300*ms) }, run.Inconclusive, late},
		{"a generator stall may cause a miss", "p99(put) during disk.delay < 5x baseline", func(st *fakeRun) { st.removeFaultEffect(); st.stallLoadGenerator(6*s, 6300*ms) }, run.Inconclusive, late},
		{"a stall outside the expectation's period", "p99(put) during disk.delay > 5x baseline", func(st *fakeRun) { st.stallLoadGenerator(9*s, 9300*ms) }, run.Pass, ""},
		{"a stall inside the expectation's period", "p99(put) in recovery < 10ms", func(st *fakeRun) { st.stallLoadGenerator(9*s, 9300*ms) }, run.Inconclusive, "300ms at 9s"},
		{"a stall in the baseline hides a fault", "p99(put) during disk.delay > 5x baseline", func(st *fakeRun) { st.stallLoadGenerator(3*s, 3300*ms) }, run.Inconclusive, "300ms at 3s"},
		{"a stall that does not change the median", "p50(put) during disk.delay > 5x baseline", func(st *fakeRun) { st.stallLoadGenerator(6*s, 6300*ms) }, run.Pass, ""},
		{"a stall that is too short to matter", "p99(put) during disk.delay < 20x baseline", func(st *fakeRun) { st.stallLoadGenerator(6*s, 6015*ms) }, run.Pass, ""},
		{"a stall delays the recovery", "time_to_recover(disk.delay) < 500ms", func(st *fakeRun) { st.stallLoadGenerator(8500*ms, 8900*ms) }, run.Inconclusive, "400ms at 8.5s"},
		{"the link emulator stalled", "p99(put) during disk.delay > 5x baseline", func(st *fakeRun) {
			st.removeFaultEffect()
			st.delayReplies(6*s, 6300*ms)
			st.event(run.WireReport).Data = run.Pack(run.WireData{MinStallNS: 5 * ms, Stalls: []run.Span{{Start: 6 * s, End: 6300 * ms}}})
		}, run.Inconclusive, "but the link emulator stalled for 300ms at 6s"},
		{"a saturated link emulator may cause a miss", "p50(put) in baseline < 1ms", func(st *fakeRun) {
			st.saturateLinkEmulator(0, 5*s, 0.65)
		}, run.Inconclusive, "but the link emulator was saturated for 5s"},
		{"a saturated link emulator explains too little of a miss", "p50(put) in baseline < 1ms", func(st *fakeRun) {
			st.saturateLinkEmulator(0, 5*s, 0.55)
		}, run.Fail, ""},
		{"all nodes were stopped", "p99(put) during disk.delay > 5x baseline", func(st *fakeRun) {
			st.removeFaultEffect()
			st.stallNodes(run.NodeStopped, 6*s, 6300*ms, "n3", "n1", "n2")
		}, run.Inconclusive, "but n1, n2 and n3 were stopped for 300ms at 6s, not by a planned fault"},
		{"a node was unreachable", "p99(put) during disk.delay > 5x baseline", func(st *fakeRun) {
			st.removeFaultEffect()
			st.stallNodes(run.NodeUnreachable, 6*s, 6300*ms, "n2")
		}, run.Inconclusive, "but n2 was unreachable for 300ms"},
		{"a planned fault stopped the node", "p99(put) during process.pause > 5x baseline", func(st *fakeRun) {
			st.removeFaultEffect()
			st.plan.Faults[0].Kind = "process.pause"
			st.stallNodes(run.NodeFrozen, 6*s, 6300*ms, "n2")
		}, run.Pass, ""},
		{
			"a node without a fault was stopped", "p99(put) during process.pause > 5x baseline",
			func(st *fakeRun) {
				st.removeFaultEffect()
				st.plan.Faults[0].Kind = "process.pause"
				st.stallNodes(run.NodeFrozen, 6*s, 6300*ms, "n3")
			}, run.Inconclusive, "but n3 was frozen for 300ms",
		},
		{"an election after a node was stopped", "leader_changes during disk.delay = 1", func(st *fakeRun) {
			st.stallNodes(run.NodeStopped, 6*s, 6300*ms, "n2")
			st.addEvent(run.Event{T: 6500 * ms, Type: run.LeaderChanged, Node: "n1", Data: run.Pack(run.LeaderData{Term: 3})})
		}, run.Inconclusive, "but n2 was stopped"},
		{"other programs briefly used the CPUs", "p99(put) during disk.delay > 5x baseline", func(st *fakeRun) {
			st.removeFaultEffect()
			st.delayReplies(6*s, 6300*ms)
			st.addHostData("fault", run.HostData{CPUIntervals: []run.HostCPUInterval{
				{Span: run.Span{Start: 5 * s, End: 6 * s}},
				{Span: run.Span{Start: 6 * s, End: 6500 * ms}, ForeignCPU: 0.8},
				{Span: run.Span{Start: 6500 * ms, End: 8 * s}},
			}})
		}, run.Inconclusive, "but other programs used 80 % of the host's CPU time for 500ms at 6s"},
		{"an expectation is met despite a busy host", "p99(put) during disk.delay < 20x baseline", func(st *fakeRun) { st.addForeignCPU(5*s, 8*s, 0.4) }, run.Pass, ""},
		{"an expectation may be met because of a busy host", "p99(put) during disk.delay > 6x baseline", func(st *fakeRun) { st.addForeignCPU(5*s, 8*s, 0.4) }, run.Inconclusive, "other programs used 40 %"},
		{"a clear miss on a busy host", "p99(put) during disk.delay < 3x baseline", func(st *fakeRun) { st.addForeignCPU(1*s, 8*s, 0.5) }, run.Fail, ""},
		{"a close miss on a host that is a little busy", "p99(put) during disk.delay < 7x baseline", func(st *fakeRun) { st.addForeignCPU(5*s, 8*s, 0.2) }, run.Inconclusive, "x, and its margin is 0.544x"},
		{"a miss that a busy host made less likely", "p99(put) during disk.delay > 50x baseline", func(st *fakeRun) { st.addForeignCPU(5*s, 8*s, 0.2) }, run.Fail, ""},
		{"a pass with a busy baseline", "p99(put) during disk.delay < 9x baseline", func(st *fakeRun) { st.addForeignCPU(1*s, 5*s, 0.2) }, run.Inconclusive, "other programs used 20 %"},
		{"a miss with a busy baseline", "p99(put) during disk.delay > 9x baseline", func(st *fakeRun) { st.addForeignCPU(1*s, 5*s, 0.2) }, run.Inconclusive, "other programs used 20 %"},
		{"a fault killed the leader on a busy host", "leader_changes during process.kill = 1", func(st *fakeRun) {
			st.plan.Faults[0].Kind = "process.kill"
			st.addForeignCPU(5*s, 8*s, 0.4)
			st.addEvent(run.Event{T: 6500 * ms, Type: run.LeaderChanged, Node: "n1", Data: run.Pack(run.LeaderData{Term: 3})})
		}, run.Pass, ""},
		{"a stall in the baseline hides a slow recovery", "time_to_recover(disk.delay) < 500ms", func(st *fakeRun) {
			st.stallLoadGenerator(3*s, 3500*ms)
			st.setOutcomes(8*s, 10*s, history.OK, 15*ms, "")
		}, run.Inconclusive, "500ms at 3s"},
		{"a stall moves replies into the period", "throughput in recovery > 55/s", func(st *fakeRun) { st.stallLoadGenerator(7*s, 8*s) }, run.Inconclusive, "1s at 7s"},
		{"a frozen store in a closed loop", "p50(put) during disk.delay < 100ms", freezeClosedLoop, run.Fail, "n=5"},
		{"its throughput", "throughput during disk.delay > 50% of baseline", freezeClosedLoop, run.Fail, ""},
		{"a closed loop with a few quick refusals", "p50(put) during disk.delay < 100ms", func(st *fakeRun) {
			freezeClosedLoop(st)
			st.setOutcomes(5*s, 8*s, history.Fail, ms, "refused")
		}, run.Inconclusive, "5 more were refused"},
		{"a stall explains an unsteady baseline", "p50(put) during disk.delay > 3x baseline", func(st *fakeRun) { st.stallLoadGenerator(1*s, 2200*ms) }, run.Pass, ""},
		{"steady noise cancels out of a median", "p50(put) in recovery < 1.2x baseline", func(st *fakeRun) { st.addForeignCPU(0, 13*s, 0.6) }, run.Pass, ""},
		{"but not out of a tail", "p99(put) in recovery < 1.2x baseline", func(st *fakeRun) { st.addForeignCPU(0, 13*s, 0.6) }, run.Inconclusive, "60 %"},
		{"a baseline that was stalled throughout", "p50(put) in recovery < 2x baseline", func(st *fakeRun) { st.stallLoadGenerator(s, 5*s) }, run.Inconclusive, "any amount"},
		{"one slow reply on a busy host", "errors in recovery = 0", func(st *fakeRun) {
			st.plan.Load.Timeout = 20 * time.Millisecond
			st.setOutcomes(9*s, 9010*ms, history.OK, 30*ms, "")
			st.addForeignCPU(0, 13*s, 0.1)
		}, run.Inconclusive, "10 %"},
		{"a frozen store that drains at the heal", "throughput during disk.delay > 50% of baseline", func(st *fakeRun) {
			st.delayReplies(5*s, 8010*ms)
			st.addForeignCPU(0, 13*s, 0.5)
		}, run.Fail, ""},
		{"a quick recovery after a busy baseline", "time_to_recover(disk.delay) < 500ms", func(st *fakeRun) { st.addForeignCPU(1*s, 5*s, 0.5) }, run.Pass, ""},
		{"a leader that changed after a burst of other programs", "leader_changes during disk.delay = 1", func(st *fakeRun) {
			st.addForeignCPU(5*s, 5500*ms, 0.4)
			st.addForeignCPU(5500*ms, 8*s, 0)
			st.addEvent(run.Event{T: 6500 * ms, Type: run.LeaderChanged, Node: "n1", Data: run.Pack(run.LeaderData{Term: 3})})
		}, run.Inconclusive, "other programs used 40 %"},
		{
			"other programs used the CPUs outside the expectation's period",
			"p99(put) during disk.delay < 20x baseline",
			func(st *fakeRun) {
				share := 0.4
				st.addHostData("recovery",
					run.HostData{ForeignCPU: &share, CPUIntervals: []run.HostCPUInterval{{Span: run.Span{Start: 8100 * ms, End: 12 * s}, ForeignCPU: 0.4}}})
			}, run.Pass, "",
		},
		{"the host's disk stalled", "p99(put) in recovery < 10ms", func(st *fakeRun) {
			st.delayReplies(9*s, 9100*ms)
			st.addHostData("recovery", run.HostData{DiskStalls: []run.Span{{Start: 9 * s, End: 9100 * ms}}})
		}, run.Inconclusive, "but the host's disk stalled for 100ms at 9s"},
		{
			"a disk that stands still under a fault of disks", "p99(put) during disk.delay > 5x baseline",
			func(st *fakeRun) {
				st.removeFaultEffect()
				st.delayReplies(6*s, 6300*ms)
				st.addHostData("fault", run.HostData{DiskStalls: []run.Span{{Start: 6 * s, End: 6300 * ms}}})
			}, run.Pass, "",
		},
		{
			"brownout stalled and could not monitor the nodes", "p99(put) during disk.delay > 5x baseline",
			func(st *fakeRun) {
				st.removeFaultEffect()
				st.stallNodes(run.SupervisorStalled, 6*s, 6300*ms, "")
			}, run.Inconclusive, "but brownout itself stalled for 300ms at 6s",
		},
		{"the generator of a closed loop stalled", "throughput during disk.delay > 95% of baseline", func(st *fakeRun) {
			st.plan.Load.Closed = true
			st.removeFaultEffect()
			st.ops = withoutOpsDueIn(st.ops, 6*s, 6300*ms)
			st.stallLoadGenerator(6*s, 6300*ms)
		}, run.Inconclusive, late},
		{
			"too few clients for the throughput", "throughput during disk.delay > 80% of baseline",
			func(st *fakeRun) { st.limitClients(4, 200*ms, 5*s, 8*s) }, run.Inconclusive,
			"but all 4 clients were busy for",
		},
		{"too few clients, and yet enough throughput", "throughput during disk.delay > 20% of baseline", func(st *fakeRun) { st.limitClients(4, 200*ms, 5*s, 8*s) }, run.Pass, ""},
		{"response times include the wait for a client", "p99(put) during disk.delay > 5x baseline", func(st *fakeRun) { st.limitClients(4, 200*ms, 5*s, 8*s) }, run.Pass, ""},
		{
			"service times exclude the wait for a client", "service p99(put) during disk.delay < 300ms",
			func(st *fakeRun) {
				st.limitClients(4, 200*ms,
					5*s, 8*s)
			}, run.Inconclusive, "service times were measured at a lower concurrency than requested",
		},
		{"more clients would not have received replies either", "throughput during disk.delay < 20% of baseline", func(st *fakeRun) { st.limitClients(4, 3500*ms, 5*s, 8*s) }, run.Pass, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			st.enableStallRecording()
			st.plan.Expect = []plan.Expectation{{Text: tt.expect, Line: 22, Col: 5}}
			tt.modify(st)
			e := mustJudge(t, st.files(t)).Expectations[0]
			if e.Verdict != tt.want || !strings.Contains(e.Why, tt.why) {
				t.Errorf("%s: %s\nwant %s: %s", e.Verdict, e.Why, tt.want, tt.why)
			}
		})
	}
}

// freezeClosedLoop leaves the fault only a few operations, which time out.
func freezeClosedLoop(st *fakeRun) {
	st.plan.Load.Closed = true
	st.ops = withoutOpsDueIn(st.ops, 5160*ms, 8010*ms)
	st.setOutcomes(5*s, 8*s, history.Unknown, 3*s, "timeout")
}

func withoutOpsDueIn(ops []history.Op, from, to int64) (out []history.Op) {
	for _, o := range ops {
		if o.Due < from || o.Due >= to {
			out = append(out, o)
		}
	}
	return out
}

func TestResultReportsPhasesInWhichRequestsWaitedForFreeClient(t *testing.T) {
	st := newHealthyRun()
	st.enableStallRecording()
	st.limitClients(4, 200*ms, 5*s, 8*s)
	got := mustJudge(t, st.files(t)).Load
	if got.Verdict != loadWaitedForClients ||
		!strings.Contains(got.Why, "in fault, 50/s were scheduled and 20/s were sent: "+
			"requests waited for one of the 4 clients") || strings.Contains(got.Why, "baseline") {
		t.Errorf("load = %s: %s", got.Verdict, got.Why)
	}
	if w := got.Waited; len(w) != 2 || w[0].Phase != "fault" || w[0].DuePerS != 50 || w[0].SentPerS > 21 ||
		w[0].Share < 0.9 || w[0].NeverSent != 0 {
		t.Errorf("waited = %+v", got.Waited)
	}
}

// dropEveryNth removes every nth operation that was due in [from, to) from the history, like a load generator whose
// queue is full.
func (r *fakeRun) dropEveryNth(n int, from, to int64) {
	kept := r.ops[:0]
	dropped := 0
	for i, o := range r.ops {
		if o.Phase == "" && o.Due >= from && o.Due < to && i%n == 0 {
			dropped++
			continue
		}
		kept = append(kept, o)
	}
	r.ops = kept
	r.event(run.LoadEnded).Data["dropped"] = dropped
}

// markUnsent marks the operations that were due in [from, to) as still waiting for a client when the load ended.
func (r *fakeRun) markUnsent(from, to int64) {
	n := 0
	for i := range r.ops {
		if o := &r.ops[i]; o.Phase == "" && o.Due >= from && o.Due < to {
			o.Call, o.Return, o.Outcome, o.Result, o.Swapped = 13*s, 13*s, history.Fail, nil, false
			o.Error = "not sent: the load ended before a client was free"
			n++
		}
	}
	r.event(run.LoadEnded).Data["unsent"] = n
}

// An operation that was never sent could have had any latency and any outcome.
func TestExpectationIsInconclusiveIfUnsentOperationsCouldChangeVerdict(t *testing.T) {
	for _, tt := range []struct {
		name   string
		expect string
		modify func(*fakeRun)
		want   run.Verdict
	}{
		{"unsent operations may change the p90", "p90(put) during disk.delay < 20x baseline", func(st *fakeRun) { st.dropEveryNth(5, 5100*ms, 8*s) }, run.Inconclusive},
		{"unsent operations cannot change the median", "p50(put) during disk.delay < 20x baseline", func(st *fakeRun) { st.dropEveryNth(5, 5100*ms, 8*s) }, run.Pass},
		{"unsent operations cannot turn a miss into a pass", "p50(put) during disk.delay < 2x baseline", func(st *fakeRun) { st.dropEveryNth(5, 5100*ms, 8*s) }, run.Fail},
		{"operations were dropped in another phase", "p90(put) during disk.delay < 20x baseline", func(st *fakeRun) { st.dropEveryNth(5, 9*s, 12*s) }, run.Pass},
		{"operations were dropped at the end of the load", "errors in recovery = 0", func(st *fakeRun) { st.dropEveryNth(1, 11900*ms, 12*s) }, run.Inconclusive},
		{"unsent operations are not errors of the target", "errors in recovery = 0", func(st *fakeRun) { st.markUnsent(11900*ms, 12*s) }, run.Inconclusive},
		{"operations were unsent outside the period of an error limit", "errors during disk.delay = 0", func(st *fakeRun) { st.markUnsent(11900*ms, 12*s) }, run.Pass},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			st.enableStallRecording()
			st.plan.Expect = []plan.Expectation{{Text: tt.expect, Line: 22, Col: 5}}
			tt.modify(st)
			res := mustJudge(t, st.files(t))
			e := res.Expectations[0]
			if e.Verdict != tt.want || (e.Reason == run.LoadNotSent) != (tt.want == run.Inconclusive) {
				t.Errorf("%s (%s): %s", e.Verdict, e.Reason, e.Why)
			}
			if res.Load.Verdict != loadWaitedForClients || len(res.Load.Waited) != 1 ||
				res.Load.Waited[0].NeverSent == 0 {
				t.Errorf("load = %+v", res.Load)
			}
		})
	}
}

func TestUnmeasuredHostNoiseMakesRunInconclusive(t *testing.T) {
	st := newHealthyRun()
	st.enableStallRecording()
	for i := range st.events {
		if e := &st.events[i]; e.Type == run.HostNoise && e.Phase == "fault" {
			delete(e.Data, "foreign_cpu")
		}
	}
	res := mustJudge(t, st.files(t))
	if res.Host.Noise != findings.Unknown || res.Verdict != run.Inconclusive || res.Reason != run.HostNoiseUnmeasured {
		t.Errorf("host %+v, %s (%s): %s", res.Host, res.Verdict, res.Reason, res.Why)
	}
}

func TestNodesStoppedWithoutAFaultAreNotReportedAsHang(t *testing.T) {
	st := newHealthyRun()
	st.enableStallRecording()
	st.plan.Phases[3].End = 16 * time.Second
	st.extendLoad()
	st.timeOutWrites(8500*ms, 15*s)
	if p := mustJudge(t, st.files(t)).Progress; p.Verdict != findings.Hang {
		t.Fatalf("progress = %+v", p)
	}
	st.stallNodes(run.NodeStopped, 8500*ms, 15*s, "n1", "n2", "n3")
	if p := mustJudge(t, st.files(t)).Progress; p.Verdict == findings.Hang {
		t.Errorf("progress = %+v", p)
	}
}

func TestStallIsPlannedOnlyIfTheActiveFaultCanCauseIt(t *testing.T) {
	for _, tt := range []struct {
		kind    string
		stall   run.StallKind
		planned bool
	}{
		{"process.pause", run.NodeFrozen, true},
		{"gc.pause", run.NodeFrozen, true},
		{"disk.delay", run.NodeFrozen, false},
		{"disk.torn", run.NodeStopped, true},
		{"disk.torn", run.NodeUnreachable, true},
		{"process.pause", run.NodeUnreachable, false},
		{"cpu.quota", run.NodeThrottled, true},
		{"process.kill", run.NodeThrottled, false},
	} {
		rec := judgetest.NewSmallRecord(t)
		rec.Events = []run.Event{{T: s, Type: run.FaultFired, Fault: "f1", Nodes: []string{"n1"}}}
		rec.Plan.Faults = []plan.Fault{{ID: "f1", Kind: tt.kind}}
		stall := run.StallData{Span: run.Span{Start: 2 * s, End: 3 * s}, Kind: tt.stall}
		rec.Testbed.NodeStalls = []interference.NodeStall{{Node: "n1", StallData: stall}}
		judgetest.AssertEqual(t, fmt.Sprint(tt.stall, " during ", tt.kind), len(rec.Interference().Losses) == 0,
			tt.planned)
	}
}
