package search

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/seed"
)

// If shrinking went too far, [ConfirmShrunkCase] must return an earlier case that does fail.
func TestShrinkingFallsBackToLargerCaseIfSmallestDoesNotFail(t *testing.T) {
	cases := []Case{{Rate: 400}, {Rate: 200}, {Rate: 100}, {Rate: 50}, {Rate: 25}}
	for _, tt := range []struct {
		name    string
		minRate int // lowest rate, in operations per second, at which the case fails
		want    int
		hits    int
	}{
		{"the smallest case fails", 25, 25, 3},
		{"the two smallest cases do not fail", 100, 100, 3},
		{"only the original case fails", 300, 400, 3},
		{"no case fails again", 500, 400, 0},
	} {
		c, r, err := ConfirmShrunkCase(cases, 3, func(c Case) (bool, error) { return c.Rate >= tt.minRate, nil })
		if err != nil || c.Rate != tt.want || r != (FailureRate{Hits: tt.hits, N: 3}) {
			t.Errorf("%s: %d a second, %v, %v; want %d", tt.name, c.Rate, r, err, tt.want)
		}
	}
}

func TestReproductionReturnsFirstScenarioThatFailsAndItsFailureRate(t *testing.T) {
	cases := []Case{{Nodes: NumberedLayout(1)}, {Nodes: NumberedLayout(2)}, {Nodes: NumberedLayout(3)}}
	for _, tt := range []struct {
		name string
		from int // smallest number of nodes with which every second run fails
		want int
		rate FailureRate
	}{
		{"the second case is the first to fail", 2, 2, FailureRate{Hits: 2, N: 4}},
		{"none fails", 9, 3, FailureRate{N: 4 * maxReproduceRounds}},
	} {
		n := 0
		c, r, err := Reproduce(cases, 4,
			func(c Case) (bool, error) { n++; return len(c.Nodes) >= tt.from && n%2 == 0, nil })
		if err != nil || len(c.Nodes) != tt.want || r != tt.rate {
			t.Errorf("%s: %d nodes, %v, %v; want %d, %v", tt.name, len(c.Nodes), r, err, tt.want, tt.rate)
		}
	}
}

func TestShrinkingStepsShortenGapsBetweenFaults(t *testing.T) {
	const s = time.Second
	c := Case{Faults: []Fault{{At: 0, For: 3 * s}, {At: s, For: s}, {At: 9 * s, For: s}, {At: 16 * s, For: s}}}
	for _, tt := range []struct {
		name string
		got  Case
		want []time.Duration
	}{
		{"gaps limited to one second", c.WithMaxGap(s), []time.Duration{0, s, 4 * s, 6 * s}},
		{"first two faults removed", c.withoutFaults(0, 2), []time.Duration{0, 7 * s}},
		{"a middle fault removed", c.withoutFaults(2, 1), []time.Duration{0, s, 9 * s}},
	} {
		if !slices.EqualFunc(tt.got.Faults, tt.want, func(f Fault, at time.Duration) bool { return f.At == at }) {
			t.Errorf("%s: %v, want them at %v", tt.name, tt.got.Faults, tt.want)
		}
	}
}

func TestShrinkKeepsOnlyTheActionThatCausesTheFailure(t *testing.T) {
	c := Case{Nodes: NumberedLayout(3), Faults: []Fault{
		{For: MaxFaultLength, Kind: "process.kill", Params: "on: n1, restart: {for}"},
		{At: MinFaultLength, For: MinFaultLength, Kind: plan.StoreCompact, Params: "on: n2"},
		{At: MaxFaultLength, For: MinFaultLength, Kind: plan.LeaderMove, Params: "on: leader"},
	}}
	steps, err := Shrink(c, func(c Case) (bool, error) {
		return slices.ContainsFunc(c.Faults, func(f Fault) bool { return f.Kind == plan.LeaderMove }), nil
	})
	const want = "{baseline: 0s, actions: [{at: 0s, for: 300ms, leader.move: {on: leader}}], "
	if got := steps[len(steps)-1].Timeline(); err != nil || !strings.HasPrefix(got, want) {
		t.Errorf("timeline %s, %v; want %s…", got, err, want)
	}
}

// A race needs a request inside a fault, so less load or a shorter fault makes it rarer, but not impossible.
func TestShrunkCaseFailsAboutAsOftenAsTheOriginal(t *testing.T) {
	const (
		shrinks  = 100
		minShare = 0.8 // of the original's failure rate
	)
	original := Case{Nodes: NumberedLayout(3), Rate: 400, After: 2 * ElectionGap, Faults: []Fault{
		{For: MaxFaultLength, Kind: "process.pause", Params: "on: leader"},
	}}
	failureRate := func(c Case) float64 {
		requestsInFault := float64(c.Rate) * LatestEnd(c.Faults).Seconds()
		return 1 - math.Exp(-requestsInFault/500)
	}

	sum := 0.0
	for n := range uint64(shrinks) {
		r := seed.Stream(n, "race")
		fails := func(c Case) (bool, error) { return r.Float64() < failureRate(c), nil }
		steps, err := Shrink(original, NewSequentialFailFunc(FailureRate{Hits: 1, N: 1}, fails))
		if err != nil {
			t.Fatal(err)
		}
		sum += failureRate(steps[len(steps)-1])
	}

	if got, want := sum/shrinks, minShare*failureRate(original); got < want {
		t.Errorf("the shrunk cases fail at a mean rate of %.2f, want at least %.2f", got, want)
	}
}
