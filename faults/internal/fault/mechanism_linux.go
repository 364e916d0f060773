package fault

import (
	"context"
	"errors"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
)

// A Mechanism implements one of [plan.Kinds]. It holds the providers that inject that kind of fault, the constructor of
// the meter that verifies it, and its calibration settings. B is the type that holds the state of the fault's family.
type Mechanism[B any] struct {
	Kind        string
	Meter       func(*B, Site, Dose) (Meter, error)
	Providers   []ProviderSpec[B] // the providers that can inject the fault, in order of preference
	Calibration Calibration[B]

	// Data is true if the nodes' reads and writes must go through slowfs, whatever the fault's parameter "op" is; see
	// [cluster.Disk].
	Data bool
}

// A ProviderSpec describes one provider: its name, its constructor and the disk setup that it needs. New is also called
// without a cluster, when only [Provider.Probe] is needed.
type ProviderSpec[B any] struct {
	Name  string
	New   func(*B) Provider
	Needs DiskNeed
}

// NewProviderSpec returns the description of a provider with the given name and constructor.
func NewProviderSpec[B any](name string, create func(*B) Provider) ProviderSpec[B] {
	return ProviderSpec[B]{Name: name, New: create}
}

// An InjectFunc is like [Provider.Inject], with the state of a fault family as the first argument, so that a method
// expression such as (*Bench).injectReset has this type.
type InjectFunc[B any] = func(*B, context.Context, Site, Dose) (Injection, error)

// ProviderFromFuncs returns the description of a stateless provider that consists of the given functions. If probe is
// nil, the provider supports every host. If checkParams is nil, it accepts every intensity; see [BoundedProvider].
func ProviderFromFuncs[B any](
	name string, probe func(*B, context.Context) error, inject InjectFunc[B], checkParams ParamsCheck,
) ProviderSpec[B] {
	return NewProviderSpec(name, func(b *B) Provider { return &funcProvider[B]{b, probe, inject, checkParams} })
}

// CgroupProviders returns the descriptions of the two providers "cgroup2" and "cgroup1", which differ only in the
// cgroup version that they pass to probe.
func CgroupProviders[B any](
	probe func(b *B, version int) error, inject InjectFunc[B], checkDose ParamsCheck,
) []ProviderSpec[B] {
	return []ProviderSpec[B]{
		ProviderFromFuncs("cgroup2", func(b *B, _ context.Context) error { return probe(b, 2) }, inject, checkDose),
		ProviderFromFuncs("cgroup1", func(b *B, _ context.Context) error { return probe(b, 1) }, inject, checkDose),
	}
}

// A ParamsCheck returns an error if this host cannot inject a fault with the given parameters.
type ParamsCheck func(Dose) error

// CheckByParsing returns a [ParamsCheck] that rejects all fault parameters for which parse returns an error.
func CheckByParsing[T any](parse func(Dose) (T, error)) ParamsCheck {
	return func(d Dose) error { _, err := parse(d); return err }
}

// A funcProvider is a [Provider] that is implemented by functions; see [ProviderFromFuncs].
type funcProvider[B any] struct {
	bench       *B
	probe       func(*B, context.Context) error
	inject      InjectFunc[B]
	checkParams ParamsCheck
}

func (f *funcProvider[B]) Probe(ctx context.Context) error {
	if f.probe == nil {
		return nil
	}
	return f.probe(f.bench, ctx)
}

func (f *funcProvider[B]) Inject(ctx context.Context, site Site, d Dose) (Injection, error) {
	return f.inject(f.bench, ctx, site, d)
}

func (f *funcProvider[B]) Bound(d Dose) error {
	if f.checkParams == nil {
		return nil
	}
	return f.checkParams(d)
}

// WithDisk returns a copy of s that requires the disk setup n.
func (s ProviderSpec[B]) WithDisk(n DiskNeed) ProviderSpec[B] {
	s.Needs = n
	return s
}

// A Calibration holds the settings with which `brownout calibrate` measures a kind of fault.
type Calibration[B any] struct {
	// Doses are the intensities at which the fault is measured.
	Doses []Dose
	Hold  time.Duration // how long the fault stays injected at each intensity

	// Other maps a provider's name to the settings to use instead, if that provider does not support Doses.
	Other map[string]Calibration[B]

	// Share is set for probabilistic faults, which are sampled until the standard error is small enough. It returns the
	// fault's probability, a factor by which its standard error is multiplied, and the number of samples per second.
	Share func(Dose) (share, stretch, perSecond float64)

	// Links returns the links on which the fault is injected. If Links is nil, the fault is injected on a node.
	Links func(nodes []string, d Dose) []Link

	// Leader is true if the fault must be injected on the leader.
	Leader bool

	// Busy creates demand on a node for the resource that the fault limits, until stop is called.
	Busy func(context.Context, *B, *cluster.Node) (stop func())

	// Print writes the requested and measured values into a row. The default is [Row.Time].
	Print func(r *Row, asked, measured Dose)
}

// ToCommonBench converts the mechanisms of one fault family into mechanisms that take the common [Bench], so that all
// families fit into one table. familyBench returns the family's own state for a common Bench.
func ToCommonBench[B any](familyBench func(*Bench) *B, mechanisms []Mechanism[B]) (out []Mechanism[Bench]) {
	for _, m := range mechanisms {
		common := Mechanism[Bench]{Kind: m.Kind, Calibration: m.Calibration.toCommonBench(familyBench), Data: m.Data}
		common.Meter = func(b *Bench, s Site, d Dose) (Meter, error) {
			if kind, _ := plan.LookupKind(m.Kind); kind.SelectorForm == plan.OnNodes && len(s.Nodes) == 0 {
				return nil, errors.New("no nodes")
			}
			return m.Meter(familyBench(b), s, d)
		}
		for _, s := range m.Providers {
			common.Providers = append(common.Providers,
				NewProviderSpec(s.Name, func(b *Bench) Provider { return s.New(familyBench(b)) }).WithDisk(s.Needs))
		}
		out = append(out, common)
	}
	return out
}

func (c Calibration[B]) toCommonBench(familyBench func(*Bench) *B) Calibration[Bench] {
	common := Calibration[Bench]{
		Doses: c.Doses, Hold: c.Hold, Share: c.Share, Links: c.Links, Leader: c.Leader,
		Print: c.Print,
	}
	for name, other := range c.Other {
		if common.Other == nil {
			common.Other = map[string]Calibration[Bench]{}
		}
		common.Other[name] = other.toCommonBench(familyBench)
	}
	if c.Busy != nil {
		common.Busy = func(ctx context.Context, b *Bench, n *cluster.Node) func() { return c.Busy(ctx, familyBench(b), n) }
	}
	return common
}

// CandidatesOf creates the providers of the mechanism m, in order of preference. b is nil if they are only probed.
func CandidatesOf(m Mechanism[Bench], b *Bench) (out []Candidate) {
	for _, s := range m.Providers {
		out = append(out, Candidate{s.Name, s.New(b)})
	}
	return out
}
