package dns

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/sys/nameserver"
)

const (
	burstInterval       = 10 * time.Millisecond // the time between bursts of queries, until there are enough samples
	singleQueryInterval = 50 * time.Millisecond // the time between single queries, once there are enough samples
	queriesPerBurst     = 4
)

// These round numbers group lookups by their purpose. The baseline and each check after the heal use a new round, from
// firstHealthRound upwards.
const (
	matchingRound = iota // lookups of names that the fault affects
	controlRound         // lookups of a name that the fault must not affect
	firstHealthRound
)

// A dnsMeter verifies a DNS fault with its own queries. It uses the server's counters only to learn whether the fault
// affected a query of the node itself.
type dnsMeter struct {
	b            *Bench
	nodes        []string
	rule         nameserver.Rule
	nodeStates   []*nodeState
	queriesSent  int // the number of queries sent on each node during the fault
	healthRounds int
	unverified   bool
}

// A nodeState is the state that a dnsMeter keeps for one node.
type nodeState struct {
	*dnsProbe
	node            string
	server          *nameserver.Server
	baselineLatency time.Duration

	// The remaining fields are recorded just before the injection.
	zone            nameserver.Zone
	counts          nameserver.Counts
	sameMatchFaults int // the number of active faults with the same kind and name pattern
}

func (m *dnsMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	nodes, err := m.b.Nodes(m.nodes)
	if err != nil {
		return fault.Reading{}, err
	}
	for _, n := range nodes {
		s := &nodeState{node: n.Name()}
		if s.server, err = n.NameServer(ctx); err != nil {
			return fault.Reading{}, err
		}
		if s.dnsProbe, err = openProbe(ctx, n); err != nil {
			return fault.Reading{}, fmt.Errorf("open the DNS probe of %s: %w", s.node, err)
		}
		m.nodeStates = append(m.nodeStates, s)
	}
	m.Fires()
	ctx, cancel := context.WithTimeout(ctx, replyTimeout) // another fault may delay the DNS replies for a long time
	defer cancel()
	round, err := m.runHealthRound(ctx, 2*queriesPerBurst)
	for _, s := range m.nodeStates {
		s.baselineLatency = baselineLatencyOf(s.lookupsInRound(round))
	}
	return fault.Reading{Values: map[string]any{"usual_ns": int64(m.nodeStates[0].baselineLatency)}}, err
}

// Fires records each node's DNS records and query counters just before the injection. It implements
// [fault.PreInjectionHook].
func (m *dnsMeter) Fires() {
	for _, s := range m.nodeStates {
		s.zone = s.server.Zone()
		s.counts = s.server.Counts()
		s.sameMatchFaults = m.countSameMatch(s)
	}
}

// countSameMatch returns the number of active faults on a node with the same kind and name pattern as the measured one.
func (m *dnsMeter) countSameMatch(s *nodeState) int {
	differs := func(r nameserver.Rule) bool { return r.Match != m.rule.Match }
	return len(slices.DeleteFunc(m.b.activeRules(s.node), differs))
}

// otherRules returns the rules of a node's active faults, except the measured fault's.
func (m *dnsMeter) otherRules(s *nodeState) []nameserver.Rule {
	rules := m.b.activeRules(s.node)
	own := slices.IndexFunc(rules, func(r nameserver.Rule) bool {
		return r.Match == m.rule.Match && r.Delay == m.rule.Delay && r.Error == m.rule.Error && r.Share == m.rule.Share
	})
	if own < 0 { // the measured fault is active with another intensity than requested
		own = slices.IndexFunc(rules, func(r nameserver.Rule) bool { return r.Match == m.rule.Match })
	}
	if own < 0 {
		return rules
	}
	return slices.Delete(rules, own, own+1)
}

// probeNames returns the names to look up: one that the fault affects, all affected names whose addresses have changed,
// and one that the fault does not affect.
func (m *dnsMeter) probeNames(s *nodeState) (affected string, changed []string, unaffected string) {
	affected = strings.ReplaceAll(m.rule.Pattern, "*", "x") // fallback if no name in the zone matches the pattern
	zone := s.server.Zone()
	for _, name := range slices.Backward(zone.Names()) {
		if !m.rule.Covers(name) {
			unaffected = name
			continue
		}
		affected = name
		if m.rule.Kind == plan.DNSStale && !slices.Equal(zone.Lookup(name), s.zone.Lookup(name)) {
			changed = append(changed, name)
		}
	}
	return affected, changed, unaffected
}

// query sends one lookup of a name, and records the effects that the rules of other faults should have on it.
func (s *nodeState) query(round int, name string, others []nameserver.Rule) error {
	l := lookup{Name: name}
	for _, addr := range s.server.Zone().Lookup(name) {
		l.NameExists = true
		if addr.Is4() {
			l.WantIPs = append(l.WantIPs, addr)
		}
	}
	for _, r := range others {
		if r.Covers(name) {
			l.OtherDelay += r.Delay
			l.OtherFailureProb = 1 - (1-l.OtherFailureProb)*(1-r.Share)
			l.KeptStale = l.KeptStale || r.Frozen != nil
		}
	}
	if err := s.send(round, l); err != nil {
		return fmt.Errorf("look up %s on %s: %w", name, s.node, err)
	}
	return nil
}

func (s *nodeState) samplesOfRound(round int) nodeSamples {
	return nodeSamples{Node: s.node, BaselineLatency: s.baselineLatency, Lookups: s.lookupsInRound(round)}
}

// sendQueries sends queries until ctx ends.
func (m *dnsMeter) sendQueries(ctx context.Context) error {
	for ctx.Err() == nil {
		count := 1
		interval := singleQueryInterval
		if m.queriesSent < 2*queriesPerBurst ||
			(m.rule.Error != "" && m.queriesSent < 3*samplesNeededFor(m.rule.Share)) {
			count = queriesPerBurst
			interval = burstInterval
		}
		var errs []error
		for _, s := range m.nodeStates {
			others := m.otherRules(s)
			affected, names, unaffected := m.probeNames(s)
			if m.rule.Kind != plan.DNSStale {
				names = slices.Repeat([]string{affected}, count)
			}
			for _, name := range names {
				errs = append(errs, s.query(matchingRound, name, others))
			}
			if unaffected != "" {
				errs = append(errs, s.query(controlRound, unaffected, others))
			}
		}
		if err := errors.Join(errs...); err != nil {
			return err
		}
		m.queriesSent += count
		clock.Sleep(ctx, interval)
	}
	return nil
}

func (m *dnsMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.rule = ruleOf(m.rule.Kind, d)
	if err := m.sendQueries(ctx); err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	all := samples{Rule: m.rule, QueryInterval: burstInterval / queriesPerBurst}
	for _, s := range m.nodeStates {
		node := s.samplesOfRound(matchingRound)
		node.Controls = s.lookupsInRound(controlRound)
		all.Nodes = append(all.Nodes, node)
	}
	if m.b.Played {
		all.OwnQueries = m.countOwnQueries()
	}

	reading, answer, err := fault.Judge(judgeFault, all, d)
	m.unverified = !answer.Yes
	return reading, answer, err
}

// UnmetYet reports whether the latest Measure did not verify the fault. The nemesis then measures again soon.
func (m *dnsMeter) UnmetYet() bool { return m.unverified }

// countOwnQueries reads from the servers' counters what the nodes themselves have looked up since the injection.
func (m *dnsMeter) countOwnQueries() *ownQueries {
	var matched, affected int
	queried := map[string]bool{}
	for _, s := range m.nodeStates {
		now := s.server.Counts()
		matched += now.Matched[m.rule.Match] - s.counts.Matched[m.rule.Match]
		affected += now.Affected[m.rule.Match] - s.counts.Affected[m.rule.Match]
		for name, n := range now.Names {
			if n > s.counts.Names[name] {
				queried[name] = true
			}
		}
	}
	return &ownQueries{Matched: matched, Affected: affected, Names: slices.Sorted(maps.Keys(queried))}
}

// runHealthRound sends a new round of queries that expect the fault to be absent, and waits for their replies.
func (m *dnsMeter) runHealthRound(ctx context.Context, count int) (round int, err error) {
	round = firstHealthRound + m.healthRounds
	m.healthRounds++
	for sent := 0; sent < count && ctx.Err() == nil; sent += queriesPerBurst {
		for _, s := range m.nodeStates {
			others := m.b.activeRules(s.node)
			if m.countSameMatch(s) > s.sameMatchFaults { // the measured fault is still active, and its effects must not be excused
				others = m.otherRules(s)
			}
			affected, changed, _ := m.probeNames(s)
			names := append(changed, affected)
			for i := range queriesPerBurst {
				if err := s.query(round, names[(sent+i)%len(names)], others); err != nil {
					return round, err
				}
			}
		}
		clock.Sleep(ctx, time.Millisecond)
	}
	for _, s := range m.nodeStates {
		for slices.ContainsFunc(s.lookupsInRound(round), lookup.isPending) && clock.Sleep(ctx, burstInterval) {
		}
	}
	return round, nil
}

func (m *dnsMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	count := 2 * queriesPerBurst
	if m.rule.Error != "" {
		count = int(float64(count) / max(m.rule.Share, minSampledShare))
	}
	round, err := m.runHealthRound(ctx, count)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	all := samples{Rule: m.rule}
	for _, s := range m.nodeStates {
		all.Nodes = append(all.Nodes, s.samplesOfRound(round))
	}
	return fault.JudgeHeal(judgeHeal, all)
}

func (m *dnsMeter) Close() error {
	var errs []error
	for _, s := range m.nodeStates {
		errs = append(errs, s.close())
	}
	m.nodeStates = nil
	return errors.Join(errs...)
}
