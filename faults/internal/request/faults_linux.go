package request

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/sys/bpf"
	"brownout/internal/sys/httpproxy"
)

// A Bench holds the state of the request faults on one cluster.
type Bench struct {
	*fault.Bench
	// rules holds the active rules of each link. They name no caller, and their port is 0 for the client port.
	rules fault.RequestLedger[fault.Link, httpproxy.Rule]
}

// benchOf returns the state of the request faults on the cluster of b, and creates that state on first use.
func benchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base}
	b.rules.Apply = b.apply
	return b
}

// Mechanisms is the table of request faults.
var Mechanisms = fault.ToCommonBench(benchOf, []fault.Mechanism[Bench]{
	newMechanism(plan.HTTPDelay, delayCalibration), newMechanism(plan.GRPCDelay, delayCalibration),
	newMechanism(plan.HTTPError, percentCalibration), newMechanism(plan.GRPCError, percentCalibration),
	newMechanism(plan.HTTPLoseReply, percentCalibration), newMechanism(plan.GRPCLoseReply, percentCalibration),
})

var (
	delayCalibration   = fault.Calibration[Bench]{Doses: fault.DurationParamSets("add", 20, 50, 100, 200, 500)}
	percentCalibration = fault.Calibration[Bench]{
		Doses: fault.PercentParamSets(10, 30, 50, 70, 100),
		Print: fault.NewRowPrinter("percent", "percent", fault.UnitFormatter("%", 1)),
	}
)

func newMechanism(kind string, calibration fault.Calibration[Bench]) fault.Mechanism[Bench] {
	calibration.Hold = time.Second
	calibration.Links = func(nodes []string, _ fault.Dose) []fault.Link {
		return []fault.Link{{From: cluster.ClientName, To: nodes[len(nodes)-1]}}
	}
	probe := func(*Bench, context.Context) error { return bpf.ProbeDivert() }
	inject := func(b *Bench, ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
		return b.rules.Inject(ctx, site.Links, d, func(d fault.Dose) (httpproxy.Rule, error) {
			return ruleOf(kind, d), nil
		})
	}
	return fault.Mechanism[Bench]{
		Kind: kind, Calibration: calibration,
		Providers: []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("proxy", probe, inject, nil)},
		Meter: func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
			return newMeter(b, kind, site.Links, d)
		},
	}
}

// apply makes the callee's proxy follow the rules of a link.
func (b *Bench) apply(_ context.Context, l fault.Link, requested []httpproxy.Rule) error {
	callee, err := b.Node(l.To)
	if err != nil {
		return err
	}
	var rules []httpproxy.Rule
	for _, r := range requested {
		if _, r.RuleID, err = b.bind(l, r.RuleID); err != nil {
			return err
		}
		rules = append(rules, r)
	}
	callee.SetProxyRules(l.From, rules)
	return nil
}

// bind fills in a rule's caller and port for a link, and returns the proxy in front of that port.
func (b *Bench) bind(l fault.Link, id httpproxy.RuleID) (*httpproxy.Proxy, httpproxy.RuleID, error) {
	callee, err := b.Node(l.To)
	if err != nil {
		return nil, id, err
	}
	id.Caller = l.From
	id.Port = cmp.Or(id.Port, callee.ClientPort())
	if id.Port == 0 {
		return nil, id, fault.ErrorWithRemedy("set port", "%s has no client port", l.To)
	}
	proxy, err := callee.Proxy(id.Port)
	if err != nil {
		return nil, id, fmt.Errorf("%s: %w", l, err)
	}
	return proxy, id, nil
}

// countRules returns the number of active faults on a link that have the same selectors and action as id.
func (b *Bench) countRules(l fault.Link, id httpproxy.RuleID) (n int) {
	changes := b.rules.Timeline(l).Changes
	if len(changes) == 0 {
		return 0
	}
	for _, r := range changes[len(changes)-1].Asked {
		if _, bound, err := b.bind(l, r.RuleID); err == nil && bound == id {
			n++
		}
	}
	return n
}
