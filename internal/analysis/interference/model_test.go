package interference

import "testing"

func TestOverlappingLossesCountOnce(t *testing.T) {
	half := steady(Cost{Share: 0.5})
	early := Loss{Span: spanOf(0, 1200), Cost: Cost{Stretch: 0.5}}
	for _, tt := range []struct {
		name   string
		losses []Loss
		want   float64 // the share of the second from 1 s to 2 s
	}{
		{"nothing", nil, 0},
		{"stalls at the edges", []Loss{stallOf(Disk, 1900, 3000), stallOf(Nodes, 0, 1200)}, 0.3},
		{"stalls at the same time", []Loss{stallOf(Disk, 1100, 1400), stallOf(Nodes, 1200, 1500)}, 0.4},
		{"two kinds of contention", []Loss{half, half}, 0.75},
		{"two stretches", []Loss{early, early}, 0.15},
		{"a stall during contention", []Loss{half, stallOf(Disk, 1000, 1400)}, 0.7},
	} {
		assertEqual(t, tt.name, New(tt.losses, Load{}).LostShare(spanOf(1000, 2000)), tt.want)
	}
}

func TestCostOfAPeriodIsTheMeanOfItsParts(t *testing.T) {
	cost := Cost{Share: 0.5, Stretch: 0.5, Work: 2, Fastest: 1, Typical: 2, Slowest: 3}
	first := Loss{Span: spanOf(0, 100), Cost: cost}
	m := New([]Loss{first, first, {Span: spanOf(200, 300), Cost: Cost{Slowest: 9}}}, Load{})

	assertEqual(t, "half of the period", m.costIn(spanOf(0, 200)),
		Cost{Share: 0.375, Stretch: 0.375, Work: 1, Fastest: 1, Typical: 2, Slowest: 3})
	assertEqual(t, "between the losses", m.costIn(spanOf(100, 200)), Cost{})
}

func TestModelIsDividedBySource(t *testing.T) {
	disk, busy := stallOf(Disk, 1, 2), steady(Cost{Share: 0.5})
	m := New([]Loss{disk, busy}, Load{})
	assertEqual(t, "only", m.Only(Disk).Losses, []Loss{disk})
	assertEqual(t, "except", m.Except(Disk).Losses, []Loss{busy})
	assertEqual(t, "stalls", m.OnlyStalls().Losses, []Loss{disk})
	if m.Except(Steal) != m || m.Only(Disk) != m.Only(Disk, Disk) {
		t.Error("equal models must be shared, so that their queues are computed once")
	}
}

func TestDescriptionNamesTheWorstLossAndTheTotal(t *testing.T) {
	for want, losses := range map[string][]Loss{
		"it stalled for 200ms at 1s":                                  {stallOf(Disk, 1000, 1200)},
		"it stalled for 200ms at 1s (the run lost up to 300ms of 1s)": {stallOf(Disk, 1000, 1200), stallOf(Disk, 1500, 1600)},
		"it was busy for 100s at 0s (the run lost up to 250ms of 1s)": {steady(Cost{Share: 0.25})},
		"it was busy for 100s at 0s":                                  {steady(Cost{Typical: 1})},
		"it stalled for 100ms at 0.5s":                                {stallOf(Disk, 0, 300), stallOf(Disk, 500, 600), stallOf(Disk, 2000, 3000)},
	} {
		assertEqual(t, "description", New(losses, Load{}).Describe(spanOf(1000, 2000)), want)
	}
}

func TestTimeoutIsExplainedOnlyIfLessThanHalfOfItRemained(t *testing.T) {
	explains := func(share float64, waited int64) bool {
		return New([]Loss{steady(Cost{Share: share})}, Load{}).MayExplainTimeout(spanOf(0, waited), 1000*ms)
	}
	assertEqual(t, "half is lost", explains(0.5, 1000), false)
	assertEqual(t, "more is lost", explains(0.51, 1000), true)
	assertEqual(t, "of a longer wait", explains(0.7, 2000), false)
	assertEqual(t, "nothing is lost", explains(0, 100), false)
}
