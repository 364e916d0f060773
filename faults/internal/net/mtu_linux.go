package net

import (
	"cmp"
	"context"
	"fmt"

	"brownout/faults/internal/fault"
	"brownout/internal/sys/link"
)

func (b *Bench) linkMTU() int { return cmp.Or(b.Network.MTU, mtu) }

// An icmpMTUInjection is an active net.mtu whose senders learn the MTU through ICMP.
type icmpMTUInjection struct {
	fault.Injection
	bench *Bench
	links []fault.Link
}

// Heal ends the fault and flushes the senders' cached IPv4 path MTU, which their kernels would keep for ten minutes.
func (m icmpMTUInjection) Heal(ctx context.Context) error {
	if err := m.Injection.Heal(ctx); err != nil {
		return err
	}
	for _, l := range m.links {
		_, ns, err := m.bench.Endpoint(l.From)
		if err == nil {
			err = link.SetSysctls(ns, link.SysctlSetting{Path: "ipv4/route/flush", Value: "1"})
		}
		if err != nil {
			return fmt.Errorf("flush the path MTU of %s: %w", l.From, err)
		}
	}
	return nil
}

// An mtuMeter verifies that packets that exceed the fault's size limit by one byte are lost, and that their senders get
// an ICMP message if the fault requests that.
type mtuMeter struct{ partitionMeter }

func newMTUMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := newLinkMeter(b, site, d)
	if err != nil {
		return nil, err
	}
	if m.filter.Above >= b.linkMTU() {
		return nil, fault.ErrorWithRemedy("lower size", "no packet is above %dB, since network.mtu is %d",
			m.filter.Above, b.linkMTU())
	}
	m.impairmentOf = dropImpairment
	return &mtuMeter{partitionMeter{m}}, nil
}

func (m *mtuMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	r, answer, err := m.partitionMeter.Measure(ctx, d)
	if err != nil || !answer.Yes || !d.Bool("icmp") {
		return r, answer, err
	}

	s := icmpSamples{Drops: newPassedCheck(r, answer)}
	for _, l := range m.links {
		sender := m.probes.sockets[l.From].(craftedSocket)
		s.Links = append(s.Links, icmpLink{l, sender.FragmentationNeeded.Load()})
	}
	return fault.Judge(judgeICMP, s, d)
}

var mtuCalibrationParams = []fault.Dose{
	{"size_bytes": int64(576)},
	{"size_bytes": int64(1400)},
	{"size_bytes": int64(1499)},
	{"size_bytes": int64(1400), "icmp": true},
}

func printMTU(r *fault.Row, d, v fault.Dose) {
	r.Requested = fmt.Sprintf("100%% lost above %.0fB", d.Float("size_bytes"))
	if d.Bool("icmp") {
		r.Requested += ", ICMP"
	}
	r.MeasuredP50 = fmt.Sprintf("%.4g%% lost", v.Float("lost_percent"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("lost_percent"), 100)
}
