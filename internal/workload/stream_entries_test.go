package workload

import (
	"math"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestScheduledBurstsAndRampsChangeTheOperationRate(t *testing.T) {
	const s = time.Second
	burst := plan.LoadEntry{Start: s, End: 3 * s, LoadChange: plan.LoadChange{Factor: 10}}
	ramp := plan.LoadEntry{End: 4 * s, LoadChange: plan.LoadChange{Rate: 700}, Profile: &plan.Profile{Ramp: 2 * s}}
	flap := burst
	flap.Profile = &plan.Profile{Flap: 2 * s, Duty: 0.5}
	for name, c := range map[string]struct {
		load plan.Load
		want [4]float64 // number of operations in each second
	}{
		"burst":                          {plan.Load{Entries: []plan.LoadEntry{burst}}, [4]float64{300, 3000, 3000, 300}},
		"ramp":                           {plan.Load{Entries: []plan.LoadEntry{ramp}}, [4]float64{400, 600, 700, 700}},
		"burst that switches on and off": {plan.Load{Entries: []plan.LoadEntry{flap}}, [4]float64{300, 3000, 300, 300}},
		"ramp overlapping a burst":       {plan.Load{Entries: []plan.LoadEntry{ramp, burst}}, [4]float64{400, 6000, 7000, 700}},
		"burst with load shedding": {
			plan.Load{Entries: []plan.LoadEntry{burst}, Thin: []plan.Thin{{At: 2 * s, To: 0.5}}},
			[4]float64{300, 3000, 1500, 150},
		},
		"slices": {
			plan.Load{Entries: []plan.LoadEntry{burst}, Turns: &plan.Turns{Slice: s, Second: true}},
			[4]float64{0, 3000, 3000, 0},
		},
	} {
		l := c.load
		l.Keys, l.Dist, l.Rate, l.Mix = 10, "uniform", 300, []plan.Share{{Kind: "get", P: 1}}
		var got [4]float64
		stream, last := NewStream(l, 1), 0.0
		for row := stream.Next(); row.Due < 4e9; row, last = stream.Next(), row.Due {
			if got[int(row.Due/1e9)]++; row.Due < last {
				t.Fatalf("%s: operation %d is due before the previous one", name, row.Op)
			}
		}
		for i := range got {
			if math.Abs(got[i]-c.want[i]) > 1 {
				t.Errorf("%s: %v operations in each second, want %v", name, got, c.want)
			}
		}
	}
}

// A scheduled load change must set the value size and the key distribution while it is active.
func TestValueSizeAndKeyDistributionChangeOnSchedule(t *testing.T) {
	l := plan.Load{Keys: 10, Dist: "uniform", Rate: 1000, ValueSize: 64, Mix: []plan.Share{{Kind: "get", P: 1}}}
	l.Entries = []plan.LoadEntry{{End: time.Second, LoadChange: plan.LoadChange{
		Mix: []plan.Share{{Kind: "put", P: 1}}, ValueSize: 4096, Dist: plan.HotDist, Hot: 0.9,
	}}}
	stream, padding, hot := NewStream(l, 1), history.Padding{Size: 64, Compression: 1}, 0
	for range 1000 {
		row := stream.Next()
		if row.Key == plan.HotKey {
			hot++
		}
		for _, token := range []string{row.Value, stream.retryRow(row, row.Op+history.RetryIDStep).Value} {
			raw := padding.PadForKind(history.Put, token)
			if len(raw) != 4096 || padding.Strip(raw) != token || padding.Strip(raw[:64]) == token {
				t.Fatalf("%q has %d bytes, or does not survive only when whole", token, len(raw))
			}
		}
	}
	if after := stream.Next(); hot < 860 || hot > 940 || after.Kind != "get" {
		t.Errorf("%d of 1000 operations on the hot key, then a %s", hot, after.Kind)
	}
}
