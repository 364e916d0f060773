package expect

import (
	"slices"
	"strings"

	"brownout/internal/run"
)

// ChecksOf lists the checks of each workload.
var ChecksOf = map[string][]string{
	"kv":     {"linearizable", "durable", "revisions"},
	"watch":  {"watch", "revisions", "linearizable", "durable"},
	"lease":  {"exclusive", "expires", "fenced", "available"},
	"stream": {"complete", "unique", "ordered", "authentic", "delivered"},
	"txn": {
		"read uncommitted", "read committed", "snapshot isolation", "serializable", "strict serializable", "durable",
	},
	"queue": {"complete", "authentic"},
	"http":  {"durable", AtMostOnce},
}

// AtMostOnce is the name of the check to which the expectation [NoDuplicates] refers.
const AtMostOnce = "at-most-once"

// NoDuplicates is the expectation that no request of an HTTP load takes effect more than once.
const NoDuplicates = "no request takes effect twice"

// checkNames returns the sorted names of the checks of all workloads, without duplicates.
func checkNames() (names []string) {
	for _, checks := range ChecksOf {
		names = append(names, checks...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// parseNamedCheck parses the name of a workload's check, or the word "check" followed by a name. The name of a check
// command may have several words.
func (p *parser) parseNamedCheck() (Expression, error) {
	name := p.Take().Text
	if name == "check" {
		first := p.Peek()
		if first.Text == "" {
			return Expression{}, p.UnexpectedWordError(first, "the name of a check")
		}
		name = strings.ToLower(p.Rest())
	}
	switch name {
	case "linearizable":
		return Expression{Kind: Linearizable}, nil
	case "durable":
		return Expression{Kind: Durable}, nil
	}
	return Expression{Kind: NamedCheck, Name: name}, nil
}

// CheckName returns the name of the check that the expectation refers to in the given workload, or "". Some workloads,
// such as lease and stream, have no key-value registers. For those, an expectation of linearizability or durability
// refers to the workload's most similar check.
func (e Expression) CheckName(workload string) string {
	switch {
	case workload == "lease" && (e.Kind == Linearizable || e.Kind == Durable):
		return "exclusive"
	case e.Kind == Linearizable && workload == "stream":
		return "ordered"
	case e.Kind == Linearizable && workload == "txn":
		return "strict serializable"
	case e.Kind == Linearizable:
		return "linearizable"
	case e.Kind == Durable && (workload == "stream" || workload == "queue"):
		return "complete"
	case e.Kind == Durable:
		return "durable"
	}
	return e.Name
}

// EvalCheck evaluates the expectation that the named check passes. The result is inconclusive if the check is missing
// or had no operations to examine. A check command that ran on several nodes must pass on each of them.
func EvalCheck(name string, checks []run.Check) (worst run.Expectation) {
	for _, c := range checks {
		if have := strings.ToLower(c.Name); have != name && !strings.HasPrefix(have, name+" on ") {
			continue
		}
		e := run.Expectation{Verdict: c.Verdict, Reason: c.Reason, Why: c.Why}
		switch c.Verdict {
		case run.Pass, run.Fail:
		case run.Violation:
			e = run.Expectation{Verdict: run.Fail, Why: c.Why}
		default:
			e.Verdict = run.Inconclusive
		}
		if worst.Verdict == "" || run.Worst(worst.Verdict, e.Verdict) != worst.Verdict {
			worst = e
		}
	}
	if worst.Verdict == "" {
		why := "nothing observed: the history has no data for the check " + name
		return run.Expectation{Verdict: run.Inconclusive, Reason: run.NothingObserved, Why: why}
	}
	return worst
}
