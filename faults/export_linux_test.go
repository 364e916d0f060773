package faults

import (
	"context"

	"brownout/cluster"
	"brownout/faults/internal/cpu"
	"brownout/faults/internal/disk"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/memory"
	"brownout/internal/wire"
)

// This file exports internals to the conformance tests. They are in package faults_test, because they use faultstest,
// which imports this package.

// A Bench gives tests access to the providers and meters of all faults on one cluster.
type Bench struct{ *fault.Bench }

func NewBench(b fault.Bed) Bench { return Bench{fault.NewBench(b, mechanismTable)} }

// Source returns the named provider for a kind of fault, or nil.
func (b Bench) Source(kind, name string) fault.Provider {
	for _, c := range b.Candidates(kind) {
		if c.Name == name {
			return c.Provider
		}
	}
	return nil
}

func (b Bench) Meter(kind string, s fault.Site, d fault.Dose) (fault.Meter, error) {
	return b.Bench.Meter(kind, s, d)
}

// Applied returns the impairment that the userspace link emulator or eBPF applies to a link.
func (b Bench) Applied(l fault.Link) wire.Impairment {
	from, _ := b.Cluster.Index(l.From)
	to, _ := b.Cluster.Index(l.To)
	return b.Cluster.Switch().Impairment(from, to)
}

// NetemImpairment returns the impairment that netem applies to a link.
func (b Bench) NetemImpairment(l fault.Link) wire.Impairment {
	from, _ := b.Cluster.Index(l.From)
	to, _ := b.Cluster.Index(l.To)
	return b.Cluster.Switch().Emulated(from, to)
}

var (
	FrozenReason  = cpu.FrozenReason
	AllowedCPUs   = cpu.AllowedCPUs
	NumUsableCPUs = cpu.NumUsableCPUs
)

// Watch records the nodes' CPU usage until ctx ends, for CPU quotas that are a percentage of that usage.
func (b Bench) Watch(ctx context.Context) { cpu.BenchOf(b.Bench).RecordUsage(ctx) }

// StartPageCacheLoad reads a large file in a node's cgroup until the test ends, which creates demand for page cache.
func (b Bench) StartPageCacheLoad(ctx context.Context, cleanup func(func()), n *cluster.Node) {
	cleanup(memory.StartPageCacheLoad(ctx, memory.BenchOf(b.Bench), n))
}

// StartAllocationLoad makes a node allocate memory continuously until the test ends.
func (b Bench) StartAllocationLoad(ctx context.Context, cleanup func(func()), n *cluster.Node) {
	cleanup(memory.StartAllocationLoad(ctx, memory.BenchOf(b.Bench), n))
}

// DeviceOf returns the block device that holds a node's data.
func DeviceOf(n *cluster.Node) (uint64, error) { return disk.DeviceOf(n) }

// MechanismTable is the table of all faults, which a test can copy and extend.
var MechanismTable = mechanismTable
