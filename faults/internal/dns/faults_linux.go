// Package dns implements faults of name resolution, and their meter.
package dns

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/sys/nameserver"
)

// A Bench holds the state of DNS faults on one cluster.
type Bench struct {
	*fault.Bench
	rules fault.RequestLedger[string, nameserver.Rule]
}

// benchOf returns the state of the DNS faults on the cluster of b, and creates that state on first use.
func benchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base}
	b.rules.Apply = fault.ApplyPerNode(base, func(ctx context.Context, n *cluster.Node, rules []nameserver.Rule) error {
		server, err := n.NameServer(ctx)
		if err == nil {
			server.SetRules(rules)
		}
		return err
	})
	return b
}

// Mechanisms is the table of DNS faults.
var Mechanisms = fault.ToCommonBench(benchOf, []fault.Mechanism[Bench]{
	newMechanism(plan.DNSDelay,
		fault.Calibration[Bench]{Hold: time.Second, Doses: fault.DurationParamSets("add", 20, 50, 100, 200, 500)}),
	newMechanism(plan.DNSError, fault.Calibration[Bench]{
		Hold: 2 * time.Second, Doses: fault.PercentParamSets(30, 50, 70, 90, 100), Print: printPercentRow,
	}),
	newMechanism(plan.DNSStale, fault.Calibration[Bench]{
		Hold: time.Second, Doses: []fault.Dose{{}}, Busy: startChangingRecord, Print: printPercentRow,
	}),
})

func newMechanism(kind string, calibration fault.Calibration[Bench]) fault.Mechanism[Bench] {
	inject := func(b *Bench, ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
		return b.inject(ctx, kind, site.Nodes, d)
	}
	return fault.Mechanism[Bench]{
		Kind: kind, Calibration: calibration,
		Providers: []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("nameserver", nil, inject, nil)},
		Meter: func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
			return &dnsMeter{b: b, nodes: site.Nodes, rule: ruleOf(kind, d)}, nil
		},
	}
}

func (b *Bench) inject(ctx context.Context, kind string, names []string, d fault.Dose) (fault.Injection, error) {
	nodes, err := b.Nodes(names)
	if err != nil {
		return nil, err
	}
	var frozen nameserver.Zone
	if kind == plan.DNSStale && len(nodes) > 0 {
		server, err := nodes[0].NameServer(ctx) // all servers have the same records
		if err != nil {
			return nil, err
		}
		frozen = server.Zone()
	}
	return b.rules.Inject(ctx, names, d, func(d fault.Dose) (nameserver.Rule, error) {
		rule := ruleOf(kind, d)
		rule.Frozen = frozen
		return rule, nil
	})
}

func ruleOf(kind string, d fault.Dose) nameserver.Rule {
	r := nameserver.Rule{Match: nameserver.Match{Kind: kind, Pattern: nameserver.CanonicalName(d.String("name"))}}
	switch kind {
	case plan.DNSDelay:
		r.Delay = d.Duration("add")
	case plan.DNSError:
		r.Error = cmp.Or(d.String("error"), nameserver.ServFail)
		r.Share = 1
		if d.Has("percent") {
			r.Share = d.Float("percent") / 100
		}
	}
	return r
}

// activeRules returns the rules of the active faults on a node, oldest first.
func (b *Bench) activeRules(node string) []nameserver.Rule {
	changes := b.rules.Timeline(node).Changes
	if len(changes) == 0 {
		return nil
	}
	return slices.Clone(changes[len(changes)-1].Asked)
}

func printPercentRow(r *fault.Row, _, v fault.Dose) {
	r.Compare(cmp.Or(v.Float("expected_percent"), 100), v.Float("percent"), fault.UnitFormatter("%", 1))
}

// startChangingRecord adds a DNS record and keeps changing its address until stop is called, so that dns.stale can be
// calibrated without a restart.
func startChangingRecord(ctx context.Context, _ *Bench, n *cluster.Node) (stop func()) {
	server, err := n.NameServer(ctx)
	if err != nil {
		return func() {} // the meter reports the error
	}
	zone := slices.Clip(server.Zone())
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for addr := netip.AddrFrom4([4]byte{127, 1, 0, 1}); clock.Sleep(ctx, singleQueryInterval); addr = addr.Next() {
			server.SetZone(append(zone, nameserver.Host{Addr: addr, Names: []string{"calibration.test"}}))
		}
	})
	return func() {
		cancel()
		wg.Wait()
		server.SetZone(zone)
	}
}
