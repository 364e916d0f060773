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

// niceMechanisms would be a row in faults/internal/process/faults_linux.go.
var niceMechanisms = fault.ToCommonBench(niceBenchOf, []fault.Mechanism[niceBench]{{
	Kind:  "process.nice",
	Meter: newNiceMeter,
	Providers: []fault.ProviderSpec[niceBench]{
		fault.ProviderFromFuncs("setpriority", (*niceBench).probe, (*niceBench).inject, nil),
	},
	Calibration: fault.Calibration[niceBench]{
		Hold:  time.Second,
		Doses: []fault.Dose{{"by": int64(5)}, {"by": int64(19)}},
	},
}})

// A niceBench stands for the family's Bench in the same file, which would get these fields.
type niceBench struct {
	*fault.Bench
	requests fault.RequestLedger[string, int] // the requested nice values, by node
	original map[*cluster.Node]int            // the nice value before the first fault; guarded by the ledger
}

func niceBenchOf(common *fault.Bench) *niceBench { return fault.FamilyState(common, newNiceBench) }

func newNiceBench(common *fault.Bench) *niceBench {
	b := &niceBench{Bench: common, original: map[*cluster.Node]int{}}
	b.requests.Apply = fault.ApplyPerNode(common, b.apply)
	b.OnStart(b.requests.Again) // A restarted process has lost its nice value.
	return b
}

// The provider and the meter would be in faults/internal/process/nice_linux.go.

// probe reports whether this host supports the fault. Healing lowers the nice value again, which needs a capability.
func (*niceBench) probe(context.Context) error {
	var caps [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &caps[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	if caps[0].Effective&(1<<unix.CAP_SYS_NICE) == 0 {
		return &fault.Unsupported{What: "process.nice", Why: "CAP_SYS_NICE is missing", Cure: "run as root"}
	}
	return nil
}

func (b *niceBench) inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return b.requests.Inject(ctx, site.Nodes, d, func(d fault.Dose) (int, error) { return int(d.Float("by")), nil })
}

// apply gives a node the highest requested nice value. Without requests, it restores the original one.
func (b *niceBench) apply(_ context.Context, n *cluster.Node, requested []int) error {
	nodes := []*cluster.Node{n}
	if _, isKnown := b.original[n]; !isKnown {
		values, err := readNiceValues(nodes)
		if err != nil || len(values) == 0 {
			return err
		}
		b.original[n] = values[0]
	}

	value := slices.Max(append([]int{b.original[n]}, requested...))
	return eachThread(nodes, func(tid int) error { return unix.Setpriority(unix.PRIO_PROCESS, tid, value) })
}

// A niceMeter reads the nice values back from the kernel, which makes it a [fault.EnforcerMeter].
type niceMeter struct {
	nodes    []*cluster.Node
	baseline []int
}

func newNiceMeter(b *niceBench, site fault.Site, _ fault.Dose) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	return &niceMeter{nodes: nodes}, err
}

func (*niceMeter) ReadsEnforcer() {}

func (m *niceMeter) Baseline(context.Context) (_ fault.Reading, err error) {
	m.baseline, err = readNiceValues(m.nodes)
	return fault.Reading{}, err
}

func (m *niceMeter) Measure(_ context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	values, err := readNiceValues(m.nodes)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeNice, niceSamples{m.baseline, values}, d)
}

func (m *niceMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	values, err := readNiceValues(m.nodes)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeNiceHeal, niceSamples{m.baseline, values})
}

func (*niceMeter) Close() error { return nil }

func readNiceValues(nodes []*cluster.Node) (values []int, err error) {
	err = eachThread(nodes, func(tid int) error {
		priority, err := unix.Getpriority(unix.PRIO_PROCESS, tid)
		if err == nil {
			values = append(values, 20-priority) // see getpriority(2)
		}
		return err
	})
	return values, err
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

// niceSamples and the functions that judge them would be in nice_evidence.go, and their test in nice_evidence_test.go.
type niceSamples struct{ Baseline, Now []int }

func judgeNice(s niceSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if len(s.Now) == 0 {
		return fault.Reading{}, fault.Answer{}, &fault.InconclusiveError{Why: "the node has no threads"}
	}

	lowest := slices.Min(s.Now)
	want := int(d.Float("by"))
	why := fmt.Sprintf("lowest nice value %d (requested %d)", lowest, want)
	return fault.Reading{Values: map[string]any{"by": lowest}}, fault.Answer{Yes: lowest >= want, Why: why}, nil
}

func judgeNiceHeal(s niceSamples) (fault.Reading, fault.Answer, error) {
	if len(s.Now) == 0 || len(s.Baseline) == 0 {
		return fault.Reading{}, fault.Answer{}, &fault.InconclusiveError{Why: "the node has no threads"}
	}

	highest := slices.Max(s.Now)
	want := slices.Max(s.Baseline)
	why := fmt.Sprintf("highest nice value %d (baseline %d)", highest, want)
	return fault.Reading{Values: map[string]any{"by": highest}}, fault.Answer{Yes: highest <= want, Why: why}, nil
}

func TestNiceIsVerifiedAndHealedOnlyIfEveryThreadIs(t *testing.T) {
	yes := evidencetest.Want{Verdict: evidencetest.Yes}
	no := evidencetest.Want{Verdict: evidencetest.No, Why: "nice value"}
	unknown := evidencetest.Want{Verdict: evidencetest.Unknown}

	for _, tt := range []struct {
		values           []int
		verified, healed evidencetest.Want
	}{
		{[]int{10, 10}, yes, no},
		{[]int{10, 9}, no, no},
		{[]int{2, 3}, no, no},
		{[]int{2, 2}, no, yes},
		{nil, unknown, unknown},
	} {
		samples := niceSamples{Baseline: []int{2}, Now: tt.values}
		reading, answer, err := judgeNice(samples, fault.Dose{"by": int64(10)})
		tt.verified.Check(t, reading, answer, err)

		reading, answer, err = judgeNiceHeal(samples)
		tt.healed.Check(t, reading, answer, err)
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
	n := nemesis.New(t.Context(), fault.NewBench(bed, slices.Concat(faults.MechanismTable, niceMechanisms)),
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
