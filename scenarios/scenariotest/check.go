package scenariotest

import (
	"testing"

	"brownout/internal/run"
)

// A Verdict is one of [Pass], [Fail], [Violation] and [Inconclusive].
type Verdict = run.Verdict

// An Option changes what [Check] runs or accepts.
type Option func(*options)

type options struct {
	wantVerdict      Verdict
	overrides        []string
	skipInconclusive bool
}

// Want makes [Check] require the verdict v instead of [Pass].
func Want(v Verdict) Option { return func(o *options) { o.wantVerdict = v } }

// Set makes [Check] override fields of the scenario. Each argument has the form PATH=VALUE, as in "seed=7" or
// "target.nodes=5".
func Set(fields ...string) Option {
	return func(o *options) { o.overrides = append(o.overrides, fields...) }
}

// SkipInconclusive makes [Check] skip the test after an inconclusive run, instead of failing it.
func SkipInconclusive() Option { return func(o *options) { o.skipInconclusive = true } }

// Check runs a scenario as [Run] does, and fails the test unless the verdict is [Pass]. The option [Want] selects
// another required verdict.
func Check(t testing.TB, scenario string, opts ...Option) Result {
	t.Helper()
	o := newOptions(opts)
	r := Run(t, scenario, o.overrides...)
	o.requireVerdict(t, r)
	return r
}

func newOptions(opts []Option) options {
	o := options{wantVerdict: Pass}
	for _, apply := range opts {
		apply(&o)
	}
	return o
}

// requireVerdict fails or skips the test unless r has the wanted verdict.
func (o options) requireVerdict(t testing.TB, r Result) {
	t.Helper()
	switch {
	case r.Verdict == o.wantVerdict:
	case r.Verdict == Inconclusive && o.skipInconclusive:
		t.Skipf("the run was inconclusive: %s", r.Why)
	default:
		t.Fatalf("the verdict is %s, want %s: %s", r.Verdict, o.wantVerdict, r.Why)
	}
}
