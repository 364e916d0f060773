package net

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"brownout/cluster"
	"brownout/cluster/network"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/wire"
)

// A linkProvider injects a fault by impairing links on the cluster's virtual switch.
type linkProvider struct {
	bench         *Bench
	probe         func(context.Context) error
	needsEmulator bool // true if the fault needs the userspace link emulator, which Probe starts in advance
	impairment    func(fault.Dose) (wire.Impairment, error)
}

// emulatorProviderFor returns a constructor of providers that apply an impairment with the userspace link emulator.
func emulatorProviderFor(impairment func(fault.Dose) (wire.Impairment, error)) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &linkProvider{b, network.ProbeWire, true, impairment} }
}

// newPartitionProvider returns a provider that uses the virtual switch's own BPF program, which drops packets at the
// sender's port. It needs no helper process whose failure could let packets through.
func newPartitionProvider(b *Bench) fault.Provider {
	return &linkProvider{b, network.ProbeSwitch, false, dropImpairment}
}

func (p *linkProvider) Probe(ctx context.Context) error {
	if err := p.probe(ctx); err != nil {
		return err
	}
	if p.bench.Bench != nil && p.needsEmulator {
		return p.bench.Cluster.Switch().Prepare(ctx)
	}
	return nil
}

func (p *linkProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	inj, err := p.bench.linkFaults.Inject(ctx, site.Links, d, withFilter(p.impairment))
	if err == nil && d.Bool("icmp") {
		inj = icmpMTUInjection{inj, p.bench, site.Links}
	}
	if err == nil && d.Bool("reject") && d.String("protocol") != "udp" {
		p.bench.resetIdleConns(ctx, site.Links, d)
	}
	return inj, err
}

// resetIdleConns resets the connections on rejecting links at once, so that a client that only waits learns of the
// fault too. Where the kernel cannot destroy sockets, a connection is reset by its next packet instead.
func (b *Bench) resetIdleConns(ctx context.Context, links []fault.Link, d fault.Dose) {
	// A destroyed socket reports ECONNABORTED. The client's must get ECONNRESET, as from a real server.
	fromNodes := slices.DeleteFunc(withReverseLinks(links), func(l fault.Link) bool { return l.From == cluster.ClientName })
	if reset, err := b.injectReset(ctx, fault.Site{Links: fromNodes}, d); err == nil {
		_ = reset.Heal(ctx) // a single reset leaves nothing to undo
	}
}

func (p *linkProvider) Prepare(ctx context.Context, d fault.Dose) error {
	return p.bench.prepareFilter(ctx, d)
}

// applyImpairments applies impairments to a link, on top of its fault-free state, and reads the result back.
func (b *Bench) applyImpairments(ctx context.Context, l fault.Link, imps []wire.Impairment) error {
	whole, filtered := splitByFilter(imps)
	imp := wire.Compose(append(whole, b.faultFreeImpairment(l))...)
	from, to, err := b.switchPorts(l)
	if err != nil {
		return err
	}
	if err := b.Cluster.Switch().Impair(ctx, from, to, imp); err != nil {
		return err
	}
	if got := b.Cluster.Switch().Impairment(from, to); got != imp {
		return fmt.Errorf("impair %s>%s: the switch applied %+v, not %+v", l.From, l.To, got, imp)
	}
	return b.Cluster.Switch().ImpairMatching(ctx, from, to, filtered)
}

// networkImpairment returns the impairment that the scenario's network settings give a link without any fault.
func networkImpairment(n plan.Network) wire.Impairment {
	return wire.Impairment{
		Delay: n.Delay, Jitter: n.Jitter, Ordered: n.Jitter > 0, RateBitsPerSec: n.Rate, QueueBytes: n.Queue,
	}
}

// faultFreeImpairment returns the impairment of a link without any fault.
func (b *Bench) faultFreeImpairment(l fault.Link) wire.Impairment {
	if lifted, _ := b.baselineRemoved.Load(l); lifted == true {
		return wire.Impairment{}
	}
	if b.Network.Topology == nil {
		return networkImpairment(b.Network)
	}
	return networkImpairment(b.Network.Link(b.endpoint(l.From), b.endpoint(l.To)))
}

func (b *Bench) endpoint(name string) plan.Endpoint {
	if n, ok := b.Cluster.Node(name); ok {
		return plan.Endpoint{Name: name, Group: n.GroupName()}
	}
	return plan.Endpoint{Name: name}
}

// ApplyNetworkSettings applies the scenario's fault-free delay and bandwidth settings to all links.
func (b *Bench) ApplyNetworkSettings(ctx context.Context) error {
	bare := func(l fault.Link) bool { return b.faultFreeImpairment(l) == wire.Impairment{} }
	return b.linkFaults.ApplyCurrentState(ctx, slices.DeleteFunc(b.allLinks(), bare))
}

// switchPorts returns the switch ports at the ends of a link.
func (b *Bench) switchPorts(l fault.Link) (from, to int, err error) {
	from, _, err = b.Endpoint(l.From)
	to, _, errTo := b.Endpoint(l.To)
	return from, to, cmp.Or(err, errTo)
}

// allLinks returns the links between all nodes and the client.
func (b *Bench) allLinks() []fault.Link {
	names := []string{cluster.ClientName}
	for _, n := range b.Cluster.Boxes() {
		names = append(names, n.Name())
	}
	return fault.AppendLinks(nil, names, names)
}

// A netemProvider impairs links with netem, the kernel's network emulator.
type netemProvider struct {
	bench      *Bench
	impairment func(fault.Dose) (wire.Impairment, error)
}

// netemProviderFor is like [emulatorProviderFor] for providers that use netem.
func netemProviderFor(impairment func(fault.Dose) (wire.Impairment, error)) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &netemProvider{b, impairment} }
}

func (p *netemProvider) Probe(ctx context.Context) error {
	_, err := network.ProbeNetem(ctx)
	return err
}

func (p *netemProvider) Prepare(ctx context.Context, d fault.Dose) error {
	return p.bench.prepareFilter(ctx, d)
}

func (p *netemProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return p.bench.netemFaults.Inject(ctx, site.Links, d, func(d fault.Dose) (wire.Impairment, error) {
		imp, err := withFilter(p.impairment)(d)
		if err == nil {
			err = network.Emulable(imp)
		}
		return imp, err
	})
}

// applyWithNetem applies impairments to a link with netem, and reads the result back. netem cannot include a link's
// fault-free impairment, which the userspace link emulator applies. The virtual switch returns an error for a link that
// has such an impairment.
func (b *Bench) applyWithNetem(ctx context.Context, l fault.Link, imps []wire.Impairment) error {
	from, to, err := b.switchPorts(l)
	if err != nil {
		return err
	}
	whole, filtered := splitByFilter(imps)
	imp := wire.Compose(whole...)
	if err := b.Cluster.Switch().Emulate(ctx, from, to, imp); err != nil {
		return err
	}
	if got := b.Cluster.Switch().Emulated(from, to); got != imp {
		return fmt.Errorf("emulate %s>%s: the switch applied %+v, not %+v", l.From, l.To, got, imp)
	}
	return b.Cluster.Switch().EmulateMatching(ctx, from, to, filtered)
}
