package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// resolveFields returns the plan of a scenario that has the given top-level fields.
func resolveFields(fields string, seed uint64) (*plan.Plan, error) {
	s, err := Parse([]byte("version: 1\nname: spread\n"+fields), "s.yaml")
	if err != nil {
		return nil, err
	}
	return ResolveBrief(s, seed, "test")
}

func TestRepeatDrawsItsIntervalsFromTheSeed(t *testing.T) {
	intervals := func(every string, seed uint64) (all []time.Duration) {
		p, err := resolveFields(fmt.Sprintf(`timeline:
  faults: [{at: 0s, process.kill: {on: n1, restart: 1s}}]
  actions: [{at: 1s, store.snapshot: {}}]
  repeat: {for: 5m, every: %s}`, every), seed)
		if err != nil {
			t.Fatal(err)
		}
		for i, f := range p.Faults[1:] {
			all = append(all, f.Start-p.Faults[i].Start)
			if a := p.Actions[i+1]; a.At != f.Start+time.Second || a.At+a.For > 5*time.Minute {
				t.Errorf("%s starts at %v, and %s at %v", f.ID, f.Start, a.ID, a.At)
			}
		}
		return all
	}
	const s = time.Second
	got := intervals("5s ± 2s", 1)
	if low, high := slices.Min(got), slices.Max(got); low < 3*s || low > 4*s || high < 6*s || high > 7*s {
		t.Errorf("the intervals range from %v to %v, want about 3s to 7s", low, high)
	}
	if !slices.Equal(got, intervals("5s +- 2s", 1)) || slices.Equal(got, intervals("5s ± 2s", 2)) {
		t.Error("the intervals do not depend on the seed alone")
	}
	if got := intervals("5s", 1); !slices.Equal(got, slices.Repeat([]time.Duration{5 * s}, 59)) {
		t.Errorf("without a spread, the intervals are %v", got)
	}
}

func TestSpreadIsStoredInThePlan(t *testing.T) {
	p, err := resolveFields(`network: {delay: 5ms ± 1ms, delays: [{between: [n1, n2], rtt: 60ms ± 4ms}]}
timeline: {faults: [{at: 0s, for: 9s, process.crashloop: {on: n1, every: 2s ± 1s}}]}`, 0)
	if err != nil {
		t.Fatal(err)
	}
	link := p.Network.Topology.Delays[0]
	got := fmt.Sprint(quantity.Spread{Mean: p.Network.Delay, Dev: p.Network.Jitter},
		quantity.Spread{Mean: link.Delay, Dev: link.Jitter}, p.Faults[0].Params.Interval())
	if want := "5ms ± 1ms 30ms ± 2ms 2s ± 1s"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTooWideSpreadIsRefusedWithOneThatWorks(t *testing.T) {
	for _, tt := range []struct{ timeline, remedy string }{
		{"{faults: [{at: 0s, for: 4s, net.delay: {from: n1, add: 5ms}}], repeat: {for: 1m, every: %s}}", "5s ± 1s"},
		{"{faults: [{at: 0s, for: 1m, process.pause: {on: n1, length: 1s, every: %s}}]}", "5s ± 3.999s"},
		{"{faults: [{at: 0s, for: 1m, net.reset: {from: n1, every: %s}}]}", "5s ± 4.99s"},
	} {
		_, err := resolveFields("timeline: "+fmt.Sprintf(tt.timeline, "5s ± 6s"), 0)
		if !strings.Contains(fmt.Sprint(err), "every: "+tt.remedy) {
			t.Errorf("%s: the error does not suggest %s: %v", tt.timeline, tt.remedy, err)
		}
		if _, err := resolveFields("timeline: "+fmt.Sprintf(tt.timeline, tt.remedy), 0); err != nil {
			t.Error(err)
		}
	}
}
