package process

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/stats"
)

// Tolerances of GC pauses, and how to read the runtime's statistics. A GC pause seen through pings may be longer than
// other pauses. The lengths that the runtime itself reports have a tighter lower bound.
const (
	gcLate     = 60 * time.Millisecond
	gcOwnShare = 0.03
	gcOwnLeast = 5 * time.Millisecond

	accountPath                = "/debug/pprof/heap"
	accountTries, accountPause = 5, 40 * time.Millisecond
)

// A pauseMeter measures pauses by the scheduler's state of the nodes' threads. A GC pause is invisible to the
// scheduler, so it is measured by 200 to 1000 pings per second. If the target reports its Go runtime's GC statistics,
// a GC pause must appear in them, and a freeze must not.
type pauseMeter struct {
	b      *Bench
	nodes  []string
	gc     bool // the pauses are real GC pauses, which the runtime must report
	asGC   bool // the fault is gc.pause, which may be emulated
	length time.Duration
	every  time.Duration
	// returns the next randomly generated pause length; nil if all pauses have the same length
	draw  func() time.Duration
	drawn []time.Duration

	liveness.Monitors
	before []admin.GCStats // for each node: its GC statistics at baseline; zero if it reports none
	begun  time.Time       // when the baseline ended

	asked fault.WatchPeriod // tracks the calls of Undone
}

func meterPause(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return NewPauseMeter(b, site, d, false)
}

// NewPauseMeter returns the meter of process.pause, or with gc that of gc.pause.
func NewPauseMeter(b *Bench, site fault.Site, d fault.Dose, gc bool) (fault.Meter, error) {
	m := &pauseMeter{b: b, nodes: site.Nodes, asGC: gc, length: d.Duration("length"), every: d.Duration("every")}
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m.Signal = liveness.Threads
	if name := d.String("process"); name != "" {
		m.Signal = liveness.ThreadsOf(name, named)
	}
	m.gc = gc && CanPauseGC(nodes)
	if m.gc {
		m.Signal = liveness.Pings
	}
	if d.String("dist") == "pareto" {
		lengths := b.PauseLengths(site.Nodes)
		m.draw = func() time.Duration { return lengths(d) }
	}
	return m, nil
}

func (m *pauseMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	every := min(max(m.length/50, time.Millisecond), 5*time.Millisecond)
	if err := m.Start(ctx, m.b.Bench, m.nodes, every, max(m.length/4, 2*every)); err != nil {
		return fault.Reading{}, err
	}
	m.before = make([]admin.GCStats, len(m.Nodes))
	for i, n := range m.Nodes {
		acc, err := GCStatsOf(ctx, n)
		if err != nil && m.gc {
			return fault.Reading{}, fmt.Errorf("read the GC pause statistics of %s: %w", n.Name(), err)
		}
		m.before[i] = acc
	}
	m.begun = time.Now()
	_, usual, _ := m.Of[0].State(m.begun)
	return fault.Reading{Values: map[string]any{"gap_p50_ns": int64(usual)}}, nil
}

// GCStatsOf reads the GC statistics of a node's Go runtime, or returns [admin.ErrNoSocket] if the target has none.
func GCStatsOf(ctx context.Context, n *cluster.Node) (admin.GCStats, error) {
	if !cluster.Serves(n.Target(), accountPath) {
		return admin.GCStats{}, admin.ErrNoSocket
	}
	return admin.Of(n).GCStats(ctx)
}

// requestedQuantile returns the q-quantile of the lengths of the first n requested pauses.
func (m *pauseMeter) want(q float64, n int) time.Duration {
	if m.draw == nil {
		return m.length
	}
	for len(m.drawn) < n {
		m.drawn = append(m.drawn, m.draw())
	}
	return stats.Quantile(m.drawn[:n], q)
}

func (m *pauseMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	end := time.Now()
	emulated := m.asGC && (!m.gc || m.b.emulates(m.nodes))
	m.gc = m.asGC && !emulated
	// A node that is paused right now cannot report its statistics, so give it a second.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	var all, own []time.Duration
	var bad []string
	accounts := 0 // number of nodes whose GC statistics could be read
	for i, n := range m.Nodes {
		m.Of[i].Settled(ctx, end)
		acc, err := GCStatsOf(ctx, n)
		end := end
		// the node was paused until a moment ago
		if _, _, last := m.Of[i].State(m.begun); err == nil && last.Before(end) {
			end = time.Now()
			m.Of[i].Settled(ctx, end)
		}
		gaps, usual, last := m.Of[i].State(m.begun)
		outside := m.pauses(liveness.Lengths(gaps), usual, end.Sub(m.begun))
		all = append(all, outside...)
		var inside []time.Duration
		for try := 0; err == nil; try++ {
			inside = acc.Since(m.before[i], m.length/2)
			// The runtime records a pause only at the end of its GC cycle, so the latest pause may still be missing.
			if !m.gc || len(inside) >= len(outside) || try == accountTries || !fault.Sleep(ctx, accountPause) {
				break
			}
			acc, err = GCStatsOf(ctx, n)
		}
		if err == nil {
			accounts++
		}
		own = append(own, inside...)
		why := m.judge(outside, inside, err, end.Sub(last), usual)
		if why != "" {
			bad = append(bad, n.Name()+": "+why)
		}
	}
	values := map[string]any{
		"p50_ns": int64(stats.Quantile(all, 0.5)), "max_ns": int64(stats.Quantile(all,
			1)), "n": len(all), "runtime_n": len(own),
	}
	if len(own) > 0 {
		values["runtime_p50_ns"] = int64(stats.Quantile(own, 0.5))
	}
	why := ""
	if emulated {
		why = "emulated by stopping the process: "
		values["emulated"] = true
	}
	if bad != nil {
		return fault.Reading{Values: values}, fault.Answer{Why: why + strings.Join(bad, "; ")}, nil
	}
	why += fmt.Sprintf("paused for %s (requested %s); p50 of %s", fault.Short(stats.Quantile(all, 0.5)),
		fault.Short(m.want(0.5, len(all))), fault.Plural(len(all), m.Signal.Gap))
	if m.draw != nil {
		why += fmt.Sprintf("; longest %s (requested %s)",
			fault.Short(stats.Quantile(all, 1)), fault.Short(m.want(1, len(all))))
		values["asked_p50_ns"], values["asked_max_ns"] = int64(m.want(0.5, len(all))), int64(m.want(1, len(all)))
	}
	if m.gc {
		why += fmt.Sprintf("; the runtime reports GC pauses of %s (p50, n=%d)", fault.Short(stats.Quantile(own, 0.5)),
			len(own))
	} else {
		if accounts > 0 {
			why += "; the runtime reports no such GC pause"
		}
		for _, n := range m.Nodes {
			if stuck, _ := m.b.stuck.Load(n.Name()); stuck != nil && stuck != "" {
				why += fmt.Sprintf("; the freeze is pending for %s, which runs no user code until then", stuck)
			}
		}
	}
	return fault.Reading{Values: values}, fault.Answer{Yes: true, Why: why}, nil
}

// pausesAmong returns the gaps that count as pauses. It returns no more than were scheduled in the observed time.
func (m *pauseMeter) pauses(gaps []time.Duration, usual, observed time.Duration) []time.Duration {
	most := 1
	if m.every > 0 {
		most += int(observed / m.every)
	}
	return fault.Stalls(gaps, usual, m.length, most)
}

// judge returns why one node's pauses do not match the requested ones, or "" if they do. observed are the pauses that
// the meter saw, and reported are those in the runtime's GC statistics.
func (m *pauseMeter) judge(outside, inside []time.Duration, noAccount error, silent, usual time.Duration) string {
	if len(outside) == 0 {
		why := fmt.Sprintf("no %s of at least half the requested %s", m.Signal.Gap, fault.Short(m.length))
		if silent >= m.length/2 {
			why += fmt.Sprintf(" has ended yet (%s so far)", fault.Short(silent))
		}
		return why
	}
	for _, q := range m.quantiles() {
		got, want := stats.Quantile(outside, q), m.want(q, len(outside))
		early := pauseEarly(want, usual)
		late := fault.Tolerance(want, liveness.PauseLateShare, liveness.PauseLateLeast)
		if m.gc {
			late = max(late, gcLate)
		}
		if got < want-early || got > want+late {
			return fmt.Sprintf("paused for %s (requested %s); %s of %s, tolerance -%s +%s", fault.Short(got),
				fault.Short(want), quantileName(q), fault.Plural(len(outside), m.Signal.Gap),
				fault.Short(early), fault.Short(late))
		}
	}
	if why := m.shortened(outside, inside, usual); why != "" {
		return why
	}
	switch {
	case !m.gc && len(inside) > 0:
		return fmt.Sprintf("the runtime reports %d GC pauses of up to %s, so this was not only a freeze", len(inside),
			fault.Short(slices.Max(inside)))
	case !m.gc:
		return ""
	case noAccount != nil:
		return fmt.Sprintf("cannot read the runtime's GC statistics: %v", noAccount)
	case len(inside) == 0:
		return fmt.Sprintf("pings stopped for %s, but the runtime reports no GC pause of at least half of %s",
			fault.Short(stats.Quantile(outside, 0.5)), fault.Short(m.length))
	}
	for _, q := range m.quantiles() {
		got, want := stats.Quantile(inside, q), m.want(q, len(inside))
		early := fault.Tolerance(want, gcOwnShare, gcOwnLeast)
		late := fault.Tolerance(want, liveness.PauseLateShare, liveness.PauseLateLeast)
		if got < want-early || got > want+late {
			return fmt.Sprintf("the runtime reports GC pauses of %s (requested %s); %s, n=%d, tolerance -%s +%s",
				fault.Short(got), fault.Short(want), quantileName(q), len(inside), fault.Short(early),
				fault.Short(late))
		}
	}
	return ""
}

// earlyTolerance returns how much too short a pause may seem. The usual gap between samples is subtracted from each
// pause, which is too much if the pause began right after a sample. This matters only on a busy host.
func pauseEarly(length, usual time.Duration) time.Duration {
	return fault.Tolerance(length, liveness.PauseEarlyShare, liveness.PauseEarlyLeast) + min(usual, length/4)
}

// checkShortPauses returns a reason if too many pauses were too short, which their median would hide. Noise never
// shortens a pause, but it can add a few short gaps that were no pauses, so a few are tolerated. If the runtime reports
// full-length pauses and the meter saw all of them, the remaining gaps are noise.
func (m *pauseMeter) shortened(outside, inside []time.Duration, usual time.Duration) string {
	least := m.length - pauseEarly(m.length, usual)
	below := func(pauses []time.Duration) (n int) {
		for _, p := range pauses {
			if p < least {
				n++
			}
		}
		return n
	}
	few := func(n, of int) bool { return n <= 1+of/10 }
	n := below(outside)
	known := m.gc && few(below(inside), len(inside)) && few(len(inside)-(len(outside)-n), len(inside))
	if m.draw != nil || known || few(n, len(outside)) {
		return ""
	}
	return fmt.Sprintf("%d of %d pauses were shorter than %s (requested %s)", n, len(outside), fault.Short(least),
		fault.Short(m.length))
}

// quantiles returns the quantiles to compare: the median, and for heavy-tailed lengths also the maximum.
func (m *pauseMeter) quantiles() []float64 {
	if m.draw == nil {
		return []float64{0.5}
	}
	return []float64{0.5, 1}
}

func quantileName(q float64) string {
	if q == 1 {
		return "max"
	}
	return fmt.Sprintf("p%g", 100*q)
}

func (m *pauseMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	r, a, err := m.Alive(ctx, max(m.length/4, 5*liveness.PauseEarlyLeast))
	for _, n := range m.Nodes {
		if pid, ok := liveness.Suspended(n); ok && a.Yes && !m.b.Paused(n.Name()) && !m.b.stops.Asked(n.Name()) {
			return fault.No(r.Values, "%s: process %d is still stopped", n.Name(), pid)
		}
	}
	return r, a, err
}

// Relapse waits until the next pause would have been due, and returns a reason if one still happens. It cannot detect
// pauses that are shorter than the host's noise.
func (m *pauseMeter) Relapse(ctx context.Context) string { return m.Again(ctx, m.length, m.every) }

func (m *pauseMeter) Close() error { m.Stop(); return nil }

// Undone returns a reason if a recurring pause has stopped recurring.
func (m *pauseMeter) Undone(context.Context, fault.Dose) string {
	if m.every <= 0 {
		return "" // a single pause is verified by its length alone
	}
	now := time.Now()
	began := m.asked.Since(now)
	for i, n := range m.Nodes {
		gaps, _, last := m.Of[i].State(began)
		if now.Sub(last) >= m.length/2 { // the node is paused right now
			continue
		}
		from := began
		for _, g := range gaps {
			if g.To.Sub(g.From) >= m.length/2 && g.To.After(from) {
				from = g.To
			}
		}
		if since := now.Sub(from); since > m.every+fault.PauseSlack {
			return fmt.Sprintf("%s did not pause for %s (requested every %s)", n.Name(), fault.Short(since),
				fault.Short(m.every))
		}
	}
	return ""
}

// Shown returns when the first pause began.
func (m *pauseMeter) Shown() (time.Time, bool) { return m.Silent(m.begun, m.length/2) }
