package html

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// Limits on the number and the size of the flame graphs.
const (
	maxFlameNodes   = 5
	maxFlamePeriods = 10
	maxFrames       = 600 // the number of frames in one graph; the narrowest frames are left out
	maxFrameName    = 120 // the length of a frame's name, in bytes
)

// The thread time, in ns, that one on-CPU or off-CPU stack sample stands for. The values follow from the sampling rates
// of package stacks.
const (
	onCPUSampleNS  = 1e9 / 49.0
	offCPUSampleNS = 2e8
)

// The fewest samples for which a graph is drawn. Below 2 s of thread time, a graph would show mostly chance.
const (
	minOnCPUSamples  = 100
	minOffCPUSamples = 10
)

// A FlameGraph is the data of one flame graph: a node's on-CPU or off-CPU profile in each of the compared periods.
type FlameGraph struct {
	Node    string  `json:"node"`
	OnCPU   bool    `json:"on"`
	Frames  []Frame `json:"frames"`  // in depth-first order; the first is the root
	Samples []int   `json:"samples"` // number of stack samples in each period
	// MinSamples is the number of samples that a period needs for its graph to be drawn.
	MinSamples int `json:"minSamples"`
}

// A Frame is one function at one position in the call tree of a flame graph.
type Frame struct {
	Name  string  `json:"name"`
	Depth int     `json:"depth"`
	Time  Numbers `json:"time"` // thread-seconds per second, for each period

	// DifferingPeriods lists the indices of the periods in which Time differs significantly from its value in the first
	// period.
	DifferingPeriods []int `json:"differs,omitempty"`
}

// flameGraphs holds the flame graphs of a run.
type flameGraphs struct {
	Periods []string // title of each period
	Nodes   []string
	Omitted int // number of nodes that have no graph
	graphs  []FlameGraph
}

// A flamePeriod is a titled set of time spans whose stack samples are summed into one flame graph.
type flamePeriod struct {
	title string
	spans [][2]int64
}

// contains reports whether a sample's interval lies in the period. It allows 10 % of the interval for the jitter of the
// sampler's ticks.
func (p flamePeriod) contains(sample run.StackSample) bool {
	slack := sample.IntervalNS / 10
	return slices.ContainsFunc(p.spans, func(s [2]int64) bool {
		return sample.T-sample.IntervalNS >= s[0]-slack && sample.T <= s[1]+slack
	})
}

// flamePeriods returns the periods to draw, starting with the reference for the others. In order of preference, the
// periods are:
//   - the baseline and the fault phase, if each is long enough for a sample, followed by the first timeline entries if
//     there are several
//   - the time before the worst slowdown, and that slowdown
//   - the whole run
func flamePeriods(res run.Result, end int64) []flamePeriod {
	const minLength = int64(1e9) // minLength is the interval between stack samples, in ns.
	periods := []flamePeriod{{title: "baseline"}, {title: "fault"}}
	for _, p := range res.Phases {
		for i := range periods {
			if p.Name == periods[i].title && p.End-p.Start >= minLength {
				periods[i].spans = append(periods[i].spans, [2]int64{p.Start, p.End})
			}
		}
	}
	if periods[0].spans != nil && periods[1].spans != nil {
		add := func(id, kind string, start, end int64) {
			if end-start >= minLength && len(periods) < maxFlamePeriods {
				periods = append(periods, flamePeriod{id + " " + kind, [][2]int64{{start, end}}})
			}
		}
		if len(res.Faults)+len(res.LoadEntries)+len(res.Actions) < 2 {
			return periods
		}
		for _, f := range res.Faults {
			add(f.ID, f.Kind, f.Start, f.End)
		}
		for _, e := range res.LoadEntries {
			add(e.ID, "load", e.Start, e.End)
		}
		for _, a := range res.Actions {
			add(a.ID, a.Kind, a.Start, a.End)
		}
		return periods
	}
	w, _ := worstSlowdown(res.Diagnosis.Slow, res.Diagnosis.Text)
	if w != nil && w.Start >= 2*minLength && w.End-w.Start >= minLength {
		return []flamePeriod{
			{"before the slowdown", [][2]int64{{0, w.Start}}}, {"slowdown", [][2]int64{{w.Start, w.End}}},
		}
	}
	return []flamePeriod{{"whole run", [][2]int64{{0, end}}}}
}

// A callTree is a tree of stack frames. Each node holds its total thread time in ns for each period.
type callTree struct {
	time    [maxFlamePeriods]float64
	callees map[string]*callTree
}

func (t *callTree) add(frames string, period int, ns float64) {
	t.time[period] += ns
	for name := range strings.SplitSeq(frames, ";") {
		if t.callees[name] == nil {
			if t.callees == nil {
				t.callees = map[string]*callTree{}
			}
			t.callees[strings.Clone(name)] = &callTree{}
		}
		t = t.callees[name]
		t.time[period] += ns
	}
}

// A nodeProfile holds a node's on-CPU and off-CPU call trees, and how long the node was sampled in each period, in ns.
type nodeProfile struct {
	onCPU, offCPU callTree
	sampledNS     [maxFlamePeriods]float64
}

func (p *nodeProfile) add(sample run.StackSample, period int, idle map[string]bool) {
	p.sampledNS[period] += float64(sample.IntervalNS)
	for _, s := range sample.OnCPU {
		p.onCPU.add(s.Frames, period, float64(s.NS))
	}
	for _, s := range sample.OffCPU {
		if _, known := idle[s.Frames]; !known {
			idle[s.Frames] = run.StackKind(s.Frames, false) == run.StackIdle
		}
		if !idle[s.Frames] {
			p.offCPU.add(s.Frames, period, float64(s.NS))
		}
	}
}

// hasEnoughSamples reports whether at least one of the node's graphs can be drawn.
func (p *nodeProfile) hasEnoughSamples() bool {
	return slices.Max(p.onCPU.sampleCounts(maxFlamePeriods, onCPUSampleNS)) >= minOnCPUSamples ||
		slices.Max(p.offCPU.sampleCounts(maxFlamePeriods, offCPUSampleNS)) >= minOffCPUSamples
}

// readFlames returns the flame graphs of a run, or nil if no node has enough stack samples for a graph. On an error it
// returns what could be read.
func readFlames(fsys fs.FS, res run.Result, end int64) (*flameGraphs, error) {
	periods := flamePeriods(res, end)
	profiles := map[string]*nodeProfile{}
	idle := map[string]bool{} // caches whether a stack is idle, because classifying it is slow
	var readErr error
	for sample, err := range run.Stacks(fsys) {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			readErr = err
		}
		for i, period := range periods {
			if err == nil && period.contains(sample) {
				profiles[sample.Node] = cmp.Or(profiles[sample.Node], &nodeProfile{})
				profiles[sample.Node].add(sample, i, idle)
			}
		}
	}
	maps.DeleteFunc(profiles, func(_ string, p *nodeProfile) bool { return !p.hasEnoughSamples() })
	if len(profiles) == 0 {
		return nil, readErr
	}
	out := &flameGraphs{Nodes: slices.SortedFunc(maps.Keys(profiles), compareSuspectsFirst(res.Diagnosis))}
	out.Omitted = max(len(out.Nodes)-maxFlameNodes, 0)
	out.Nodes = out.Nodes[:len(out.Nodes)-out.Omitted]
	for _, p := range periods {
		out.Periods = append(out.Periods, p.title)
	}
	for _, node := range out.Nodes {
		p := profiles[node]
		sampled := p.sampledNS[:len(periods)]
		out.graphs = append(out.graphs,
			FlameGraph{
				node, true, p.onCPU.widestFrames(sampled, onCPUSampleNS),
				p.onCPU.sampleCounts(len(periods), onCPUSampleNS), minOnCPUSamples,
			},
			FlameGraph{
				node, false, p.offCPU.widestFrames(sampled, offCPUSampleNS),
				p.offCPU.sampleCounts(len(periods), offCPUSampleNS), minOffCPUSamples,
			})
	}
	return out, readErr
}

// compareSuspectsFirst returns a comparison function for node names. It sorts the node with the bottleneck first, then
// the other nodes that the diagnosis suspects, then the rest. Ties are ordered by node number.
func compareSuspectsFirst(d run.Diagnosis) func(a, b string) int {
	rank := func(node string) int {
		switch {
		case d.Bottleneck != nil && d.Bottleneck.Node == node:
			return 0
		case slices.ContainsFunc(d.Suspects, func(s run.Suspect) bool { return s.Node == node }):
			return 1
		}
		return 2
	}
	return func(a, b string) int { return cmp.Or(rank(a)-rank(b), len(a)-len(b), cmp.Compare(a, b)) }
}

// widestFrames returns the widest frames of the tree, at most maxFrames, in depth-first order. A frame is never wider
// than its caller, so the callers of every returned frame are included.
func (t *callTree) widestFrames(sampledNS []float64, nsPerSample float64) (out []Frame) {
	width := func(f *callTree) (widest float64) {
		for i := range sampledNS {
			widest = max(widest, f.time[i]/max(t.time[i], 1))
		}
		return widest
	}
	var walk func(f *callTree, name string, depth int, minWidth float64, visit func(*callTree, string, int))
	walk = func(f *callTree, name string, depth int, minWidth float64, visit func(*callTree, string, int)) {
		visit(f, name, depth)
		for _, name := range slices.Sorted(maps.Keys(f.callees)) {
			if width(f.callees[name]) > minWidth {
				walk(f.callees[name], name, depth+1, minWidth, visit)
			}
		}
	}
	minWidth := 0.002
	var widths []float64
	walk(t, "", 0, minWidth, func(f *callTree, _ string, _ int) { widths = append(widths, width(f)) })
	slices.Sort(widths)
	if len(widths) > maxFrames {
		minWidth = widths[len(widths)-maxFrames]
	}
	walk(t, "all", 0, minWidth, func(f *callTree, name string, depth int) {
		frame := Frame{
			Name:  escape.SingleLine(strings.ToValidUTF8(name[:min(len(name), maxFrameName)], "")),
			Depth: depth,
		}
		for i, ns := range sampledNS {
			frame.Time = append(frame.Time, f.time[i]/max(ns, 1))
			if ratesDiffer(f.time[0]/nsPerSample, sampledNS[0], f.time[i]/nsPerSample, ns) {
				frame.DifferingPeriods = append(frame.DifferingPeriods, i)
			}
		}
		out = append(out, frame)
	})
	return out
}

// sampleCounts returns the number of stack samples in each period. nsPerSample is the thread time that one sample
// stands for.
func (t *callTree) sampleCounts(periods int, nsPerSample float64) (counts []int) {
	for _, ns := range t.time[:periods] {
		counts = append(counts, int(math.Round(ns/nsPerSample)))
	}
	return counts
}

// ratesDiffer reports whether the rates a/timeA and b/timeB differ significantly, where a and b are counts of samples.
// It uses a G-test with a significance level of 0.0001, so that few of a graph's hundreds of frames are highlighted by
// chance.
func ratesDiffer(a, timeA, b, timeB float64) bool {
	const critical = 15.1
	term := func(n, time float64) float64 {
		if n == 0 {
			return 0
		}
		return 2 * n * math.Log(n/time*(timeA+timeB)/(a+b))
	}
	return timeA > 0 && timeB > 0 && term(a, timeA)+term(b, timeB) > critical
}
