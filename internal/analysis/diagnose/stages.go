package diagnose

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/trace"
	"brownout/internal/run"
)

// stageStates maps a substring of a stage's name to its state. The first matching row applies. Stages without a match
// are CPU work or queues.
var stageStates = []struct {
	stage string
	state run.State
}{
	{trace.StageThrottled, run.Throttled},
	{trace.StageGCPause, run.InGC},
	{trace.StageStopped, run.NotRunning},
	{trace.StageRunQueueWait, run.Runnable},
	{"fsync", run.InDisk},
	{"write", run.InDisk},
	{"index", run.InDisk},
	{"encode commands", run.InCodec},
	{"decode commands", run.InCodec},
	{"lock wait", run.OnLocks},
	{"apply", run.OnLocks},
	{"network", run.OnLink},
	{"confirm leadership", run.OnLink},
	{"downstream", run.OnDownstream},
}

// stateOfStage returns the state that a trace stage counts toward, or "" if there is none.
func stateOfStage(stage string) run.State {
	for _, row := range stageStates {
		if strings.Contains(stage, row.stage) && stage != "apply queue" {
			return row.state
		}
	}
	return ""
}

// fullyTracedStates are the states whose time the trace stages cover completely. For other states the stages are a
// lower bound, because a node detects only its longer stalls and does not record why requests queued.
var fullyTracedStates = []run.State{run.InDisk, run.OnLink, run.OnDownstream}

// Limits on the use of trace records.
const (
	maxTracedSlowdowns = 40 // maximum number of slowdowns for which trace records are read
	minTraceSamples    = 20 // minimum number of traced requests for a breakdown, and of log entries for a quorum share
)

// addStages adds the time per request stage to the analyses of the worst slowdowns and of the whole run. It reads the
// trace records only once.
func (o *Observations) addStages(slow []*finding, whole *finding) {
	if o.fsys == nil || o.blackbox || whole == nil {
		return
	}
	slow = slices.Clone(slow)
	slices.SortStableFunc(slow, func(a, b *finding) int { return cmp.Compare(b.severity(), a.severity()) })
	accounts := []*timeBreakdown{whole.now}
	spans := []run.Span{{Start: whole.Start, End: whole.End}}
	for _, f := range slow[:min(len(slow), maxTracedSlowdowns)] {
		accounts = append(accounts, f.now)
		spans = append(spans, run.Span{Start: f.now.Start, End: f.now.End})
		if f.before != nil {
			accounts = append(accounts, f.before)
			spans = append(spans, run.Span{Start: f.baselineSpan.Start, End: f.baselineSpan.End})
		}
	}
	all, err := trace.Breakdowns(o.fsys, o.table, spans...)
	if errors.Is(err, trace.ErrNoRecords) {
		err = errors.New("only kvserver records the stages of its requests")
		if !slices.ContainsFunc(slow, func(f *finding) bool { return f.method() == run.MethodNodeMetrics }) {
			return
		}
	}
	if err != nil {
		o.recordMissingData("request stages", err)
		return
	}
	for i, a := range accounts {
		a.stages = all[i]
	}
}

// stageIncreases returns how much longer one class of requests spent in each stage of a state than in the baseline.
// It sums over the nodes, because the node that completes the quorum may change. It returns nil without trace records.
func (f *finding) stageIncreases(state run.State, class int) map[string]float64 {
	rise := map[string]float64{}
	for i, a := range []*timeBreakdown{f.now, f.before} {
		if a == nil {
			break
		}
		path := a.stages.Classes[[]trace.Class{trace.Reads, trace.Writes}[class]]
		if path.N < minTraceSamples {
			return nil
		}
		for step, ns := range path.Stages {
			if stateOfStage(step.Stage) == state {
				rise[step.Stage] += []float64{1, -1}[i] * math.Round(ns) // whole numbers add up in any order
			}
		}
	}
	return rise
}

// timeByStages returns the time that a meter's row added to one class of requests, corrected by the trace records. A
// stage also takes longer if its node is delayed for another reason, so it can raise the estimate only so far.
func (f *finding) timeByStages(r *row, class int) float64 {
	estimate := r.byClass[class]
	rise := f.stageIncreases(r.state, class)
	measured := min(max(sumOf(slices.Collect(maps.Values(rise))), 0), reachOfSameTime*estimate)

	// Only successful requests have records, and the quorum can go around a slow follower in any stage.
	coversAll := rise != nil && f.now.classes[class].failedShare == 0 && f.now.nodes[r.node].requestShare > 0
	delaysOtherStages := r.loadsHost || r.isInTail() || (r.isIndirect && r.state == run.OnLink)
	if coversAll && slices.Contains(fullyTracedStates, r.state) && !delaysOtherStages {
		return measured
	}
	return max(estimate, measured)
}

// stageEvidence states that most quorums formed without the row's node, or else names the stage in which requests
// waited.
func (f *finding) stageEvidence(r *row) []string {
	if f.before != nil {
		was, is := f.before.stages.Quorum[r.node], f.now.stages.Quorum[r.node]
		if min(was.Of, is.Of) >= minTraceSamples && is.Share <= was.Share/2 && f.now.nodes[r.node].requestShare == 0 {
			return []string{fmt.Sprintf("%s: share of quorums completed %s → %s; most writes did not wait for it",
				r.node, formatPercent(was.Share), formatPercent(is.Share))}
		}
	}

	stage, ns := maxEntry(f.stageIncreases(r.state, btoi(r.byClass[1] >= r.byClass[0])))
	if ns <= minShare*r.ns {
		return nil
	}
	return []string{fmt.Sprintf("the stage %q added %s to traced requests, queueing included",
		trace.StageLabel(stage), formatNS(ns))}
}
