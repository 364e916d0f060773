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
	"brownout/faults/internal/fault/evidencetest"
	"brownout/faults/internal/nemesis"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// This file follows steps 1 to 3 of "Adding a fault" in CONTRIBUTING.md, for process.nice. A real fault has each part
// in the file that its comment names, and needs the other steps too.

// niceKind would be a row in internal/plan/kinds_process.go.
var niceKind = plan.Kind{
	Name:         "process.nice",
	Doc:          "lower the scheduling priority of a node's threads",
	Subsystem:    plan.SubsystemCPU,
	Effects:      func(plan.Params) plan.Effects { return plan.StarvesProcess },
	Culprit:      "cpu",
	Providers:    []plan.Provider{{Name: "setpriority", Needs: "`CAP_SYS_NICE`"}},
	Mechanism:    "brownout sets the nice value of each of the node's threads",
	Probe:        "brownout reads each thread's nice value from the kernel",
	SelectorForm: plan.OnNodes,
	Params: []plan.Param{{
		Name:     "by",
		Type:     plan.Count,
		Unit:     "levels",
		Required: true,
		Min:      "1",
		Max:      "19",
		Worse:    plan.HigherIsWorse,
		Doc:      "the nice value that the threads get",
	}},
}

// niceMechanism would be a row in faults/internal/process/faults_linux.go, with that family's Bench. The provider and
// the meter would be beside it, in nice_linux.go.
var niceMechanism = fault.Mechanism[fault.Bench]{
	Kind:      "process.nice",
	Meter:     newNiceMeter,
	Providers: []fault.ProviderSpec[fault.Bench]{fault.NewProviderSpec("setpriority", newNiceProvider)},
	Calibration: fault.Calibration[fault.Bench]{
		Hold:  time.Second,
		Doses: []fault.Dose{{"by": int64(5)}, {"by": int64(19)}},
	},
}

// A niceProvider injects process.nice.
type niceProvider struct{ b *fault.Bench }

func newNiceProvider(b *fault.Bench) fault.Provider { return &niceProvider{b} }

// Probe reports whether this host supports the fault. Healing lowers the nice value again, which needs a capability.
func (*niceProvider) Probe(context.Context) error {
	var caps [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &caps[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	if caps[0].Effective&(1<<unix.CAP_SYS_NICE) == 0 {
		return &fault.Unsupported{What: "process.nice", Why: "CAP_SYS_NICE is missing", Cure: "run as root"}
	}
	return nil
}

// Inject applies the fault to all nodes of a site, or to none.
func (p *niceProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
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

func (ns niceInjection) Set(_ context.Context, d fault.Dose) error {
	return ns.setNice(int(d.Float("by")))
}
func (ns niceInjection) Heal(context.Context) error { return ns.setNice(0) }

func (ns niceInjection) setNice(level int) error {
	return eachThread(ns, func(tid int) error { return unix.Setpriority(unix.PRIO_PROCESS, tid, level) })
}

// A niceMeter measures process.nice independently of the provider.
type niceMeter struct{ nodes []*cluster.Node }

func newNiceMeter(b *fault.Bench, site fault.Site, _ fault.Dose) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	return &niceMeter{nodes}, err
}

func (m *niceMeter) Baseline(context.Context) (fault.Reading, error) { return fault.Reading{}, nil }

func (m *niceMeter) Measure(_ context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var samples niceSamples
	err := eachThread(m.nodes, func(tid int) error {
		priority, err := unix.Getpriority(unix.PRIO_PROCESS, tid)
		if err == nil {
			samples.NiceValues = append(samples.NiceValues, 20-priority) // see getpriority(2)
		}
		return err
	})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeNice, samples, d)
}

func (m *niceMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return m.Measure(ctx, fault.Dose{"by": int64(0)})
}

func (m *niceMeter) Close() error { return nil }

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

// niceSamples and judgeNice would be in nice_evidence.go, and their test in nice_evidence_test.go.
type niceSamples struct{ NiceValues []int }

// judgeNice requires the requested nice value of every thread. It does no I/O.
func judgeNice(s niceSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	threads := len(s.NiceValues)
	if threads == 0 {
		return fault.Reading{}, fault.Answer{}, &fault.InconclusiveError{Why: "the node has no threads"}
	}

	want := int(d.Float("by"))
	others := slices.DeleteFunc(slices.Clone(s.NiceValues), func(value int) bool { return value == want })
	why := fmt.Sprintf("%d of %d threads have the nice value %d", threads-len(others), threads, want)
	return fault.Reading{Values: map[string]any{"n": threads}}, fault.Answer{Yes: len(others) == 0, Why: why}, nil
}

func TestNiceIsVerifiedOnlyIfEveryThreadHasTheValue(t *testing.T) {
	for _, tt := range []struct {
		values []int
		want   evidencetest.Want
	}{
		{[]int{10, 10}, evidencetest.Want{Verdict: evidencetest.Yes}},
		{[]int{10, 9}, evidencetest.Want{Verdict: evidencetest.No, Why: "1 of 2"}},
		{nil, evidencetest.Want{Verdict: evidencetest.Unknown}},
	} {
		reading, answer, err := judgeNice(niceSamples{tt.values}, fault.Dose{"by": int64(10)})
		tt.want.Check(t, reading, answer, err)
	}
}

// The nemesis selects the nodes of the new fault, and injects, measures, heals and verifies it. This test is not
// parallel, because it changes plan.Kinds.
func TestLiveCustomFaultKindIsInjectedVerifiedAndHealed(t *testing.T) {
	savedKinds := plan.Kinds
	plan.Kinds = append(slices.Clone(savedKinds), niceKind)
	defer func() { plan.Kinds = savedKinds }()
	events := map[run.EventType]run.Event{}
	bed := faults.Bed{Cluster: startCluster(t, 3), Clock: clock.StartNow(), Seed: 1, Emit: func(e run.Event) { events[e.Type] = e }}
	n := nemesis.New(t.Context(), fault.NewBench(bed, append(slices.Clone(faults.MechanismTable), niceMechanism)),
		bed.Clock,
		bed.Seed, bed.Emit)
	f := plan.Fault{
		ID: "f1", Kind: "process.nice", On: "one follower", Start: 900 * time.Millisecond,
		End: 1300 * time.Millisecond, Params: fault.Dose{"by": int64(10)},
	}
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
