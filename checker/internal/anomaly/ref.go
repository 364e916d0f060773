package anomaly

import (
	"cmp"
	"fmt"
	"strings"
	"unique"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// A Ref is what a checker keeps of an operation.
type Ref struct {
	ID, Sent, Returned int64
	Node               unique.Handle[string]
}

// RefOf returns the reference to an operation.
func RefOf(op *history.Op) Ref { return Ref{op.ID, op.Call, op.Return, unique.Make(op.Node)} }

// Step returns the operation's part in an anomaly.
func (c Ref) Step(at int64, format string, a ...any) checker.Step {
	return checker.Step{Op: c.ID, At: at, Text: cmp.Or(c.Node.Value(), "the store") + ": " + fmt.Sprintf(format, a...)}
}

// BadReply describes a reply that does not follow the client protocol.
func BadReply(op *history.Op, want string) string {
	return fmt.Sprintf("the reply to %s (op %d) needs %s in its data, but has %.100s", op.Kind, op.ID, want,
		cmp.Or(payload.Raw(op.Data).Field("reply"), "no data"))
}

// LastError returns the suffix that explains why nothing was observed.
func LastError(text string) string {
	if text == "" {
		return ""
	}
	line, _, _ := strings.Cut(text, "\n")
	return fmt.Sprintf("; the last one failed with: %.200s", line)
}

// Entry returns the state of a key, which it creates on first use.
func Entry[T any](all map[string]*T, key string) *T {
	if all[key] == nil {
		all[strings.Clone(key)] = new(T)
	}
	return all[key]
}
