package diagnose

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// randomLoad returns Poisson arrivals of writes until end. latencyAt returns a write's latency without its noise.
func randomLoad(r *rand.Rand, rate float64, end int64, latencyAt func(due int64) float64) *Observations {
	o := &Observations{end: end}
	if end > 8*warmUpTime {
		o.start = warmUpTime
	}
	for due := int64(0); due < end; due += int64(r.ExpFloat64() * 1e9 / rate) {
		latency := latencyAt(due) * (0.9 + 0.1*r.ExpFloat64())
		o.ops = append(o.ops, timedOp(history.Put, due, due, due+int64(latency)))
	}
	return o
}

func logUniform(r *rand.Rand, low, high float64) float64 {
	return low * math.Pow(high/low, r.Float64())
}

func TestSlowdownIsFoundWhateverTheLengthsAroundIt(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		start := logUniform(r, 1, 20)
		fault := secs(start, start+logUniform(r, 2, 120))
		end := fault.End + int64(r.IntN(3)*r.IntN(3))*1e9
		rate := logUniform(r, 20, 300)
		added := logUniform(r, 12e6, 100e6)

		o := randomLoad(r, rate, end, func(due int64) float64 { return 10e6 + added*float64(btoi(fault.Contains(due))) })
		slow, _ := o.slowPeriods()
		if len(slow) != 1 || slow[0].Overlap(fault) < fault.Length()*3/4 || slow[0].Length() > fault.Length()+1e9 {
			t.Errorf("%.0f ms more at %.0f/s in %s s of %d s: slow in %q",
				added/1e6, rate, inTenths([]run.Span{fault}), end/1e9, inTenths(slow))
		}
	}
}

func TestStallsAreFoundAfterAShortBaseline(t *testing.T) {
	fault := secs(1, 60)
	o := randomLoad(rand.New(rand.NewPCG(1, 2)), 200, fault.End, func(due int64) float64 {
		const interval, length = 700e6, 100e6
		return 1e6 + float64(int64(btoi(fault.Contains(due)))*max(length-due%interval, 0))
	})
	if slow, _ := o.slowPeriods(); totalLength(slow) < fault.Length()*9/10 {
		t.Errorf("slow in %q, want from 1 s to 60 s", inTenths(slow))
	}
}

// A few requests can all be fast by chance, as when only some replicas are near the clients.
func TestLuckyStartRarelyMakesASteadyRunASlowdown(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	const runs = 200
	reported := 0
	for range runs {
		o := randomLoad(r, 10, 60e9, func(int64) float64 { return 1e6 + 40e6*float64(min(r.IntN(4), 1)) })
		slow, _ := o.slowPeriods()
		reported += btoi(slow != nil)
	}
	if reported > runs/20 {
		t.Errorf("%d of %d steady runs have a slowdown", reported, runs)
	}
}

func TestCauseDoesNotDependOnTheLengths(t *testing.T) {
	for _, baseline := range []int64{1, 4, 20} {
		for _, length := range []int64{2, 30, 120} {
			for _, recovery := range []int64{0, 3} {
				fault := secs(float64(baseline), float64(baseline+length))
				name := fmt.Sprintf("%d s, %d s and %d s", baseline, length, recovery)

				leader := slowLeaderDisk(baseline+length+recovery, fault)
				assertEqual(t, "leader: "+name, listSlowdowns(leader.observations().Diagnose(Options{})), "disk on n1 0.9")

				follower := scriptedRun{seconds: leader.seconds, calls: []scriptedCalls{{fault, "n2", fsyncCalls, 8e6}}}
				assertEqual(t, "follower: "+name, listSlowdowns(follower.observations().Diagnose(Options{})),
					"disk on n2 0.9; hidden")
			}
		}
	}
}

// A fault of 2 s may cause only one or two stalls. A host's disk has such stalls too, but it does not hold a store's lock.
func TestOneStallIsReportedUnlessTheHostCanCauseIt(t *testing.T) {
	stall := secs(8, 8.25)
	for kind, want := range map[string]int{lockCalls: 1, fsyncCalls: 0} {
		r := scriptedRun{delays: []scriptedDelay{{stall, 100e6}}, calls: []scriptedCalls{{stall, "n1", kind, 100e6}}}
		assertEqual(t, kind, len(r.observations().findSlowdowns()), want)
	}
}
