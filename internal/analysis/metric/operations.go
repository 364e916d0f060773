package metric

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// AllOps is the operation name that selects the scheduled operations of every kind.
const AllOps = "all"

// OpNames returns the names of the operations that a metric can select in a load: the operations in the load's
// mixes, and the background operations of its workload.
func OpNames(l plan.Load) []string {
	names := l.Kinds()
	for _, row := range history.Kinds {
		if row.Background && row.Kind.In(l.Kind) {
			names = append(names, string(row.Kind))
		}
	}
	return names
}

// builtinOps returns the operations of all built-in workloads.
func builtinOps() (names []string) {
	for _, row := range history.Kinds {
		names = append(names, string(row.Kind))
	}
	return names
}

// lookupOpName returns the name of the operation that text refers to, ignoring case, or "" if there is none. It also
// accepts the operations of other workloads, so that [Query.Check] can report that this workload lacks them.
func (p *Parser) lookupOpName(text string) string {
	for _, name := range slices.Concat(p.ops, builtinOps(), []string{AllOps, string(history.ToolRequest)}) {
		if strings.EqualFold(name, text) {
			return name
		}
	}
	return ""
}

// parseOp parses the operation name that is the argument of a statistic.
func (p *Parser) parseOp(statistic string) (string, error) {
	w := p.Take()
	if name := p.lookupOpName(w.Text); name != "" {
		return name, nil
	}
	known := p.ops
	if known == nil {
		known = builtinOps()
	}
	known = append(slices.Clip(known), AllOps)
	return "", p.unexpectedWordErrorWithHint(w, quantity.List(known, "or"), opHint(statistic, w.Text, known))
}

// opHint suggests the known operation that is most similar to text, or returns "".
func opHint(statistic, text string, known []string) string {
	if isEntryID(text) {
		return fmt.Sprintf("did you mean %s during %s?", statistic, text)
	}
	if op := nearest.BestMatch(text, known); op != "" {
		return fmt.Sprintf("did you mean %s(%s)?", statistic, op)
	}
	return ""
}

// ClassNoun returns "read" or "write" for a kind of operation, or "request" if the load does not tell them apart.
func ClassNoun(load *plan.Load, kind history.Kind) string {
	isRead := kind.IsRead()
	if load.HTTP != nil {
		request := load.HTTP.Request(string(kind))
		isRead = request != nil && (request.Method == "GET" || request.Method == "HEAD")
	}

	switch {
	case kind == history.ToolRequest || kind == history.IntervalMean:
		return "request"
	case isRead:
		return "read"
	}
	return "write"
}

// minShareOfMainWrite is the share of the load below which a write has too few latencies for the default metric.
const minShareOfMainWrite = 0.05

// MainOp returns the operation whose median latency stands for a load: its most frequent write, unless that is rare. It
// is [AllOps] if the load has no known write. A median of reads and writes together would jump between a slow read and
// a fast write, depending on which of the two the seed has drawn more often.
func MainOp(l plan.Load) string {
	writes := slices.DeleteFunc(slices.Clone(l.Mix), func(s plan.Share) bool { return !isWrite(l, s.Kind) })
	if len(writes) == 0 {
		return AllOps
	}

	byShare := func(a, b plan.Share) int { return cmp.Compare(a.P, b.P) }
	if write := slices.MaxFunc(writes, byShare); write.P >= minShareOfMainWrite {
		return write.Kind
	}
	return slices.MaxFunc(l.Mix, byShare).Kind
}

// isWrite reports whether an operation changes data. For an HTTP request, the method decides.
func isWrite(l plan.Load, op string) bool {
	if l.HTTP == nil {
		return l.Source().Keyed && !history.Kind(op).IsRead()
	}
	return slices.ContainsFunc(l.HTTP.Requests, func(r plan.HTTPRequest) bool {
		return r.Name == op && slices.Contains([]string{"POST", "PUT", "PATCH", "DELETE"}, r.Method)
	})
}
