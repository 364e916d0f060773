package tui

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/workload"
)

// A Model is what is known of a run so far. It is safe for concurrent use, and never
// keeps anybody waiting for longer than it takes to make a screen.
type Model struct {
	mu    sync.Mutex
	title string
	total time.Duration // of the plan
	plan  *plan.Plan

	zero     time.Time // of the run's time line; the zero value until the load begins
	phase    string
	doing    string // what goes on before the first phase and after the last
	byHand   bool   // a person has changed the run
	held     string // the phase that a person has go on
	violated string // a contradiction that was found
	faults   []*fault
	nodes    []*node
	leads    map[int]string // leader of each shard
	load     workload.Progress
	points   []point
	usual    *usual // nil until the baseline is over
	told     []told
	latest   int64 // time of the latest sample
}

// A fault is one of the plan's as it stands.
type fault struct {
	plan.Fault
	state    state
	from, to time.Duration // in force
	nodes    string
	asked    string
	bit      run.Bit
	seen     string // what was measured, in words
	byHand   bool
}

type state int

const (
	planned state = iota
	inForce
	healed
	failed
)

// A point is the load of a second.
type point struct {
	at     time.Duration
	p99    float64 // ns
	okPerS float64
}

// usual is what the load was like in the baseline.
type usual struct{ p99, okPerS float64 }

// A told event is one that was put into words.
type told struct {
	at   time.Duration // meaningless before the run's zero
	live bool          // it is after that
	text string
}

// Most events that are kept to be shown, more than the tallest screen has lines.
const mostTold = 200

// New returns what is known of a run before it begins. label says which of several it is;
// "" if it is alone.
func New(p *plan.Plan, label string) *Model {
	m := &Model{plan: p, title: p.Scenario, leads: map[int]string{}, doing: "starting the nodes"}
	if label != "" {
		m.title = label
	}
	if n := len(p.Phases); n > 0 {
		m.total = p.Phases[n-1].End
	}
	for _, f := range p.Faults {
		m.faults = append(m.faults, &fault{Fault: f, nodes: aimedAt(f), asked: Dose(f.Params)})
	}
	for i := range p.Target.Nodes {
		m.nodes = append(m.nodes, newNode(fmt.Sprintf("n%d", i+1)))
	}
	return m
}

// aimedAt says in the scenario's words where a fault is to be.
func aimedAt(f plan.Fault) string {
	if f.From != "" || f.To != "" {
		return f.From + ">" + f.To
	}
	return f.On + f.Split
}

// Event takes in an event that happens now.
func (m *Model) Event(e run.Event, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e.Type == run.LoadStarted {
		m.zero = now.Add(-time.Duration(e.T))
	}
	if text := Line(e); text != "" {
		m.told = append(m.told, told{time.Duration(e.T), !m.zero.IsZero(), text})
		m.told = m.told[max(0, len(m.told)-mostTold):]
	}
	switch e.Type {
	case run.PhaseStarted:
		m.phase = e.Phase
		if e.Phase != "warmup" && e.Phase != "baseline" && m.usual == nil {
			m.usual = m.settled()
			m.remember()
		}
	case run.PhaseHeld:
		m.held, m.byHand = e.Phase, true
	case run.PhaseReleased:
		m.lengthen(time.Duration(e.T))
		m.held = ""
	case run.LoadEnded:
		m.phase, m.doing = "", "reading everything once more"
	case run.RunEnded:
		m.doing = "taking the nodes down"
	case run.Violated:
		m.violated = e.Text
	case run.LeaderChanged:
		shard := 0
		if d := dataOf[run.LeaderData](e); d.Shard != nil {
			shard = *d.Shard
		}
		m.leads[shard] = e.Node
	case run.NodeExited, run.NodeStarted:
		if i := slices.IndexFunc(m.nodes, func(n *node) bool { return n.name == e.Node }); i >= 0 {
			m.nodes[i].down = e.Type == run.NodeExited
		}
	}
	if i := slices.IndexFunc(m.faults, func(f *fault) bool { return f.ID == e.Fault }); i >= 0 {
		m.faults[i].event(e)
		m.byHand = m.byHand || m.faults[i].byHand
	}
}

// event takes in one of the fault's own.
func (f *fault) event(e run.Event) {
	at := time.Duration(e.T)
	if len(e.Nodes) > 0 && e.Type != run.FixApplied {
		f.nodes = strings.Join(e.Nodes, " ")
	}
	switch e.Type {
	case run.FaultFired:
		f.state, f.from = inForce, at
		f.asked = Dose(e.Requested)
	case run.FaultMeasured:
		f.bit, f.seen = e.Bit, e.Text
	case run.FaultRemoved:
		f.byHand = true
	case run.FaultHealed:
		f.state, f.to = healed, at
	case run.FaultFailed:
		if f.state == planned {
			f.state, f.from, f.to = failed, at, at
		}
		f.bit, f.seen = run.BitNo, e.Text
	}
}

// lengthen has the phase that is held go on until now, and puts off what comes after it.
func (m *Model) lengthen(now time.Duration) {
	i := slices.IndexFunc(m.plan.Phases, func(p plan.Phase) bool { return p.Name == m.held })
	if i < 0 || now <= m.plan.Phases[i].End {
		return
	}
	m.plan = m.plan.PutOff(m.plan.Phases[i].End, now-m.plan.Phases[i].End)
	m.total = m.plan.Phases[len(m.plan.Phases)-1].End
	for i, f := range m.plan.Faults {
		m.faults[i].Start, m.faults[i].End = f.Start, f.End
	}
}

// settled is the load of the baseline: the middle of what was seen of each of its seconds.
// The first second still has the warm-up's in it.
func (m *Model) settled() *usual {
	i := slices.IndexFunc(m.plan.Phases, func(p plan.Phase) bool { return p.Name == "baseline" })
	if i < 0 {
		return nil
	}
	var p99, rate []float64
	for _, p := range m.points {
		if p.at >= m.plan.Phases[i].Start+time.Second && p.at <= m.plan.Phases[i].End+time.Second/2 && p.p99 > 0 {
			p99, rate = append(p99, p.p99), append(rate, p.okPerS)
		}
	}
	if p99 == nil {
		return nil
	}
	return &usual{middle(p99), middle(rate)}
}

// middle returns the median of xs, which it sorts.
func middle(xs []float64) float64 {
	slices.Sort(xs)
	return xs[len(xs)/2]
}

// Load takes in the load's latest second.
func (m *Model) Load(p workload.Progress, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.load = p
	if m.zero.IsZero() || m.phase == "" || p.OK+p.Failed+p.Unknown == 0 {
		return
	}
	m.points = append(m.points, point{now.Sub(m.zero), float64(p.P99), p.OKPerS})
}

// Sample takes in what was measured of a node.
func (m *Model) Sample(s run.Sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latest = max(m.latest, s.T)
	for _, n := range m.nodes {
		if n.name == s.Node {
			n.sample(s)
			return
		}
	}
}

// ratio returns how many times b fits into a; 0 if that says nothing.
func ratio(a, b float64) float64 {
	if r := a / b; b > 0 && !math.IsNaN(r) && !math.IsInf(r, 0) {
		return r
	}
	return 0
}
