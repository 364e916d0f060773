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

// An OpRef identifies an operation. It holds the few fields that a checker keeps in order to mention the operation
// later.
type OpRef struct {
	ID, Sent, Returned int64
	Node               unique.Handle[string]
}

// NewOpRef returns a reference to op.
func NewOpRef(op *history.Op) OpRef { return OpRef{op.ID, op.Call, op.Return, unique.Make(op.Node)} }

// Step describes the operation's part in a violation at the given time. The step's text starts with the node's name.
func (r OpRef) Step(at int64, format string, a ...any) checker.Step {
	return checker.Step{Op: r.ID, At: at, Text: cmp.Or(r.Node.Value(), "the store") + ": " + fmt.Sprintf(format, a...)}
}

// DescribeBadReply returns a message about a reply that violates the client protocol. want describes the missing data.
func DescribeBadReply(op *history.Op, want string) string {
	return fmt.Sprintf("the reply to %s (op %d) needs %s in its data, but has %.100s", op.Kind, op.ID, want,
		cmp.Or(payload.Raw(op.Data).Field("reply"), "no data"))
}

// LastErrorSuffix formats an operation's error text as a suffix for a message about missing evidence. It returns "" if
// the text is empty.
func LastErrorSuffix(text string) string {
	if text == "" {
		return ""
	}
	line, _, _ := strings.Cut(text, "\n")
	return fmt.Sprintf("; the last one failed with: %.200s", line)
}

// GetOrCreate returns all[key], and first creates the entry if it does not exist.
func GetOrCreate[T any](all map[string]*T, key string) *T {
	if all[key] == nil {
		all[strings.Clone(key)] = new(T)
	}
	return all[key]
}
