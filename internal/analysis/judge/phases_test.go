package judge

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func phaseStartEvent(name string, at int64) run.Event {
	return run.Event{T: at, Type: run.PhaseStarted, Phase: name}
}

func TestPhaseLastsUntilNextPhaseOrEndOfLoad(t *testing.T) {
	healed := func(at int64, overran bool) run.Event {
		return run.Event{T: at, Type: run.FaultHealed, Data: run.Pack(run.HealData{Overran: overran})}
	}
	healedLate := func(planned, late int64) run.Event {
		return run.Event{T: planned + late, Type: run.FaultHealed, Data: run.Pack(run.HealData{LateNS: late})}
	}
	baseline := phaseStartEvent("baseline", s)
	fault := phaseStartEvent("fault", 5*s)
	recovery := phaseStartEvent("recovery", 8*s)
	recoveryFrom := func(at int64) []run.Phase {
		return []run.Phase{phaseBetween("fault", 5*s, at), phaseBetween("recovery", at, 12*s)}
	}
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   []run.Phase
	}{
		{"no phase started", nil, nil},
		{"events out of order", []run.Event{recovery, fault}, recoveryFrom(8 * s)},
		{"an event without a phase name", []run.Event{fault, phaseStartEvent("", 6*s), recovery}, recoveryFrom(8 * s)},
		{
			"a phase starts after the load ended",
			[]run.Event{phaseStartEvent("fault", 13*s)},
			[]run.Phase{phaseBetween("fault", 13*s, 13*s)},
		},
		{"a late pause", []run.Event{fault, recovery, healedLate(8*s, 160*ms)}, recoveryFrom(8*s + 160*ms)},
		{"a fault is planned to end later", []run.Event{fault, recovery, healedLate(9*s, ms)}, recoveryFrom(8 * s)},
		{
			"a fault without a planned length",
			[]run.Event{baseline, recovery, {T: 8 * s, Type: run.FaultFired}, healedLate(8*s, 150*ms)},
			[]run.Phase{
				phaseBetween("baseline", s, 8*s),
				phaseBetween("fault", 8*s, 8*s+150*ms),
				phaseBetween("recovery", 8*s+150*ms, 12*s),
			},
		},
		{"an older run's late heal", []run.Event{fault, recovery, healed(9*s, false)}, recoveryFrom(8 * s)},
		{
			"two faults overran",
			[]run.Event{fault, recovery, healed(10*s, true), healed(9*s, true)},
			recoveryFrom(10 * s),
		},
		{"a fault overran the load", []run.Event{fault, recovery, healed(13*s, true)}, recoveryFrom(12 * s)},
		{
			"an overrun does not extend the baseline",
			[]run.Event{baseline, recovery, healed(9*s, true)},
			[]run.Phase{phaseBetween("baseline", s, 8*s), phaseBetween("recovery", 8*s, 12*s)},
		},
		{
			"an overrun does not delay the fault phase",
			[]run.Event{phaseStartEvent("warmup", 0), fault, healed(9*s, true)},
			[]run.Phase{phaseBetween("warmup", 0, 5*s), phaseBetween("fault", 5*s, 12*s)},
		},
		{
			"recovery is the only phase",
			[]run.Event{recovery, healed(9*s, true)},
			[]run.Phase{phaseBetween("recovery", 8*s, 12*s)},
		},
	} {
		rec := judgetest.RecordEndingAt(12 * s)
		rec.Events = append(rec.Events, tt.events...)
		got := phaseResults(rec)
		for i := range got {
			got[i].Ops = nil
		}
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

// The phase covers the time in which the recovery phase waited for a fault or an action.
func TestFaultPhaseIsAddedIfAFaultRanButNoSuchPhaseWasPlanned(t *testing.T) {
	warmup := phaseBetween("warmup", 0, s)
	baseline := phaseBetween("baseline", s, 8*s)
	recovery := phaseBetween("recovery", 8*s, 12*s)
	planned := []run.Phase{warmup, baseline, recovery}
	faultFrom := func(at int64) []run.Phase {
		return []run.Phase{warmup, phaseBetween("baseline", s, at), phaseBetween("fault", at, 8*s), recovery}
	}
	withFault := []run.Phase{baseline, phaseBetween("fault", 8*s, 9*s)}
	fired := func(at int64) run.Event { return run.Event{T: at, Type: run.FaultFired} }
	for _, tt := range []struct {
		name   string
		phases []run.Phase
		event  run.Event
		want   []run.Phase
	}{
		{"a fault", planned, fired(5 * s), faultFrom(5 * s)},
		{"an action", planned, run.Event{T: 5 * s, Type: run.ActionStarted}, faultFrom(5 * s)},
		{"another event", planned, run.Event{T: 5 * s, Type: run.NodeReady}, planned},
		{"a wait of 100 ms", planned, fired(7900 * ms), faultFrom(7900 * ms)},
		{"a shorter wait", planned, fired(7901 * ms), planned},
		{"a fault before the baseline", planned, fired(s / 2), faultFrom(s)},
		{"no recovery phase", planned[:2], fired(5 * s), planned[:2]},
		{"a planned fault phase", withFault, fired(5 * s), withFault},
		{"no earlier phase", planned[2:], fired(5 * s), faultFrom(5 * s)[2:]},
	} {
		judgetest.AssertEqual(t, tt.name, withFaultPhase(slices.Clone(tt.phases), []run.Event{tt.event}), tt.want)
	}
}

// It ends earlier if another fault, action or load entry starts first.
func TestBaselinePhaseIsExtendedUntilAFaultsTriggerFires(t *testing.T) {
	splitAt := func(at int64) []run.Phase {
		return []run.Phase{phaseBetween("baseline", s, at), phaseBetween("fault", at, 8*s)}
	}
	planned := splitAt(5 * s)
	onlyFault := []run.Phase{phaseBetween("fault", s, 8*s)}
	warmup := []run.Phase{phaseBetween("warmup", 0, s)}
	trigger := func(at int64) run.Event { return run.Event{T: at, Type: run.TriggerFired} }
	beforeTrigger := func(kind run.EventType) []run.Event { return []run.Event{{T: 6 * s, Type: kind}, trigger(7 * s)} }
	for _, tt := range []struct {
		name    string
		phases  []run.Phase
		events  []run.Event
		entries []plan.LoadEntry
		want    []run.Phase
	}{
		{"no trigger", planned, nil, nil, planned},
		{"no fault phase", warmup, []run.Event{trigger(7 * s)}, nil, warmup},
		{"a trigger", planned, []run.Event{trigger(7 * s)}, nil, splitAt(7 * s)},
		{"a trigger after the fault phase", planned, []run.Event{trigger(9 * s)}, nil, splitAt(8 * s)},
		{"a trigger before the fault phase", planned, []run.Event{trigger(4 * s)}, nil, planned},
		{"an earlier fault", planned, beforeTrigger(run.FaultFired), nil, splitAt(6 * s)},
		{"an earlier action", planned, beforeTrigger(run.ActionStarted), nil, splitAt(6 * s)},
		{"another earlier event", planned, beforeTrigger(run.NodeReady), nil, splitAt(7 * s)},
		{
			"an earlier load entry", planned,
			[]run.Event{trigger(7 * s)},
			[]plan.LoadEntry{{Start: 6 * time.Second}},
			splitAt(6 * s),
		},
		{"no planned baseline", onlyFault, []run.Event{trigger(7 * s)}, nil, splitAt(7 * s)},
		{"no planned baseline and no wait", onlyFault, []run.Event{trigger(s)}, nil, onlyFault},
		{
			"only a warm-up", slices.Concat(warmup, onlyFault),
			[]run.Event{trigger(7 * s)},
			nil, slices.Concat(warmup, splitAt(7*s)),
		},
	} {
		rec := &record.Record{Events: tt.events}
		rec.Plan.Load.Entries = tt.entries
		judgetest.AssertEqual(t, tt.name, extendBaselineToTrigger(rec, slices.Clone(tt.phases)), tt.want)
	}
}

// Without an event that ends or delays the load, the planned end applies.
func TestLoadEndsAtPlannedTimeUnlessStoppedEarlyOrDelayed(t *testing.T) {
	planned := []plan.Phase{{Name: "recovery", Start: 8 * time.Second, End: 12 * time.Second}}
	for _, tt := range []struct {
		name   string
		phases []plan.Phase
		events []run.Event
		want   int64
	}{
		{"no events", planned, nil, 12 * s},
		{"recovery starts late", planned, []run.Event{phaseStartEvent("recovery", 10*s)}, 14 * s},
		{"recovery starts 1 ns late", planned, []run.Event{phaseStartEvent("recovery", 8*s+1)}, 12 * s},
		{"another phase starts late", planned, []run.Event{phaseStartEvent("fault", 10*s)}, 12 * s},
		{"the load ends early", planned, []run.Event{{T: 9 * s, Type: run.LoadEnded}}, 9 * s},
		{"the load reports late", planned, []run.Event{{T: 13 * s, Type: run.LoadEnded}}, 12 * s},
		{"a violation", planned, []run.Event{{T: 7 * s, Type: run.ViolationFound}, {T: 9 * s, Type: run.LoadEnded}}, 7 * s},
		{"an interruption", planned, []run.Event{{T: 7 * s, Type: run.Interrupted}}, 7 * s},
		{"the run ends early", planned, []run.Event{{T: 7 * s, Type: run.RunEnded}}, 7 * s},
		{"only the history is known", nil, nil, 4 * s},
	} {
		rec := judgetest.RecordEndingAt(0, judgetest.AckedPutOp(s, 4*s), judgetest.AckedPutOp(2*s, 3*s))
		rec.Events = tt.events
		rec.Plan.Phases = tt.phases
		judgetest.AssertEqual(t, tt.name, rec.LoadEnd(), tt.want)
	}
}

// Counts and latencies use an operation's due time, and the rate uses its completion time.
func TestPeriodLatencyUsesScheduledTimeAndThroughputUsesCompletionTime(t *testing.T) {
	took := func(ns int64) run.Quantiles { return run.Quantiles{P50: ns, P90: ns, P99: ns, P999: ns, Max: ns, N: 1} }
	timed := func(ns int64, ops run.Ops) run.Ops {
		ops.Response = took(ns)
		ops.Service = took(ns)
		return ops
	}
	refused := run.Quantiles{Refused: 1}
	unanswered := took(s)
	unanswered.Unanswered, unanswered.AtLeastFrom = 1, s
	resent := judgetest.AckedPutOp(s, s+ms)
	resent.Resent = &history.Resent{Sends: 3, FirstAnswer: s}
	queued := judgetest.AckedPutOp(s, 2500*ms)
	queued.Call = 2400 * ms
	// The interval is [1 s, 3 s), so one completion is a rate of 0.5/s. The timeout is 1 s.
	for _, tt := range []struct {
		name string
		op   history.Op
		want run.Ops
	}{
		{"due at the start", judgetest.AckedPutOp(s, s+ms), timed(ms, run.Ops{OK: 1, Rate: 0.5})},
		{"due earlier and completed at the start", judgetest.AckedPutOp(s-ms, s), run.Ops{Rate: 0.5}},
		{"completed at the end", judgetest.AckedPutOp(3*s-ms, 3*s), timed(ms, run.Ops{OK: 1})},
		{"due at the end", judgetest.AckedPutOp(3*s, 3*s+ms), run.Ops{}},
		{"due earlier and failed", judgetest.FailedOpAt(history.Put, s-ms, "refused"), run.Ops{}},
		{
			"failed", judgetest.FailedOpAt(history.Put, s, "refused"),
			run.Ops{Fail: 1, Response: refused, Service: refused},
		},
		{"timed out", judgetest.TimedOutPutsAt(s)[0], run.Ops{Unknown: 1, Response: unanswered, Service: unanswered}},
		{"aborted", judgetest.AbortedTxnOp(history.OK, s, s+ms), timed(ms, run.Ops{Aborts: 1})},
		{"late", judgetest.AckedPutOp(s, 2500*ms), timed(1500*ms, run.Ops{OK: 1, Late: 1, Rate: 0.5})},
		{
			"late because it waited for a client", queued,
			run.Ops{OK: 1, Late: 1, Queued: 1, Rate: 0.5, Response: took(1500 * ms), Service: took(100 * ms)},
		},
		{"sent three times", resent, timed(ms, run.Ops{OK: 1, Rate: 0.5, Resent: 1, ResentSends: 3})},
	} {
		rec := judgetest.RecordEndingAt(10*s, tt.op)
		rec.Plan.Load.Timeout = time.Second
		want := map[string]run.Ops{loadmetrics.AllKinds: tt.want}
		if tt.want != (run.Ops{}) {
			want[string(tt.op.Kind)] = tt.want
		}
		got := loadmetrics.WithMetrics(rec, run.Phase{Start: s, End: 3 * s})
		judgetest.AssertEqual(t, tt.name, got.Ops, want)
		judgetest.AssertEqual(t, tt.name+": shards", got.Shards, nil)
	}
}

func TestMetricsAreSplitByShard(t *testing.T) {
	ops := slices.Concat(
		judgetest.OpsOnKey(judgetest.KeyOfFirstShard, judgetest.AckedPutOp(0, ms)),
		judgetest.OpsOnKey(judgetest.KeyOfSecondShard, judgetest.AckedPutOp(0, ms), judgetest.AckedPutOp(ms, 2*ms)))
	rec := judgetest.RecordEndingAt(s, ops...)
	rec.Plan.Target.Config = map[string]string{"shards": "2"}
	got := loadmetrics.WithMetrics(rec, run.Phase{End: s})
	rates := []float64{got.Ops[loadmetrics.AllKinds].Rate}
	for _, shard := range got.Shards {
		rates = append(rates, shard.Rate)
	}
	judgetest.AssertEqual(t, "total rate and rate of each shard", rates, []float64{3, 1, 2})
}

func TestFaultReportSaysWhetherTheFaultTookEffectAndWasHealed(t *testing.T) {
	fired := run.Event{T: 2 * s, Type: run.FaultFired, Nodes: []string{"n1"}, Provider: "fuse"}
	healed := run.Event{T: 4 * s, Type: run.FaultHealed}
	measured := func(bit run.Bit) run.Event {
		return run.Event{T: 3 * s, Type: run.FaultMeasured, Bit: bit, Text: "slow", Measured: map[string]any{"n": 7}}
	}
	notHealed := func(cause run.Cause) run.Event {
		e := run.Event{T: 5 * s, Type: run.FaultHealVerified, Text: "still slow"}
		if cause != "" {
			e.Measured = cause.Mark(nil)
		}
		return e
	}
	wantNotHealed := func(f *run.Fault, bit run.Bit) {
		f.Bit = bit
		f.Measured = map[string]any{"n": 7}
		f.Why = "slow; healing not verified: still slow"
	}
	trigger := run.Trigger{When: "fsync", Armed: s}
	for _, tt := range []struct {
		name   string
		events []run.Event // in addition to the injection and the heal
		want   func(*run.Fault)
	}{
		{"not measured", nil, func(*run.Fault) {}},
		{
			"verified and healed",
			[]run.Event{measured(run.EffectVerified), {T: 5 * s, Type: run.FaultHealVerified, Healed: run.HealedYes}},
			func(f *run.Fault) {
				f.Bit = run.EffectVerified
				f.Measured = map[string]any{"n": 7}
				f.Why = "slow"
				f.Healed = run.HealedYes
			},
		},
		{
			"not healed",
			[]run.Event{measured(run.EffectVerified), notHealed("")},
			func(f *run.Fault) { wantNotHealed(f, run.EffectVerified) },
		},
		{
			"not healed for a known cause",
			[]run.Event{measured(run.EffectVerified), notHealed(run.CauseProbeStarved)},
			func(f *run.Fault) {
				wantNotHealed(f, run.EffectVerified)
				run.CauseProbeStarved.Mark(f.Measured)
			},
		},
		{
			"the cause of a failed heal does not explain a missing effect",
			[]run.Event{measured(run.EffectAbsent), notHealed(run.CauseProbeStarved)},
			func(f *run.Fault) { wantNotHealed(f, run.EffectAbsent) },
		},
		{
			"a trigger fired",
			[]run.Event{{T: s, Type: run.TriggerFired, Text: "fired", Data: run.Pack(trigger)}},
			func(f *run.Fault) { f.Trigger = &trigger },
		},
		{
			"two errors",
			[]run.Event{
				{T: 3 * s, Type: run.FaultFailed, Text: "busy", Remedy: "wait"},
				{T: 3 * s, Type: run.FaultFailed, Text: "gone", Remedy: "restart"},
				{T: 3 * s, Type: run.FaultFailed},
			},
			func(f *run.Fault) {
				f.Why = "busy; gone"
				f.Remedy = "wait"
			},
		},
		{
			"the fault followed the leader",
			[]run.Event{
				{T: 3 * s, Type: run.RoleMoved, Text: "n2 leads"},
				{T: 3 * s, Type: run.FaultChanged, Nodes: []string{"n1", "n2"}},
			},
			func(f *run.Fault) {
				f.RoleMoved = "n2 leads; the fault moved to n1,n2"
				f.Nodes = []string{"n1", "n2"}
			},
		},
		{
			"the injection recorded its parameters",
			[]run.Event{{T: 2 * s, Type: run.FaultFired, Requested: map[string]any{"op": "write"}}},
			func(f *run.Fault) { f.Requested = map[string]any{"op": "write"} },
		},
		{"only the intensity changed", []run.Event{{T: 3 * s, Type: run.FaultChanged}}, func(*run.Fault) {}},
	} {
		rec := judgetest.RecordEndingAt(10 * s)
		rec.Plan.Faults = []plan.Fault{{ID: "f1", Kind: "disk.delay", Params: plan.Params{"op": "fsync"}}}
		for _, e := range append(tt.events, fired, healed) {
			e.Fault = "f1"
			rec.Events = append(rec.Events, e)
		}
		want := run.Fault{
			ID: "f1", Kind: "disk.delay", Nodes: []string{"n1"}, Provider: "fuse", Start: 2 * s, End: 4 * s,
			Requested: map[string]any{"op": "fsync"}, Bit: run.EffectUnmeasured, Healed: run.HealedNo, Recovery: -1,
		}
		tt.want(&want)
		judgetest.AssertEqual(t, tt.name, faultResults(rec, nil), []run.Fault{want})
	}
}

func TestOnlyInjectedAndHealedFaultHasRecoveryTime(t *testing.T) {
	var steady []history.Op
	for at := int64(0); at < 10*s; at += 50 * ms {
		steady = append(steady, judgetest.AckedPutOp(at, at+ms))
	}
	fired := run.Event{T: 2 * s, Type: run.FaultFired, Fault: "f1", Nodes: []string{"n1"}}
	healed := run.Event{T: 4 * s, Type: run.FaultHealed, Fault: "f1"}
	expired := run.Event{
		T: 4 * s, Type: run.TriggerExpired, Fault: "f1", Text: "no fsync", Data: run.Pack(run.Trigger{}),
	}
	type outcome struct {
		why                    string
		end, restart, recovery int64
	}
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   outcome
	}{
		{"injected and healed", []run.Event{fired, healed}, outcome{"", 4 * s, s, 0}},
		{"never healed", []run.Event{fired}, outcome{"", 10 * s, 0, -1}},
		{"never injected", nil, outcome{run.NeverInjected, 0, 0, -1}},
		{"healed but never injected", []run.Event{healed}, outcome{run.NeverInjected, 4 * s, 0, -1}},
		{"the trigger expired", []run.Event{expired}, outcome{"no fsync", 0, 0, -1}},
	} {
		rec := judgetest.RecordEndingAt(10*s, steady...)
		rec.Plan.Faults = []plan.Fault{{ID: "f1", Kind: "process.kill"}}
		rec.Events = append(tt.events,
			run.Event{T: 3 * s, Type: run.NodeStarted, Node: "n1"},
			run.Event{T: 4 * s, Type: run.NodeReady, Node: "n1"},
			run.Event{T: 10 * s, Type: run.LoadEnded})
		rec.Plan.Phases = []plan.Phase{{End: 10 * time.Second}}
		f := faultResults(rec, []run.Phase{phaseBetween("baseline", 0, 2*s)})[0]
		judgetest.AssertEqual(t, tt.name, outcome{f.Why, f.End, f.Restart, f.Recovery}, tt.want)
	}
}

func TestRestartTimeComesFromTheSlowestNode(t *testing.T) {
	started := func(node string, at int64) run.Event { return run.Event{T: at, Type: run.NodeStarted, Node: node} }
	ready := func(node string, at int64) run.Event { return run.Event{T: at, Type: run.NodeReady, Node: node} }
	restart := []run.Event{started("n1", 3*s), ready("n1", 4*s)}
	const lastCounted = 6*s + record.FaultTimeSlackNanos
	// The fault is active on n1 and n2 from 2 s to 6 s.
	for _, tt := range []struct {
		name, kind string
		events     []run.Event
		want       int64
	}{
		{"a kill", "process.kill", restart, s},
		{"a power loss", "power.loss", restart, s},
		{"a torn write", "disk.torn", restart, s},
		{"an OOM kill", "memory.oom", restart, s},
		{"a pause during another fault's restart", "process.pause", restart, 0},
		{"a fault that restarts nothing", "disk.delay", restart, 0},
		{"two nodes", "process.kill", append(restart, started("n2", 2*s), ready("n2", 3500*ms)), 1500 * ms},
		{"another node", "process.kill", []run.Event{started("n3", 3*s), ready("n3", 4*s)}, 0},
		{"a start before the fault", "process.kill", []run.Event{started("n1", s), ready("n1", 4*s)}, 0},
		{"ready twice", "process.kill", append(restart, ready("n1", 5*s)), s},
		{
			"never ready", "process.kill",
			[]run.Event{started("n1", 3*s), {T: 4 * s, Type: run.NodeExited, Node: "n1"}},
			0,
		},
		{"ready just in time", "process.kill", []run.Event{started("n1", 6*s), ready("n1", lastCounted)}, 300 * ms},
		{"ready after the fault", "process.kill", []run.Event{started("n1", 6*s), ready("n1", lastCounted+1)}, 0},
	} {
		rec := &record.Record{Events: tt.events}
		f := run.Fault{Kind: tt.kind, Nodes: []string{"n1", "n2"}, Start: 2 * s, End: 6 * s}
		judgetest.AssertEqual(t, tt.name, restartTime(rec, &f), tt.want)
	}
}

func TestRecoveryThatIsTheOnlyPhaseBeginsWithTheLateHeal(t *testing.T) {
	heal := run.Event{T: 2*s + 50*ms, Type: run.FaultHealed, Data: run.Pack(run.HealData{LateNS: 50 * ms})}
	rec := judgetest.RecordEndingAt(12 * s)
	rec.Events = append([]run.Event{phaseStartEvent("recovery", 2*s), heal}, rec.Events...)

	recovery := phaseResults(rec)[0]
	judgetest.AssertEqual(t, "start", recovery.Start, heal.T)

	rec.Events = append(rec.Events, phaseStartEvent("fixed", 2*s+20*ms))
	judgetest.AssertEqual(t, "lost time", timeLostToLateHeals(rec, recovery), 50*ms)
}

func TestShortPhaseWithFewRequestsHasNoRate(t *testing.T) {
	rec := judgetest.RecordEndingAt(2*s, history.Op{Kind: history.Get, Return: s + ms, Outcome: history.OK})

	for length, want := range map[int64]bool{13 * ms: false, 500 * ms: false, s: true} {
		ops := loadmetrics.WithMetrics(rec, run.Phase{Start: s, End: s + length}).Ops[loadmetrics.AllKinds]
		if ops.HasRate() != want {
			t.Errorf("a phase of %d ns has the rate %g: %v", length, ops.Rate, !want)
		}
	}
}
