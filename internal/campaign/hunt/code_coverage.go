package hunt

import (
	"cmp"
	"slices"
)

// CodeCoverage holds the functions of a hunt, and what holding them has shown.
type CodeCoverage struct {
	Runs  int    `json:"runs"`  // number of runs for functions, which [Report.Runs] includes
	Holds []Hold `json:"holds"` // in the order in which they are tried; empty until the functions are learned
	// Unholdable lists the functions on the stacks that cannot have a breakpoint.
	Unholdable []string `json:"unholdable,omitempty"`
	// SkippedNodes lists the nodes whose stacks have no other functions.
	SkippedNodes []string `json:"skipped_nodes,omitempty"`
}

// A Hold is one function on a node of one role, whose calls all wait until the heal.
type Hold struct {
	Function string `json:"function"`
	Role     string `json:"role"` // leader, follower or a node's name
	Loop     string `json:"loop"` // the main function of the thread or goroutine that mostly calls Function

	Outcome HoldOutcome `json:"outcome"` // "" if it was never tried
	Why     string      `json:"why,omitempty"`
	Length  int64       `json:"length_ns,omitempty"` // of the try that gave the outcome
	// Tries counts the injections. LongTries counts those among them that could confirm a stall.
	Tries     int `json:"tries"`
	LongTries int `json:"long_tries,omitempty"`
}

// A HoldOutcome is what the clients saw at the end of a [Hold].
type HoldOutcome string

// Values of [HoldOutcome].
const (
	HoldStalled    HoldOutcome = "stall"
	HoldSuspected  HoldOutcome = "suspected"   // requests were failing, but no long hold has shown a stall
	HoldExited     HoldOutcome = "exited"      // a node exited, which the tracer may have caused
	HoldDegraded   HoldOutcome = "degraded"    // some requests kept failing, while others of their kind succeeded
	HoldLocal      HoldOutcome = "own_clients" // only the requests to the held node failed, and it was not the leader
	HoldFailedOver HoldOutcome = "failover"    // another node became the leader, and served requests
	HoldTolerated  HoldOutcome = "tolerated"
	HoldNotReached HoldOutcome = "not_reached" // the node did not call the function
	HoldUnknown    HoldOutcome = "unknown"
)

func (h *Hold) String() string {
	article := map[string]string{roleLeader: "the ", roleFollower: "a "}[h.Role]
	return h.Function + " on " + article + h.Role
}

// addTry counts one injection. A try that shows nothing leaves the outcome of an earlier one.
func (h *Hold) addTry(result holdResult, length int64, isLong bool) {
	h.Tries++
	if isLong {
		h.LongTries++
	}

	needsProof := result.outcome == HoldStalled || result.outcome == HoldDegraded
	if needsProof && !isLong {
		result.outcome = HoldSuspected
	}
	showsNothing := result.outcome == HoldUnknown || result.outcome == HoldNotReached
	if showsNothing && h.isCovered() {
		if h.Outcome == HoldSuspected {
			h.Why = "the long hold showed nothing: " + cmp.Or(result.why, "the function was not called")
		}
		return
	}
	h.Outcome, h.Why, h.Length = result.outcome, result.why, length
}

func (h *Hold) isCovered() bool { return h.Outcome != "" && h.Outcome != HoldUnknown }

func (h *Hold) wasReached() bool { return h.isCovered() && h.Outcome != HoldNotReached }

func (c *CodeCoverage) numRuns() int {
	if c == nil {
		return 0
	}
	return c.Runs
}

// count returns how many functions were tried in all their roles, out of how many.
func (c *CodeCoverage) count() (tried, functions int) {
	functions = c.countFunctions(func(*Hold) bool { return true })
	return functions - c.countFunctions(func(h *Hold) bool { return !h.isCovered() }), functions
}

// countFunctions returns the number of functions that have a matching hold. c may be nil.
func (c *CodeCoverage) countFunctions(matches func(*Hold) bool) int {
	if c == nil {
		return 0
	}
	names := map[string]bool{}
	for _, h := range c.Holds {
		if matches(&h) {
			names[h.Function] = true
		}
	}
	return len(names)
}

// plus adds the coverage of another shard to c, and returns the sum. Either may be nil. Only one shard tries each hold.
func (c *CodeCoverage) plus(other *CodeCoverage) *CodeCoverage {
	if other == nil {
		return c
	}
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	c = cmp.Or(c, &CodeCoverage{Holds: []Hold{}})
	c.Runs += other.Runs
	c.Unholdable = union(c.Unholdable, other.Unholdable)
	c.SkippedNodes = union(c.SkippedNodes, other.SkippedNodes)

	for _, h := range other.Holds {
		i := slices.IndexFunc(c.Holds, func(o Hold) bool { return o.Function == h.Function && o.Role == h.Role })
		if i < 0 {
			c.Holds = append(c.Holds, h)
		} else if h.Tries > 0 {
			c.Holds[i] = h
		}
	}
	return c
}
