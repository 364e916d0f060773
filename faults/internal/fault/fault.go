// Package fault defines what all fault families share: the provider, injection and meter interfaces, the ledger that
// combines concurrent faults, the bench, and helpers for measurements. It imports no family.
package fault

import (
	"context"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/sys/unsupported"
)

// A Dose is the requested intensity of a fault: its parameters, as named in [plan.Kinds].
type Dose = plan.Params

// A Link is a directed pair of endpoints.
type Link struct{ From, To string }

// A Site is where a fault is applied: nodes, or directed links between endpoints.
type Site struct {
	Nodes []string
	Links []Link
}

// A Reading is one measurement of a fault.
type Reading struct {
	// Values are keyed by name and unit, as doses are: p50_ns, n, percent, bits_per_s, ... The run stores them
	// unchanged.
	Values map[string]any
}

// A Provider is one mechanism that can inject faults of one kind.
type Provider interface {
	// Probe returns nil if this host supports the provider, an error that matches [errors.ErrUnsupported] if it does
	// not, and any other error if the check itself failed.
	Probe(ctx context.Context) error

	// Inject applies d at site. On error, nothing stays applied.
	Inject(ctx context.Context, site Site, d Dose) (Injection, error)
}

// A Bounded provider can reject an unsupported intensity in advance, before the nodes are selected.
type Bounded interface {
	// Bound returns why this host cannot inject d, or nil.
	Bound(d Dose) error
}

// A Preparer is a provider that needs setup as soon as a fault is planned, before the injection.
type Preparer interface {
	Prepare(ctx context.Context, d Dose) error
}

// An Injection is an active fault. One that ends by itself, such as a single pause, also implements [Finite].
type Injection interface {
	// Set changes the intensity of the active fault. Ramps and flapping call it repeatedly.
	Set(ctx context.Context, d Dose) error

	// Heal ends the fault. Healing twice is no error. It must not depend on
	// Inject's ctx, which may have ended.
	Heal(ctx context.Context) error
}

// A Finite injection ends by itself. The channel that Done returns is closed at that time.
type Finite interface{ Done() <-chan struct{} }

// An Ended injection may be over long before it is healed, such as a single pause in a fault with a longer "for".
type Ended interface {
	// EndedAt returns when the effect was gone, or zero if it lasted until the heal. It is
	// called after a Heal that succeeded.
	EndedAt() time.Time
}

// A Meter measures a fault independently of its provider. Each fault has its own meter, which takes readings before the
// injection (its baseline), during the fault, and after the heal.
type Meter interface {
	// Baseline takes a reading before the injection. Later readings are compared with it.
	Baseline(ctx context.Context) (Reading, error)

	// Measure observes until ctx ends or it has enough samples, and reports whether the change from the baseline
	// matches the dose within the meter's tolerance. Repeated calls during one fault accumulate their samples. The end
	// of ctx is not an error.
	Measure(ctx context.Context, d Dose) (Reading, Answer, error)

	// Healed observes briefly and reports whether the fault is gone.
	Healed(ctx context.Context) (Reading, Answer, error)

	// Close releases the meter's probes. It must be called even if Baseline fails.
	Close() error
}

// A Firing meter has its Fires method called just before the injection. It can then refresh its baseline, which another
// fault may have made stale.
type Firing interface{ Fires() }

// An Answer is a meter's verdict with its evidence.
type Answer struct {
	Yes bool
	Why string
}

// Unsupported is the error for a fault that this host cannot inject, with the reason and a remedy. It matches
// [errors.ErrUnsupported].
type Unsupported = unsupported.Error

// A Candidate is a provider with its name.
type Candidate struct {
	Name string
	Provider
}

// Cannot returns an [*Unsupported] if the provider does not support the parameters d, and nil otherwise; see
// [plan.Cannot].
func Cannot(kind, provider string, d Dose) error {
	if r := plan.Cannot(kind, provider, d); r != nil {
		return &Unsupported{What: kind + " by " + provider, Why: r.Why, Cure: r.Cure}
	}
	return nil
}

func (l Link) String() string { return l.From + ">" + l.To }

// Names returns the site as events and results print it: nodes, or links as "n1>n2".
func (s Site) Names() []string {
	names := slices.Clone(s.Nodes)
	for _, l := range s.Links {
		names = append(names, l.From+">"+l.To)
	}
	return names
}

// Touches reports whether a node is in the site, or is an end of one of its links.
func (s Site) Touches(node string) bool {
	return slices.Contains(s.Nodes, node) ||
		slices.ContainsFunc(s.Links, func(l Link) bool { return l.From == node || l.To == node })
}

// AppendLinks appends all links from a to b, except duplicates and links from a node to itself.
func AppendLinks(links []Link, a, b []string) []Link {
	for _, from := range a {
		for _, to := range b {
			if l := (Link{from, to}); from != to && !slices.Contains(links, l) {
				links = append(links, l)
			}
		}
	}
	return links
}

// A Raisable meter can verify that an active limit was raised.
type Raisable interface {
	// Raised reports whether throughput exceeds the original limit after the limit was raised to d. It observes until
	// ctx ends or it has enough samples.
	Raised(ctx context.Context, d Dose) (Reading, Answer, error)
}
