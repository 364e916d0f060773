package net

import (
	"context"
	"fmt"
	"slices"

	"brownout/cluster/network"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/bpf"
	"brownout/internal/wire"
)

// A linkState compares what the faults ask of a link with what it enforces, for the packets of one filter.
type linkState struct {
	own, others   wire.Impairment // what one fault asks for, and what all others do
	isCutByOthers bool
	enforced      wire.Tally
	counters      bpf.Counters
	mismatch      string // how the link differs from the requests; "" if it does not
}

// readLink reads the state of a link for the fault owner, even if ctx has ended.
func (b *Bench) readLink(
	ctx context.Context, l fault.Link, filter wire.Filter, owner fault.Owner,
) (s linkState, err error) {
	from, to, err := b.switchPorts(l)
	if err != nil {
		return s, err
	}

	var requests []wire.Impairment
	b.viewRequests(l, owner, func(all []wire.Impairment, own wire.Impairment) {
		requests, s.own = all, own
		s.enforced, err = b.Cluster.Switch().Enforced(context.WithoutCancel(ctx), from, to, filter)
		s.counters = b.counters(l)
	})
	s.mismatch = network.Tampered(err)
	if s.mismatch != "" {
		return s, nil
	}

	if want := composeFor(filter, requests); s.enforced.Impairment != want {
		s.mismatch = fmt.Sprintf("it enforces %s instead of %s",
			describeImpairment(s.enforced.Impairment), describeImpairment(want))
	}
	requests = withoutOne(requests, s.own)
	s.others = composeFor(filter, requests)
	s.isCutByOthers = s.others.Partition || composeFor(wire.Filter{}, requests).Partition
	return s, err
}

// viewRequests calls read with all impairments that a link should have, which stay as they are until it returns. own
// is the one of the fault owner, or zero.
func (b *Bench) viewRequests(l fault.Link, owner fault.Owner, read func(all []wire.Impairment, own wire.Impairment)) {
	b.linkFaults.View(l, owner, func(ofSwitch []wire.Impairment, i int) {
		b.netemFaults.View(l, owner, func(ofNetem []wire.Impairment, j int) {
			var own wire.Impairment
			if i >= 0 {
				own = ofSwitch[i]
			} else if j >= 0 {
				own = ofNetem[j]
			}
			read(append(slices.Concat(ofSwitch, ofNetem), b.faultFreeImpairment(l)), own)
		})
	})
}

// counters returns the switch's counters of a link, which are zero for an unknown link.
func (b *Bench) counters(l fault.Link) (c bpf.Counters) {
	if from, to, err := b.switchPorts(l); err == nil {
		c, _ = b.Cluster.Switch().Counters(from, to)
	}
	return c
}

// composeFor combines the impairments that have exactly this filter.
func composeFor(filter wire.Filter, all []wire.Impairment) wire.Impairment {
	hasOtherFilter := func(imp wire.Impairment) bool { return imp.Match != filter }
	return wire.Compose(slices.DeleteFunc(slices.Clone(all), hasOtherFilter)...)
}

func withoutOne(all []wire.Impairment, imp wire.Impairment) []wire.Impairment {
	if i := slices.Index(all, imp); i >= 0 {
		return slices.Concat(all[:i], all[i+1:])
	}
	return all
}

func reverse(l fault.Link) fault.Link { return fault.Link{From: l.To, To: l.From} }
