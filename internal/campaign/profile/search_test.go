package profile

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/run"
)

var (
	leaderDelay     = CellID{Fault: "delay", Role: Leader}
	leaderBandwidth = CellID{Fault: "bandwidth", Role: Leader}
	leaderPause     = CellID{Fault: "pause", Role: Leader}
	followerFsync   = CellID{Fault: "fsync", Role: Follower}
)

const unlimitedTrials = 1000

func isWithinFactor(got, want, factor float64) bool { return got >= want/factor && got <= want*factor }

// searchOne returns the result of a profile with one cell.
func searchOne(t *testing.T, id CellID, truth simulatedCell) Cell {
	t.Helper()
	r, _ := newSimulatedStore(1, map[CellID]simulatedCell{id: truth}).search(t, unlimitedTrials, id)
	if r.Trials > 60 {
		t.Errorf("the search took %d trials", r.Trials)
	}
	return r.Cells[0]
}

func TestSearchFindsKnownThresholds(t *testing.T) {
	for _, tt := range []struct {
		name  string
		id    CellID
		truth simulatedCell
		want  [3]float64 // tolerated, collapse and rescue; 0 if not reached
		by    string
	}{
		{
			"a failover ends the collapse", leaderDelay,
			simulatedCell{tolerated: 22, collapse: 180, failover: 900},
			[3]float64{22, 180, 900},
			ByFailover,
		},
		{"a limit that falls", leaderBandwidth, simulatedCell{tolerated: 7, collapse: 1.4}, [3]float64{7, 1.4, 0}, ""},
		{"a harmless follower", followerFsync, simulatedCell{}, [3]float64{}, ByLeavingBehind},
		{"a harmless leader", leaderDelay, simulatedCell{}, [3]float64{}, ""},
		{
			"a follower that is dropped only when very slow", followerFsync,
			simulatedCell{tolerated: 30, droppedFrom: 700},
			[3]float64{30, 0, 700},
			ByLeavingBehind,
		},
		{
			"a follower that the clients avoid only when it is very slow", followerFsync,
			simulatedCell{tolerated: 30, droppedFrom: 700, isAvoided: true},
			[3]float64{30, 0, 700},
			ByAvoiding,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cell := searchOne(t, tt.id, tt.truth)
			for i, got := range cell.Thresholds() {
				switch want := tt.want[i]; {
				case got.Open != "":
					t.Errorf("%s is open: %+v", ThresholdNames[i], got)
				case want == 0 && got.State != NotReached:
					t.Errorf("%s: %+v, want that it is not reached", ThresholdNames[i], got)
				case want != 0 && (!isWithinFactor(got.Value, want, 1.2) || got.Low > want || got.High < want):
					t.Errorf("%s: %+v, want %v", ThresholdNames[i], got, want)
				}
			}
			if cell.RescuedBy != tt.by || cell.Consistency != Consistent {
				t.Errorf("rescued by %q, consistency %q; want %q and ok", cell.RescuedBy, cell.Consistency, tt.by)
			}
			zone := cell.DangerZone
			if (zone != nil) != (tt.want[0] != 0) || (zone != nil && zone.EndsWithRescue != (tt.want[2] != 0)) {
				t.Errorf("danger zone %+v", zone)
			}
		})
	}
}

func TestFailoverBeforeHarmLeavesNoDangerZone(t *testing.T) {
	cell := searchOne(t, leaderDelay, simulatedCell{tolerated: 100, failover: 10})
	if cell.DangerZone != nil || !isWithinFactor(cell.Rescue.Value, 10, 1.3) {
		t.Errorf("danger zone %+v, rescue %+v; want none and 10", cell.DangerZone, cell.Rescue)
	}
}

func TestHarmAtTheMildestIntensityIsReportedAsABound(t *testing.T) {
	cell := searchOne(t, leaderDelay, simulatedCell{tolerated: 0.001})
	if want := (Threshold{State: BelowTested, Value: 0.1}); cell.Tolerated != want {
		t.Errorf("%+v, want %+v", cell.Tolerated, want)
	}
}

// The intervals and brackets must contain the true threshold most of the time, also if trials are noisy.
func TestIntervalsCoverTheTruthAndTwoProfilesAgree(t *testing.T) {
	const pairs = 20
	var thresholds, covered, agreeing int
	for seed := range uint64(pairs) {
		scale := 1 + float64(seed)/pairs
		truth := simulatedCell{tolerated: 12 * scale, collapse: 100 * scale, failover: 600 * scale, relativeNoise: 0.15}
		var both []Results
		for repeat := range uint64(2) {
			store := newSimulatedStore(2*seed+repeat, map[CellID]simulatedCell{leaderDelay: truth})
			store.stalls = func(int) bool { return store.random.Float64() < 0.01 }
			r, _ := store.search(t, unlimitedTrials, leaderDelay)
			both = append(both, r)
		}
		for i, pair := range Compare(both).Pairs {
			thresholds++
			want := []float64{truth.tolerated, truth.collapse, truth.failover}[i]
			if pair.A.Low <= want && want <= pair.A.High {
				covered++
			}
			if pair.Agree {
				agreeing++
			}
		}
	}
	t.Logf("of %d thresholds, %d are covered and %d agree", thresholds, covered, agreeing)
	if thresholds != 3*pairs || covered < thresholds*9/10 || agreeing < thresholds*9/10 {
		t.Errorf("want that 90 %% of %d thresholds are covered and agree", 3*pairs)
	}
}

func TestFewTrialsEstimateASmoothThresholdWhereverItLies(t *testing.T) {
	for _, truth := range []simulatedCell{
		{tolerated: 0.7},
		{tolerated: 9},
		{tolerated: 23},
		{tolerated: 28},
		{tolerated: 430},
		{tolerated: 22, flatShare: 0.5},
		{tolerated: 110, flatShare: 0.5},
		{tolerated: 97, flatShare: 0.7}, // The latency more than doubles from 80 to 100.
	} {
		r, _ := newSimulatedStore(1, map[CellID]simulatedCell{leaderDelay: truth}).search(t, 9, leaderDelay)
		if got := r.Cells[0].Tolerated; got.Basis == BasisBracket || !isWithinFactor(got.Value, truth.tolerated, 1.03) {
			t.Errorf("%+v, want %v", got, truth.tolerated)
		}
	}
}

func TestOnlyASmoothLatencyGetsAnEstimate(t *testing.T) {
	smooth := searchOne(t, leaderDelay, simulatedCell{tolerated: 22, failover: 900, relativeNoise: 0.02})
	if got := smooth.Tolerated; got.Basis != BasisFit || got.Low > 22 || got.High < 22 || got.High > 1.1*got.Low {
		t.Errorf("a smooth latency: %+v", got)
	}
	if got := smooth.Rescue; got.Basis != BasisBracket || got.Low != 800 || got.High != 1000 {
		t.Errorf("a failover: %+v", got)
	}

	cliff := searchOne(t, leaderDelay, simulatedCell{tolerated: 22, flatShare: 0.99})
	if got := cliff.Tolerated; got.Basis != BasisBracket || got.Low != 20 || got.High != 25 {
		t.Errorf("a latency that jumps: %+v", got)
	}
}

func TestOneStallOfTheHostDoesNotMakeAHarmlessCellHarmful(t *testing.T) {
	for stalled := range 6 {
		store := newSimulatedStore(1, nil)
		store.stalls = func(trial int) bool { return trial == stalled }
		r, _ := store.search(t, unlimitedTrials, followerFsync)
		if got := r.Cells[0].Tolerated; got.State != NotReached || got.Open != "" || r.Trials > 22 {
			t.Errorf("with a stall in trial %d: %+v after %d trials", stalled, got, r.Trials)
		}
	}
}

// typicalLeader is a store whose followers are harmless.
var typicalLeader = map[CellID]simulatedCell{
	leaderDelay:       {tolerated: 16, collapse: 310, failover: 1200, relativeNoise: 0.03},
	{"loss", Leader}:  {tolerated: 3.9, collapse: 40, failover: 82, relativeNoise: 0.2, flatShare: 0.9},
	leaderBandwidth:   {tolerated: 2.5, collapse: 1.4, relativeNoise: 0.05, flatShare: 0.9},
	{"fsync", Leader}: {tolerated: 27, collapse: 260, failover: 1400, relativeNoise: 0.03},
	{"cpu", Leader}:   {tolerated: 27, collapse: 9, relativeNoise: 0.15, flatShare: 0.7},
	leaderPause:       {tolerated: 160, failover: 1300, relativeNoise: 0.2},
	{"gc", Leader}:    {tolerated: 97, relativeNoise: 0.03, flatShare: 0.5},
}

func TestAQuickProfileSpendsItsTrialsOnKneesAndFailovers(t *testing.T) {
	r, _ := newSimulatedStore(1, typicalLeader).search(t, 35, mustDesign(t, defaultOptions()).Cells...)
	for _, cell := range r.Cells {
		truth, isHarmful := typicalLeader[cell.CellID]
		if points := len(cell.Points); (isHarmful && points < 3) || (!isHarmful && points != 1) {
			t.Errorf("%v has %d points", cell.CellID, points)
		}
		if !isHarmful && cell.Tolerated.Open != OpenByTimeLimit {
			t.Errorf("%v counts as harmless after one trial", cell.CellID)
		}

		isSmooth := isHarmful && slices.Contains([]string{"delay", "fsync", "gc"}, cell.Fault)
		if got := cell.Tolerated; isSmooth && (got.Basis == BasisBracket || !isWithinFactor(got.Value, truth.tolerated, 1.1)) {
			t.Errorf("%v: %+v, want %v", cell.CellID, got, truth.tolerated)
		}
	}
}

func TestACellWhoseTrialsAreExcludedDoesNotHoldUpTheOthers(t *testing.T) {
	broken := &cellState{CellID: followerFsync, scale: Scale{1, 2}}
	p := progress{cells: []*cellState{broken, {CellID: leaderDelay, scale: Scale{1, 2}}}}
	broken.trials = []*cellTrial{{Trial: sweep.Trial{Excluded: "the testbed failed"}}}
	for profileSeed := range uint64(8) {
		if next, _ := p.nextTrial(profileSeed); next.CellID != leaderDelay {
			t.Errorf("the next trial is %+v", next)
		}
	}
}

func TestAProfileIsUnfinishedIfItHasTimeLeftOrACurveHasNoShape(t *testing.T) {
	settings := storedSettings{Settings: Settings{Hold: testHold, Limit: DefaultLimit, Method: CurrentMethod}, Cells: []CellID{leaderDelay}}
	for _, tt := range []struct {
		trials    int
		timeLimit time.Duration
		want      bool
	}{{1, time.Second, true}, {2, time.Second, false}, {3, time.Hour, true}, {unlimitedTrials, time.Hour, false}} {
		_, trials := newSimulatedStore(1, slowLeader).search(t, tt.trials, leaderDelay)
		p, err := newProgress(settings, shard.Shard{}, trials)
		p.timeLimit = tt.timeLimit
		if got := p.isUnfinished(settings.Settings); got != tt.want || err != nil {
			t.Errorf("%+v: unfinished: %v, error %v", tt, got, err)
		}
	}
}

func TestThresholdThatRestsOnDisturbedTrialsIsOpen(t *testing.T) {
	cell := searchOne(t, leaderDelay, simulatedCell{tolerated: 22, collapse: 400, disturbedUpTo: 100})
	if cell.Tolerated.Open != OpenByBusyHost || cell.Collapse.Open != "" {
		t.Errorf("thresholds %+v", cell.Thresholds())
	}
}

func TestOpenThresholdsGiveTheirReason(t *testing.T) {
	for _, tt := range []struct {
		name      string
		truth     simulatedCell
		maxTrials int
		want      string
	}{
		{"too few trials", simulatedCell{tolerated: 500}, 2, OpenByTimeLimit},
		{"only the strongest intensity", simulatedCell{tolerated: 22}, 1, OpenByTimeLimit},
		{"noisy trials", simulatedCell{tolerated: 22, relativeNoise: 2}, unlimitedTrials, OpenByNoise},
		{
			"mild faults cannot be verified",
			simulatedCell{tolerated: 1, unverifiedAt: func(ms float64) bool { return ms < 50 }},
			unlimitedTrials, OpenByVerification,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			store := newSimulatedStore(1, map[CellID]simulatedCell{leaderDelay: tt.truth})
			r, _ := store.search(t, tt.maxTrials, leaderDelay)
			if got := r.Cells[0].Tolerated; got.Open != tt.want || r.Trials > 60 {
				t.Errorf("%+v after %d trials, want that it is open by %s", got, r.Trials, tt.want)
			}
		})
	}
}

func TestOneTrialWithoutARescueLeavesTheRescueOpen(t *testing.T) {
	store := newSimulatedStore(1, map[CellID]simulatedCell{leaderDelay: {tolerated: 20}})
	for trials, want := range map[int]string{1: OpenByTimeLimit, 10: ""} {
		r, _ := store.search(t, trials, leaderDelay)
		if got := r.Cells[0].Rescue; got.State != NotReached || got.Open != want {
			t.Errorf("after %d trials: %+v, want it open by %q", trials, got, want)
		}
	}
}

func TestUnverifiedFaultsNeverCountAsTolerated(t *testing.T) {
	cell := searchOne(t, followerFsync, simulatedCell{unverifiedAt: func(ms float64) bool { return ms > 700 }})
	if got := cell.Tolerated; got.State != NotReached || got.Value > 700 {
		t.Errorf("%+v, want that it is tolerated up to a verified intensity", got)
	}
	never := simulatedCell{unverifiedAt: func(float64) bool { return true }}
	store := newSimulatedStore(1, map[CellID]simulatedCell{followerFsync: never})
	r, _ := store.search(t, unlimitedTrials, followerFsync)
	if r.Cells[0].NotMeasured == "" || r.Verdict() != run.Inconclusive || r.Trials > 2*maxExcessUnverified {
		t.Errorf("%+v, verdict %s, %d trials", r.Cells[0], r.Verdict(), r.Trials)
	}
}

func TestAViolationIsBlamedOnlyOnTheCellThatCausesIt(t *testing.T) {
	cells := map[CellID]simulatedCell{leaderPause: {tolerated: 200, violatesFrom: 1500}, leaderDelay: {tolerated: 22}}
	r, _ := newSimulatedStore(1, cells).search(t, unlimitedTrials, leaderDelay, leaderPause, followerFsync)
	for i, want := range []Consistency{Consistent, Violated, Consistent} {
		if cell := r.Cells[i]; cell.Consistency != want || (cell.Finding != nil) != (want == Violated) {
			t.Errorf("%v: %s with the finding %+v, want %s", cell.CellID, cell.Consistency, cell.Finding, want)
		}
	}
	if r.Verdict() != run.Violation || r.Cells[1].Example != 3000 {
		t.Errorf("verdict %s, example %v; want a violation at 3000 ms", r.Verdict(), r.Cells[1].Example)
	}
}

func TestAViolationInASharedRunOfAnOlderProfileBlamesACellOnlyIfItRepeatedIt(t *testing.T) {
	store := newSimulatedStore(1, map[CellID]simulatedCell{leaderPause: {violatesFrom: 1500}})
	cells := []CellID{leaderDelay, leaderPause}
	trialOf := func(id CellID, block int) sweep.Trial {
		return sweep.Trial{Setting: plannedTrial{CellID: id, intensity: 2000}.setting(), Block: block}
	}
	trials := slices.Concat(
		store.run("shared", []sweep.Trial{trialOf(leaderDelay, 0), trialOf(leaderPause, 0)}),
		store.run("delay", []sweep.Trial{trialOf(leaderDelay, 1)}),
		store.run("pause", []sweep.Trial{trialOf(leaderPause, 2)}))

	unknown := []Consistency{ConsistencyUnknown, ConsistencyUnknown}
	for count, want := range map[int][]Consistency{2: unknown, 3: unknown, 4: {Consistent, Violated}} {
		p, err := newProgress(storedSettings{Settings: Settings{Hold: testHold, Method: 2}, Cells: cells}, shard.Shard{}, trials[:count])
		if err != nil {
			t.Fatal(err)
		}
		if got := []Consistency{p.consistencyOfCell(p.cells[0]), p.consistencyOfCell(p.cells[1])}; !slices.Equal(got, want) {
			t.Errorf("after %d trials: %v, want %v", count, got, want)
		}
	}
}

func TestAPauseIsSearchedOnlyForItsRescue(t *testing.T) {
	cell := searchOne(t, leaderPause, simulatedCell{tolerated: 20, failover: 1400})
	isLeftOut := cell.Tolerated.State == LeftOut && cell.Collapse.State == LeftOut
	if !isLeftOut || !isWithinFactor(cell.Rescue.Value, 1400, 1.2) {
		t.Errorf("thresholds %+v", cell.Thresholds())
	}
	if harmless := searchOne(t, leaderPause, simulatedCell{}); harmless.Tolerated.State != NotReached {
		t.Errorf("a harmless pause: %+v", harmless.Tolerated)
	}
}

func TestFewThresholdsStayOpenAfterTheTrialsOfFifteenMinutes(t *testing.T) {
	r, _ := newSimulatedStore(1, typicalLeader).search(t, 95, mustDesign(t, defaultOptions()).Cells...)

	open := 0
	for _, cell := range r.Cells {
		for _, threshold := range cell.Thresholds() {
			if threshold.Open != "" {
				open++
			}
		}
	}
	if open > 2 {
		t.Errorf("%d thresholds are open, want at most 2", open)
	}
}

func TestGoodServiceOnlyNearTheLimitIsNoRescue(t *testing.T) {
	cell := &cellState{method: CurrentMethod, scale: make(Scale, 20)}
	for step, rescuedBy := range map[int]string{10: ByLeavingBehind, 11: ByLeavingBehind, 19: ""} {
		cell.trials = append(cell.trials, &cellTrial{
			step: step, Observation: Observation{OverLimit: true, Goodput: 1, RescuedBy: rescuedBy},
		})
	}
	if got := cell.locateThresholds().rescue; got.state != NotReached {
		t.Errorf("the rescue is %+v", got)
	}
}

func TestADisturbedTrialNearTheLimitIsRepeatedAndThenIgnored(t *testing.T) {
	for busyTrial := range 3 {
		store := newSimulatedStore(1, map[CellID]simulatedCell{leaderDelay: {tolerated: 23}})
		store.isBusy = func(trial int) bool { return trial == busyTrial }
		r, _ := store.search(t, 4, leaderDelay)
		if got := r.Cells[0].Tolerated; got.Basis != BasisInterpolation || !isWithinFactor(got.Value, 23, 1.02) {
			t.Errorf("with a busy host in trial %d: %+v", busyTrial, got)
		}
	}
}

func TestTheBracketOfAFailoverBeginsBeforeTheMildestOne(t *testing.T) {
	cell := &cellState{method: CurrentMethod, scale: make(Scale, 6)}
	for _, s := range parseSamples("- -- +- -- ++ +") {
		trial := &cellTrial{step: s.step, Observation: Observation{OverLimit: true, Goodput: 1}}
		if s.hasEffect {
			trial.RescuedBy = ByFailover
		}
		cell.trials = append(cell.trials, trial)
	}
	if got := cell.locateThresholds().rescue; got.low != 1 || got.high != 4 {
		t.Errorf("the rescue is %+v", got)
	}
}
