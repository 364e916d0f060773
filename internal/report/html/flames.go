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
	maxMissingNotes = 10  // the number of notes about missing stacks or function names
)

// A profileKind is one of the profiles that a stack sample holds.
type profileKind struct {
	name string // the suffix of the id of the profile's element in page.html
	// sampleNS is the time that one sample stands for, in ns. It is 0 if each stack sample states its own rate.
	sampleNS float64
	// minSamples is the fewest samples that a graph needs in at least one period. With fewer, it would show
	// mostly chance.
	minSamples int
	stacks     func(run.StackSample) []run.Stack
}

// Indices of profileKinds.
const (
	onCPUProfile = iota
	offCPUProfile
	goroutineProfile
)

// profileKinds lists the profiles in the order of the page.
var profileKinds = [...]profileKind{
	onCPUProfile:     {"on", 0, 20, func(s run.StackSample) []run.Stack { return s.OnCPU }},
	offCPUProfile:    {"off", 2e8, 10, func(s run.StackSample) []run.Stack { return s.OffCPU }},
	goroutineProfile: {"goroutines", 5e7, 10, goroutineStacks},
}

// goroutineStacks returns the stacks of the waiting goroutines, each below a frame that names its wait, as "[mutex]".
func goroutineStacks(sample run.StackSample) (stacks []run.Stack) {
	for _, g := range sample.Goroutines {
		stacks = append(stacks, run.Stack{Frames: "[" + string(g.Wait) + "];" + g.Frames, NS: g.NS})
	}
	return stacks
}

// A FlameGraph is the data of one flame graph: one of a node's profiles in each of the compared periods.
type FlameGraph struct {
	Node    string  `json:"node"`
	Profile string  `json:"profile"` // "on" or "off" the CPU, or "goroutines"
	Frames  []Frame `json:"frames"`  // in depth-first order; the first is the root
	Samples []int   `json:"samples"` // number of stack samples in each period
	// MinSamples is the number of samples that at least one period needs for the graph to be drawn.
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
	// Missing describes the stacks or function names that could not be read, each with what would provide them.
	Missing []string
	graphs  []FlameGraph
	periods []flamePeriod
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
	w := worstSlowdown(res.Diagnosis)
	if w != nil && w.Start >= 2*minLength && w.End-w.Start >= minLength {
		return []flamePeriod{
			{"before the slowdown", [][2]int64{{0, w.Start}}}, {"slowdown", [][2]int64{{w.Start, w.End}}},
		}
	}
	return wholeRunPeriod(end)
}

func wholeRunPeriod(end int64) []flamePeriod {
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

// A nodeProfile holds a node's call tree for each of the profileKinds, and how long the node was sampled in each
// period, in ns.
type nodeProfile struct {
	trees     [len(profileKinds)]callTree
	sampledNS [maxFlamePeriods]float64
}

// A profileSet sums the stack samples of a run by node and period.
type profileSet struct {
	periods []flamePeriod
	nodes   map[string]*nodeProfile
	// sampleNS is the time that one sample of each profile stands for, in ns.
	sampleNS [len(profileKinds)]float64
	idle     map[string]bool // caches whether an off-CPU stack is idle, because classifying it is slow
	missing  []string
}

// readProfiles sums the stack samples of a run. On an error it returns what could be read.
func readProfiles(fsys fs.FS, periods []flamePeriod) (set *profileSet, readErr error) {
	set = &profileSet{periods: periods, nodes: map[string]*nodeProfile{}, idle: map[string]bool{}}
	for k, kind := range profileKinds {
		set.sampleNS[k] = kind.sampleNS
	}
	for sample, err := range run.Stacks(fsys) {
		if err == nil {
			set.add(sample)
		} else if !errors.Is(err, fs.ErrNotExist) {
			readErr = err
		}
	}
	return set, readErr
}

func (s *profileSet) add(sample run.StackSample) {
	s.sampleNS[onCPUProfile] = 1e9 / float64(sample.OnCPUHz())
	for _, missing := range sample.Missing {
		if len(s.missing) < maxMissingNotes && !slices.Contains(s.missing, missing) {
			s.missing = append(s.missing, missing)
		}
	}
	for i, period := range s.periods {
		if period.contains(sample) {
			s.addToPeriod(sample, i)
		}
	}
}

func (s *profileSet) addToPeriod(sample run.StackSample, period int) {
	node := cmp.Or(s.nodes[sample.Node], &nodeProfile{})
	s.nodes[sample.Node] = node
	node.sampledNS[period] += float64(sample.IntervalNS)
	for k, kind := range profileKinds {
		for _, stack := range kind.stacks(sample) {
			if k != offCPUProfile || !s.isIdle(stack.Frames) {
				node.trees[k].add(stack.Frames, period, float64(stack.NS))
			}
		}
	}
}

func (s *profileSet) isIdle(frames string) bool {
	if _, known := s.idle[frames]; !known {
		s.idle[frames] = run.StackKind(frames, false) == run.StackIdle
	}
	return s.idle[frames]
}

// drawableNodes returns the nodes that have enough samples for at least one graph.
func (s *profileSet) drawableNodes() (names []string) {
	for name, node := range s.nodes {
		for k, kind := range profileKinds {
			if slices.Max(node.trees[k].sampleCounts(len(s.periods), s.sampleNS[k])) >= kind.minSamples {
				names = append(names, name)
				break
			}
		}
	}
	return names
}

// readFlames returns the flame graphs of a run, or nil if no node has enough stack samples for a graph. If no single
// period has enough, the graphs show the whole run. On an error it returns what could be read.
func readFlames(fsys fs.FS, res run.Result, end int64) (*flameGraphs, error) {
	set, readErr := readProfiles(fsys, flamePeriods(res, end))
	if len(set.drawableNodes()) == 0 && len(set.periods) > 1 {
		set, readErr = readProfiles(fsys, wholeRunPeriod(end))
	}
	out := &flameGraphs{Nodes: set.drawableNodes(), Missing: set.missing, periods: set.periods}
	if len(out.Nodes) == 0 {
		return nil, readErr
	}
	slices.SortFunc(out.Nodes, compareSuspectsFirst(res.Diagnosis))
	out.Omitted = max(len(out.Nodes)-maxFlameNodes, 0)
	out.Nodes = out.Nodes[:len(out.Nodes)-out.Omitted]
	for _, p := range set.periods {
		out.Periods = append(out.Periods, p.title)
	}
	for _, name := range out.Nodes {
		node := set.nodes[name]
		for k, kind := range profileKinds {
			out.graphs = append(out.graphs, FlameGraph{
				Node: name, Profile: kind.name, MinSamples: kind.minSamples,
				Frames:  node.trees[k].widestFrames(node.sampledNS[:len(set.periods)], set.sampleNS[k]),
				Samples: node.trees[k].sampleCounts(len(set.periods), set.sampleNS[k]),
			})
		}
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
		case slices.ContainsFunc(d.Suspects, func(s run.Suspect) bool { return slices.Contains(s.AllNodes(), node) }):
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
