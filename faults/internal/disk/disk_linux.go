package disk

import (
	"context"
	"fmt"
	"slices"
	"syscall"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/seed"
	"brownout/internal/sys/seccomp"
)

// diskDelayOf returns the delay that the fault parameters d request.
func diskDelayOf(d fault.Dose) (faultfs.Delay, error) {
	delay := faultfs.Delay{Add: d.Duration("add"), Jitter: d.Duration("jitter")}
	if delay.Jitter > 0 {
		delay.Dist = faultfs.Dist(d.String("dist"))
	}
	if list := d.String("trace"); list != "" {
		trace, err := plan.ParseDurations(list)
		if err != nil {
			return delay, err
		}
		delay = faultfs.Delay{Trace: trace, TraceInterval: d.Duration("interval")}
	}
	if delay.Add <= 0 && delay.Trace == nil {
		return delay, fmt.Errorf("disk.delay of %v: the delay must be above 0", delay.Add)
	}
	return delay, nil
}

// diskOp returns the operation, or class of operations, that the fault parameters d select. The default is fsync.
func diskOp(d fault.Dose) faultfs.Op {
	if op := d.String("op"); op != "" {
		return faultfs.Op(op)
	}
	return faultfs.Fsync
}

var errnoByName = map[string]syscall.Errno{"EIO": syscall.EIO, "ENOSPC": syscall.ENOSPC, "EROFS": syscall.EROFS}

// rulesOfFault returns the faultfs rules of one fault. id distinguishes them from the rules of other faults.
func rulesOfFault(kind string, id int, d fault.Dose) (r faultfs.Rules, err error) {
	op := diskOp(d)
	if slices.Contains(plan.FileOps, string(op)) {
		op = faultfs.ClassOf(string(op))
	}
	selection := faultfs.Selection{ID: id, Op: op, Filter: faultfs.Filter{File: d.String("file")}}
	if op != diskOp(d) {
		selection.Filter.Name = string(diskOp(d))
	}

	switch kind {
	case "disk.delay":
		var delay faultfs.Delay
		delay, err = diskDelayOf(d)
		delay.ID = id
		r.Delay = map[faultfs.Op][]faultfs.Delay{op: {delay}}
	case "disk.hang":
		if each := d.Duration("each"); each > 0 {
			r.Delay = map[faultfs.Op][]faultfs.Delay{op: {{Add: each, ID: id}}}
		} else {
			r.Hang = []faultfs.Op{op}
		}
	case "disk.rate":
		r.Limit = []faultfs.Limit{{ID: id, Op: op, Bytes: d.Float("limit_bytes_per_s")}}
	case "disk.iops":
		r.Limit = []faultfs.Limit{{ID: id, Op: op, Ops: d.Float("limit")}}
	case "disk.error":
		errno, ok := errnoByName[d.String("errno")]
		if !ok {
			return r, fmt.Errorf("%s: errno %q is not EIO, ENOSPC or EROFS", kind, d.String("errno"))
		}
		if d.Has("percent") == d.Has("after") {
			return r, fmt.Errorf("%s: set either percent or after", kind)
		}
		selection.Errno = errno
		r.Error = []faultfs.Error{{ID: id, Op: op, Errno: errno, Share: d.Float("percent") / 100, After: int64(d.Float("after"))}}
	case "disk.full":
		selection.Op, selection.Errno = faultfs.All, syscall.ENOSPC
		r.Full = []faultfs.Full{{ID: id, Free: int64(d.Float("free_bytes"))}}
	case "disk.corrupt":
		selection.Op = faultfs.Read
		r.Corrupt = []faultfs.Corrupt{{ID: id, Share: d.Float("percent") / 100, Bits: max(int(d.Float("bits")), 1)}}
	}
	if err == nil {
		err = r.Validate()
	}
	if plan.FineSelectorParam(kind, d) != "" {
		scoped := faultfs.Scoped{ID: id, Filter: selection.Filter, Rules: r}
		if r.Error == nil && r.Corrupt == nil && d.Float("percent") < 100 {
			scoped.Share = d.Float("percent") / 100
		}
		r = faultfs.Rules{Scoped: []faultfs.Scoped{scoped}}
	}
	r.Faults = []faultfs.Selection{selection}
	return r, err
}

// newRuleMaker returns the function that makes the rules of a new fault, each time that its intensity is set.
func newRuleMaker(kind string) func(fault.Dose) (faultfs.Rules, error) {
	id, revision := int(tenant.UniqueIDs.Add(1)), 0
	return func(d fault.Dose) (faultfs.Rules, error) {
		r, err := rulesOfFault(kind, id, d)
		if err == nil {
			revision++
			r.Faults[0].Revision = revision
		}
		return r, err
	}
}

// combineRules merges the rules of several faults: delays add up, and the lowest limit and the first error win. If no
// fault is left, the result releases all operations that are still waiting.
func combineRules(requested []faultfs.Rules) faultfs.Rules {
	r := faultfs.Rules{Delay: map[faultfs.Op][]faultfs.Delay{}, Release: len(requested) == 0}
	for _, a := range requested {
		for _, op := range faultfs.Ops {
			r.Delay[op] = slices.Concat(r.Delay[op], a.Delay[op], a.Delay[faultfs.All])
		}
		r.Hang = append(r.Hang, a.Hang...)
		r.Limit = append(r.Limit, a.Limit...)
		r.Error = append(r.Error, a.Error...)
		r.Corrupt = append(r.Corrupt, a.Corrupt...)
		r.Full = append(r.Full, a.Full...)
		r.Scoped = append(r.Scoped, a.Scoped...)
		r.Faults = append(r.Faults, a.Faults...)
		r.NoVolume = r.NoVolume || a.NoVolume
	}
	return r
}

// A slowfsProvider injects a disk fault through slowfs, brownout's FUSE file system over the node's data directory.
type slowfsProvider struct {
	b    *Bench
	kind string
}

func newSlowfsProvider(kind string) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &slowfsProvider{b, kind} }
}

func (p *slowfsProvider) Probe(ctx context.Context) error {
	if err := faultfs.CheckSupport(); err != nil || p.b.Bench == nil {
		return err
	}
	for _, n := range p.b.Cluster.Nodes() {
		if _, err := n.DiskStats(ctx); err != nil { // this call fails if the node's data is not on slowfs
			return err
		}
	}
	return nil
}

func (p *slowfsProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return p.b.slowfsRules.Inject(ctx, site.Nodes, d, newRuleMaker(p.kind))
}

func (b *Bench) applySlowfsRules(ctx context.Context, n *cluster.Node, requested []faultfs.Rules) error {
	return n.SetDisk(ctx, b.rulesOf(n, requested))
}

// rulesOf combines the faults on a node's disk. Each node has its own seed, so that the replicas of a write do not all
// meet the same random fault.
func (b *Bench) rulesOf(n *cluster.Node, requested []faultfs.Rules) faultfs.Rules {
	r := combineRules(requested)
	r.Seed = seed.Stream(b.Seed, "disk/"+n.Name()).Uint64()
	return r
}

// A seccompProvider injects a disk fault by intercepting the target's system calls with seccomp, so it works on any
// disk.
type seccompProvider struct {
	b    *Bench
	kind string
}

func newSeccompProvider(kind string) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &seccompProvider{b, kind} }
}

// Probe checks that the host supports seccomp, and that the nodes were started with the filter, which cannot be added
// later.
func (p *seccompProvider) Probe(ctx context.Context) error {
	if err := seccomp.Probe(); err != nil || p.b.Bench == nil {
		return err
	}
	for _, n := range p.b.Cluster.Nodes() {
		if len(n.Trapped()) == 0 {
			return &fault.Unsupported{
				What: p.kind + " by seccomp",
				Why:  "the nodes were started without the seccomp filter that intercepts their system calls",
				Cure: "omit provider, or write provider: seccomp in timeline.faults, which installs the filter at the start",
			}
		}
	}
	return nil
}

func (p *seccompProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	makeRules := newRuleMaker(p.kind)
	return p.b.seccompRules.Inject(ctx, site.Nodes, d, func(d fault.Dose) (faultfs.Rules, error) {
		nodes, err := p.b.Nodes(site.Nodes)
		if err != nil {
			return faultfs.Rules{}, err
		}
		for _, n := range nodes {
			if op := diskOp(d); !slices.Contains(n.Trapped(), op) && !slices.Contains(n.Trapped(), faultfs.All) {
				return faultfs.Rules{}, fmt.Errorf("%s: the seccomp filter of %s intercepts %v, not %s", p.kind,
					n.Name(), n.Trapped(), op)
			}
		}
		return makeRules(d)
	})
}

func (b *Bench) applySeccompRules(ctx context.Context, n *cluster.Node, requested []faultfs.Rules) error {
	return n.SetTrap(ctx, b.rulesOf(n, requested))
}
