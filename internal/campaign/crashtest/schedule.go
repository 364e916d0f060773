package crashtest

import (
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"brownout/internal/campaign/search"
)

const (
	// nodesPerCPU limits the number of clusters that run at a time. It is high because a cluster spends most of a crash
	// point waiting for a trigger, a restart or an election.
	nodesPerCPU = 18
	// Limits on the number of trials (crash points or chains of them) in one run. A long run saves cluster starts, but
	// is slow to reproduce as a whole.
	minTrialsPerRun = 4
	maxTrialsPerRun = 30
	// maxRunTime is the time after which a run begins no further trial. A crash point counts only when its run has
	// passed the final checks, so a failure or an interruption wastes all earlier trials of the run.
	maxRunTime = 2 * time.Minute
)

// A pointID identifies a crash point, for use as a map key.
type pointID struct {
	Key
	variant string
}

func (p crashPoint) id() pointID { return pointID{p.kind.Key, p.name} }

// A schedule is the state of the runs in progress.
type schedule struct {
	runsStarted    int                    // number of runs started, including those of earlier invocations
	assignedPoints map[pointID]crashPoint // crash points that belong to a run in progress
	// number of assigned crash points that have begun and have no verdict from an earlier run
	pointsInProgress atomic.Int64
	// needsPoints is set if the host has spare capacity but all crash points are assigned. A run should then end early
	// and release some of its points.
	needsPoints         atomic.Bool
	recordingActive     bool // whether the run that records the file operations is in progress
	previewStarted      bool // whether the short recording run of newPreviewJob has been started
	longRecordingActive bool // whether a run of newLongRecordingJob is in progress
	controlActive       bool // whether the run that tests a restart on empty disks (the control run) is in progress
	controlRuns         int  // number of control runs that have ended
	pointsStarted       bool // whether this invocation has started a run that tests crash points
}

// maxParallelRuns returns the maximum number of parallel runs.
func (t *Tester) maxParallelRuns() int {
	maxRuns := max(1, nodesPerCPU*runtime.GOMAXPROCS(0)/max(len(t.Like.Nodes), 2))
	if t.Jobs > 0 {
		return min(t.Jobs, maxRuns)
	}
	return maxRuns
}

// Next returns the next run to start, or nil if there is none. It implements [search.Search].
func (t *Tester) Next(int) *search.Job {
	switch {
	case t.recordingErr != nil:
		return nil
	case (len(t.Report.Kinds) == 0 || t.Report.RecordingUnfinished) && !t.recordingActive:
		return t.newRecordingJob()
	case len(t.Report.Kinds) == 0 && len(t.Actions) > 0 && !t.previewStarted:
		return t.newPreviewJob()
	case t.pointsStarted && !t.CanStartTrial(t.Report.RecoveryTime):
		return nil
	case t.nextLongRecording() > 0:
		return t.newLongRecordingJob(t.nextLongRecording())
	case t.Report.FirstStart == "" && !t.controlActive && t.CanStartTrial(minControlTime):
		if job := t.newControlJob(); job != nil {
			return job
		}
	}
	slots := t.nextSlots(t.candidatePoints())
	t.needsPoints.Store(slots == nil)
	if slots == nil {
		return nil
	}
	return t.newPointsJob(newBatch(t.Like, slots, t.Report.RecoveryTime))
}

// newJob returns the job that runs a batch. onEnd is called with the started slots when the run has ended.
func (t *Tester) newJob(b batch, onEnd func(batch, search.Round, search.RunResult) (bool, error)) *search.Job {
	r := t.Round(b.Case, t.Seed, t.runsStarted)
	r.FileOps = true
	r.Trials = t.Like.Trials(b.trialStarts())
	r.Trials.Recover = max(r.Trials.Recover, 3*t.Report.RecoveryTime) // Allow extra time, because the runs share the host.
	r.Trials.Heal = r.Trials.Recover + 5*t.Report.InitTime
	t.runsStarted++
	runs := t.runsStarted
	return &search.Job{Round: r, RecordResult: func(o search.RunResult) (bool, error) {
		t.Report.Runs = max(t.Report.Runs, runs) // A resumed crashtest must not reuse the directory of a saved run.
		t.Report.Time = t.Report.Time.Plus(o.Time)
		t.Report.MaxRequests = max(t.Report.MaxRequests, o.Requests)
		t.Report.MaxWrites = max(t.Report.MaxWrites, o.Writes)
		return onEnd(b.withStartedSlots(o.Events), r, o)
	}}
}

// newPointsJob returns a run that tests the batch's crash points until the time limit. Each invocation of the crashtest
// tests at least one point.
func (t *Tester) newPointsJob(b batch) *search.Job {
	trials := b.trials()
	untried := make([]int64, len(trials)) // number of crash points without a verdict in each trial
	for trial, slots := range trials {
		for _, i := range slots {
			s := b.slots[i]
			if s.kind == nil {
				continue
			}
			t.assignedPoints[s.id()] = s.crashPoint
			if s.attemptCounts().withVerdict() == 0 {
				untried[trial]++
			}
		}
	}
	begun := int64(0)
	job := t.newJob(b.withShortBaseline(), func(played batch, r search.Round, o search.RunResult) (bool, error) {
		t.pointsInProgress.Add(-begun)
		tested, err := t.recordRun(played, r, o)
		for _, s := range b.slots {
			if s.kind != nil {
				delete(t.assignedPoints, s.id())
			}
		}
		return tested, err
	})
	firstPoint := slices.IndexFunc(trials, func(slots []int) bool { return b.slots[slots[0]].kind != nil })
	required := 0
	if !t.pointsStarted {
		required = firstPoint
	}
	t.pointsStarted = true
	skipping := false
	var firstPointTime time.Time
	job.Trials.Hurry = true
	job.Trials.Begin = func(i int) bool {
		if i <= firstPoint {
			firstPointTime = time.Now()
		}
		isLate := (i > required && !t.CanStartTrial(0)) || time.Since(firstPointTime) > maxRunTime
		splittable := i > minTrialsPerRun && len(trials)-i > minTrialsPerRun
		skipping = skipping || isLate || (splittable && t.needsPoints.Swap(false))
		if !skipping {
			begun += untried[i]
			t.pointsInProgress.Add(untried[i])
		}
		return !skipping
	}
	return job
}

// untriedPoints returns the crash points that have no verdict and are worth attempting.
func (t *Tester) untriedPoints() (points []crashPoint) {
	for _, k := range t.Report.Kinds {
		for _, p := range k.orderedPoints(t.variants) {
			if p.attemptCounts().withVerdict() == 0 && p.isWorthAttempting() && t.hasTimeFor(k) {
				points = append(points, p)
			}
		}
	}
	return points
}

// hasTimeFor reports whether a rare file operation is likely to occur before the time limit.
func (t *Tester) hasTimeFor(k *Kind) bool {
	return k.Phase != PhaseLoad || k.Wait <= maxTriggerWait/2 || t.CanStartTrial(k.Wait/2)
}

// candidatePoints returns the crash points that the next run may test, in order of priority. While a point of pass 0 is
// left, it returns only such points. With a time limit, points are repeated once no untried point is left.
func (t *Tester) candidatePoints() (points []crashPoint) {
	mayRepeat := t.TimeLimit > 0 && len(t.untriedPoints()) == 0 && !t.controlActive && !t.recordingActive
	waiting := findWaitingPoints(t.Report.Kinds, t.variants)
	isAvailable := func(p crashPoint) bool {
		return p.isWorthAttempting() && !waiting[p.id()] && t.hasTimeFor(p.kind) &&
			(mayRepeat || p.attemptCounts().withVerdict() == 0)
	}
	isAssigned := func(p crashPoint) bool { return t.assignedPoints[p.id()].kind != nil }
	ranked := rankPoints(t.Report.Kinds, t.variants, isAvailable, isAssigned)
	for _, p := range ranked {
		if p.pass == 0 || ranked[0].pass > 0 {
			points = append(points, p.crashPoint)
		}
	}
	return points
}

// nextSlots chooses the next run's share of the given crash points, and returns a timeline slot for each.
func (t *Tester) nextSlots(points []crashPoint) (slots []slot) {
	chains := t.groupIntoChains(points)
	inFirstStart := func(chain []crashPoint) bool { return chain[0].inFirstStart() }
	others := slices.DeleteFunc(slices.Clone(chains), inFirstStart)
	numStartChains := len(chains) - len(others)
	// A crash point in the nodes' first start needs a new cluster, and cannot lose an acknowledged write. Defer these
	// points until half of all points are tried or assigned, unless the cluster is a single node that starts quickly.
	c := t.Report.Coverage
	quick := t.Report.InitTime+t.Report.RecoveryTime <= minTriggerWait && len(t.Like.Nodes) == 1
	due := quick || 2*(c.PointsTried+len(t.assignedPoints)) >= c.Points
	i := slices.IndexFunc(chains, inFirstStart)
	attempts := func(chain []crashPoint) int { return chain[0].attemptCounts().attempts() }
	if i >= 0 && (len(others) == 0 || (due && attempts(chains[i]) <= attempts(others[0]))) {
		slots = t.newChainSlots(chains[i])
	}
	if len(others) == 0 {
		return slots
	}
	slots = append(slots, t.initialCrashSlots()...)
	// A run has one rate, and a high rate would waste CPU time on the points that do not need it.
	isFast := func(chain []crashPoint) bool { return chain[0].kind.Rate > t.Like.Rate }
	fast := isFast(others[0])
	others = slices.DeleteFunc(others, func(chain []crashPoint) bool { return isFast(chain) != fast })
	share := (len(others) + len(t.assignedPoints)) / min(t.maxParallelRuns(), 2*runtime.GOMAXPROCS(0))
	// Each chain in the first start needs its own cluster, so spread the other points over those clusters.
	if slots[0].wipesDisks() {
		share = len(others) / numStartChains
	}
	share = min(max(share, minTrialsPerRun), maxTrialsPerRun)
	if fast { // Each of these points takes longer than the start of a cluster.
		share = min(1+len(others)/t.maxParallelRuns(), minTrialsPerRun)
	}
	for _, chain := range others[:min(share, len(others))] {
		slots = append(slots, t.newChainSlots(chain)...)
		if slots[len(slots)-1].changesMembership() {
			break
		}
	}
	return slots
}

// Progress describes the coverage so far and returns the completed fraction. It implements [search.Search].
func (t *Tester) Progress() (coverage string, done float64) {
	c := t.Report.Coverage
	if c.Points == 0 {
		return "recording the file operations", 0
	}
	begun := int(t.pointsInProgress.Load())
	coverage = fmt.Sprintf("%d of %d crash points tried", c.PointsTried, c.Points)
	if begun > 0 {
		coverage += fmt.Sprintf(", %d in progress", begun)
	}
	return coverage, float64(c.PointsTried+begun) / float64(c.Points)
}
