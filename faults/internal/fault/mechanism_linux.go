package fault

import (
	"context"
	"errors"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
)

// A Mechanism is all that is known of a kind of fault but its words, which are
// [plan.Kinds]: what gives it, what measures it, and how it is calibrated. B is the
// place at which its family of faults works.
type Mechanism[B any] struct {
	Kind    string
	Meter   func(*B, Site, Dose) (Meter, error)
	Sources []Source[B] // in order of preference
	Trial   Trial[B]

	// Lacks says what the target must have for it and has not, "" if nothing is missing.
	// Without it, any target will do.
	Lacks func(cluster.Target) string

	// Data says that the nodes' reads and writes must go through our file system for it,
	// whatever its op; see [cluster.Disk].
	Data bool
}

// A Source makes one provider of a kind. It is also called with nil, to be probed only.
type Source[B any] struct {
	Name  string
	New   func(*B) Provider
	Needs Need
}

// By names a provider.
func By[B any](name string, create func(*B) Provider) Source[B] {
	return Source[B]{Name: name, New: create}
}

// InjectFunc is [Provider.Inject] as a method expression of a family's bench.
type InjectFunc[B any] = func(*B, context.Context, Site, Dose) (Injection, error)

// Via returns a source whose provider has no state of its own. A nil probe accepts every host. A nil bound accepts
// every dose; see [Bounded].
func Via[B any](name string, probe func(*B, context.Context) error, inject InjectFunc[B], bound Check) Source[B] {
	return By(name, func(b *B) Provider { return &funcs[B]{b, probe, inject, bound} })
}

// ViaCgroup returns the sources cgroup2 and cgroup1, which differ only in the version that they probe.
func ViaCgroup[B any](probe func(b *B, version int) error, inject InjectFunc[B], bound Check) []Source[B] {
	return []Source[B]{
		Via("cgroup2", func(b *B, _ context.Context) error { return probe(b, 2) }, inject, bound),
		Via("cgroup1", func(b *B, _ context.Context) error { return probe(b, 1) }, inject, bound),
	}
}

// A Check returns why this host cannot inject a dose, or nil.
type Check func(Dose) error

// Valid returns the check that parse accepts a dose.
func Valid[T any](parse func(Dose) (T, error)) Check {
	return func(d Dose) error { _, err := parse(d); return err }
}

type funcs[B any] struct {
	b      *B
	probe  func(*B, context.Context) error
	inject InjectFunc[B]
	bound  Check
}

func (f *funcs[B]) Probe(ctx context.Context) error {
	if f.probe == nil {
		return nil
	}
	return f.probe(f.b, ctx)
}

func (f *funcs[B]) Inject(ctx context.Context, site Site, d Dose) (Injection, error) {
	return f.inject(f.b, ctx, site, d)
}

func (f *funcs[B]) Bound(d Dose) error {
	if f.bound == nil {
		return nil
	}
	return f.bound(d)
}

// On says what disks a source needs.
func (s Source[B]) On(n Need) Source[B] {
	s.Needs = n
	return s
}

// A Trial is how a kind of fault is calibrated.
type Trial[B any] struct {
	Doses []Dose
	Hold  time.Duration // for which each is in force

	// Other is the trial of a provider that can give other doses only.
	Other map[string]Trial[B]

	// Share is asked for by faults that hit a share of something: it is counted until
	// chance is small enough.
	Share func(Dose) (share, stretch, perSecond float64)

	// Links are those on which a dose is tried; without it, it is tried on a node.
	Links func(nodes []string, d Dose) []Link

	// Leader has it tried on the node that leads.
	Leader bool

	// Busy makes a node want what the fault withholds, until stop is called.
	Busy func(context.Context, *B, *cluster.Node) (stop func())

	// Print puts what was asked for and measured into a row; see [Row.time] for the default.
	Print func(r *Row, asked, measured Dose)
}

// Everywhere turns the mechanisms of one family, which work at a place of their own, into
// such as work at any.
func Everywhere[B any](at func(*Bench) *B, rows []Mechanism[B]) (out []Mechanism[Bench]) {
	for _, m := range rows {
		general := Mechanism[Bench]{Kind: m.Kind, Trial: m.Trial.everywhere(at), Lacks: m.Lacks, Data: m.Data}
		general.Meter = func(b *Bench, s Site, d Dose) (Meter, error) {
			if kind, _ := plan.KindNamed(m.Kind); kind.Where == plan.OnNodes && len(s.Nodes) == 0 {
				return nil, errors.New("no nodes")
			}
			return m.Meter(at(b), s, d)
		}
		for _, s := range m.Sources {
			general.Sources = append(general.Sources, By(s.Name, func(b *Bench) Provider { return s.New(at(b)) }).On(s.Needs))
		}
		out = append(out, general)
	}
	return out
}

func (t Trial[B]) everywhere(at func(*Bench) *B) Trial[Bench] {
	general := Trial[Bench]{Doses: t.Doses, Hold: t.Hold, Share: t.Share, Links: t.Links, Leader: t.Leader, Print: t.Print}
	for name, other := range t.Other {
		if general.Other == nil {
			general.Other = map[string]Trial[Bench]{}
		}
		general.Other[name] = other.everywhere(at)
	}
	if t.Busy != nil {
		general.Busy = func(ctx context.Context, b *Bench, n *cluster.Node) func() { return t.Busy(ctx, at(b), n) }
	}
	return general
}

// CandidatesOf are the providers of a kind at a place.
func CandidatesOf(m Mechanism[Bench], b *Bench) (out []Candidate) {
	for _, s := range m.Sources {
		out = append(out, Candidate{s.Name, s.New(b)})
	}
	return out
}
