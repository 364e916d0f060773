package disk

import (
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// A delay of seconds leaves time for few operations. Either they verify it, or the meter reports how much time it
// needs.
func TestFewSamplesOfADelay(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	type op struct{ begins, takes time.Duration } // begins is relative to the start of the measurement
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
		m.looks.Extend(from, from.Add(s), diskLookGap) // simulates two calls of Measure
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

func TestFewOperationsDoNotShowAShare(t *testing.T) {
	m := &diskShareMeter{want: 0.4, pace: diskErrorPace}
	from := time.Now()
	m.looks.Add(from, from.Add(800*time.Millisecond))
	if !m.mayBeHalf(19, 70) || m.mayBeHalf(27, 70) {
		t.Error("of 70 operations, 19 hits are nearer to 20 % and 27 to 40 %")
	}
	if m.want = 0.01; m.enough() < 500 {
		t.Errorf("%d good operations do not show that a share of 1 %% is healed", m.enough())
	}
}

// A fault that ends early in a long trace is compared with the part that it replayed.
func TestATraceThatIsReplayedInPart(t *testing.T) {
	const ms = time.Millisecond
	times := func(d time.Duration, n int) []time.Duration { return slices.Repeat([]time.Duration{d}, n) }
	m := &diskMeter{
		delay: faultfs.Delay{Trace: slices.Concat(times(4*ms, 500), times(80*ms, 9500))}, add: 80 * ms,
		probers: diskProbers{{node: "n1"}}, base: times(0, 1), floor: times(0, 1), scatter: times(0, 1),
	}
	for took, want := range map[time.Duration]bool{4 * ms: true, 80 * ms: true, 2 * ms: false, 0: false} {
		var found fault.Findings
		if m.replayed(0, times(took, 100)).judge(&found, 0, times(took, 100), 0); found.None() != want {
			t.Errorf("100 operations of %s: %+v", took, found)
		}
	}
}
