// Package causes finds the causes of a slowdown other than a slow resource: the demand on a store (overload, a hot key,
// large values) and the store's own work (background work, an election, recovery, refused requests).
//
// Such a cause also saturates resources, so package diagnose, which looks for slow resources, blames the CPU or the
// disk for it. Each detector therefore needs positive evidence in the history, the nodes' logs or their metrics. Each
// also lists the slow resources that take precedence over its own cause.
package causes

import (
	"io/fs"
	"slices"
	"sync"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Units of time, in ns.
const (
	millisecond = int64(1e6)
	second      = int64(1e9)
)

// A Window is a period of slowdown whose cause is to be found.
type Window struct {
	run.Span
	Baseline []run.Span    // periods without a slowdown; empty if the run has none
	Leader   string        // the leader at the start of the window, if known
	Suspects []run.Suspect // the resources that package diagnose blames, strongest first
	// TopSuspectWaitShare is the fraction of all measured waiting time that the first suspect accounts for. It
	// supplements that suspect's Share, which excludes the time that requests queued behind the resource.
	TopSuspectWaitShare float64
	// Method is how the shares of Suspects were obtained. A cause that is only guessed from counters never replaces a
	// suspect whose share was measured from traced requests.
	Method run.Method
}

// Evidence gives access to a run's records of its load and of the store's own work. Each source is read when it is
// first needed, and an unreadable source is treated as empty. A nil *Evidence is valid and finds no cause.
type Evidence struct {
	table            *history.Table
	events           func() *runEvents
	metrics          func() *nodeMetrics
	valueSizes       func() valueSizes
	loggedActivities func() []storeActivity // activities found in the nodes' logs
	stackActivities  func() []storeActivity // activities found in the stack samples
}

// NewEvidence returns the evidence of a run. table holds its measured operations and must stay open.
func NewEvidence(fsys fs.FS, table *history.Table) *Evidence {
	e := &Evidence{table: table}
	e.events = sync.OnceValue(func() *runEvents { return readEvents(fsys) })
	e.metrics = sync.OnceValue(func() *nodeMetrics { return readMetrics(fsys) })
	e.valueSizes = sync.OnceValue(func() valueSizes { return readValueSizes(fsys, e.events().valueSize) })
	e.loggedActivities = sync.OnceValue(func() []storeActivity { return readActivitiesFromLogs(fsys, e.events()) })
	e.stackActivities = sync.OnceValue(func() []storeActivity { return readActivitiesFromStacks(fsys) })
	return e
}

// detectors lists the functions that each detect one cause, in order of precedence. A change in the load comes before
// the store's own work, because the change can trigger that work. A load that was always heavy comes last.
var detectors = []func(*windowAnalysis) *run.Suspect{
	(*windowAnalysis).detectProxy,
	(*windowAnalysis).detectRefusalsAtLimit, (*windowAnalysis).detectDiskError, (*windowAnalysis).detectRecovery,
	(*windowAnalysis).detectHotKey, (*windowAnalysis).detectValueGrowth, (*windowAnalysis).detectRateIncrease,
	(*windowAnalysis).detectBackgroundWork, (*windowAnalysis).detectElection,
	(*windowAnalysis).detectLargeValues, (*windowAnalysis).detectSaturation, (*windowAnalysis).detectOtherRefusals,
}

// Explain returns the suspected causes of the slowdown in w. If a detector finds a cause, the result is that cause,
// followed by those suspects in w.Suspects that cannot be its effects. Otherwise the result is w.Suspects.
func (e *Evidence) Explain(w Window) []run.Suspect {
	if e == nil || w.Length() <= 0 {
		return w.Suspects
	}
	if suspects := e.outOfMemorySuspects(w); suspects != nil {
		return suspects
	}
	q := e.analyzeWindow(w)
	if q.load.offered < minSampleOps {
		return w.Suspects
	}
	for _, detect := range detectors {
		found := detect(q)
		if found == nil {
			continue
		}
		out := []run.Suspect{found.WithRemedy()}
		for _, s := range w.Suspects {
			if slices.Contains(outageCauses, s.Culprit) {
				out = append(out, s)
			}
		}
		return out
	}
	return q.suspectsWithFailoverEvidence()
}

// These are groups of the root causes that package diagnose reports for slow resources.
var (
	// outageCauses cannot result from the load or from the store's own work.
	outageCauses = []string{run.CulpritDown, run.CulpritPause}
	// externalCauses are limits and delays imposed from outside the store's processes.
	externalCauses = []string{run.CulpritThrottling, run.CulpritMemory, run.CulpritDownstream}
	// deviceCauses are devices, which are slow either by themselves or because the store keeps them busy.
	deviceCauses = []string{run.CulpritDisk, run.CulpritNetwork}
	// internalCauses are specific bottlenecks inside the store's processes.
	internalCauses = []string{run.CulpritGC, run.CulpritLocks, run.CulpritSerialization, run.CulpritBlocked}
)

// These are the values of a suspect's confidence.
const (
	confidenceLikely   = 0.85 // the cause began with the slowdown, or affects exactly the slow requests
	confidencePossible = 0.6  // the cause is present, and nothing else explains the slowdown better
)

// minSampleOps is the smallest number of operations from which a fraction is meaningful.
const minSampleOps = 10

// A windowAnalysis is a window together with the measurements that several detectors need.
type windowAnalysis struct {
	*Evidence
	Window
	load, baselineLoad *loadStats // baselineLoad is nil if there is no usable baseline
	impact             *clientImpact
}

func (e *Evidence) analyzeWindow(w Window) *windowAnalysis {
	w.Baseline = nearestBaseline(w.Baseline, w.Span)
	q := &windowAnalysis{Evidence: e, Window: w, load: e.measureLoad(w.Span)}
	if base := e.measureLoad(w.Baseline...); base.offered >= minSampleOps && !base.hasBacklog() {
		q.baselineLoad = base
	}
	q.impact = q.measureImpact()
	return q
}

// nearestBaseline returns up to 30 s of the baseline periods that precede w. If those total less than half a second, it
// adds up to 30 s from after w.
func nearestBaseline(baseline []run.Span, w run.Span) (out []run.Span) {
	const maxLength = 30 * second
	var after []run.Span
	before := int64(0)
	for _, b := range slices.Backward(baseline) {
		if b.Start >= w.End {
			after = []run.Span{{Start: b.Start, End: min(b.End, b.Start+maxLength)}}
		} else {
			b.End = min(b.End, w.Start)
			if b.Length() > 0 && before < maxLength {
				b.Start = max(b.Start, b.End-(maxLength-before))
				out, before = append(out, b), before+b.Length()
			}
		}
	}
	if before < second/2 {
		return append(out, after...)
	}
	return out
}

// topSuspectIsIn reports whether the first of w.Suspects is in one of the groups of causes, and explains at least the
// given share of the slowdown. A suspect without a share counts as explaining the whole slowdown.
func (w *windowAnalysis) topSuspectIsIn(share float64, groups ...[]string) bool {
	if len(w.Suspects) == 0 {
		return false
	}
	top := w.Suspects[0]
	return slices.Contains(slices.Concat(groups...), top.Culprit) &&
		(top.Share == nil || max(*top.Share, w.TopSuspectWaitShare) >= share)
}

// hasMeasuredSuspect reports whether traced requests measured the share of the strongest suspect.
func (w *windowAnalysis) hasMeasuredSuspect() bool {
	return w.Method == run.MethodRequestTracing && len(w.Suspects) > 0
}

// topSuspectIsOnOtherNode reports whether the strongest suspect explains at least half of the slowdown, and is a
// resource that the given node does not use.
func (w *windowAnalysis) topSuspectIsOnOtherNode(node string) bool {
	return w.topSuspectIsIn(0.5, run.Culprits) && w.Suspects[0].Node != node && !w.Suspects[0].Shared
}

// newSuspect returns a suspect that spans the whole window, on the node that served the most requests in it.
func (w *windowAnalysis) newSuspect(culprit string, confidence, share float64, evidence ...string) *run.Suspect {
	node, _ := w.load.nodes.mostFrequent()
	if node == "" {
		node = w.Leader
	}
	share = min(max(share, 0), 1)
	return &run.Suspect{
		Culprit: culprit, Node: node, Confidence: confidence, Onset: w.Start, End: w.End, Share: &share,
		Evidence: evidence,
	}
}

// addSignal appends a metric of the suspect's node to s, and returns s.
func addSignal(s *run.Suspect, name, unit string, before, now float64, why string) *run.Suspect {
	s.Signals = append(s.Signals, run.Signal{Name: name, Node: s.Node, Before: before, Now: now, Unit: unit, Why: why})
	return s
}
