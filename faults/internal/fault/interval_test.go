package fault

import (
	"testing"
	"time"
)

func TestCountStartsReproducesTheIntervalsOfAnInjection(t *testing.T) {
	nodes := []string{"n1"}
	for _, spread := range []time.Duration{0, 900 * time.Millisecond} {
		params := Dose{"every_ns": time.Second, "spread_ns": spread}
		next := NewIntervalGenerator(7, nodes)
		var start time.Duration
		for count := 2; count < 20; count++ {
			start += next(params)
			before := NewIntervalGenerator(7, nodes).CountStarts(params, start-1)
			after := NewIntervalGenerator(7, nodes).CountStarts(params, start)
			if before != count-1 || after != count {
				t.Errorf("spread %v: start %d is at %v, but the counts are %d and %d", spread, count, start, before, after)
			}
		}
		if isRegular := start == 18*time.Second; isRegular != (spread == 0) {
			t.Errorf("spread %v: 18 intervals took %v", spread, start)
		}
	}
}
