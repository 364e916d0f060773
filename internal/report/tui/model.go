package tui

import (
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/workload"
)

// A Model holds the current state of a run for the live terminal view. It is safe for concurrent use, and blocks a
// caller for at most the time to render one screen.
type Model struct {
	mu            sync.Mutex
	title         string
	totalDuration time.Duration // planned duration of the run
	plan          *plan.Plan

	startTime        time.Time // wall-clock time of the run's time 0; the zero value until the load begins
	phase            string
	activity         string // status text shown before the first phase and after the last
	changedManually  bool   // whether the user has changed the run by healing a fault or prolonging a phase
	heldPhase        string // the phase that the user is keeping from ending; "" if there is none
	violation        string // description of the consistency violation found; "" if there is none
	faults           []*fault
	nodes            []*node
	leaders          map[int]string // leader of each shard
	load             workload.Progress
	loadPoints       []loadPoint
	baseline         *baselineLoad // nil until the baseline is over
	eventLines       []eventLine
	latestSampleTime int64 // time of the latest sample
}

// A fault is a planned fault with its current state.
type fault struct {
	plan.Fault
	state                faultState
	injectedAt, healedAt time.Duration // when the fault was actually injected and healed
	nodes                string        // the label of site, or the selector until the fault is injected
	site                 run.Site
	requestedParams      string
	verified             run.Bit
	measurement          string // the probe's measurement, or the reason why the fault failed
	healedManually       bool
}

// label returns the fault's id, followed by its name if it has one.
func (f *fault) label() string { return strings.TrimSpace(f.ID + " " + f.Name) }

type faultState int

const (
	faultPlanned faultState = iota
	faultActive
	faultHealed
	faultFailed
)

// A loadPoint holds the load's p99 latency and throughput over one second.
type loadPoint struct {
	at     time.Duration
	p99    float64 // the p99 latency in ns
	okPerS float64

	atLeastFrom time.Duration // see [workload.Progress]
}

// baselineLoad holds the load's median metrics in the baseline phase.
type baselineLoad struct{ p99, okPerS float64 }

// An eventLine is one line of the event list.
type eventLine struct {
	at      time.Duration // time since the run's time 0; valid only if hasTime is set
	hasTime bool          // whether the load had started when the event occurred
	text    string
}

// maxEventLines is the number of event lines that a Model keeps. It exceeds the height of the tallest screen.
const maxEventLines = 200

// New returns the state of a run before it starts. label identifies one of several runs; it is "" for a single run.
func New(p *plan.Plan, label string) *Model {
	m := &Model{plan: p, title: p.Scenario, leaders: map[int]string{}, activity: "starting the nodes"}
	if label != "" {
		m.title = label
	}
	if n := len(p.Phases); n > 0 {
		m.totalDuration = p.Phases[n-1].End
	}
	for _, f := range p.Faults {
		params := text.FormatRequested(f.Kind, f.Params)
		m.faults = append(m.faults, &fault{Fault: f, nodes: selectorOf(f), requestedParams: params})
	}
	for _, n := range p.Target.Layout() {
		if n.Serves || len(p.Target.Groups) > 0 {
			m.nodes = append(m.nodes, newNode(n.Name))
		}
	}
	return m
}

// selectorOf returns the nodes or links that a fault targets, as the scenario writes them.
func selectorOf(f plan.Fault) string {
	if f.From != "" || f.To != "" {
		return f.From + ">" + f.To
	}
	return f.On + f.Split
}

// Event records an event that occurred at now.
func (m *Model) Event(e run.Event, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e.Type == run.LoadStarted {
		m.startTime = now.Add(-time.Duration(e.T))
	}
	if m.plan.Load.IsSteered() {
		m.addSteeredStep(e)
	}
	if text := EventLine(WithNames(e, m.plan)); text != "" {
		m.eventLines = append(m.eventLines, eventLine{time.Duration(e.T), !m.startTime.IsZero(), text})
		m.eventLines = m.eventLines[max(0, len(m.eventLines)-maxEventLines):]
	}
	switch e.Type {
	case run.PhaseStarted:
		// The recovery phase may start late, because it waits for the last fault to heal.
		if n := len(m.plan.Phases); n > 1 && e.Phase == "recovery" && !m.plan.Load.IsSteered() {
			planned := m.plan.Phases[n-1].Start
			m.plan = m.plan.PutOff(planned, max(time.Duration(e.T)-planned, 0))
			m.totalDuration = m.plan.Phases[n-1].End
		}
		m.phase = e.Phase
		if e.Phase != "warmup" && e.Phase != "baseline" && m.baseline == nil {
			m.baseline = m.measureBaseline()
			m.saveNodeBaselines()
		}
	case run.PhaseHeld:
		m.heldPhase = e.Phase
		m.changedManually = true
	case run.PhaseReleased:
		m.extendHeldPhase(time.Duration(e.T))
		m.heldPhase = ""
	case run.LoadEnded:
		m.phase = ""
		m.activity = "running the final reads"
	case run.RunEnded:
		m.activity = "stopping the nodes"
	case run.ViolationFound:
		m.violation = e.Text
	case run.LeaderChanged:
		shard := 0
		if d := eventData[run.LeaderData](e); d.Shard != nil {
			shard = *d.Shard
		}
		m.leaders[shard] = e.Node
	case run.NodeExited, run.NodeStarted:
		if i := slices.IndexFunc(m.nodes, func(n *node) bool { return n.name == e.Node }); i >= 0 {
			m.nodes[i].down = e.Type == run.NodeExited
		}
	}
	if i := slices.IndexFunc(m.faults, func(f *fault) bool { return f.ID == e.Fault }); i >= 0 {
		m.faults[i].applyEvent(e)
		m.changedManually = m.changedManually || m.faults[i].healedManually
	}
}

// applyEvent updates the fault's state from an event about this fault.
func (f *fault) applyEvent(e run.Event) {
	at := time.Duration(e.T)
	if len(e.Nodes) > 0 && e.Type != run.FixApplied {
		f.nodes = strings.Join(e.Nodes, " ")
		f.site = e.Site()
	}
	switch e.Type {
	case run.FaultFired:
		f.state = faultActive
		f.injectedAt = at
		f.requestedParams = text.FormatRequested(e.Kind, e.Requested)
	case run.FaultMeasured:
		f.verified = e.Bit
		f.measurement = e.Text
	case run.FaultRemoved:
		f.healedManually = true
	case run.FaultHealed:
		f.state = faultHealed
		f.healedAt = at
	case run.TriggerFired:
		f.Start, f.End = at, at+f.End-f.Start
	case run.FaultFailed, run.TriggerExpired:
		if f.state == faultPlanned {
			f.state = faultFailed
			f.injectedAt = at
			f.healedAt = at
		}
		f.verified = run.EffectAbsent
		f.measurement = e.Text
	}
}

// extendHeldPhase moves the end of the phase that the user is prolonging to now, and postpones all later phases and
// faults accordingly.
func (m *Model) extendHeldPhase(now time.Duration) {
	i := slices.IndexFunc(m.plan.Phases, func(p plan.Phase) bool { return p.Name == m.heldPhase })
	if i < 0 || now <= m.plan.Phases[i].End {
		return
	}
	m.plan = m.plan.PutOff(m.plan.Phases[i].End, now-m.plan.Phases[i].End)
	m.totalDuration = m.plan.Phases[len(m.plan.Phases)-1].End
	for i, f := range m.plan.Faults {
		m.faults[i].Start, m.faults[i].End = f.Start, f.End
	}
}

// measureBaseline returns the medians of the per-second load metrics in the baseline phase, or nil if there are none.
// It skips the phase's first second, whose metrics still include the warm-up.
func (m *Model) measureBaseline() *baselineLoad {
	i := slices.IndexFunc(m.plan.Phases, func(p plan.Phase) bool { return p.Name == "baseline" })
	if i < 0 {
		return nil
	}
	var p99, rate []float64
	for _, p := range m.loadPoints {
		if p.at >= m.plan.Phases[i].Start+time.Second && p.at <= m.plan.Phases[i].End+time.Second/2 && p.p99 > 0 {
			p99 = append(p99, p.p99)
			rate = append(rate, p.okPerS)
		}
	}
	if p99 == nil {
		return nil
	}
	return &baselineLoad{stats.Median(p99), stats.Median(rate)}
}

// Load records the load generator's metrics for the latest second.
func (m *Model) Load(p workload.Progress, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.load = p
	if m.startTime.IsZero() || m.phase == "" || p.OK+p.Failed+p.Unknown == 0 {
		return
	}
	m.loadPoints = append(m.loadPoints, loadPoint{now.Sub(m.startTime), float64(p.P99), p.OKPerS, p.AtLeastFrom})
}

// AddSample records a node's telemetry sample.
func (m *Model) AddSample(s run.Sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latestSampleTime = max(m.latestSampleTime, s.T)
	for _, n := range m.nodes {
		if n.name == s.Node {
			n.addSample(s)
			return
		}
	}
}

// safeRatio returns a/b, or 0 if b is not positive or the result is not finite.
func safeRatio(a, b float64) float64 {
	if r := a / b; b > 0 && !math.IsNaN(r) && !math.IsInf(r, 0) {
		return r
	}
	return 0
}
