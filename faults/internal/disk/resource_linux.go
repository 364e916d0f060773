package disk

import (
	"context"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
)

// Resources returns the latency and the limits that a node's disk has even without a fault, with the meters that verify
// them.
func (b *Bench) Resources(n *cluster.Node) (all []fault.Resource) {
	site, r := fault.Site{Nodes: []string{n.Name()}}, n.Resources()
	type newMeter = func(*Bench, fault.Site, fault.Dose) (fault.Meter, error)
	add := func(name string, part faultfs.Parts, d fault.Dose, meter newMeter) {
		all = append(all, fault.Resource{Name: name, Dose: d, NewMeter: func() (fault.Meter, error) {
			m, err := meter(b, site, d)
			return &mountMeter{Meter: &volumeMeter{Meter: m, node: n, property: part}, nodes: []*cluster.Node{n}}, err
		}})
	}
	if r.Latency > 0 {
		add("disk.latency", faultfs.Latency, fault.Dose{"add_ns": int64(r.Latency)}, newDiskDelayMeter)
	}
	if r.IOPS > 0 {
		add("disk.iops", faultfs.IOPS, fault.Dose{"limit": r.IOPS}, newIOPSMeter)
	}
	if r.Bandwidth > 0 {
		add("disk.bandwidth", faultfs.Bandwidth, fault.Dose{"limit_bytes_per_s": r.Bandwidth}, newDiskRateMeter)
	}
	return all
}

// A volumeMeter verifies one permanent property of a node's disk: its latency, IOPS limit or bandwidth limit. It wraps
// the meter of the corresponding fault. These properties are always active, so that meter takes its baseline on a file
// that is exempt from all three. It then measures on a file to which only the verified property applies.
type volumeMeter struct {
	fault.Meter
	node     *cluster.Node
	property faultfs.Parts
}

// volumeMeasureDuration is how long one measurement lasts.
const volumeMeasureDuration = 600 * time.Millisecond

func (m *volumeMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	var probers diskProbers
	switch m := m.Meter.(type) {
	case *delayMeter:
		probers = m.probers
	case *limitMeter:
		probers = m.probers
	}
	exempt := probers[0]
	exempt.selectVolumeParts(0)
	r, err := m.Meter.Baseline(ctx)
	if err != nil {
		return r, err
	}
	exempt.close()
	p := newDiskProber(m.node, exempt.op)
	p.skipSetup = exempt.skipSetup
	p.opBytes = exempt.opBytes
	p.burstOps = exempt.burstOps
	p.selectVolumeParts(m.property)
	probers[0] = p
	p.start()
	return r, nil
}

func (m *volumeMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, volumeMeasureDuration+4*d.Duration("add"))
	defer cancel()
	r, answer, err := m.Meter.Measure(ctx, d)
	// report the p10, which the meter compares, because the probes of other nodes shift the median
	if answer.Yes && m.property == faultfs.Latency {
		added := fault.Dose(r.Values).Duration("p10")
		answer.Why = fmt.Sprintf("fsync %s at p10 (requested %s); n=%v", fault.FormatSigned(added),
			fault.FormatSigned(d.Duration("add")), r.Values["n"])
	}
	return r, answer, err
}
