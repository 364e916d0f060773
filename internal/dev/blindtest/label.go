package blindtest

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strings"

	"brownout/internal/campaign/turns"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A Truth is one injected fault, as recorded in the run's events.
type Truth struct {
	Fault    string
	Kind     string
	Culprit  string
	Role     string   // leader, follower or cache
	Nodes    []string // nodes that are correct to blame; for several links, their common nodes
	Dose     map[string]any
	Severity string // fault intensity, as text
	Start    int64  // ns, as all times here
	End      int64
	Effect   Effect // client impact while no other fault was active
}

// A Case is an interval with one or more active faults.
type Case struct {
	Dir        string
	Start, End int64
	Truths     []Truth
	Effect     Effect
}

// Clean is an interval with no fault in it or shortly before it.
type Clean struct {
	Dir        string
	Start, End int64
	Effect     Effect // client impact from some other cause
}

// An Effect is the client impact in an interval.
type Effect struct {
	Known bool // the interval was long enough to measure
	Felt  bool
	What  string             // metric that changed most, if there was impact
	Times float64            // factor by which that metric was worse than in the nearby baseline
	Slow  float64            // largest such factor among p50 and p99 of reads and writes, with or without impact
	Lost  map[string]float64 // added median latency of reads and writes, in ns
}

// Labels are the ground truth of one run.
type Labels struct {
	Dir    string
	Nodes  int
	Cases  []Case
	Clean  []Clean
	Spread map[string]float64 // variation of each metric over clean intervals, as a factor
	No     []string           // excluded faults, with the reason
	Busy   int                // number of cases and clean intervals excluded because the host was busy
}

const (
	second   = int64(1e9)
	stretch  = int64(turns.Stretch)
	after    = 2 * second     // a fault's echo
	shortest = 3 * second / 2 // in which an effect can be told
	least    = 1.3            // a change that counts
	sigmas   = 3              // of the usual spread, that a change has to exceed as well
	few      = 3              // calm stretches that a time is compared with
	normal   = 1.4826         // a median absolute deviation in standard deviations
	reads    = "get"
	writes   = "put"
)

// Label reads a run's plan, events and history. It must be called after the diagnosis.
func Label(fsys fs.FS, dir string) (Labels, error) {
	l := Labels{Dir: dir}
	var p plan.Plan
	if err := run.ReadJSON(fsys, run.PlanFile, &p); err != nil {
		return l, err
	}
	l.Nodes = p.Target.Nodes
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return l, err
	}
	ops, _, err := history.ReadFiles(fsys, run.HistoryFile)
	if err != nil {
		return l, err
	}
	truths, no := truthsOf(&p, events)
	l.No = no
	w := window(p.Phases, "baseline")
	end := int64(p.Phases[len(p.Phases)-1].End)
	c := newClients(ops, calmOf(truths, w, end))
	l.Spread = c.spread
	busy, err := turns.ReadOthers(events)
	if err != nil {
		return l, err
	}
	for _, s := range c.calm {
		if busy.Busy(s[0], s[1]) {
			l.Busy++
			continue
		}
		l.Clean = append(l.Clean, Clean{dir, s[0], s[1], c.effect(s[0], s[1])})
	}
	for _, one := range casesOf(dir, truths, c) {
		if busy.Busy(one.Start, one.End) {
			l.Busy++
			continue
		}
		l.Cases = append(l.Cases, one)
	}
	return l, nil
}

func window(phases []plan.Phase, name string) int64 {
	for _, p := range phases {
		if p.Name == name {
			return int64(p.Start)
		}
	}
	return 0
}

// truthsOf returns the faults that were in force, in the order of their start.
func truthsOf(p *plan.Plan, events []run.Event) (out []Truth, no []string) {
	leader := leaderAt(events)
	for _, f := range p.Faults {
		t := Truth{Fault: f.ID, Kind: f.Kind, Culprit: culpritOf(f), Dose: f.Params, Severity: words(f.Params)}
		bit := run.BitUnmeasured
		why := "it was never injected"
		for _, e := range events {
			if e.Fault != f.ID {
				continue
			}
			switch e.Type {
			case run.FaultFired:
				t.Start, t.Nodes = e.T, blamed(e.Nodes)
				t.Role = roleOf(t.Nodes, leader(e.T))
			case run.FaultMeasured:
				bit, why = e.Bit, e.Text
			case run.FaultHealed:
				t.End = e.T
			}
		}
		switch {
		case t.Start == 0 || t.End == 0:
			no = append(no, fmt.Sprintf("%s %s: %s", f.ID, f.Kind, "was not active"))
			if t.Start > 0 { // until the end, by all that is known
				t.End, t.Culprit = int64(p.Phases[len(p.Phases)-1].End), ""
				out = append(out, t)
			}
			continue
		case t.Culprit == "":
			no = append(no, fmt.Sprintf("%s %s: the blind test knows no culprit for it", f.ID, f.Kind))
		case bit != run.BitYes:
			no = append(no, fmt.Sprintf("%s %s (%s): verified %s: %s", f.ID, f.Kind, t.Severity, bit, why))
			t.Culprit = ""
		}
		out = append(out, t)
	}
	for i, e := range events {
		if e.Type != run.NodeExited {
			continue
		}
		if d, err := run.Unpack[run.ExitData](e); err != nil || d.Expected {
			continue
		}
		no = append(no, e.Node+" ended by itself")
		out = append(out, Truth{Start: e.T, End: back(events[i:], e.Node, int64(p.Phases[len(p.Phases)-1].End))})
	}
	slices.SortStableFunc(out, func(a, b Truth) int { return cmp.Compare(a.Start, b.Start) })
	return out, no
}

// back is when a node that ended serves again: never means the run's end.
func back(events []run.Event, node string, end int64) int64 {
	for _, e := range events {
		if e.Type == run.NodeReady && e.Node == node {
			return e.T
		}
	}
	return end
}

// words has a dose as people read it.
func words(p plan.Params) string {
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

// blamed are the nodes that a fault's places mean: themselves, or the ends that all of
// its links have in common. The one link between two nodes is as much the one's as the other's.
func blamed(places []string) []string {
	count, links := map[string]int{}, 0
	for _, place := range places {
		from, to, link := strings.Cut(place, ">")
		if !link {
			count[place] = len(places)
			continue
		}
		links++
		count[from]++
		count[to]++
	}
	if links == 0 {
		return slices.Clone(places)
	}
	maps.DeleteFunc(count, func(name string, n int) bool { return n < links || name == "client" })
	return slices.Sorted(maps.Keys(count))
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

// leaderAt returns which node led at a time.
func leaderAt(events []run.Event) func(int64) string {
	return func(t int64) (name string) {
		for _, e := range events {
			if e.Type == run.LeaderChanged && e.T <= t && e.Node != "" { // one that does not answer for a moment still leads
				name = e.Node
			}
		}
		return name
	}
}

// calmOf cuts the time without faults into stretches, as many as fit before each fault.
func calmOf(truths []Truth, start, end int64) (out [][2]int64) {
	free := start
	cut := func(until int64) {
		var some [][2]int64
		for until-stretch >= free {
			some = append(some, [2]int64{until - stretch, until})
			until -= stretch
		}
		slices.Reverse(some)
		out = append(out, some...)
	}
	for _, t := range truths {
		cut(t.Start)
		free = max(free, t.End+after)
	}
	cut(end)
	return out
}

// casesOf joins faults that were in force at once.
func casesOf(dir string, truths []Truth, c *clients) (out []Case) {
	for i := 0; i < len(truths); {
		one := Case{Dir: dir, Start: truths[i].Start, End: truths[i].End}
		for ; i < len(truths) && truths[i].Start < one.End; i++ {
			one.End = max(one.End, truths[i].End)
			one.Truths = append(one.Truths, truths[i])
		}
		if slices.ContainsFunc(one.Truths, func(t Truth) bool { return t.Culprit == "" }) {
			continue
		}
		one.Effect = c.effect(one.Start, one.End)
		for j := range one.Truths {
			t := &one.Truths[j]
			from, to := t.Start, t.End
			for k, o := range one.Truths {
				switch {
				case k == j:
				case o.Start > t.Start:
					to = min(to, o.Start)
				default:
					from = max(from, o.End)
				}
			}
			if to-from >= shortest {
				t.Effect = c.effect(from, to)
			}
		}
		out = append(out, one)
	}
	return out
}

// clients are a run's operations, and how they go when all is calm.
type clients struct {
	ops    []history.Op // by the time they were due
	calm   [][2]int64
	of     []map[string]float64 // the numbers of each calm stretch
	spread map[string]float64   // what a number exceeds by chance, as a factor
}

func newClients(all []history.Op, calm [][2]int64) *clients {
	c := &clients{calm: calm, spread: map[string]float64{}}
	for _, o := range all {
		if o.Phase == "" {
			c.ops = append(c.ops, o)
		}
	}
	slices.SortStableFunc(c.ops, func(a, b history.Op) int { return cmp.Compare(a.Due, b.Due) })
	for _, s := range calm {
		c.of = append(c.of, c.numbers(s[0], s[1]))
	}
	off := map[string][]float64{}
	for i, s := range calm {
		for name, times := range c.worseAt(c.of[i], s[0], i) {
			off[name] = append(off[name], math.Abs(math.Log(times)))
		}
	}
	for name, d := range off {
		c.spread[name] = math.Exp(sigmas * normal * stats.Median(d))
	}
	return c
}

// near returns the calm stretches that a time is compared with: the last ones before it, and
// the next ones after it.
func (c *clients) near(t int64, but int) (before, after []map[string]float64) {
	for i := len(c.calm) - 1; i >= 0 && len(before) < few; i-- {
		if i != but && c.calm[i][1] <= t {
			before = append(before, c.of[i])
		}
	}
	for i := 0; i < len(c.calm) && len(after) < few; i++ {
		if i != but && c.calm[i][1] > t {
			after = append(after, c.of[i])
		}
	}
	return before, after
}

// worseAt returns how many times worse the numbers of a time are than in calm times before it
// and after it, whichever is less: a host gets slower and faster by itself, too.
func (c *clients) worseAt(now map[string]float64, t int64, but int) map[string]float64 {
	before, after := c.near(t, but)
	out := worse(now, before)
	for name, times := range worse(now, after) {
		if was, ok := out[name]; !ok || times < was {
			out[name] = times
		}
	}
	return out
}

// numbers are what clients measured of the operations that were due in a time.
func (c *clients) numbers(start, end int64) map[string]float64 {
	from, _ := slices.BinarySearchFunc(c.ops, start, func(o history.Op, t int64) int { return cmp.Compare(o.Due, t) })
	hists := map[string]*stats.Hist{reads: {}, writes: {}}
	due, ok := 0, 0
	for _, o := range c.ops[from:] {
		if o.Due >= end {
			break
		}
		kind := writes
		if o.Kind == history.Get {
			kind = reads
		}
		hists[kind].Record(o.Return - o.Due)
		due++
		ok += btoi(o.Outcome == history.OK && o.Return <= end+second/10)
	}
	out := map[string]float64{}
	for kind, h := range hists {
		if h.N() < 20 {
			continue
		}
		out["p50("+kind+")"] = float64(max(h.Quantile(0.5), 1))
		out["p99("+kind+")"] = float64(max(h.Quantile(0.99), 1))
	}
	if due > 0 {
		out["throughput"] = float64(max(ok, 1)) / float64(due)
	}
	return out
}

// worse returns how many times worse numbers are than the median of others.
func worse(now map[string]float64, before []map[string]float64) map[string]float64 {
	out := map[string]float64{}
	for name, v := range now {
		var was []float64
		for _, b := range before {
			if x, ok := b[name]; ok {
				was = append(was, x)
			}
		}
		if len(was) == 0 {
			continue
		}
		out[name] = v / stats.Median(was)
		if name == "throughput" {
			out[name] = 1 / out[name]
		}
	}
	return out
}

// effect compares a time with the calm around it.
func (c *clients) effect(start, end int64) Effect {
	e := Effect{Lost: map[string]float64{}}
	i := slices.IndexFunc(c.calm, func(s [2]int64) bool { return s[0] == start && s[1] == end })
	now := c.numbers(start, end)
	times := c.worseAt(now, start, i)
	for _, kind := range []string{reads, writes} {
		if by, ok := times["p50("+kind+")"]; ok {
			e.Lost[kind] = max(0, now["p50("+kind+")"]*(1-1/by))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(times)) {
		e.Known = true
		by, limit := times[name], max(least, c.spread[name])
		if name == "throughput" {
			limit = max(1/(2-least), c.spread[name]) // 30 % less
		} else {
			e.Slow = max(e.Slow, by)
		}
		if by >= limit && by > e.Times {
			e.Felt, e.What, e.Times = true, name, by
		}
	}
	return e
}
