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
