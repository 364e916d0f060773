package diagnose

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/internal/analysis/trace"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A stageTimes holds the mean time that requests spent in each processing stage, according to the store's own trace
// records.
type stageTimes struct {
	trace.Path
	// quorum holds, for each node, how often its acknowledgement completed a quorum.
	quorum map[string]trace.QuorumCompletions
}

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
		if !slices.ContainsFunc(slow, func(f *finding) bool { return !f.usesTracedRequests() }) {
			return
		}
	}
	if err != nil {
		o.recordMissingData("request stages", err)
		return
	}
	for i, a := range accounts {
		if path := all[i].Classes[[]trace.Class{trace.Reads, trace.Writes}[a.requestClass]]; path.N >= minTraceSamples {
			a.stages = &stageTimes{path, all[i].Quorum}
		}
	}
}

// stageIncrease returns how much longer the stages of a state took than in base: the total, and the name and increase
// of the stage that rose most. ok is false without trace records.
func (a *timeBreakdown) stageIncrease(
	state run.State, base *timeBreakdown,
) (sum float64, stage string, maxRise float64, ok bool) {
	if a.stages == nil || (base != nil && base.stages == nil) {
		return 0, "", 0, false
	}
	// Sum over all nodes, because the leader, or the node that completes the quorum, may differ from the baseline's.
	rise := map[string]float64{}
	for step, ns := range a.stages.Stages {
		rise[step.Stage] += ns
	}
	if base != nil {
		for step, ns := range base.stages.Stages {
			rise[step.Stage] -= ns
		}
	}
	for _, name := range slices.Sorted(maps.Keys(rise)) {
		if ns := rise[name]; stateOfStage(name) == state {
			sum += ns
			if ns > maxRise {
				stage = name
				maxRise = ns
			}
		}
	}
	return sum, stage, maxRise, true
}

// withStages replaces estimated waits with the times in the trace records. A stage also takes longer if its node is
// delayed for another reason, so the stage's time is capped according to the wait that the node's metrics show.
func (a *timeBreakdown) withStages(all []stateWait, base *timeBreakdown) []stateWait {
	for i, w := range all {
		ns, _, _, ok := a.stageIncrease(w.state, base)
		// Cap the time at twice the measured wait: once for the request itself, and once for the batch ahead of it.
		ns = min(max(ns, 0), 2*w.rawWait/w.idleShare())
		switch {
		case !ok || !a.fitsInLatency(w.rawWait) || w.loadsHost:
		case slices.Contains(fullyTracedStates, w.state):
			all[i].ns = ns
			all[i].fromTraceRecords = true
		default:
			all[i].ns = max(w.ns, ns)
		}
	}
	return all
}

// stageEvidence returns evidence from the trace records for the wait w. The evidence either names the processing stage
// in which requests waited, or states that most quorums formed without w's node.
func (a *timeBreakdown) stageEvidence(w stateWait, base *timeBreakdown) []string {
	_, stage, ns, ok := a.stageIncrease(w.state, base)
	switch {
	case !ok:
		return nil
	case ns >= minShare*w.ns && a.fitsInLatency(w.rawWait) && base == nil:
		return []string{fmt.Sprintf("traced requests spent %s of %s in %q, queueing included",
			quantity.Time(int64(ns)), quantity.Time(int64(a.stages.Latency)), trace.StageLabel(stage))}
	case ns >= minShare*w.ns && a.fitsInLatency(w.rawWait):
		return []string{fmt.Sprintf("traced requests took %s longer, with %s more in %q, queueing included",
			quantity.Time(int64(a.stages.Latency-base.stages.Latency)), quantity.Time(int64(ns)),
			trace.StageLabel(stage))}
	case base == nil:
		return nil
	}
	was := base.stages.quorum[w.node]
	is := a.stages.quorum[w.node]
	if min(was.Of, is.Of) < minTraceSamples || is.Share > was.Share/2 {
		return nil
	}
	return []string{fmt.Sprintf("%s: share of quorums completed %s → %s; most writes did not wait for it",
		w.node, formatPercent(was.Share), formatPercent(is.Share))}
}
