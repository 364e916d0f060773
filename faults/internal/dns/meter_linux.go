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
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/nameserver"
)

const (
	fastPace = 10 * time.Millisecond // time between bursts of queries, until there are enough samples
	slowPace = 50 * time.Millisecond // time between single queries, once there are enough samples
	burst    = 4
)

// Round numbers, which group lookups by purpose. The baseline and each check after the heal use a new round, from
// firstHealthRound upwards.
const (
	matching = iota // lookups of names that the fault affects
	control         // lookups of a name that the fault must not affect
	firstCheck
)

// A meter verifies a DNS fault with its own queries. It uses the server's counters only to learn whether the fault
// affected a query of the node itself.
type meter struct {
	b      *Bench
	nodes  []string
	rule   nameserver.Rule
	sites  []*site
	sent   int // queries sent on each node during the fault
	checks int
	unmet  bool
}

// A nodeState is a meter's state for one node.
type site struct {
	*probe
	node   string
	server *nameserver.Server
	usual  time.Duration

	// The remaining fields are recorded just before the injection.
	zone   nameserver.Zone
	counts nameserver.Counts
	twins  int // number of active faults with the same kind and name pattern
}

func (m *meter) Baseline(ctx context.Context) (fault.Reading, error) {
	nodes, err := m.b.Nodes(m.nodes)
	if err != nil {
		return fault.Reading{}, err
	}
	for _, n := range nodes {
		s := &site{node: n.Name()}
		if s.server, err = n.NameServer(ctx); err != nil {
			return fault.Reading{}, err
		}
		if s.probe, err = openProbe(ctx, n); err != nil {
			return fault.Reading{}, fmt.Errorf("open the DNS probe of %s: %w", s.node, err)
		}
		m.sites = append(m.sites, s)
	}
	m.Fires()
	ctx, cancel := context.WithTimeout(ctx, patience) // another fault may delay the answers for long
	defer cancel()
	round, err := m.check(ctx, 2*burst)
	for _, s := range m.sites {
		all := s.evidence(nil, round).latencies()
		if all != nil {
			s.usual = min(max(slices.Min(all), 0), time.Millisecond) // more is the host's noise
		}
	}
	return fault.Reading{Values: map[string]any{"usual_ns": int64(m.sites[0].usual)}}, err
}

// Fires implements [fault.Firing].
func (m *meter) Fires() {
	for _, s := range m.sites {
		s.zone = s.server.Zone()
		s.counts = s.server.Counts()
		s.twins = m.twins(s)
	}
}

// countSameMatch returns the number of active faults on a node with the same kind and name pattern as the measured one.
func (m *meter) twins(s *site) int {
	differs := func(r nameserver.Rule) bool { return r.Match != m.rule.Match }
	return len(slices.DeleteFunc(m.b.requested(s.node), differs))
}

// otherRules returns the rules of a node's active faults, except the measured fault's.
func (m *meter) others(s *site) []nameserver.Rule {
	rules := m.b.requested(s.node)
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
func (m *meter) names(s *site) (affected string, changed []string, spared string) {
	affected = strings.ReplaceAll(m.rule.Pattern, "*", "x") // fallback if no name in the zone matches the pattern
	zone := s.server.Zone()
	for _, name := range slices.Backward(zone.Names()) {
		if !m.rule.Covers(name) {
			spared = name
			continue
		}
		affected = name
		if m.rule.Kind == plan.DNSStale && !slices.Equal(zone.Lookup(name), s.zone.Lookup(name)) {
			changed = append(changed, name)
		}
	}
	return affected, changed, spared
}

// query sends one lookup of a name, and records the effects that the rules of other faults should have on it.
func (s *site) ask(round int, name string, others []nameserver.Rule) error {
	l := lookup{round: round, name: name}
	for _, addr := range s.server.Zone().Lookup(name) {
		l.exists = true
		if addr.Is4() {
			l.current = append(l.current, addr)
		}
	}
	for _, r := range others {
		if r.Covers(name) {
			l.delay += r.Delay
			l.failing = 1 - (1-l.failing)*(1-r.Share)
			l.frozen = l.frozen || r.Frozen != nil
		}
	}
	if err := s.send(l); err != nil {
		return fmt.Errorf("look up %s on %s: %w", name, s.node, err)
	}
	return nil
}

func (s *site) evidence(f *fault.Findings, round int) evidence {
	return evidence{Findings: f, node: s.node, now: time.Now(), lookups: s.results(round), usual: s.usual}
}

// sample sends queries until ctx ends.
func (m *meter) sample(ctx context.Context) error {
	for ctx.Err() == nil {
		count := 1
		pace := slowPace
		if m.sent < 2*burst || m.rule.Error != "" && m.sent < 3*samplesFor(m.rule.Share) {
			count = burst
			pace = fastPace
		}
		var errs []error
		for _, s := range m.sites {
			others := m.others(s)
			affected, names, spared := m.names(s)
			if m.rule.Kind != plan.DNSStale {
				names = slices.Repeat([]string{affected}, count)
			}
			for _, name := range names {
				errs = append(errs, s.ask(matching, name, others))
			}
			if spared != "" {
				errs = append(errs, s.ask(control, spared, others))
			}
		}
		if err := errors.Join(errs...); err != nil {
			return err
		}
		m.sent += count
		fault.Sleep(ctx, pace)
	}
	return nil
}

func (m *meter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.rule = ruleOf(m.rule.Kind, d)
	if err := m.sample(ctx); err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	var f fault.Findings
	var values map[string]any
	var summary string
	for _, s := range m.sites { // the values are those of the last node; each node has its own findings
		e := s.evidence(&f, matching)
		switch m.rule.Kind {
		case plan.DNSDelay:
			values, summary = e.delay(m.rule.Delay)
		case plan.DNSError:
			values, summary = e.failures(m.rule)
		default:
			values, summary = e.staleness()
		}
		good, n := s.evidence(nil, control).unaffected(m.rule)
		if n > 2*burst && good == 0 {
			f.Wrong("%s: a name that does not match %s is affected too", s.node, m.rule.Pattern)
		}
	}
	if m.b.Played && f.None() {
		summary += m.met(&f, values)
	}
	m.unmet = !f.None()
	return f.Answer(values, summary)
}

// UnmetYet reports whether the latest Measure did not verify the fault. The nemesis then measures again soon.
func (m *meter) UnmetYet() bool { return m.unmet }

// checkNodeQueries records a finding unless the fault changed a reply to one of the nodes' own queries.
func (m *meter) met(f *fault.Findings, values map[string]any) (summary string) {
	var matched, affected int
	asked := map[string]bool{}
	for _, s := range m.sites {
		now := s.server.Counts()
		matched += now.Matched[m.rule.Match] - s.counts.Matched[m.rule.Match]
		affected += now.Affected[m.rule.Match] - s.counts.Affected[m.rule.Match]
		for name, n := range now.Names {
			if n > s.counts.Names[name] {
				asked[name] = true
			}
		}
	}
	values["node_queries_n"] = matched
	values["node_affected_n"] = affected
	nodes := strings.Join(m.nodes, ", ")
	names := strings.Join(slices.Sorted(maps.Keys(asked)), ", ")
	switch {
	case affected > 0:
		return fmt.Sprintf("; it affected %d of %d queries of %s", affected, matched, nodes)
	case matched > 0:
		f.NoEffect(run.NotCalled, "it affected none of %d queries of %s (for %.200s)", matched, nodes, names)
	case names != "":
		f.NoEffect(run.NotCalled, "%s did not look up %s, only %.200s", nodes, m.rule.Pattern, names)
	default:
		f.NoEffect(run.NotCalled, "%s made no DNS query during the fault", nodes)
	}
	return ""
}

// runHealthRound sends a new round of queries that expect the fault to be absent, and waits for their replies.
func (m *meter) check(ctx context.Context, count int) (round int, err error) {
	round = firstCheck + m.checks
	m.checks++
	for sent := 0; sent < count && ctx.Err() == nil; sent += burst {
		for _, s := range m.sites {
			others := m.b.requested(s.node)
			if m.twins(s) > s.twins { // the measured fault is still active, and its effects must not be excused
				others = m.others(s)
			}
			affected, changed, _ := m.names(s)
			names := append(changed, affected)
			for i := range burst {
				if err := s.ask(round, names[(sent+i)%len(names)], others); err != nil {
					return round, err
				}
			}
		}
		fault.Sleep(ctx, time.Millisecond)
	}
	pending := func(l lookup) bool { return l.reply == nil && time.Since(l.sent) < l.delay+patience }
	for _, s := range m.sites {
		for slices.ContainsFunc(s.results(round), pending) && fault.Sleep(ctx, fastPace) {
		}
	}
	return round, nil
}

func (m *meter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	count := 2 * burst
	if m.rule.Error != "" {
		count = int(float64(count) / max(m.rule.Share, 0.01))
	}
	round, err := m.check(ctx, count)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	var f fault.Findings
	total := 0
	for _, s := range m.sites {
		e := s.evidence(&f, round)
		good, n := e.unaffected(m.rule)
		total += good
		switch {
		case n == 0:
			e.lacking(n, time.Second)
		case good == 0 || good < n && m.rule.Delay == 0: // one fast answer shows that a delay is gone
			f.Wrong("%s: %d of %d probe queries are still affected", s.node, n-good, n)
		}
	}
	return f.Answer(map[string]any{"n": total}, fmt.Sprintf("%d DNS queries answered as usual", total))
}

func (m *meter) Close() error {
	var errs []error
	for _, s := range m.sites {
		errs = append(errs, s.close())
	}
	m.sites = nil
	return errors.Join(errs...)
}
