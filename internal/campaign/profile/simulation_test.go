package profile

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/run"
)

// A simulatedCell holds the true thresholds of a cell. 0 means that no intensity has the effect.
type simulatedCell struct {
	tolerated, collapse, failover float64
	// droppedFrom is the intensity from which the store drops the node at once, so that the clients notice nothing.
	droppedFrom   float64
	flatShare     float64 // the latency rises only from this share of the tolerated intensity on
	isAvoided     bool    // whether it is the clients that drop the node
	violatesFrom  float64
	disturbedUpTo float64 // a busy host may have moved the milder trials
	unverifiedAt  func(intensity float64) bool
	relativeNoise float64         // the standard deviation of the logarithm of the effective intensity
	collapsedBy   run.ClientLimit // set if the pool of clients causes the collapse
}

// A simulatedStore produces the trials of a store whose thresholds are known. Cells that it does not list are harmless.
type simulatedStore struct {
	cells  map[CellID]simulatedCell
	random *rand.Rand
	// stalls reports whether the host makes the clients miss the limit in a trial, counted from 0. It may be nil.
	stalls func(trial int) bool
	// isBusy is like stalls for a busy host that the trial notices.
	isBusy func(trial int) bool
	trials int
}

const simulatedLimit = 50e6

func newSimulatedStore(seed uint64, cells map[CellID]simulatedCell) *simulatedStore {
	return &simulatedStore{cells: cells, random: rand.New(rand.NewPCG(seed, 1))}
}

func intensityOf(trial sweep.Trial) float64 {
	fault, _ := LookupFault(cellOf(trial).Fault)
	intensity, _ := strconv.ParseFloat(strings.TrimSuffix(trial.Levels[intensityLevel], fault.Unit), 64)
	return intensity
}

// observe returns what one trial measures, and whether the trial makes the store lose writes.
func (s *simulatedStore) observe(trial sweep.Trial) (o Observation, violates bool) {
	if trial.Control {
		return Observation{Capacity: 1000, Rate: 250}, false
	}
	cell := s.cells[cellOf(trial)]
	fault, _ := LookupFault(cellOf(trial).Fault)
	effective := intensityOf(trial) * math.Exp(cell.relativeNoise*s.random.NormFloat64())
	// severity is above 1 beyond a threshold.
	severity := func(threshold float64) float64 {
		switch {
		case threshold == 0:
			return 0
		case fault.IsLimit():
			return threshold / effective
		}
		return effective / threshold
	}
	o = Observation{Limit: simulatedLimit, Metric: simulatedLimit / 10, Goodput: 1}
	o.Baseline.Metric = o.Metric
	if severity(cell.droppedFrom) < 1 {
		rise := max(severity(cell.tolerated)-cell.flatShare, 0) / (1 - cell.flatShare)
		o.Metric = simulatedLimit * min(0.1+0.9*rise, 20)
		o.Goodput = 1 / (1 + math.Pow(severity(cell.collapse), 4))
	}
	if s.stalls != nil && s.stalls(s.trials) {
		o.Metric = 3 * simulatedLimit
	}
	o.IsDisturbed = intensityOf(trial) <= cell.disturbedUpTo
	if s.isBusy != nil && s.isBusy(s.trials) {
		o.Metric *= 1.6
		o.IsDisturbed = true
	}
	s.trials++
	o.OverLimit = o.Metric >= simulatedLimit
	switch {
	case severity(cell.failover) >= 1:
		o.RescuedBy = ByFailover
		o.Goodput = 0.6
	case cell.isAvoided && severity(cell.droppedFrom) >= 1:
		o.RescuedBy = ByAvoiding
	case !o.OverLimit:
		o.RescuedBy = ByLeavingBehind
	}
	if o.Goodput < CollapseGoodput {
		o.CollapsedBy = cell.collapsedBy
	}
	return o, severity(cell.violatesFrom) >= 1
}

// run fills in the trials of one run.
func (s *simulatedStore) run(name string, trials []sweep.Trial) []sweep.Trial {
	var observations []Observation
	res := run.Result{Verdict: run.Pass, Consistency: run.Consistency{Verdict: "ok"}}
	for _, trial := range trials {
		o, violates := s.observe(trial)
		observations = append(observations, o)
		if violates {
			res = run.Result{Verdict: run.Violation, Reason: run.WriteLost, Why: "lost"}
		}
	}
	trials = slices.Clone(trials)
	for i, o := range observations {
		trial := &trials[i]
		shared := observeRun(name, res)
		o.Consistency = shared.Consistency
		o.Finding = shared.Finding
		trial.Run = name
		trial.Duration = int64(5 * time.Second)
		trial.Details, _ = json.Marshal(o) // An Observation has only plain fields.
		unverifiedAt := s.cells[cellOf(*trial)].unverifiedAt
		if unverifiedAt != nil && unverifiedAt(intensityOf(*trial)) {
			trial.Excluded = "the fault was not verified"
			trial.FaultUnverified = true
		}
	}
	return trials
}

// search runs the search for the given cells until it is complete or has had maxTrials trials.
func (s *simulatedStore) search(t *testing.T, maxTrials int, cells ...CellID) (Results, []sweep.Trial) {
	t.Helper()
	settings := storedSettings{Settings: Settings{Hold: testHold, Limit: DefaultLimit, Method: CurrentMethod}, Cells: cells}
	done := s.run("capacity", []sweep.Trial{{Setting: sweep.Setting{Control: true}}})
	for {
		p, err := newProgress(settings, shard.Shard{}, done)
		if err != nil {
			t.Fatal(err)
		}
		planned, isWanted := p.nextTrial(1)
		if !isWanted || p.faultTrials == maxTrials {
			r := Results{Findings: p.findings, Trials: p.faultTrials}
			for _, cell := range p.cells {
				r.Cells = append(r.Cells, p.summarize(cell))
			}
			return r, done
		}
		done = append(done, s.run(fmt.Sprint("run", p.runs), []sweep.Trial{{Setting: planned.setting(), Block: p.runs}})...)
	}
}
