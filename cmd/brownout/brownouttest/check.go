// Package brownouttest runs brownout from Go tests. It uses only the standard library of Go 1.21, and drives the
// installed brownout command. "brownout init --go-package" writes it into your module, or updates it.
//
// [Check] runs a whole scenario. [Start] starts only its cluster, for a test that uses its own client and adds faults:
//
//	c := brownouttest.Start(t, "target: {kind: etcd}")
//	client := &http.Client{Transport: &http.Transport{DialContext: c.DialContext}}
//	f := c.Add(t, "net.partition: {isolate: leader}")
//	f.Wait(t)
//	// Use the client.
//	f.Heal(t)
//
// A scenario is a file, YAML text or the name of a built-in scenario. Paths in text are relative to the test's directory.
//
// A run needs Linux, brownout and root. A test that is not root starts brownout with sudo, if that needs no password.
// If the host lacks something, the test is skipped. These environment variables apply:
//
//	BROWNOUT_REQUIRE=root   fail instead of skipping
//	BROWNOUT_BINARY=PATH    the brownout command, if it is not in PATH
//	BROWNOUT_ARTIFACTS=DIR  keep all runs in DIR; by default, only those of failed tests are kept
package brownouttest

import (
	"encoding/json"
	"testing"
)

// A Verdict is the outcome of a run.
type Verdict string

// Verdicts of a run.
const (
	Pass         Verdict = "pass"
	Fail         Verdict = "fail"         // an expectation was not met, or the store failed
	Violation    Verdict = "violation"    // a guarantee of the store was violated
	Inconclusive Verdict = "inconclusive" // the run gave too little evidence for another verdict
)

// A Result describes a finished run.
type Result struct {
	Verdict  Verdict  `json:"verdict"`
	Reason   string   `json:"reason"` // a code for the explanation in Why
	Why      string   `json:"why"`
	Warnings []string `json:"warnings"`

	JSON json.RawMessage `json:"-"` // all of result.json, with the metrics, the faults and the diagnosis
	Dir  string          `json:"-"` // the run's directory, which exists at least until the test ends
}

// An Option changes what [Check] or [Start] runs or accepts.
type Option func(*options)

type options struct {
	wantVerdict      Verdict
	overrides        []string
	skipInconclusive bool
}

// Want requires the verdict v instead of [Pass].
func Want(v Verdict) Option { return func(o *options) { o.wantVerdict = v } }

// Set overrides fields of the scenario. Each argument has the form PATH=VALUE, as in "seed=7" or "target.nodes=5".
func Set(fields ...string) Option {
	return func(o *options) { o.overrides = append(o.overrides, fields...) }
}

// SkipInconclusive skips the test after an inconclusive run, instead of failing it.
func SkipInconclusive() Option { return func(o *options) { o.skipInconclusive = true } }

// Check runs a scenario, and fails the test unless the verdict is [Pass], or the one given to [Want].
func Check(t testing.TB, scenario string, opts ...Option) Result {
	t.Helper()
	o := newOptions(opts)
	r := Run(t, scenario, o.overrides...)
	o.requireVerdict(t, r)
	return r
}

// Run runs a scenario and returns its result, whatever the verdict. set overrides fields, as [Set] does. The test fails
// if the scenario is invalid or the run has no verdict.
func Run(t testing.TB, scenario string, set ...string) Result {
	t.Helper()
	return startProcess(t, findCommand(t), job{Scenario: scenario, Set: set}).awaitResult(t)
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
	if r.Verdict == o.wantVerdict {
		return
	}
	if r.Verdict == Inconclusive && o.skipInconclusive {
		t.Skipf("the run was inconclusive: %s", r.Why)
	}
	t.Fatalf("the verdict is %s, want %s", r.Verdict, o.wantVerdict)
}
