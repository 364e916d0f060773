package faults_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/nemesis"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// This file adds a fault in the way that CONTRIBUTING.md explains: process.nice, which lowers the scheduling priority
// of a node's threads. For a real fault, niceKind would be a row of plan.Kinds, and niceMechanism a row of its family's
// table.

// niceKind declares the fault's name and parameters. Scenario validation, the schema, the docs and doctor are derived
// from such a declaration.
var niceKind = plan.Kind{
	Name: "process.nice", Doc: "have the kernel prefer other programs to a node's",
	Providers:    []string{"setpriority"},
	Mechanism:    "the nice value of each of the node's threads",
	Probe:        "the nice values that the kernel says they have",
	SelectorForm: plan.OnNodes, Params: []plan.Param{
		{Name: "by", Type: plan.Count, Required: true, Min: "1", Max: "19", Worse: plan.HigherIsWorse, Doc: "levels, of which each costs a tenth of the CPU time that others want, too"},
	},
}

// niceMechanism names the fault's provider, its meter, and the intensities at which `brownout calibrate` measures it.
var niceMechanism = fault.Mechanism[fault.Bench]{
	Kind: "process.nice", Meter: newNiceMeter,
	Providers:   []fault.ProviderSpec[fault.Bench]{fault.NewProviderSpec("setpriority", func(b *fault.Bench) faults.Provider { return &niceProvider{b} })},
	Calibration: fault.Calibration[fault.Bench]{Hold: time.Second, Doses: []faults.Dose{{"by": int64(5)}, {"by": int64(19)}}},
}

// A niceProvider injects process.nice.
type niceProvider struct{ b *fault.Bench }

// Probe reports whether this host supports the fault. Healing lowers the nice value again, which needs a capability.
func (*niceProvider) Probe(context.Context) error {
	var caps [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &caps[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	if caps[0].Effective&(1<<unix.CAP_SYS_NICE) == 0 {
		return &faults.Unsupported{What: "process.nice", Why: "CAP_SYS_NICE is missing", Cure: "run as root"}
	}
	return nil
}

// Inject applies the fault to all nodes of a site, or to none.
func (p *niceProvider) Inject(ctx context.Context, site faults.Site, d faults.Dose) (faults.Injection, error) {
	nodes, err := p.b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	all := niceInjection(nodes)
	if err := all.Set(ctx, d); err != nil {
		return nil, errors.Join(err, all.Heal(ctx))
	}
	return all, nil
}

// A niceInjection is an active process.nice fault. It holds the affected nodes.
type niceInjection []*cluster.Node

func (ns niceInjection) Set(_ context.Context, d faults.Dose) error {
	return ns.setNice(int(d.Float("by")))
}
func (ns niceInjection) Heal(context.Context) error { return ns.setNice(0) }

func (ns niceInjection) setNice(level int) error {
	return eachThread(ns, func(tid int) error { return unix.Setpriority(unix.PRIO_PROCESS, tid, level) })
}

// A niceMeter measures process.nice independently of the provider.
type niceMeter struct{ nodes []*cluster.Node }

func newNiceMeter(b *fault.Bench, site faults.Site, _ faults.Dose) (faults.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	return &niceMeter{nodes}, err
}

func (m *niceMeter) Baseline(context.Context) (faults.Reading, error) { return faults.Reading{}, nil }

func (m *niceMeter) Measure(_ context.Context, d faults.Dose) (faults.Reading, faults.Answer, error) {
	return m.checkNiceValues(int(d.Float("by")))
}

func (m *niceMeter) Healed(context.Context) (faults.Reading, faults.Answer, error) {
	return m.checkNiceValues(0)
}
func (m *niceMeter) Close() error { return nil }

// checkNiceValues compares the nice value of every thread, as the kernel reports it, with want.
func (m *niceMeter) checkNiceValues(want int) (faults.Reading, faults.Answer, error) {
	n, off := 0, 0
	err := eachThread(m.nodes, func(tid int) error {
		got, err := unix.Getpriority(unix.PRIO_PROCESS, tid) // the system call returns 20 minus the nice value
		if n++; err == nil && 20-got != want {
			off++
		}
		return err
	})
	seen := faults.Reading{Values: map[string]any{"n": n, "off": off}}
	return seen, faults.Answer{Yes: n > 0 && off == 0, Why: fmt.Sprintf("%d of %d threads have the nice value %d", n-off, n, want)}, err
}

func eachThread(nodes []*cluster.Node, do func(tid int) error) error {
	for _, n := range nodes {
		pids, err := n.Pids()
		if err != nil {
			return err
		}
		for _, pid := range pids {
			tids, _ := proc.Threads(pid) // no threads if the process has just exited
			for _, tid := range tids {
				if err := do(tid); err != nil && !errors.Is(err, unix.ESRCH) {
					return fmt.Errorf("%s, thread %d: %w", n.Name(), tid, err)
				}
			}
		}
	}
	return nil
}

// The code above is all that a new fault needs. The nemesis then selects its nodes, and injects, measures, heals and
// verifies it. This test is not parallel, because it changes plan.Kinds.
func TestLiveCustomFaultKindIsInjectedVerifiedAndHealed(t *testing.T) {
	savedKinds := plan.Kinds
	plan.Kinds = append(slices.Clone(savedKinds), niceKind)
	defer func() { plan.Kinds = savedKinds }()
	events := map[run.EventType]run.Event{}
	bed := faults.Bed{Cluster: startCluster(t, 3), Clock: clock.StartNow(), Seed: 1, Emit: func(e run.Event) { events[e.Type] = e }}
	n := nemesis.New(t.Context(), fault.NewBench(bed, append(slices.Clone(faults.MechanismTable), niceMechanism)),
		bed.Clock,
		bed.Seed, bed.Emit)
	f := plan.Fault{ID: "f1", Kind: "process.nice", On: "one follower", Start: 900 * time.Millisecond, End: 1300 * time.Millisecond, Params: faults.Dose{"by": int64(10)}}
	if err := errors.Join(n.Play(t.Context(), []plan.Fault{f}), n.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	if e := events[run.FaultMeasured]; e.Bit != run.EffectVerified {
		t.Errorf("did not bite: %s", e.Text)
	}
	if e := events[run.FaultHealVerified]; e.Healed != run.HealedYes {
		t.Errorf("was not healed: %s", e.Text)
	}
}
