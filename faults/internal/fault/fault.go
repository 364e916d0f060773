// Package fault has what all families of faults share: what a provider, an injection
// and a meter are, the ledger of what is asked for at a place, the bench at which they
// work, and the arithmetic of readings. It knows no family.
package fault

import (
	"context"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/sys/unsupported"
)

// A Dose is how much of a fault is asked for; see [plan.Kinds] for the names.
type Dose = plan.Params

// A Link is a directed pair of endpoints.
type Link struct{ From, To string }

// A Site is where a fault is applied: nodes, or directed links between endpoints.
type Site struct {
	Nodes []string
	Links []Link
}

// A Reading is one measurement of a dose.
type Reading struct {
	// Values are named with their unit as doses are: p50_ns, n, percent, bits_per_s, ...
	// They are written to the run as they are.
	Values map[string]any
}

// A Provider is one mechanism that can give faults of one kind.
type Provider interface {
	// Probe reports whether this host can do it: nil if it can, an error that
	// is [errors.ErrUnsupported] if it cannot, any other error if the probe
	// itself failed and nothing is known.
	Probe(ctx context.Context) error

	// Inject applies d at site. On error, nothing stays applied.
	Inject(ctx context.Context, site Site, d Dose) (Injection, error)
}

// A Bounded provider knows doses that this host cannot give, whoever is hit.
type Bounded interface {
	// Bound returns why d cannot be given; nil if it can.
	Bound(d Dose) error
}

// A Preparer has something to do as soon as it is known that a dose will be asked for.
type Preparer interface {
	Prepare(ctx context.Context, d Dose) error
}

// An Injection is one fault in force.
//
// One that comes to an end by itself (a single pause) may have a method
// Done() <-chan struct{} that says when; such a fault needs no end of its own.
type Injection interface {
	// Set changes the dose in place. Ramps and flapping are repeated Sets.
	Set(ctx context.Context, d Dose) error

	// Heal ends the fault. Healing twice is no error. It must not depend on
	// Inject's ctx, which may have ended.
	Heal(ctx context.Context) error
}

// A Finite injection ends by itself.
type Finite interface{ Done() <-chan struct{} }

// An Ended injection may be over long before it is healed: a single pause or a restart in a
// fault with a longer "for".
type Ended interface {
	// EndedAt returns when the effect was gone, or zero if it lasted until the heal. It is
	// called after a Heal that succeeded.
	EndedAt() time.Time
}

// A Meter measures a dose without trusting the provider that gave it. One
// meter lives as long as its fault: it reads before the injection (its own
// baseline), during it, and after the heal.
type Meter interface {
	// Baseline takes the reading that the others are compared with.
	Baseline(ctx context.Context) (Reading, error)

	// Measure observes until ctx ends or enough was seen, whichever is first,
	// and says whether the fault bit: whether what was observed beyond the
	// baseline is the dose within the meter's tolerance, and why. It may be
	// called again while the fault holds; all that it saw then counts together.
	// The end of ctx is no error.
	Measure(ctx context.Context, d Dose) (Reading, Answer, error)

	// Healed observes shortly and says whether the fault is gone.
	Healed(ctx context.Context) (Reading, Answer, error)

	Close() error
}

// A Firing meter is told right before its fault is injected: what its baseline saw may
// have changed since, by another fault.
type Firing interface{ Fires() }

// An Answer is a meter's yes or no with its reason.
type Answer struct {
	Yes bool
	Why string
}

// Unsupported says that this host cannot give a fault, why, and what would
// help. It matches [errors.ErrUnsupported].
type Unsupported = unsupported.Error

// A Candidate is a provider under its name in the table.
type Candidate struct {
	Name string
	Provider
}

// Cannot is an [*Unsupported] if a provider cannot give a dose; see [plan.Cannot].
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

// Touches reports whether the site has to do with a node, as itself or as an
// end of a link.
func (s Site) Touches(node string) bool {
	return slices.Contains(s.Nodes, node) ||
		slices.ContainsFunc(s.Links, func(l Link) bool { return l.From == node || l.To == node })
}

// AppendLinks adds all links from a to b that are not there yet, none from a
// node to itself.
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

// A Gauge is the meter of a limit that can be raised while it is in force.
type Gauge interface {
	// Raised observes until ctx ends, or enough was seen, whether more gets through than the
	// limit allowed at first, now that it is that of d.
	Raised(ctx context.Context, d Dose) (Reading, Answer, error)
}
