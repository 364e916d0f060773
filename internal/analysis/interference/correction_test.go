package interference

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

var faultPeriod = []run.Span{spanOf(5000, 10_000)}

func TestRequestLosesAtMostWhatItsLossesAllow(t *testing.T) {
	// The fastest request of the run takes 1 ms, and the 500 requests of the period take 20 ms.
	baseline, fault := puts(0, 5000, 1), puts(5000, 10_000, 20)
	withoutQueue := openLoop(baseline, fault)
	withoutQueue.MayQueue = false

	const coldCaches, noEscape = 0.2, 0.064 // in ms, at a share of 0.2
	for _, tt := range []struct {
		name     string
		loss     Loss
		load     Load
		quantile float64
		latency  float64 // of a request that is due at 7 s
		lost     float64
	}{
		{"short waits", steady(Cost{Share: 0.2}), withoutQueue, 0.5, 100, 4 + coldCaches + noEscape},
		{"not below the floor", steady(Cost{Share: 0.2}), withoutQueue, 0.5, 21, 1 + coldCaches + noEscape},
		{"a long computation", steady(Cost{Share: 0.2, Work: 0.6}), withoutQueue, 0.5, 20, 0.5 + coldCaches + noEscape},
		{"a median has no tail", steady(Cost{Slowest: 30 * ms}), withoutQueue, 0.5, 100, 0},
		{"p99 has a part of it", steady(Cost{Slowest: 30 * ms}), withoutQueue, 0.99, 100, 18.885},
		{"the maximum has all of it", steady(Cost{Slowest: 30 * ms}), withoutQueue, 1, 100, 30},
		{"slow fsyncs", steady(Cost{Typical: 100 * ms, Fastest: 2 * ms}), withoutQueue, 0.5, 25, 7},
		{"too fast to have synced", steady(Cost{Typical: 100 * ms, Fastest: 25 * ms}), withoutQueue, 0.5, 24, 0},
		{"some time remains", steady(Cost{Fastest: 20 * ms}), withoutQueue, 0.5, 20, 18},
		{"a stretch", steady(Cost{Stretch: 0.5}), withoutQueue, 0.5, 20, 10},
		{"a closed loop", steady(Cost{Share: 0.2, Typical: 10 * ms}), closedLoop(baseline, fault), 0.5, 100, 10 + 18},
		{"a stall", stallOf(Disk, 6990, 7020), closedLoop(baseline, fault), 0.5, 100, 20},
		{"a stall and its backlog", stallOf(Disk, 6990, 7020), openLoop(baseline, fault), 0.5, 100, 50},
		{"a stall leaves the floor", stallOf(Disk, 6000, 8499), withoutQueue, 0.5, 100, 80},
		{"unless it takes half of the period", stallOf(Disk, 6000, 8500), withoutQueue, 0.5, 100, 100},
	} {
		o := put(7000, tt.latency)
		got := New([]Loss{tt.loss}, tt.load).Correct(faultPeriod, tt.quantile).Apply(&o, new(history.Op))
		assertEqual(t, tt.name, float64(o.Return-got.Return)/ms, tt.lost)
	}
}

func TestServiceTimeLosesAsMuchAsLatency(t *testing.T) {
	c := New([]Loss{steady(Cost{Typical: 30 * ms})}, closedLoop(puts(5000, 10_000, 20))).Correct(faultPeriod, 0.5)
	for service, want := range map[int64]int64{90: 60, 40: 20, 5: 5} {
		o := put(7000, 100)
		o.Call = o.Return - service*ms
		got := c.Apply(&o, new(history.Op))
		assertEqual(t, fmt.Sprint(service, " ms"), got.Return-got.Call, want*ms)
	}

	earlier := put(4999, 100)
	assertEqual(t, "another period", c.Apply(&earlier, new(history.Op)).Return, earlier.Return)
}

func TestFloorIsTheLatencyWithoutAnyQueue(t *testing.T) {
	ramp := func(from, to float64) (ops []history.Op) {
		for due := from; due < to; due += 10 {
			ops = append(ops, put(due, 1+(due-from)/2))
		}
		return ops
	}
	baseline := puts(-100, 5000, 1)
	refused := puts(5000, 11_000, 1)
	for i := range refused {
		refused[i].Outcome = history.Fail
	}
	for _, tt := range []struct {
		name string
		load Load
		want float64
	}{
		{"a few requests escape a delay", openLoop(baseline, puts(5000, 5100, 1), puts(5100, 10_000, 100)), 100},
		{"refusals do not count", openLoop(baseline, refused, puts(5000, 10_000, 100)), 100},
		{"a spread makes it uncertain", openLoop(baseline, puts(5000, 6500, 100), puts(6500, 10_000, 300)), 70},
		{"unless the fastest recur", openLoop(baseline, puts(5000, 6500, 100), puts(6500, 9900, 300), puts(9900, 10_000, 200)), 100},
		{"a narrow one does not", openLoop(baseline, puts(5000, 6500, 100), puts(6500, 10_000, 200)), 100},
		{"a queue grows and then stands", openLoop(baseline, ramp(5000, 5450), puts(5450, 10_000, 226)), 1},
		{"a burst builds it at once", openLoop(baseline, puts(5000, 5100, 30), puts(5100, 5700, 200), puts(5700, 7000, 500)), 30},
		{"a queue stood before", openLoop(puts(0, 3000, 1), ramp(3000, 3400), puts(3400, 5000, 201), puts(5000, 10_000, 250)), 50},
		{"a queue drained shortly before", openLoop(ramp(3000, 4750), puts(4750, 4800, 1), ramp(4800, 5000), puts(5000, 10_000, 250)), 250},
	} {
		c := New([]Loss{steady(Cost{Share: 0.5})}, tt.load).Correct(faultPeriod, 0.5)
		assertEqual(t, tt.name, c.floors[history.Put].latency/ms, tt.want)
	}
}

func TestFailureIsExcusedOnlyIfLostTimeExplainsIt(t *testing.T) {
	failure := func(outcome history.Outcome, latency float64, message string) history.Op {
		o := put(7000, latency)
		o.Outcome, o.Error = outcome, message
		return o
	}
	timeout, refusal := failure(history.Unknown, 1000, ""), failure(history.Fail, 1, "read only")
	noLeader, shed := failure(history.Fail, 1, "No leader"), failure(history.Fail, 1, "overloaded")
	unsent := failure(history.Fail, 0, "not sent")

	busy, slow := steady(Cost{Share: 0.6}), steady(Cost{Slowest: 30 * ms})
	healthy := puts(0, 6000, 1)
	queue := slices.Concat(healthy, puts(6000, 8000, 50))
	for _, tt := range []struct {
		name string
		op   history.Op
		loss Loss
		load Load
		want bool
	}{
		{"a frozen store on a busy host", timeout, busy, openLoop(healthy), false},
		{"a frozen store in a closed loop", timeout, busy, closedLoop(healthy), false},
		{"a slow store in a closed loop", timeout, busy, closedLoop(queue), true},
		{"a timeout behind the host's queue", timeout, steady(Cost{Share: 0.9, Typical: 900 * ms}), openLoop(healthy, puts(6000, 6500, 600)), true},
		{"a connection reset on starved CPUs", failure(history.Unknown, 499, ""), stallOf(Starvation, 6000, 8000), openLoop(healthy), false},
		{"no reply for half of the timeout", failure(history.Unknown, 500, ""), stallOf(Starvation, 6000, 8000), openLoop(healthy), true},
		{"a short stall", timeout, stallOf(LoadGenerator, 7000, 7250), openLoop(healthy), false},
		{"a stall and its backlog take most of the time", timeout, stallOf(LoadGenerator, 7000, 7251), openLoop(healthy), true},
		{"a success just before was close", timeout, slow, openLoop(healthy, puts(6950, 6960, 970)), true},
		{"a success just after was close", timeout, slow, openLoop(healthy, puts(7050, 7060, 970)), true},
		{"it was not close enough", timeout, slow, openLoop(healthy, puts(7000, 7010, 969)), false},
		{"it was close, but nothing was lost", timeout, steady(Cost{}), openLoop(puts(7000, 7010, 1000)), false},
		{"a refusal on a busy host", refusal, busy, openLoop(queue), false},
		{"a refusal in a short stall", refusal, stallOf(Disk, 6990, 7089), openLoop(healthy), false},
		{"a refusal in a long stall", refusal, stallOf(Disk, 6990, 7090), openLoop(healthy), true},
		{"a refusal on starved CPUs", refusal, stallOf(Starvation, 6000, 8000), openLoop(healthy), false},
		{"a refusal by a stopped node", refusal, stallOf(Nodes, 6980, 6995), openLoop(healthy), true},
		{"no leader on starved CPUs", noLeader, stallOf(Starvation, 6000, 8000), openLoop(healthy), true},
		{"no leader on a busy host", noLeader, busy, openLoop(queue), false},
		{"shedding from the host's queue", shed, busy, openLoop(queue), true},
		{"shedding from the store's own queue", shed, steady(Cost{Share: 0.1}), openLoop(queue), false},
		{"unsent behind the host's queue", unsent, busy, openLoop(queue), true},
		{"unsent after the store went silent", unsent, busy, openLoop(healthy, puts(6000, 6500, 50)), false},
	} {
		got := New([]Loss{tt.loss}, tt.load).Correct(faultPeriod, 1).Apply(&tt.op, new(history.Op))
		assertEqual(t, tt.name, got.Outcome == history.OK, tt.want)
	}
}

func TestOnlyAClosedLoopWouldHaveNeededLessTime(t *testing.T) {
	ops := puts(5000, 10_000, 10)
	timeOf := func(loss Loss, load Load) int64 {
		return New([]Loss{loss}, load).Correct(faultPeriod, 0.5).MeasurableTime(faultPeriod) / ms
	}
	assertEqual(t, "an open loop", timeOf(stallOf(Disk, 6000, 7000), openLoop(ops)), 5000)
	assertEqual(t, "a stall", timeOf(stallOf(Disk, 6000, 7000), closedLoop(ops)), 4000)
	assertEqual(t, "slower requests", timeOf(steady(Cost{Fastest: 5 * ms}), closedLoop(ops)), 2500)
}

func TestBurstAfterAHealDoesNotCountAsThroughputOfTheFault(t *testing.T) {
	timeout := put(9000, 1000)
	timeout.Outcome = history.Unknown
	load := closedLoop(puts(5000, 6000, 1), []history.Op{put(6000, 4500), timeout})
	limitOf := func(loss Loss) int64 { return New([]Loss{loss}, load).Correct(faultPeriod, 0.5).MaxCompleted(100) }

	assertEqual(t, "a reply gains a fifth of the period", limitOf(steady(Cost{Fastest: 1001 * ms})), 126)
	assertEqual(t, "no reply reaches the period", limitOf(steady(Cost{Fastest: 0.5 * ms})), 100)
	assertEqual(t, "a timeout is excused too", limitOf(stallOf(Disk, 9000, 10_000)), 126)
	assertEqual(t, "half of the period is lost", limitOf(stallOf(Disk, 6000, 8500)), math.MaxInt64)
}

func TestFewSlowRequestsMayHaveLostAllOfTheMeanWait(t *testing.T) {
	ops := puts(5000, 10_000, 2)
	for i := 0; i < len(ops); i += 4 {
		ops[i].Return += 32 * ms // which raises the mean from 2 ms to 10 ms
	}
	for cost, want := range map[Cost]int64{
		{Typical: 8 * ms, Slowest: 50 * ms}: 1000,
		{Typical: 4 * ms, Slowest: 50 * ms}: 3000,
		{Typical: 8 * ms, Slowest: 8 * ms}:  3000,
	} {
		c := New([]Loss{steady(cost)}, closedLoop(ops)).Correct(faultPeriod, 0.5)
		assertEqual(t, fmt.Sprintf("%+v", cost), c.MeasurableTime(faultPeriod)/ms, want)
	}
}

func TestTelemetryIsCorrectedWithoutAFloor(t *testing.T) {
	cost := Cost{Share: 0.2, Stretch: 0.1, Slowest: 5 * ms}
	c := New([]Loss{steady(cost)}, openLoop()).Correct(faultPeriod, 1)
	assertEqual(t, "a long duration", c.LostOf(100*ms, faultPeriod[0]), (10+4+5)*ms)
	assertEqual(t, "a short duration", c.LostOf(ms, faultPeriod[0]), 0.9*ms)
	assertEqual(t, "an open bucket", c.LostOf(math.Inf(1), faultPeriod[0]), 0)
	assertEqual(t, "a lag", c.IsDistorted(faultPeriod[0]), true)
	assertEqual(t, "a lag after the loss", c.IsDistorted(spanOf(100_000, 101_000)), false)
}

func TestDurationLosesOnlyWhatItCanHaveMet(t *testing.T) {
	blip := Loss{Span: spanOf(6000, 6500), Source: OtherPrograms, Cost: Cost{Share: 0.5, Slowest: 250 * ms}}
	calm := openLoop(puts(0, 10_000, 2))
	queued := openLoop(puts(0, 6000, 2), puts(6000, 8000, 200), puts(8000, 10_000, 2))

	for _, tt := range []struct {
		name     string
		load     Load
		sampled  run.Span
		wantLoss bool
	}{
		{"before the loss", calm, spanOf(5900, 6000), false},
		{"during it", calm, spanOf(6100, 6200), true},
		{"begun during it", calm, spanOf(6599, 6700), true},
		{"begun after it", calm, spanOf(6600, 6700), false},
		{"in its queue", queued, spanOf(7500, 7600), true},
		{"after its queue", queued, spanOf(9000, 9100), false},
	} {
		c := New([]Loss{blip}, tt.load).Correct(faultPeriod, 0.99)
		assertEqual(t, tt.name, c.LostOf(100*ms, tt.sampled) > 0, tt.wantLoss)
	}
}
