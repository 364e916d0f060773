package fault

import "context"

// An EnforcerMeter takes its evidence from the place that enforces the fault: the setting, read back, and what it did to
// the store's own traffic. It sends no probes, and other faults do not distort it. Its Baseline and Healed return at
// once, and each result of Measure covers the whole fault so far.
type EnforcerMeter interface{ ReadsEnforcer() }

// Unwrap returns the innermost meter of m.
func Unwrap(m Meter) Meter {
	if wrapper, ok := m.(interface{ About() Meter }); ok {
		return Unwrap(wrapper.About())
	}
	return m
}

// An Owner identifies a fault, so that its meter finds its request in a [RequestLedger].
type Owner *int

type ownerContextKey struct{}

// WithNewOwner returns the context for the injection and the baseline of one fault.
func WithNewOwner(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownerContextKey{}, Owner(new(int)))
}

// OwnerOf returns the fault that ctx belongs to, or nil.
func OwnerOf(ctx context.Context) Owner {
	owner, _ := ctx.Value(ownerContextKey{}).(Owner)
	return owner
}
