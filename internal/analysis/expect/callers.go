package expect

import (
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// These are the expectations on how an application's services react to faults on their calls.
const (
	// CallsTimeOut requires callers to give up on a dropped reply within [Expression.CallTimeout].
	CallsTimeOut Kind = "every call times out within"
	// NoRetryStorm requires that no request fault makes callers send many times more calls per request.
	NoRetryStorm Kind = "no retry storm"
)

// maxCallTimeout bounds the limit of [CallsTimeOut], for which a run may have to wait.
const maxCallTimeout = time.Hour

// parseCallsTimeOut parses this rule:
//
//	"every" "call" "times" "out" "within" duration
func (p *parser) parseCallsTimeOut() (Expression, error) {
	if err := p.ExpectPhrase(strings.Fields(string(CallsTimeOut))...); err != nil {
		return Expression{}, err
	}
	w := p.Take()
	limit, err := quantity.ParseDuration(w.Text)
	if err != nil || limit <= 0 || limit > maxCallTimeout {
		return Expression{}, p.UnexpectedWordError(w, "a duration of at most 1h, such as 30s")
	}
	return Expression{Kind: CallsTimeOut, CallTimeout: limit}, nil
}

// LongestCallTimeout returns the highest limit of the plan's [CallsTimeOut] expectations, or 0 if it has none.
func LongestCallTimeout(p *plan.Plan) (longest time.Duration) {
	for _, e := range p.Expect {
		if parsed, err := Parse(e.Text); err == nil {
			longest = max(longest, parsed.CallTimeout)
		}
	}
	return longest
}
