package historyformat

import (
	"cmp"
	"context"
	"math"
	"strconv"

	"brownout/checker"
	"brownout/checker/txn"
)

// A listAppendChecker passes Jepsen's transactions to the transaction checker. The checker accepts only integer
// elements, so other elements are encoded as integers below minLiteralElement.
type listAppendChecker struct {
	*txn.Checker
	// codes maps the EDN text of each encoded element to its integer, and texts lists those texts in the order of their
	// integers.
	codes map[string]int64
	texts []string
}

// minLiteralElement is the lowest integer element that is passed to the checker unchanged.
const minLiteralElement = math.MinInt64 / 2

func newListAppendChecker(level txn.Level, noRealTime bool) *listAppendChecker {
	l := &listAppendChecker{codes: map[string]int64{}}
	levels := []txn.Level{cmp.Or(level, txn.Serializable)}
	l.Checker = txn.New(txn.Options{Levels: levels, NoRealTime: noRealTime, Value: l.formatElement})
	return l
}

// NewTransactionCheck returns the dedicated check for a transaction checker that has already received a whole history.
func NewTransactionCheck(c *txn.Checker) *DedicatedCheck {
	ops, keys := c.Size()
	return &DedicatedCheck{Ops: ops, Keys: keys, Findings: func(ctx context.Context) ([]checker.Finding, error) {
		return c.Findings(ctx, checker.Options{})
	}}
}

func (l *listAppendChecker) encodeElement(v any) int64 {
	if n, ok := v.(int64); ok && n >= minLiteralElement {
		return n
	}
	text := formatEDN(v)
	if l.codes[text] == 0 {
		l.codes[text] = math.MinInt64 + int64(len(l.texts))
		l.texts = append(l.texts, text)
	}
	return l.codes[text]
}

func (l *listAppendChecker) formatElement(n int64) string {
	if n >= minLiteralElement {
		return strconv.FormatInt(n, 10)
	}
	return l.texts[n-math.MinInt64]
}

// readSteps reads a value such as [[:append 5 1] [:r 5 [1]]]. An operation without a value, such as :init, has no
// steps.
func (l *listAppendChecker) readSteps(h *clientEvent, value any) error {
	const want = "want [:append key value] or [:r key list]"
	steps, ok := value.([]any)
	if !ok && (value != nil || h.function == "txn") {
		return h.errorf(":value %s is not a list of steps: %s", abbreviate([]byte(formatEDN(value))), want)
	}
	for _, v := range steps {
		parts, _ := v.([]any)
		if len(parts) == 2 && h.typ != "ok" { // only an :ok completion must include the list that a read returned
			parts = []any{parts[0], parts[1], nil}
		}
		if len(parts) != 3 {
			return h.errorf("step %s: %s", abbreviate([]byte(formatEDN(v))), want)
		}
		step := txn.Step{Key: formatKey(parts[1], true)}
		switch f := keywordName(parts[0]); {
		case f == "append" && parts[2] != nil:
			step.Append = true
			step.Value = l.encodeElement(parts[2])
		case (f == "r" || f == "read") && (parts[2] == nil || isList(parts[2])):
			list, _ := parts[2].([]any)
			for _, element := range list {
				step.List = append(step.List, l.encodeElement(element))
			}
		case f == "w" || f == "write":
			return unsupportedWorkloadError(h.line, "rw-register", want)
		default:
			return h.errorf("step %s: %s", abbreviate([]byte(formatEDN(v))), want)
		}
		h.steps = append(h.steps, step)
	}
	return nil
}

func isSameStepRequest(a, b txn.Step) bool {
	return a.Key == b.Key && a.Append == b.Append && a.Value == b.Value
}
