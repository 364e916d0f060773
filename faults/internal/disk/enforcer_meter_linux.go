package disk

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"sync"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A meterConstructor creates the meter of a disk fault.
type meterConstructor = func(*Bench, fault.Site, fault.Dose) (fault.Meter, error)

// ruleMeter returns the constructor of the meters for a fault that slowfs or the seccomp filter can enforce. A run
// reads that enforcer, and a calibration checks it with the meter of newProbe.
func ruleMeter(kind string, newProbe meterConstructor) meterConstructor {
	return withMountCheck(func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		isCalibration := !b.Played && plan.FineSelectorParam(kind, d) == ""
		isEnforcedByKernel := isLimit(kind) && b.haveOwnDisks(site)
		if isCalibration || isEnforcedByKernel || isVerifiedByStatfs(d) {
			return newProbe(b, site, d)
		}

		nodes, err := b.Nodes(site.Nodes)
		return &enforcerMeter{b: b, kind: kind, nodes: nodes, evidence: make([]nodeEvidence, len(nodes))}, err
	})
}

// An enforcerMeter verifies a disk fault where it is enforced. It reads the rules of slowfs or of the seccomp filter
// back, together with what they did to the node's own calls. It performs no I/O on the node's disk.
type enforcerMeter struct {
	b     *Bench
	kind  string
	nodes []*cluster.Node
	owner fault.Owner

	evidence   []nodeEvidence  // for each node
	atBaseline []faultfs.Stats // likewise
}

func (*enforcerMeter) ReadsEnforcer() {}

func (m *enforcerMeter) Close() error { return nil }

func (m *enforcerMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.owner = fault.OwnerOf(ctx)
	for i, n := range m.nodes {
		m.evidence[i].Node = n.Name()
		m.atBaseline = append(m.atBaseline, readSlowfsCounts(ctx, n))
	}
	return fault.Reading{}, nil
}

func (m *enforcerMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	rules, err := rulesOfFault(m.kind, 0, d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	s := newRuleEvidence(m.kind, rules, m.evidence)

	// The final reading can lose its race with the heal, so a node that has not met the fault is read often.
	errs := make([]error, len(m.nodes))
	var reading sync.WaitGroup
	for i, n := range m.nodes {
		if measuresLatency := !m.b.Cluster.IsParallel(); s.isDelay() && measuresLatency {
			reading.Go(func() { queueSampler{n, s.Op, len(m.nodes)}.sample(ctx, &m.evidence[i].Queue) })
		}
		reading.Go(func() {
			for !s.hasMet(m.evidence[i].total()) && ctx.Err() == nil && m.collect(ctx, i, d) == nil {
				clock.Sleep(ctx, fault.WatchInterval)
			}
			<-ctx.Done()
			errs[i] = m.collect(ctx, i, d)
		})
	}
	reading.Wait()

	if err := cmp.Or(errs...); err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeRules, s, d)
}

// collect adds a reading to the evidence of node i.
func (m *enforcerMeter) collect(ctx context.Context, i int, d fault.Dose) error {
	state, err := m.readNode(ctx, m.nodes[i])
	if err != nil {
		return err
	}

	e := &m.evidence[i]
	e.HasWrongRules = e.HasWrongRules || state.hasWrongRules
	if !m.isAsRequested(state.own, d) {
		return nil // a heal may have overtaken this reading, so Undone decides whether the fault ended early
	}
	e.addTally(state.own.Faults[0], state.tally)

	if state.tally.Calls == 0 { // note what the node did instead
		now := readSlowfsCounts(ctx, m.nodes[i])
		e.Misses, e.Classes = now.Misses[d.String("file")], classesBetween(m.atBaseline[i], now)
	}
	return nil
}

// A nodeState compares what the faults ask of a node's disk with what it enforces.
type nodeState struct {
	own           faultfs.Rules // what the meter's fault asks for
	tally         faultfs.FaultTally
	hasWrongRules bool
}

// readNode reads the state of a node's disk, even if ctx has ended.
func (m *enforcerMeter) readNode(ctx context.Context, n *cluster.Node) (s nodeState, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.ApplyTimeout)
	defer cancel()

	m.viewRequests(n, func(ofSlowfs, ofTrap []faultfs.Rules, own faultfs.Rules) {
		var slowfs, trap faultfs.Enforced
		slowfs, trap, err = n.EnforcedDisk(ctx)
		s.own = own
		s.hasWrongRules = !enforces(slowfs.Rules, ofSlowfs) || !enforces(trap.Rules, ofTrap)

		for _, selection := range own.Faults {
			var isOnSlowfs bool
			s.tally, isOnSlowfs = slowfs.Tallies[selection.ID]
			if !isOnSlowfs {
				s.tally = trap.Tallies[selection.ID]
			}
		}
	})
	return s, err
}

// viewRequests calls read with the rules of all faults on a node, which stay as they are until it returns. own are
// those of the meter's fault, or zero.
func (m *enforcerMeter) viewRequests(n *cluster.Node, read func(ofSlowfs, ofTrap []faultfs.Rules, own faultfs.Rules)) {
	m.b.slowfsRules.View(n.Name(), m.owner, func(ofSlowfs []faultfs.Rules, i int) {
		m.b.seccompRules.View(n.Name(), m.owner, func(ofTrap []faultfs.Rules, j int) {
			var own faultfs.Rules
			if i >= 0 {
				own = ofSlowfs[i]
			} else if j >= 0 {
				own = ofTrap[j]
			}
			read(ofSlowfs, ofTrap, own)
		})
	})
}

// enforces reports whether rules that were read back are the combination of the requested ones.
func enforces(got faultfs.Rules, requested []faultfs.Rules) bool {
	normalize := func(all ...faultfs.Rules) []byte {
		encoded, _ := json.Marshal(combineRules(all)) // rules hold only valid numbers and strings
		return encoded
	}
	return bytes.Equal(normalize(got), normalize(combineRules(requested)))
}

func (m *enforcerMeter) isAsRequested(own faultfs.Rules, d fault.Dose) bool {
	if own.Faults == nil {
		return false
	}
	want, err := rulesOfFault(m.kind, own.Faults[0].ID, d)
	want.Faults = own.Faults
	return err == nil && reflect.DeepEqual(own, want)
}

// Undone notices a fault whose provider has changed or removed it.
func (m *enforcerMeter) Undone(_ context.Context, d fault.Dose) (why string) {
	for _, n := range m.nodes {
		m.viewRequests(n, func(_, _ []faultfs.Rules, own faultfs.Rules) {
			if !m.isAsRequested(own, d) {
				why = n.Name() + "'s disk lacks the requested rule"
			}
		})
	}
	return why
}

func (m *enforcerMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	for _, n := range m.nodes {
		state, err := m.readNode(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if state.hasWrongRules || state.own.Faults != nil {
			return fault.AnswerNo(nil, "%s's disk still has the fault's rule", n.Name())
		}
	}
	return fault.AnswerYes(map[string]any{"n": len(m.nodes)}, "the fault's rule is gone")
}

// Raised reads the raised limit back.
func (m *enforcerMeter) Raised(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var limit rateLimit
	for _, n := range m.nodes {
		state, err := m.readNode(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if state.hasWrongRules || !m.isAsRequested(state.own, d) {
			return fault.AnswerNo(nil, "%s's disk lacks the raised limit", n.Name())
		}
		limit = newRuleEvidence(m.kind, state.own, nil).Limit
	}

	values := map[string]any{limit.Unit + "_per_s": limit.Limit, run.ReadBackKey: true}
	return fault.AnswerYes(values, "the limit is now %s", limit.formatRate(limit.Limit))
}

// readSlowfsCounts reads the counters of a node's slowfs, even if ctx has ended. They are empty after an error.
func readSlowfsCounts(ctx context.Context, n *cluster.Node) faultfs.Stats {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	st, _ := n.DiskCounts(ctx)
	return st
}
