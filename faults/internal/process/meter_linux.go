package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/ping"
	"brownout/internal/stats"
	"brownout/internal/sys/proc"
)

// The collector stops a program a little later, and by its own account.
const (
	gcLate     = 60 * time.Millisecond
	gcOwnShare = 0.03
	gcOwnLeast = 5 * time.Millisecond

	accountPath                = "/debug/pprof/heap"
	accountTries, accountPause = 5, 40 * time.Millisecond
)

// A pauseMeter measures pauses by pings and by the Go runtime's GC statistics. A stop-the-world pause must appear in
// the statistics, and a freeze must not. It sends each node 200 to 1000 pings per second.
type pauseMeter struct {
	b      *Bench
	nodes  []string
	gc     bool // the pause is to be the collector's
	length time.Duration
	every  time.Duration
	draw   func() time.Duration // the lengths that were drawn, one after the other; nil if all are the same
	drawn  []time.Duration

	ping.Pingers
	before []admin.GCStats // of each node; nil where it has none
	begun  time.Time       // baseline ended

	asked fault.WatchPeriod // of Undone
}

func meterPause(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return NewPauseMeter(b, site, d, false)
}

func NewPauseMeter(b *Bench, site fault.Site, d fault.Dose, gc bool) (fault.Meter, error) {
	m := &pauseMeter{b: b, nodes: site.Nodes, gc: gc, length: d.Duration("length"), every: d.Duration("every")}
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
	m.before = make([]admin.GCStats, len(m.Pingers.Nodes))
	for i, n := range m.Pingers.Nodes {
		acc, err := GCStatsOf(ctx, n)
		if err != nil && m.gc {
			return fault.Reading{}, fmt.Errorf("read the GC pause statistics of %s: %w", n.Name(), err)
		}
		m.before[i] = acc
	}
	m.begun = time.Now()
	_, usual, _ := m.Ps[0].State(m.begun)
	return fault.Reading{Values: map[string]any{"gap_p50_ns": int64(usual)}}, nil
}

// GCStatsOf reads the GC statistics of a node's Go runtime, or returns [admin.ErrNoSocket] if the target has none.
func GCStatsOf(ctx context.Context, n *cluster.Node) (admin.GCStats, error) {
	if !cluster.Serves(n.Target(), accountPath) {
		return admin.GCStats{}, admin.ErrNoSocket
	}
	return admin.Of(n).GCStats(ctx)
}

// want is the q-quantile of the first n pauses that were asked for.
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
	// A node that stands still right now cannot tell; it has a moment.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	var all, own []time.Duration
	var bad []string
	accounts := 0 // that could be read
	for i, n := range m.Pingers.Nodes {
		m.Ps[i].Settled(ctx, end)
		acc, err := GCStatsOf(ctx, n)
		end := end
		if _, _, last := m.Ps[i].State(m.begun); err == nil && last.Before(end) { // it stood still until it was asked just now
			end = time.Now()
			m.Ps[i].Settled(ctx, end)
		}
		gaps, usual, last := m.Ps[i].State(m.begun)
		outside := m.pauses(ping.Lengths(gaps), usual, end.Sub(m.begun))
		all = append(all, outside...)
		var inside []time.Duration
		for try := 0; err == nil; try++ {
			inside = acc.Since(m.before[i], m.length/2)
			// The runtime writes a pause down when its cycle is over, which is
			// later than the pause.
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
	if bad != nil {
		return fault.Reading{Values: values}, fault.Answer{Why: strings.Join(bad, "; ")}, nil
	}
	why := fmt.Sprintf("paused for %s (requested %s); p50 of %d ping gaps", fault.Short(stats.Quantile(all, 0.5)),
		fault.Short(m.want(0.5, len(all))), len(all))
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
		for _, n := range m.Pingers.Nodes {
			if stuck, _ := m.b.stuck.Load(n.Name()); stuck != nil && stuck != "" {
				why += fmt.Sprintf("; the freeze is pending for %s, which runs no user code until then", stuck)
			}
		}
	}
	return fault.Reading{Values: values}, fault.Answer{Yes: true, Why: why}, nil
}

// pauses returns the gaps that count as pauses, of those observed over a time.
func (m *pauseMeter) pauses(gaps []time.Duration, usual, observed time.Duration) []time.Duration {
	most := 1
	if m.every > 0 {
		most += int(observed / m.every)
	}
	return fault.Stalls(gaps, usual, m.length, most)
}

// judge says why what was seen of one node is not the pause that was asked for, "" if it is.
func (m *pauseMeter) judge(outside, inside []time.Duration, noAccount error, silent, usual time.Duration) string {
	if len(outside) == 0 {
		why := fmt.Sprintf("no ping gap of at least half the requested %s", fault.Short(m.length))
		if silent >= m.length/2 {
			why += fmt.Sprintf(" has ended yet (no reply for %s)", fault.Short(silent))
		}
		return why
	}
	for _, q := range m.quantiles() {
		got, want := stats.Quantile(outside, q), m.want(q, len(outside))
		early, late := pauseEarly(want, usual), fault.Tolerance(want, ping.PauseLateShare, ping.PauseLateLeast)
		if m.gc {
			late = max(late, gcLate)
		}
		if got < want-early || got > want+late {
			return fmt.Sprintf("paused for %s (requested %s); %s of %d ping gaps, tolerance -%s +%s", fault.Short(got),
				fault.Short(want), quantileName(q), len(outside), fault.Short(early), fault.Short(late))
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
		early, late := fault.Tolerance(want, gcOwnShare, gcOwnLeast), fault.Tolerance(want, ping.PauseLateShare, ping.PauseLateLeast)
		if got < want-early || got > want+late {
			return fmt.Sprintf("the runtime reports GC pauses of %s (requested %s); %s, n=%d, tolerance -%s +%s",
				fault.Short(got), fault.Short(want), quantileName(q), len(inside), fault.Short(early),
				fault.Short(late))
		}
	}
	return ""
}

// pauseEarly is by how much a pause may seem too short. Less what is usual between
// answers it may be too little by as much: it can begin right after one. That is
// nothing but on a busy host.
func pauseEarly(length, usual time.Duration) time.Duration {
	return fault.Tolerance(length, ping.PauseEarlyShare, ping.PauseEarlyLeast) + min(usual, length/4)
}

// shortened says that some pauses were too short, which a median does not tell:
// noise makes none shorter, but one gap that was none may be among them, or a few.
// Where the runtime knows how many there were, and all of those are seen, the others
// were none.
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

// quantiles are those that are compared: of a heavy tail also its end.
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
	return m.Alive(ctx, max(m.length/4, 5*ping.PauseEarlyLeast))
}

// Relapse looks for pauses in the time in which the next one would come. What is
// shorter than a host's noise does not show.
func (m *pauseMeter) Relapse(ctx context.Context) string { return m.Again(ctx, m.length, m.every) }

func (m *pauseMeter) Close() error { m.Stop(); return nil }

// A KillMeter verifies that the nodes' processes exited and that new ones replaced them.
type KillMeter struct {
	B       *Bench
	names   []string
	restart time.Duration
	grace   time.Duration // after SIGTERM; 0 for other signals
	silent  bool          // the nodes must not reply while they are down

	ping.Pingers
	old    []*proc.Pidfd // of the processes before the kill
	whose  []string      // node of each
	downs  []*downWatch  // of each node
	syns   []*synProbe   // of each node, if silent
	cancel context.CancelFunc
	wg     sync.WaitGroup
	begun  time.Time
}

func MeterKill(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return &KillMeter{B: b, names: site.Nodes, restart: d.Duration("restart")}, nil
}

func meterTerm(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := MeterKill(b, site, d)
	if err == nil {
		m.(*KillMeter).grace = graceOf(d)
	}
	return m, err
}

const (

	// Tolerances of a downtime. Whoever is to start the node has to get a CPU
	// first, and may have had data to put in their place: in one of 20 runs
	// on two busy CPUs it came 107 ms late.
	downEarlyShare = 0.02
	downEarlyLeast = 10 * time.Millisecond
	downLateShare  = 0.15
	downLateLeast  = 200 * time.Millisecond
)

func (m *KillMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	if err := m.Start(ctx, m.B.Bench, m.names, ping.KillPing, 10*ping.KillPing); err != nil {
		return fault.Reading{}, err
	}
	if err := m.watch(); err != nil {
		return fault.Reading{}, err
	}
	return fault.Reading{Values: map[string]any{"n": len(m.old)}}, nil
}

// Fires switches the meter to the nodes' current processes, which another fault may have killed since the baseline.
func (m *KillMeter) Fires() {
	if m.cancel == nil {
		return
	}
	_ = m.unwatch()
	if m.watch() != nil { // it has just ended, perhaps
		_ = m.unwatch()
		_ = m.watch()
	}
}

// watch opens the nodes' processes and times how long there is none. A node that is
// down already is without one from now on.
func (m *KillMeter) watch() error {
	own, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	for _, n := range m.Pingers.Nodes {
		w := &downWatch{n: n, lives: n.Lives()}
		pids, err := n.Pids()
		if err != nil {
			return fmt.Errorf("list processes of %s: %w", n.Name(), err)
		}
		for _, pid := range pids {
			fd, err := proc.Open(pid)
			if errors.Is(err, os.ErrNotExist) { // a short-lived worker
				continue
			}
			if err != nil {
				return fmt.Errorf("open processes of %s: %w", n.Name(), err)
			}
			m.old, m.whose = append(m.old, fd), append(m.whose, n.Name())
			w.old = append(w.old, fd)
		}
		m.downs = append(m.downs, w)
		m.wg.Go(func() { w.run(own) })
		if m.silent {
			p := &synProbe{w: w}
			m.syns = append(m.syns, p)
			m.wg.Go(func() { p.run(own, m.B.Cluster.ClientNetNS()) })
		}
	}
	m.begun = time.Now()
	return nil
}

func (m *KillMeter) unwatch() error {
	m.cancel()
	m.wg.Wait() // they hold the pidfds
	var errs []error
	for _, fd := range m.old {
		errs = append(errs, fd.Close())
	}
	m.old, m.whose, m.downs, m.syns = nil, nil, nil, nil
	return errors.Join(errs...)
}

// silence is the longest time, up to an end, in which a node did not answer.
func (m *KillMeter) silence(i int, end time.Time) time.Duration {
	gaps, _, last := m.Ps[i].State(m.begun)
	return max(end.Sub(last), ping.Longest(gaps))
}

func (m *KillMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	end := time.Now()
	killed := map[string]bool{}
	var alive []string
	for i, n := range m.Pingers.Nodes {
		if len(m.downs[i].old) == 0 { // it was down already
			killed[n.Name()] = true
		}
	}
	for i, fd := range m.old {
		if fd.Ended() {
			killed[m.whose[i]] = true
		} else {
			alive = append(alive, fmt.Sprintf("%s: process %d is still alive", m.whose[i], fd.PID()))
		}
	}
	var down, silent []time.Duration
	for i := range m.Ps {
		longest := m.silence(i, end)
		// One that was started again at once is silent until it is ready.
		for range 25 {
			if longest >= 10*ping.KillPing || !killed[m.Pingers.Nodes[i].Name()] || !fault.Sleep(context.WithoutCancel(ctx), time.Millisecond) {
				break
			}
			longest = m.silence(i, time.Now())
		}
		without, over := m.downs[i].down()
		down, silent = append(down, without), append(silent, longest)
		if !killed[m.Pingers.Nodes[i].Name()] {
			continue
		}
		if silent := time.Since(m.lastOf(i)); !over && silent < without-10*ping.KillPing {
			alive = append(alive, fmt.Sprintf("%s: another program restarted the node: "+
				"it answered pings %s after its exit", m.Pingers.Nodes[i].Name(), fault.Short(without-silent)))
		}
		if longest < 10*ping.KillPing {
			alive = append(alive, fmt.Sprintf("%s: never stopped answering pings", m.Pingers.Nodes[i].Name()))
		}
		// A downtime that lasts says nothing yet of how long it will be.
		early, late := fault.Tolerance(m.restart, downEarlyShare, downEarlyLeast), fault.Tolerance(m.restart, downLateShare, downLateLeast)
		early += m.downs[i].uncertainty()
		if m.restart > 0 && (over && without < m.restart-early || without > m.restart+late) {
			alive = append(alive, fmt.Sprintf("%s: down for %s (requested %s), tolerance -%s +%s",
				m.Pingers.Nodes[i].Name(), fault.Short(without), fault.Short(m.restart), fault.Short(early), fault.Short(late)))
		}
	}
	values := fault.Reading{Values: map[string]any{"n": len(killed), "down_ns": int64(stats.Quantile(down,
		1)), "silent_ns": int64(stats.Quantile(silent, 1)), "processes": len(m.old)}}
	why := fmt.Sprintf("%s of %s exited; ", fault.Plural(len(m.old), "process"), fault.Plural(len(killed), "node")) +
		fmt.Sprintf("down for %s, no ping reply for %s so far",
			fault.Short(stats.Quantile(down, 1)), fault.Short(stats.Quantile(silent, 1)))
	if m.grace > 0 {
		why += m.shutdown(values.Values)
	}
	if m.silent {
		quiet, replied, err := judgeSilence(m.syns, values.Values)
		if err != nil {
			return values, fault.Answer{}, err
		}
		why, alive = why+quiet, append(alive, replied...)
	}
	if alive != nil {
		return values, fault.Answer{Why: strings.Join(alive, "; ")}, nil
	}
	return values, fault.Answer{Yes: true, Why: why}, nil
}

// shutdown adds the longest time from SIGTERM to a node's exit to values, and returns it as a phrase.
func (m *KillMeter) shutdown(values map[string]any) string {
	var longest time.Duration
	var killed []string
	for _, w := range m.downs {
		w.mu.Lock()
		took := w.died.Sub(m.begun)
		w.mu.Unlock()
		if longest = max(longest, took); took >= m.grace {
			killed = append(killed, w.n.Name())
		}
	}
	values["shutdown_ns"] = int64(longest)
	if killed != nil {
		return fmt.Sprintf("; %s did not exit within %s of SIGTERM and got SIGKILL (grace sets that time)",
			strings.Join(killed, ", "), fault.Short(m.grace))
	}
	return "; the shutdown took " + fault.Short(longest)
}

func (m *KillMeter) lastOf(i int) time.Time {
	_, _, last := m.Ps[i].State(time.Time{})
	return last
}

func (m *KillMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	reading, answer, err := m.Alive(ctx, 25*ping.KillPing)
	var why []string
	for i, n := range m.Pingers.Nodes {
		pids, perr := n.Pids()
		switch {
		case perr != nil:
			err = cmp.Or(err, perr)
		case len(pids) == 0:
			why = append(why, n.Name()+" has no process")
		}
		for _, st := range m.B.Cluster.Statuses(ctx) {
			if st.Node == n.Name() && !st.Ready {
				says := "it reports that it is not"
				if st.Err != nil {
					says = st.Err.Error()
				}
				why = append(why, fmt.Sprintf("%s is not ready: %s", n.Name(), says))
			}
		}
		gaps, _, _ := m.Ps[i].State(m.begun)
		silent := ping.Longest(gaps)
		without, _ := m.downs[i].down()
		reading.Values["down_ns"] = max(AsInt(reading.Values["down_ns"]), int64(without))
		reading.Values["silent_ns"] = max(AsInt(reading.Values["silent_ns"]), int64(silent))
	}
	for i, fd := range m.old {
		if !fd.Ended() {
			why = append(why, fmt.Sprintf("%s: its old process %d is still alive", m.whose[i], fd.PID()))
		}
	}
	if why != nil {
		answer = fault.Answer{Why: strings.Join(why, "; ")}
	} else if answer.Yes {
		answer.Why = fmt.Sprintf("new processes are ready; down for %s, no ping reply for %s; %s",
			fault.Short(time.Duration(AsInt(reading.Values["down_ns"]))), fault.Short(time.Duration(AsInt(reading.Values["silent_ns"]))), answer.Why)
	}
	return reading, answer, err
}

func AsInt(v any) int64 { n, _ := v.(int64); return n }

func (m *KillMeter) Close() error {
	err := error(nil)
	if m.cancel != nil {
		err = m.unwatch()
	}
	m.Stop()
	return err
}

// Undone looks whether pauses that come again and again still do.
func (m *pauseMeter) Undone(context.Context, fault.Dose) string {
	if m.every <= 0 {
		return "" // its length tells
	}
	now := time.Now()
	began := m.asked.Since(now)
	for i, n := range m.Pingers.Nodes {
		gaps, _, last := m.Ps[i].State(began)
		if now.Sub(last) >= m.length/2 { // in one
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

// Shown is when the first pause began.
func (m *pauseMeter) Shown() (time.Time, bool) { return m.Silent(m.begun, m.length/2) }
