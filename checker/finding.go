package checker

import (
	"cmp"
	"context"
	"fmt"
)

// A Checker checks one history, which it receives one operation at a time. [KeyValue] is the Checker for key-value
// histories. Subpackages provide the Checkers for other workloads.
type Checker interface {
	// Add takes the next operation, in call order. It retains neither the operation nor its strings.
	Add(*Operation)
	// Findings is called once, after the last Add. It returns the most important finding first. An error means that the
	// history is malformed, or that the context ended.
	Findings(context.Context, Options) ([]Finding, error)
	// Close releases temporary files.
	Close()
}

// A Deriver is a [Checker] that measures latencies across operations, such as from a write to its delivery.
type Deriver interface {
	// Derived yields each latency as an operation, which is valid only until the next one is yielded. Call Findings
	// first.
	Derived(yield func(*Operation) bool)
}

// NotChecked is the verdict of a check that found no violation, but had no evidence that could have shown one.
const NotChecked Verdict = "not_checked"

// A Finding is the result of checking one guarantee.
type Finding struct {
	Name      string
	Verdict   Verdict // OK, Illegal, Unknown or NotChecked
	Main      bool    // set for the workload's main guarantee, which must be checked for the history to prove anything
	Evidence  Evidence
	Why       string // the reason for the verdict, as a phrase that can stand alone
	Code      string // refines an Unknown verdict: [NeedsMonitoring], or ""
	Missing   string // the part of Why that names the missing evidence, if the verdict is NotChecked
	Note      string // the remark in parentheses at the end of Why, if the verdict is OK
	Caveat    string // a kind of violation that the history could not have shown, if the verdict is OK
	Conflicts []Conflict
	Strongest string // the strongest isolation level that held, or "none"; only for transactions
	Tally     string // the part of Why that counts the violations, if the verdict is Illegal; optional
	Hint      string // the part of Why that follows the first conflict, if the verdict is Illegal; optional
}

// NeedsMonitoring is the [Finding.Code] of an anomaly that a fault or an election would explain. The check can decide
// only if it knows when those happened.
const NeedsMonitoring = "needs_monitoring"

// Evidence counts the observations that could have shown a violation.
type Evidence struct {
	N    int
	Unit string // what N counts, as a plural such as "reads" or "expired leases"
}

// A Step is an operation's part in a [Conflict].
type Step struct {
	Op   int64  // the operation's ID in the history
	At   int64  // the time of the step, in ns since the run's start
	Text string // describes what the operation did or observed, including its client and node
}

// A Dependency is a transaction in a cycle, with the reason why it precedes the next one.
type Dependency struct {
	Name  string   // the transaction's name in messages, such as "T17"
	Steps []string // the transaction's reads and appends
	Kind  string   // the kind of dependency: ww, wr, rw or realtime
	Key   string   // the key that causes the dependency; "" for realtime
}

// A Span is a time interval on a history's clock. Both ends are included.
type Span struct{ Start, End int64 }

// RequireEvidence turns an OK finding without evidence into [NotChecked]. Every finding must pass through it. missing
// is optional, and explains why there is no evidence.
func (f Finding) RequireEvidence(missing string) Finding {
	if f.Verdict == OK && f.Evidence.N <= 0 {
		f.Verdict = NotChecked
		f.Missing = cmp.Or(missing, "no "+cmp.Or(f.Evidence.Unit, "evidence"))
		f.Why = "nothing observed: " + f.Missing
	}
	return f
}

// WithNote returns a text followed by the finding's note in parentheses, if it has one.
func (f Finding) WithNote(text string) string {
	if f.Note == "" {
		return text
	}
	return text + " (" + f.Note + ")"
}

// Summary returns the conflict's text, followed by the number of further conflicts if there are any.
func (c Conflict) Summary() string {
	switch {
	case c.More == 0:
		return c.Text
	case c.Key == "":
		return fmt.Sprintf("%s (and %d more)", c.Text, c.More)
	}
	return fmt.Sprintf("%s (and %d more conflicts on this key)", c.Text, c.More)
}
