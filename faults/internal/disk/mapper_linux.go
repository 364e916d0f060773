package disk

import (
	"context"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// deviceMapperTargets maps each provider to the device-mapper target that injects its fault.
var deviceMapperTargets = map[string]string{"dm-delay": "delay", "dm-flakey": "flakey"}

const blockProviderNames = "dm-delay and dm-flakey"

// blockFileSystems maps each device-mapper provider to the file system that it needs on the device.
var blockFileSystems = map[string]string{"dm-delay": cluster.BlockExt4, "dm-flakey": cluster.BlockBare}

// A deviceMapperProvider injects a fault into the block device below a node's data. It is never selected automatically,
// because nodes have such devices only if a scenario names the provider.
type deviceMapperProvider struct {
	b        *Bench
	provider string
	faultOf  func(fault.Dose) (cluster.BlockFault, error)
}

func newDeviceMapperProvider(
	provider string, faultOf func(fault.Dose) (cluster.BlockFault, error),
) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &deviceMapperProvider{b, provider, faultOf} }
}

func (p *deviceMapperProvider) Probe(context.Context) error {
	if err := cluster.ProbeBlock(deviceMapperTargets[p.provider]); err != nil || p.b.Bench == nil {
		return err
	}
	for _, n := range p.b.Cluster.Nodes() {
		switch n.Block() {
		case blockFileSystems[p.provider]:
		case "":
			return &fault.Unsupported{
				What: p.provider, Why: "the nodes' data is on the host's file system, not on dedicated block devices",
				Cure: "name the provider in a scenario: its nodes then get block devices",
			}
		default:
			return &fault.Unsupported{
				What: p.provider, Why: "the nodes' devices are set up with " + n.Block() + ", for another fault",
				Cure: "use a separate scenario for each of " + blockProviderNames,
			}
		}
	}
	return nil
}

func (p *deviceMapperProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return p.b.blockFaults.Inject(ctx, site.Nodes, d, p.faultOf)
}

// NewMeter returns a probe, because the device mapper does not report what it did to a request.
func (p *deviceMapperProvider) NewMeter(site fault.Site, d fault.Dose) (fault.Meter, error) {
	if err := fault.CheckProbesEnabled(); err != nil {
		return nil, err
	}

	kind, newProbe := "disk.delay", newDiskDelayMeter
	if p.provider == "dm-flakey" {
		kind, newProbe = "disk.error", newDiskErrorMeter
	}
	probe, err := withMountCheck(newProbe)(p.b, site, d)
	if err != nil || !p.b.Played {
		return probe, err
	}
	return &deviceMeter{mountMeter: probe.(*mountMeter), kind: kind, op: diskOp(d)}, nil
}

// A deviceMeter also requires that a node's own calls reached the device. slowfs counts them on their way.
type deviceMeter struct {
	*mountMeter
	kind        string
	atInjection faultfs.Own
	op          faultfs.Op
}

func (m *deviceMeter) Fires() { m.atInjection = m.countCalls(context.Background()) }

func (m *deviceMeter) countCalls(ctx context.Context) (sum faultfs.Own) {
	for _, n := range m.nodes {
		for class, counts := range readSlowfsCounts(ctx, n).Ops {
			if class == m.op || m.op == faultfs.All {
				sum = sum.Plus(counts.Total)
			}
		}
	}
	return sum
}

func (m *deviceMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	r, answer, err := m.mountMeter.Measure(ctx, d)
	if err != nil || !answer.Yes {
		return r, answer, err
	}

	now := m.countCalls(ctx)
	calls := int(now.N - m.atInjection.N)
	hits := calls
	if m.kind == "disk.error" {
		hits = int(now.Failed - m.atInjection.Failed)
	}
	r.Values["node_n"], r.Values["node_hits"] = calls, hits

	var found fault.Findings
	if hits == 0 {
		found.NoEffect(run.CauseNoAffectedCall, "%s", explainUnaffected(m.kind, m.op, calls, nil))
	}
	return found.Answer(r.Values, answer.Why)
}

// blockDelayOf returns the dm-delay settings for a disk.delay fault with the parameters d. dm-delay counts in whole
// milliseconds, and is late by up to one kernel tick.
func blockDelayOf(d fault.Dose) (cluster.BlockFault, error) {
	delay, err := diskDelayOf(d)
	if err != nil {
		return cluster.BlockFault{}, err
	}
	if err := fault.CheckParamsSupported("disk.delay", "dm-delay", d); err != nil {
		return cluster.BlockFault{}, err
	}
	if diskOp(d) == faultfs.Read {
		return cluster.BlockFault{Read: delay.Add}, nil
	}
	return cluster.BlockFault{Flush: delay.Add}, nil // with a journal, each fsync flushes the device's cache once
}

// blockErrorOf returns the dm-flakey settings for a disk.error fault with the parameters d.
func blockErrorOf(d fault.Dose) (cluster.BlockFault, error) {
	if err := fault.CheckParamsSupported("disk.error", "dm-flakey", d); err != nil {
		return cluster.BlockFault{}, err
	}
	return cluster.BlockFault{FailWrites: true}, nil
}

// applyBlockFaults applies all requested faults to a node's device. Delays add up, and cannot be combined with failing
// writes.
func (b *Bench) applyBlockFaults(_ context.Context, n *cluster.Node, requested []cluster.BlockFault) error {
	var all cluster.BlockFault
	for _, a := range requested {
		all.Read += a.Read
		all.Flush += a.Flush
		all.FailWrites = all.FailWrites || a.FailWrites
	}
	if all.FailWrites && all.Read+all.Flush > 0 {
		return &fault.Unsupported{What: "disk.error by dm-flakey", Why: "a device cannot fail and be slow at once, " +
			"and the device of " + n.Name() + " is slow", Cure: "schedule the faults one after the other"}
	}
	return n.SetBlock(all)
}
