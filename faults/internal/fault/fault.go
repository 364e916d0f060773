// Package fault defines what all families of faults (network, disk, CPU and so on) share: the interfaces for injecting
// and measuring a fault, the type that combines concurrent faults, and helpers for measurements. It imports none of the
// families.
package fault

import (
	"context"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/unsupported"
)

// A Dose is the requested intensity of a fault: its parameters, as named in [plan.Kinds].
type Dose = plan.Params

// A Link is a directed pair of endpoints.
type Link = run.Link

// A Site is where a fault is applied: nodes, or directed links between endpoints.
type Site = run.Site

// A Reading is one measurement of a fault.
type Reading struct {
	// Values holds the measured values. Each key consists of a name and a unit, such as p50_ns, n, percent or
	// bits_per_s. The values are stored unchanged in the results of the run.
	Values map[string]any
	// Samples holds what the meter observed, or nil. It is not stored, and its type may change. A failing test prints
	// it as JSON, so that the failure can be repeated without a cluster.
	Samples any `json:"-"`
	// LacksOnlyLoad is set if the fault is in place, and is unverified only because the nodes did nothing that it affects.
	LacksOnlyLoad bool `json:"-"`
}

// A Provider is one mechanism that can inject faults of one kind.
type Provider interface {
	// Probe returns nil if this host supports the provider, an error that matches [errors.ErrUnsupported] if it does
	// not, and any other error if the check itself failed.
	Probe(ctx context.Context) error

	// Inject applies d at site. On error, nothing stays applied.
	Inject(ctx context.Context, site Site, d Dose) (Injection, error)
}

// A BoundedProvider is a provider that can reject an unsupported intensity in advance, before the nodes are selected.
type BoundedProvider interface {
	// Bound returns an error if this host cannot inject a fault with the parameters d.
	Bound(d Dose) error
}

// A Preparer is a provider that needs setup as soon as a fault is planned, before the injection.
type Preparer interface {
	Prepare(ctx context.Context, d Dose) error
}

// A SitePreparer is a provider whose faults need a change of their nodes that is not part of the fault. It makes that
// change before the baseline.
type SitePreparer interface {
	PrepareSite(ctx context.Context, site Site, d Dose) error
}

// A NameChecker is a provider whose faults name something in the nodes' programs, such as a function.
type NameChecker interface{ CheckName(d Dose) error }

// A MeteredProvider is a provider whose faults need another meter than the one of their kind.
type MeteredProvider interface {
	NewMeter(site Site, d Dose) (Meter, error)
}

// An Injection is an active fault. An injection that ends by itself, such as a single pause, also implements
// [FiniteInjection].
type Injection interface {
	// Set changes the intensity of the active fault. It is called repeatedly for a fault whose intensity varies over
	// time.
	Set(ctx context.Context, d Dose) error

	// Heal ends the fault. Healing twice is not an error. Heal must not depend on the context that was passed to
	// Inject, which may have ended.
	Heal(ctx context.Context) error
}

// A FiniteInjection is an injection that ends by itself. The channel that Done returns is closed at that time.
type FiniteInjection interface{ Done() <-chan struct{} }

// An EndTimeReporter is an injection whose effect may be over long before it is healed, such as a single pause in a
// fault with a longer "for".
type EndTimeReporter interface {
	// EndedAt returns when the fault's effect ended, or the zero time if the effect lasted until the heal. It is called
	// after a Heal that succeeded.
	EndedAt() time.Time
}

// A Meter verifies a fault, by probes or as an [EnforcerMeter]. Each fault has its own meter, which measures before
// the injection (its baseline), during the fault, and after the heal.
type Meter interface {
	// Baseline measures the state before the injection. Later measurements are compared with it.
	Baseline(ctx context.Context) (Reading, error)

	// Measure samples until ctx ends or it has enough samples. It reports whether the change from the baseline matches
	// the requested intensity d, within the meter's tolerance. Repeated calls during one fault accumulate their
	// samples. The end of ctx is not an error.
	Measure(ctx context.Context, d Dose) (Reading, Answer, error)

	// Healed observes briefly and reports whether the fault is gone.
	Healed(ctx context.Context) (Reading, Answer, error)

	// Close releases the meter's probes. It must be called even if Baseline fails.
	Close() error
}

// A PreInjectionHook is a meter that is notified just before its fault is injected, by a call of Fires. The meter can
// then refresh its baseline, which another fault may have made stale.
type PreInjectionHook interface{ Fires() }

// An Answer is a meter's verdict. Yes is true if the meter confirmed the fault, or its heal, and Why describes the
// evidence.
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

// CheckParamsSupported returns an [*Unsupported] if the provider does not support the parameters d, and nil otherwise;
// see [plan.FindUnsupportedParam].
func CheckParamsSupported(kind, provider string, d Dose) error {
	if r := plan.FindUnsupportedParam(kind, provider, d); r != nil {
		return &Unsupported{What: kind + " by " + provider, Why: r.Why, Cure: r.Cure}
	}
	return nil
}

// AppendLinks appends all links from a to b, except duplicates and links from a node to itself.
func AppendLinks(links []Link, a, b []string) []Link {
	for _, from := range a {
		for _, to := range b {
			if l := (Link{From: from, To: to}); from != to && !slices.Contains(links, l) {
				links = append(links, l)
			}
		}
	}
	return links
}

// A RaisableMeter is a meter that can verify that the limit of an active fault was raised.
type RaisableMeter interface {
	// Raised reports whether throughput exceeds the original limit after the limit was raised to d. It observes until
	// ctx ends or it has enough samples.
	Raised(ctx context.Context, d Dose) (Reading, Answer, error)
}
