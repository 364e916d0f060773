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

// The intervals must contain the true threshold about as often as they claim, also if trials are noisy.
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

func TestOneStallOfTheHostDoesNotMakeAHarmlessCellHarmful(t *testing.T) {
	for stalled := range minTrialsAtStrongest + len(curvePoints) {
		store := newSimulatedStore(1, nil)
		store.stalls = func(trial int) bool { return trial == stalled }
		r, _ := store.search(t, unlimitedTrials, followerFsync)
		if got := r.Cells[0].Tolerated; got.State != NotReached || got.Open != "" || r.Trials > 22 {
			t.Errorf("with a stall in trial %d: %+v after %d trials", stalled, got, r.Trials)
		}
	}
}

func TestEveryMainCurveGetsItsShapeBeforeAnyThresholdIsNarrowed(t *testing.T) {
	store := newSimulatedStore(1, map[CellID]simulatedCell{leaderDelay: {tolerated: 22, collapse: 180}})
	r, _ := store.search(t, 36, mustDesign(t, defaultOptions()).Cells...)
	for _, cell := range r.Cells {
		want := 3
		if fault, _ := LookupFault(cell.Fault); fault.Rank == Secondary {
			want = 1
		} else if cell.CellID == leaderDelay {
			want = 5
		}
		if len(cell.Points) != want {
			t.Errorf("%v has %d points, want %d", cell.CellID, len(cell.Points), want)
		}
	}
}

func TestAProfileIsUnfinishedIfItHasTimeLeftOrACurveHasNoShape(t *testing.T) {
	settings := storedSettings{Settings: Settings{Hold: testHold, Method: CurrentMethod}, Cells: []CellID{leaderDelay}}
	for _, tt := range []struct {
		trials    int
		timeLimit time.Duration
		want      bool
	}{{2, time.Second, true}, {3, time.Second, false}, {3, time.Hour, true}, {unlimitedTrials, time.Hour, false}} {
		_, trials := newSimulatedStore(1, nil).search(t, tt.trials, leaderDelay)
		p, err := newProgress(settings, shard.Shard{}, trials)
		p.timeLimit = tt.timeLimit
		if got := p.isUnfinished(testHold); got != tt.want || err != nil {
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
		{"too few trials", simulatedCell{tolerated: 22}, 3, OpenByTimeLimit},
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
	r, trials := newSimulatedStore(1, cells).search(t, unlimitedTrials, leaderDelay, leaderPause, followerFsync)
	for i, want := range []Consistency{Consistent, Violated, Consistent} {
		if cell := r.Cells[i]; cell.Consistency != want || (cell.Finding != nil) != (want == Violated) {
			t.Errorf("%v: %s with the finding %+v, want %s", cell.CellID, cell.Consistency, cell.Finding, want)
		}
	}
	if r.Verdict() != run.Violation || r.Cells[1].Example != 3000 {
		t.Errorf("verdict %s, example %v; want a violation at 3000 ms", r.Verdict(), r.Cells[1].Example)
	}
	for _, trial := range trials {
		isMixed := slices.ContainsFunc(trials, func(other sweep.Trial) bool {
			return other.Run == trial.Run && cellOf(other) != leaderPause
		})
		if cellOf(trial) == leaderPause && isMixed && trial.Block > 1 {
			t.Errorf("the violating cell shares %s with other cells", trial.Run)
		}
	}
}

func TestAViolationInASharedRunLeavesItsCellsUnknownUntilItIsAttributed(t *testing.T) {
	cells := map[CellID]simulatedCell{leaderPause: {violatesFrom: 1500}}
	cells[leaderDelay] = simulatedCell{tolerated: 22}
	for _, maxTrials := range []int{2, 4} { // after the shared run, and after the innocent cell's own run
		r, _ := newSimulatedStore(1, cells).search(t, maxTrials, leaderDelay, leaderPause)
		for _, cell := range r.Cells {
			if cell.Consistency != ConsistencyUnknown || cell.Finding != nil || r.Verdict() != run.Violation {
				t.Errorf("after %d trials, %v is %s and the verdict is %s", maxTrials, cell.CellID, cell.Consistency,
					r.Verdict())
			}
		}
	}
}

func TestAPauseIsSearchedOnlyForItsRescue(t *testing.T) {
	cell := searchOne(t, leaderPause, simulatedCell{tolerated: 20, failover: 1400})
	isLeftOut := cell.Tolerated.State == LeftOut && cell.Collapse.State == LeftOut
	if !isLeftOut || !isWithinFactor(cell.Rescue.Value, 1400, 1.2) {
		t.Errorf("thresholds %+v", cell.Thresholds())
	}
	if mildest := cell.Points[1].Intensity; mildest < 50 {
		t.Errorf("a trial was spent on %v ms", mildest)
	}
	if harmless := searchOne(t, leaderPause, simulatedCell{}); harmless.Tolerated.State != NotReached {
		t.Errorf("a harmless pause: %+v", harmless.Tolerated)
	}
}

func TestAtMostAFifthOfTheLeadersThresholdsStayOpenAfter130Trials(t *testing.T) {
	store := newSimulatedStore(1, map[CellID]simulatedCell{
		leaderDelay:       {tolerated: 16, collapse: 310, failover: 1200, relativeNoise: 0.15},
		{"loss", Leader}:  {tolerated: 3.9, collapse: 40, failover: 82, relativeNoise: 0.2},
		leaderBandwidth:   {tolerated: 2.5, collapse: 1.4, relativeNoise: 0.15},
		{"fsync", Leader}: {tolerated: 11, collapse: 260, failover: 1400, relativeNoise: 0.15},
		{"cpu", Leader}:   {tolerated: 27, collapse: 9, relativeNoise: 0.15},
		leaderPause:       {tolerated: 160, failover: 1300, relativeNoise: 0.2},
	})
	r, _ := store.search(t, 130, mustDesign(t, defaultOptions()).Cells...)

	open := 0
	for _, cell := range r.Cells {
		for _, threshold := range cell.Thresholds() {
			if threshold.Open != "" {
				open++
			}
		}
	}
	if open > 2 {
		t.Errorf("%d thresholds are open, want at most 2 of 14", open)
	}
}
