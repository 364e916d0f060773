package net

import (
	"context"
	"fmt"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// A netemFault impairs links by the kernel's own emulator.
type netemFault struct {
	b          *Bench
	impairment func(fault.Dose) (wire.Impairment, error)
}

// newNetem gives what a provider by the wire gives for the same dose.
func newNetem(impairment func(fault.Dose) (wire.Impairment, error)) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &netemFault{b, impairment} }
}

func (f *netemFault) Probe(ctx context.Context) error {
	_, err := cluster.ProbeNetem(ctx)
	return err
}

func (f *netemFault) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return f.b.netems.Inject(ctx, site.Links, d, func(d fault.Dose) (wire.Impairment, error) {
		imp, err := f.impairment(d)
		if err == nil {
			err = cluster.Emulable(imp)
		}
		return imp, err
	})
}

// emulate puts impairments on a link, and reads back. netem knows nothing of
// the healthy state of links, which is the wire's: where there is one, the
// switch refuses.
func (b *Bench) emulate(ctx context.Context, l fault.Link, imps []wire.Impairment) error {
	from, to, err := b.ports(l)
	if err != nil {
		return err
	}
	imp := wire.Compose(imps...)
	if err := b.Cluster.Switch().Emulate(ctx, from, to, imp); err != nil {
		return err
	}
	if got := b.Cluster.Switch().Emulated(from, to); got != imp {
		return fmt.Errorf("emulate %s>%s: the switch applied %+v, not %+v", l.From, l.To, got, imp)
	}
	return nil
}
