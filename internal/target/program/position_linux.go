package program

import (
	"cmp"
	"context"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
)

// positionWait is how long a status waits for the position probe before it uses the previous reading. A slow probe
// must not make its node look unresponsive.
const positionWait = 50 * time.Millisecond

// A positionState is the state of the position probe for one process.
type positionState struct {
	last positionReading
	cost time.Duration // the shortest run that succeeded; a fault may have slowed the others
}

// A positionReading is the result of one run of the position probe.
type positionReading struct {
	startedAt time.Time // zero if the probe has not run yet
	position  uint64
	err       error
}

// addPosition adds a replica's position to its status. The scenario's probe takes precedence over the protocol's.
func (t *Target) addPosition(ctx context.Context, n *cluster.Node, st *cluster.Status) {
	declared := t.spec.Position
	switch {
	case declared.None:
		st.Replication.Exempt = true
	case declared.HasProbe():
		reading := t.latestPosition(ctx, n)
		st.Applied = reading.position
		st.Replication = reading.describe()
	default:
		t.addProtocolPosition(ctx, n, st)
	}

	st.Replication.Delay = cmp.Or(declared.Delay, st.Replication.Delay)
	st.Replication.MaxPause = cmp.Or(declared.MaxPause, st.Replication.MaxPause) + declared.Interval
}

func (r positionReading) describe() cluster.Replication {
	switch {
	case r.startedAt.IsZero():
		return cluster.Replication{Problem: "the position probe has not finished"}
	case r.err != nil:
		return cluster.Replication{Problem: run.FirstLine(run.ErrorSummary(r.err)), ReadAt: r.startedAt}
	}
	return cluster.Replication{Known: true, ReadAt: r.startedAt}
}

// latestPosition returns the latest reading of the scenario's probe, and starts a new one if it is due. Readings are
// due at multiples of the interval, because only positions from the same moment can be compared.
func (t *Target) latestPosition(ctx context.Context, n *cluster.Node) positionReading {
	t.prober.mu.Lock()
	p := t.prober.stateOf(n, positionProbe)
	interval := cmp.Or(t.spec.Position.Interval, positionInterval(cmp.Or(p.position.cost, p.last.duration)))
	isDue := p.position.last.startedAt.Before(time.Now().Truncate(interval))
	if isDue && p.runDone == nil {
		p.runDone = make(chan struct{})
		go t.readPosition(context.WithoutCancel(ctx), p) // It ends at the probe's timeout, or with the sandbox.
	}
	done := p.runDone
	t.prober.mu.Unlock()

	if done != nil {
		select {
		case <-done:
		case <-time.After(positionWait):
		}
	}

	t.prober.mu.Lock()
	defer t.prober.mu.Unlock()
	return p.position.last
}

// readPosition runs the scenario's probe once and stores the reading in p.
func (t *Target) readPosition(ctx context.Context, p *probeState) {
	probe := t.spec.Position
	startedAt := time.Now()
	var result probeResult
	if probe.Command != nil {
		result = runProbeCommand(ctx, p.node, positionProbe, probe.Question)
	} else {
		_, result.out, result.err = t.httpProbe(ctx, p.node, probe.Question, true)
	}

	reading := positionReading{startedAt: startedAt, err: result.err}
	if result.err == nil || isStandbyResponse(result.err) {
		reading.position, reading.err = extractPosition(result.out, probe)
	}
	took := time.Since(startedAt)

	t.prober.mu.Lock()
	defer t.prober.mu.Unlock()
	p.last = result
	p.position.last = reading
	if reading.err == nil {
		p.position.cost = min(cmp.Or(p.position.cost, took), took)
	}
	close(p.runDone)
	p.runDone = nil
}
