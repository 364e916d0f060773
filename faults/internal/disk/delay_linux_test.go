package disk

import (
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// A delay of seconds leaves time for few operations: they verify it, or the meter says how long it needs.
func TestFewSamplesOfADelay(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	type op struct{ begins, takes time.Duration } // from the start of the look
	for _, tt := range []struct {
		name string
		add  time.Duration
		ops  []op
		on   time.Duration
		want string
	}{
		{"one", 3 * s, []op{{10 * ms, 3 * s}}, s, "yes"},
		{"one that began just before the look", 3 * s, []op{{-20 * ms, 3 * s}}, s, "yes"},
		{"one that began before the injection", 3 * s, []op{{-50 * ms, 60 * ms}, {60 * ms, 3 * s}}, 0, "yes"},
		{"none yet", 6 * s, nil, 4 * s, "unsure"},
		{"two of half the delay", 3 * s, []op{{0, 1500 * ms}, {2 * s, 1500 * ms}}, 0, "unsure"},
		{"three of half the delay", 2 * s, []op{{0, s}, {s, s}, {2 * s, s}}, 0, "no"},
		{"one that hangs", s, nil, 4 * s, "no"},
		{"one short delay may be noise", 20 * ms, []op{{0, 20 * ms}}, 0, "unsure"},
	} {
		from := time.Now()
		m := &diskMeter{
			delay: faultfs.Delay{Add: tt.add}, add: tt.add, probers: diskProbers{{node: "n1"}},
			base: []time.Duration{0}, floor: []time.Duration{0}, scatter: []time.Duration{0},
		}
		m.looks.Extend(from, from.Add(s), diskLookGap) // two calls of Measure
		m.looks.Extend(from.Add(s+ms), from.Add(4*s), diskLookGap)
		var seen []diskProbe
		for _, o := range tt.ops {
			seen = append(seen, diskProbe{from: from.Add(o.begins), to: from.Add(o.begins + o.takes)})
		}
		var found fault.Findings
		m.judge(&found, 0, m.samples(0, seen), tt.on)
		r, a, err := found.Answer(nil, "")
		got := map[bool]string{true: "yes", false: "no"}[a.Yes]
		if err != nil {
			got = "unsure"
			if needs := (run.Fault{Measured: r.Values}).NeedsFor(); needs <= diskSamples*tt.add {
				t.Errorf("%s: needs %s, which is too short again", tt.name, needs)
			}
		}
		if got != tt.want {
			t.Errorf("%s: %s (%s, %v), want %s", tt.name, got, a.Why, err, tt.want)
		}
	}
}

func TestASlowBaselineDoesNotHideADelay(t *testing.T) {
	const add = 10 * time.Millisecond
	for _, floor := range []time.Duration{add / 100, add, 5 * add} {
		if most := healedBelow(floor, add); most <= floor || most >= floor+add {
			t.Errorf("with a baseline of %s, %s counts as healed", floor, most)
		}
	}
}
