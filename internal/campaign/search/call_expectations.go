package search

import (
	"slices"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/run"
)

// callTimeoutAllowance is the longest timeout that a hunt accepts, apart from the recovery timeout. Common proxies and
// HTTP clients give up after 30 or 60 seconds.
const callTimeoutAllowance = time.Minute

// The values of [Finding.Kind] for a missed expectation on callers.
const (
	noTimeout  = "no timeout"
	retryStorm = "retry storm"
)

// CallExpectations returns the expectations of a run with faults on calls, by the kind of finding that each detects.
func (c Case) CallExpectations() map[string]string {
	timesOut := expect.Expression{Kind: expect.CallsTimeOut, CallTimeout: callTimeoutAllowance + c.recoveryTimeout()}
	return map[string]string{noTimeout: timesOut.String(), retryStorm: string(expect.NoRetryStorm)}
}

// describeMissedExpectation fills in the outcome of a run that has missed an expectation on callers. It reports whether
// there is one.
func (c Case) describeMissedExpectation(o *Outcome, res run.Result) bool {
	expectations := c.CallExpectations()
	for _, kind := range []string{noTimeout, retryStorm} {
		isMissed := func(e run.Expectation) bool { return e.Text == expectations[kind] && e.Verdict == run.Fail }
		if i := slices.IndexFunc(res.Expectations, isMissed); i >= 0 {
			o.Broken = Restraint
			o.Kind = kind
			o.Why = res.Expectations[i].Why
			o.At = res.Expectations[i].Since
			return true
		}
	}
	return false
}

// ExpectationsToReproduce returns the expectations of the runs that reproduce a kind of finding. They leave out the
// other expectations on callers, since a run may have to wait a long time for a timeout.
func (c Case) ExpectationsToReproduce(kind string) []string {
	if e, found := c.CallExpectations()[kind]; found {
		return append(slices.Clip(c.Expect), e)
	}
	return c.Expect
}
