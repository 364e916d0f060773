package blindtest

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"brownout/internal/analysis/interference"
	"brownout/internal/campaign/turns"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// An InjectedFault is the ground truth about one injected fault, as recorded in the run's events.
type InjectedFault struct {
	// Fault is the fault's ID, such as f1.
	Fault string
	Kind  string
	// Culprit is the type of cause that the diagnosis should name, such as disk or network.
	Culprit       string
	OtherCulprits []string // other diagnoses that also count as correct
	Role          string   // leader, follower or cache
	Nodes         []string // nodes that are correct to blame; for several links, their common nodes; nil for any
	// Dose holds the fault's requested parameters, such as a delay or a rate.
	Dose     map[string]any
	Severity string // fault intensity, as text
	Start    int64  // in ns, like all times in this package
	End      int64
	Impact   ClientImpact // client impact while no other fault was active
}

// A Case is an interval with one or more active faults, on which the diagnosis is scored.
type Case struct {
	Dir        string
	Start, End int64
	Faults     []InjectedFault
	Impact     ClientImpact
}

// A FaultFreeInterval is an interval with no fault in it or shortly before it.
type FaultFreeInterval struct {
	Dir        string
	Start, End int64
	Impact     ClientImpact // client impact in the interval, which no injected fault has caused
}

// A ClientImpact describes how much worse latency and throughput were in an interval than in the nearby baseline.
type ClientImpact struct {
	Measured bool // the interval was long enough to measure
	// Felt is true if the degradation was large enough to count as client impact.
	Felt   bool
	What   string  // metric that changed most, if there was impact
	Factor float64 // factor by which that metric was worse than in the nearby baseline
	// largest slowdown factor among p50 and p99 of reads and writes, even if too small to count
	MaxLatencyFactor float64
	Lost             map[string]float64 // added median latency of reads and writes, in ns
}

// GroundTruth records what really happened in one run. The diagnosis is scored against it.
type GroundTruth struct {
	Dir    string
	Target string
	Nodes  int
	// set if the run's slowdown has a cause other than an injected fault, and affected the clients
	Cause      *CauseCase
	Cases      []Case
	FaultFree  []FaultFreeInterval
	Exclusions []string // the faults that are excluded from scoring, each with the reason
	Busy       int      // number of intervals that are excluded from scoring because the host was busy
}

const (
	secondNanos            = int64(1e9)
	faultFreeIntervalNanos = int64(turns.BaselineDuration)
	recoveryMargin         = 2 * secondNanos     // how long a fault may still affect clients after it has healed
	minImpactInterval      = 3 * secondNanos / 2 // shortest interval in which client impact can be measured
	// a second whose mean latency is this many times the typical value counts as a stall
	stallFactor        = 5
	numNearbyIntervals = 3 // number of baseline intervals on each side that an interval is compared with
	readOp             = "get"
	writeOp            = "put"
)

// ReadGroundTruth reads the ground truth from a run's plan, events and history. It must be called after the diagnosis.
func ReadGroundTruth(fsys fs.FS, dir string) (GroundTruth, error) {
	l := GroundTruth{Dir: dir}
	var p plan.Plan
	if err := run.ReadJSON(fsys, run.PlanFile, &p); err != nil {
		return l, err
	}
	l.Nodes = p.Target.Nodes
	l.Target = p.Target.Kind
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return l, err
	}
	ops, _, err := history.ReadFiles(fsys, run.HistoryFile)
	if err != nil {
		return l, err
	}
	if len(ops) == 0 {
		l.Exclusions = []string{"the run has no operations"}
		return l, nil
	}
	var cause Cause
	if err := run.ReadJSON(fsys, CauseFile, &cause); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return l, err
	}
	baselineStart := phaseStart(p.Phases, "baseline")
	end := int64(p.Phases[len(p.Phases)-1].End)
	var truths []InjectedFault
	switch {
	case cause.SlowFromStart:
		truths = []InjectedFault{{Start: baselineStart, End: end}}
	case cause.Name != "":
		truths = []InjectedFault{{Start: phaseStart(p.Phases, "fault"), End: end}}
	default:
		truths, l.Exclusions = injectedFaults(&p, events)
	}
	c := newClientStats(ops, faultFreeIntervals(truths, baselineStart, end), p.Load.Closed)
	if cause.Name != "" {
		l.Cause = c.newCauseCase(cause, truths[0].Start, cmp.Or(phaseStart(p.Phases, "recovery"), end))
		if l.Cause == nil {
			l.Exclusions = append(l.Exclusions, cause.Name+": too little client impact")
		}
	}
	busy, err := interference.ReadIntervals(events)
	if err != nil {
		return l, err
	}
	for _, s := range c.baseline {
		if busy.HasBurst(run.Span{Start: s[0], End: s[1]}) {
			l.Busy++
			continue
		}
		effect := c.measureImpact(s[0], s[1])
		effect.Felt = effect.Felt || c.hasStall(s[0], s[1])
		l.FaultFree = append(l.FaultFree, FaultFreeInterval{dir, s[0], s[1], effect})
	}
	for _, faultCase := range groupIntoCases(dir, truths, c) {
		if busy.HasBurst(run.Span{Start: faultCase.Start, End: faultCase.End}) {
			l.Busy++
			continue
		}
		l.Cases = append(l.Cases, faultCase)
	}
	return l, nil
}

// phaseStart returns the start of the named phase, or 0 if there is no such phase.
func phaseStart(phases []plan.Phase, name string) int64 {
	for _, p := range phases {
		if p.Name == name {
			return int64(p.Start)
		}
	}
	return 0
}

// injectedFaults returns the faults that were active, sorted by start time, and the reasons for excluding some from
// scoring. An excluded fault has an empty Culprit. The downtime of a node that exited unexpectedly is returned in the
// same way.
func injectedFaults(p *plan.Plan, events []run.Event) (out []InjectedFault, excluded []string) {
	leader := leaderLookup(events)
	for _, f := range p.Faults {
		t := InjectedFault{Fault: f.ID, Kind: f.Kind, Dose: f.Params, Severity: formatParams(f.Params)}
		w, _ := templateOf(f, p.Target.Kind)
		if len(w.culprits) > 0 {
			t.Culprit = w.culprits[0]
			t.OtherCulprits = w.culprits[1:]
		}
		verified := run.EffectUnmeasured
		why := "it was never injected"
		for _, e := range events {
			if e.Fault != f.ID {
				continue
			}
			switch e.Type {
			case run.FaultFired:
				t.Start = e.T
				t.Nodes = nodesToBlame(e.Site())
				t.Role = roleOf(t.Nodes, leader(e.T))
				// the diagnosis may blame a slow cache on the cache or on its caller
				if w.hostWide || t.Role == "cache" {
					t.Nodes = nil
				}
			case run.FaultMeasured:
				verified = e.Bit
				why = e.Text
			case run.FaultHealed:
				t.End = e.T
			}
		}
		switch {
		case t.Start == 0 || t.End == 0:
			excluded = append(excluded, fmt.Sprintf("%s %s: %s", f.ID, f.Kind, "was not active"))
			if t.Start > 0 { // the fault never healed, so assume that it lasted until the run ended
				t.End = int64(p.Phases[len(p.Phases)-1].End)
				t.Culprit = ""
				out = append(out, t)
			}
			continue
		case t.Culprit == "":
			excluded = append(excluded, fmt.Sprintf("%s %s: the blind test knows no culprit for it", f.ID, f.Kind))
		case verified != run.EffectVerified:
			excluded = append(excluded, fmt.Sprintf("%s %s (%s): verified %s: %s", f.ID, f.Kind, t.Severity,
				verified, why))
			t.Culprit = ""
		}
		out = append(out, t)
	}
	for i, e := range events {
		if e.Type != run.NodeExited {
			continue
		}
		until := nextReadyTime(events[i:], e.Node, int64(p.Phases[len(p.Phases)-1].End))
		if j := slices.IndexFunc(out, func(t InjectedFault) bool {
			return t.Start-onsetTolerance <= e.T && e.T <= t.End && t.acceptsCulprit(run.CulpritDown)
		}); j >= 0 { // the fault lasts until its node serves again
			out[j].End = max(out[j].End, until)
			continue
		}
		if d, err := run.Unpack[run.ExitData](e); err != nil || d.Expected {
			continue
		}
		excluded = append(excluded, e.Node+" ended by itself")
		out = append(out, InjectedFault{Start: e.T, End: until})
	}
	slices.SortStableFunc(out, func(a, b InjectedFault) int { return cmp.Compare(a.Start, b.Start) })
	return out, excluded
}

// nextReadyTime returns the time at which the node next became ready, or end if it never did.
func nextReadyTime(events []run.Event, node string, end int64) int64 {
	for _, e := range events {
		if e.Type == run.NodeReady && e.Node == node {
			return e.T
		}
	}
	return end
}

// formatParams formats a fault's parameters for people to read.
func formatParams(p plan.Params) string {
	var b []string
	for _, name := range p.Names() {
		v := p[name]
		switch base, isTime := strings.CutSuffix(name, "_ns"); {
		case isTime:
			b = append(b, fmt.Sprintf("%s %.4gms", base, p.Float(name)/1e6))
		default:
			if f := p.Float(name); f != 0 {
				v = fmt.Sprintf("%.4g", f)
			}
			b = append(b, fmt.Sprintf("%s %v", name, v))
		}
	}
	return strings.Join(b, ", ")
}

// nodesToBlame returns the nodes that a diagnosis may blame for a fault at a site. For links, these are the nodes that
// all links have in common, so either end of a single link is correct.
func nodesToBlame(site run.Site) (nodes []string) {
	if len(site.Links) == 0 {
		return site.Nodes
	}
	for _, name := range site.CommonEndpoints() {
		if name != selector.Client {
			nodes = append(nodes, name)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// roleOf names the role of the nodes to blame.
func roleOf(nodes []string, leader string) string {
	switch {
	case slices.Contains(nodes, "cache"):
		return "cache"
	case slices.Contains(nodes, leader):
		return "leader"
	}
	return "follower"
}

// leaderLookup returns a function that returns the leader at a given time.
func leaderLookup(events []run.Event) func(int64) string {
	leaders := run.LeadershipOf(events)
	return func(t int64) string { return leaders.LeaderAt(0, t).Node }
}

// faultFreeIntervals divides the fault-free time between start and end into intervals of faultFreeIntervalNanos. It
// fits as many as possible before each fault, counting back from the fault's start. A period that is too short for one
// is an interval by itself.
func faultFreeIntervals(truths []InjectedFault, start, end int64) (out [][2]int64) {
	free := start
	cut := func(until int64) {
		var some [][2]int64
		for until-faultFreeIntervalNanos >= free {
			some = append(some, [2]int64{until - faultFreeIntervalNanos, until})
			until -= faultFreeIntervalNanos
		}
		if some == nil && until-free >= secondNanos/2 {
			some = append(some, [2]int64{free, until})
		}
		slices.Reverse(some)
		out = append(out, some...)
	}
	for _, t := range truths {
		cut(t.Start)
		free = max(free, t.End+recoveryMargin)
	}
	cut(end)
	return out
}

// groupIntoCases groups overlapping faults into cases, and measures their client impact. It drops a case that includes
// a fault that is excluded from scoring.
func groupIntoCases(dir string, truths []InjectedFault, c *clientStats) (out []Case) {
	for i := 0; i < len(truths); {
		group := Case{Dir: dir, Start: truths[i].Start, End: truths[i].End}
		for ; i < len(truths) && truths[i].Start < group.End; i++ {
			group.End = max(group.End, truths[i].End)
			group.Faults = append(group.Faults, truths[i])
		}
		if slices.ContainsFunc(group.Faults, func(t InjectedFault) bool { return t.Culprit == "" }) {
			continue
		}
		group.Impact = c.measureImpact(group.Start, group.End)
		for j := range group.Faults {
			t := &group.Faults[j]
			from, to := t.Start, t.End
			for k, o := range group.Faults {
				switch {
				case k == j:
				case o.Start > t.Start:
					to = min(to, o.Start)
				default:
					from = max(from, o.End)
				}
			}
			if to-from >= minImpactInterval {
				t.Impact = c.measureImpact(from, to)
			}
		}
		out = append(out, group)
	}
	return out
}
