package hunt

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// A Call is one kind of HTTP or gRPC request that one service sends to another. The replicas of a service share their
// calls.
type Call struct {
	From     string `json:"from"` // selector of the calling service, or "client"
	To       string `json:"to"`   // selector of the called service
	Port     int    `json:"port"`
	Protocol string `json:"protocol"`
	Method   string `json:"method,omitempty"` // the HTTP method, or the full name of a gRPC method
	Path     string `json:"path,omitempty"`   // a glob, with * in place of ids
}

// String returns the call's name, such as "web → orders:8000 POST /orders/*".
func (c Call) String() string {
	return strings.Join(strings.Fields(fmt.Sprintf("%s → %s:%d %s %s", c.From, c.To, c.Port, c.Method, c.Path)), " ")
}

// CallCoverage holds the calls that a hunt has learned, and the faults that it has tried on each.
type CallCoverage struct {
	Learned bool `json:"learned"` // whether a fault-free run has listed the calls
	// Runs is the number of runs that learned the calls or injected faults into them. [Report.Runs] includes them.
	Runs       int           `json:"runs"`
	RandomRuns int           `json:"random_runs,omitempty"` // how many of them had random plans
	Calls      []LearnedCall `json:"calls"`
	// UnclearStormRuns is the number of runs in which a limit on the speed of retries may have hidden a retry storm.
	UnclearStormRuns int `json:"unclear_storm_runs,omitempty"`
}

// A LearnedCall is a call with its coverage. Faults are identified by the names in callTemplates.
type LearnedCall struct {
	Call
	Rate     float64        `json:"per_s"` // requests per second without a fault; see roundRate
	Skipped  SkipReason     `json:"skipped,omitempty"`
	Faults   []string       `json:"faults,omitempty"`   // the faults to try on the call
	Covered  []string       `json:"covered,omitempty"`  // those that were verified and hit the call
	Attempts map[string]int `json:"attempts,omitempty"` // number of plans that injected each fault
}

// A SkipReason says why a hunt injects no fault into a call.
type SkipReason string

const (
	skippedTLS         SkipReason = "tls"
	skippedClient      SkipReason = "no_retries"
	skippedUnsupported SkipReason = "unsupported"
)

var skipExplanations = map[SkipReason]string{
	skippedTLS:         "encrypted with TLS",
	skippedClient:      "sent by the load, which has no retries",
	skippedUnsupported: "no request fault is possible, or --fault selects none",
}

// maxCallAttempts is the number of plans after which a hunt gives up on a fault that has not covered its call. It is
// also the number of different faults after which it gives up on a call that none of them has covered.
const maxCallAttempts = 2

// groupCalls merges the calls that a run of the given length has recorded by service. The most frequent come first.
func groupCalls(recorded []run.Call, nodes plan.Layout, length time.Duration) (calls []LearnedCall) {
	counts := map[Call]int{}
	for _, c := range recorded {
		if caller, _ := nodes.Find(c.From); caller.Job { // a job has ended before the load begins
			continue
		}
		counts[Call{serviceOf(nodes, c.From), serviceOf(nodes, c.To), c.Port, c.Protocol, c.Method, c.Path}] += c.Count
	}
	for c, count := range counts {
		calls = append(calls, LearnedCall{Call: c, Rate: roundRate(float64(count) / length.Seconds())})
	}
	slices.SortFunc(calls, func(a, b LearnedCall) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(a.String(), b.String()))
	})
	return calls
}

// roundRate rounds a rate down to a power of two, so that the noise of a measurement rarely changes a seed's plans.
func roundRate(rate float64) float64 { return math.Exp2(math.Floor(math.Log2(rate))) }

// serviceOf returns the selector of a node's group. Any other name, such as "client", stays unchanged.
func serviceOf(nodes plan.Layout, name string) string {
	if n, found := nodes.Find(name); found {
		return cmp.Or(n.Group, selector.All)
	}
	return name
}

// needs reports whether the hunt should inject the named fault into the call, for the first time or again.
func (c *LearnedCall) needs(fault string) bool {
	return slices.Contains(c.Faults, fault) && !slices.Contains(c.Covered, fault) &&
		c.Attempts[fault] < maxCallAttempts && !c.isUnreachable()
}

// isUnreachable reports whether the call is too rare for faults to hit it, or is sent only at a service's start.
func (c *LearnedCall) isUnreachable() bool {
	return len(c.Covered) == 0 && len(c.Attempts) >= maxCallAttempts
}

// addAttempt records a plan that injected the named fault into the call.
func (c *LearnedCall) addAttempt(fault string, covered bool) {
	if c.Attempts == nil {
		c.Attempts = map[string]int{}
	}
	c.Attempts[fault]++
	if covered && !slices.Contains(c.Covered, fault) {
		c.Covered = append(c.Covered, fault)
	}
}

// find returns the coverage of a call, or nil.
func (c *CallCoverage) find(call Call) *LearnedCall {
	if i := slices.IndexFunc(c.Calls, func(l LearnedCall) bool { return l.Call == call }); i >= 0 {
		return &c.Calls[i]
	}
	return nil
}

// numRuns returns c.Runs, or 0 if c is nil.
func (c *CallCoverage) numRuns() int {
	if c == nil {
		return 0
	}
	return c.Runs
}

// plus returns the coverage of two shards together. Either may be nil.
func (c *CallCoverage) plus(other *CallCoverage) *CallCoverage {
	if c == nil || other == nil {
		return cmp.Or(c, other)
	}
	sum := &CallCoverage{
		Learned: c.Learned || other.Learned, Runs: c.Runs + other.Runs, RandomRuns: c.RandomRuns + other.RandomRuns,
		UnclearStormRuns: c.UnclearStormRuns + other.UnclearStormRuns,
	}
	for _, part := range slices.Concat(c.Calls, other.Calls) {
		if sum.find(part.Call) == nil {
			sum.Calls = append(sum.Calls,
				LearnedCall{Call: part.Call, Rate: part.Rate, Skipped: part.Skipped, Faults: part.Faults})
		}
		for _, fault := range slices.Sorted(maps.Keys(part.Attempts)) {
			for range part.Attempts[fault] {
				sum.find(part.Call).addAttempt(fault, slices.Contains(part.Covered, fault))
			}
		}
	}
	return sum
}
