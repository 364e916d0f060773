package metric

import (
	"math"
	"testing"
	"time"

	"brownout/internal/plan"
)

// newFourSecondFaultPlan returns a plan with the given rate, a quarter of which is puts. It has 1 s of warm-up, 2 s of
// baseline, a fault of 4 s and 8 s of recovery.
func newFourSecondFaultPlan(rate float64) *plan.Plan {
	const s = time.Second
	return &plan.Plan{
		Load: plan.Load{Rate: rate, Mix: []plan.Share{{Kind: "get", P: 0.75}, {Kind: "put", P: 0.25}}},
		Phases: []plan.Phase{
			{Name: "warmup", End: s},
			{Name: "baseline", Start: s, End: 3 * s},
			{Name: "fault", Start: 3 * s, End: 7 * s},
			{Name: "recovery", Start: 7 * s, End: 15 * s},
		},
		Faults: []plan.Fault{{ID: "f1", Kind: "disk.delay", Start: 3 * s, End: 7 * s}},
	}
}

// withLoadEntryInFault returns an edit that adds a load entry named "burst" for the second half of the fault.
func withLoadEntryInFault(change plan.LoadChange) func(*plan.Plan) {
	return func(p *plan.Plan) {
		p.Load.Entries = []plan.LoadEntry{
			{ID: "l1", Name: "burst", Start: 5 * time.Second, End: 7 * time.Second, LoadChange: change},
		}
	}
}

func TestForecastCountsTheOperationsThatThePlanSchedules(t *testing.T) {
	const s = time.Second
	inFault := func(ops float64) Forecast { return Forecast{ops, 4 * s, "during faults"} }
	fourShards := func(zipf, hot float64) func(*plan.Plan) {
		return func(p *plan.Plan) {
			p.Target.Config = map[string]string{"shards": "4"}
			p.Load.Zipf, p.Load.Hot = zipf, hot
		}
	}
	recoveryOf := func(length time.Duration, thin ...plan.Thin) func(*plan.Plan) {
		return func(p *plan.Plan) {
			p.Phases[3].End = p.Phases[3].Start + length
			p.Load.Thin = thin
		}
	}
	fourShardsWith := func(change plan.LoadChange) func(*plan.Plan) {
		return func(p *plan.Plan) {
			fourShards(0, 0)(p)
			withLoadEntryInFault(change)(p)
		}
	}
	hotKey := plan.LoadChange{Dist: plan.HotDist, Hot: 0.9}
	halved := plan.Thin{At: 5 * s, To: 0.5}
	onlyPuts := plan.LoadChange{Mix: []plan.Share{{Kind: "put", P: 1}}}
	for _, tt := range []struct {
		name, query string
		edit        func(*plan.Plan)
		want        Forecast // zero if the plan does not determine the number
	}{
		{"all operations", "p99", nil, inFault(400)},
		{"first kind of the mix", "p99(get)", nil, inFault(300)},
		{"second kind of the mix", "p99(put)", nil, inFault(100)},
		{"phase", "p99 in baseline", nil, Forecast{200, 2 * s, "in baseline"}},
		{"two faults of one kind", "p99 during disk.delay", func(p *plan.Plan) {
			p.Faults = append(p.Faults, plan.Fault{ID: "f2", Kind: "disk.delay", Start: 8 * s, End: 9 * s})
		}, Forecast{500, 5 * s, "during disk.delay"}},
		{"action", "p99 during a1", func(p *plan.Plan) {
			p.Actions = []plan.Action{{ID: "a1", At: 4 * s, For: s}}
		}, Forecast{100, s, "during a1"}},
		{
			"named load entry", "p99 during burst", withLoadEntryInFault(plan.LoadChange{Factor: 3}),
			Forecast{600, 2 * s, "during burst"},
		},
		{"rate tripled half of the time", "p99(put)", withLoadEntryInFault(plan.LoadChange{Factor: 3}), inFault(200)},
		{"only puts for half of the period", "p99(put)", withLoadEntryInFault(onlyPuts), inFault(250)},
		{"no gets for half of the period", "p99(get)", withLoadEntryInFault(onlyPuts), inFault(150)},
		{"mix that ramps to only puts", "p99(put)", func(p *plan.Plan) {
			withLoadEntryInFault(onlyPuts)(p)
			p.Load.Entries[0].Profile = &plan.Profile{Ramp: 2 * s}
		}, inFault(175)},
		{"load halved for half of the period", "p99", recoveryOf(8*s, halved), inFault(300)},
		{"period that ends within a slot of the schedule", "p99 in recovery", recoveryOf(s+s/10000, halved), Forecast{
			50.005, s + s/10000, "in recovery",
		}},
		{"time slices", "p99(put)", func(p *plan.Plan) { p.Load.Turns = &plan.Turns{Slice: s} }, inFault(50)},
		{"one of four shards", "p99 of shard 1", fourShards(0, 0), inFault(100)},
		{"all of four shards", "p99", fourShards(0, 0), inFault(400)},
		{"one shard with zipf keys", "p99 of shard 1", fourShards(1.1, 0), inFault(400)},
		{"one shard with a hot key", "p99 of shard 1", fourShards(0, 0.5), inFault(400)},
		{"one shard with a load entry's hot key", "p99 of shard 1", fourShardsWith(hotKey), inFault(400)},
		{"one shard with an entry's few keys", "p99 of shard 1", fourShardsWith(plan.LoadChange{Keys: 1}), inFault(400)},
		{
			"one shard before a load entry's hot key", "p99 of shard 1 in baseline", fourShardsWith(hotKey),
			Forecast{50, 2 * s, "in baseline"},
		},
		{
			"constant load for an hour", "p99 in recovery", recoveryOf(time.Hour),
			Forecast{360000, time.Hour, "in recovery"},
		},
		{
			"changing load for ten minutes", "p99 in recovery", recoveryOf(600*s, halved),
			Forecast{30000, 600 * s, "in recovery"},
		},
		{"changing load for more than ten minutes", "p99 in recovery", recoveryOf(600*s+1, halved), Forecast{}},
		{"phase that the plan lacks", "p99 in fixed", nil, Forecast{}},
		{"kind that the load lacks", "p99(put)", func(p *plan.Plan) { p.Load.Mix = p.Load.Mix[:1] }, Forecast{}},
		{"telemetry", "p99(fsync)", nil, Forecast{}},
		{"closed loop", "p99", func(p *plan.Plan) { p.Load.Closed = true }, Forecast{}},
		{"calibrated rate", "p99", func(p *plan.Plan) { p.Load.OfMax = 0.5 }, Forecast{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newFourSecondFaultPlan(100)
			if tt.edit != nil {
				tt.edit(p)
			}
			got, ok := mustParse(t, tt.query).Forecast(p)
			got.Ops = math.Round(got.Ops*1e4) / 1e4
			if ok != (tt.want != Forecast{}) || (ok && got != tt.want) {
				t.Errorf("got %+v, %t, want %+v", got, ok, tt.want)
			}
		})
	}
}

func TestForecastBoundsAreTwoStandardDeviationsBelowAndThreeAbove(t *testing.T) {
	f := Forecast{Ops: 100}
	if f.AtLeast() != 80 || f.AtMost() != 130 {
		t.Errorf("bounds %v and %v, want 80 and 130", f.AtLeast(), f.AtMost())
	}
}
