package checkers

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// These are the labels of the conflicts that directly show an effect that a write should not have had.
const (
	LabelAbortedWrite = "aborted write observed"
	LabelDoubleApply  = "double apply"
)

// RemedyForErrorReplies returns how to declare the outcome of a write unknown, if conflict v rests on error replies of
// the user's program p that a built-in client took as "not applied". Otherwise it returns "". p may be nil.
func RemedyForErrorReplies(p *plan.Program, v run.Conflict) string {
	if p == nil {
		return ""
	}

	suspects := writesWithUnexpectedEffect(v)
	if p.API != nil {
		return remedyForRejectedStatus(p.API.HTTP, suspects)
	}

	protocol := plan.ProtocolOf(p.Client...)
	codes := errorCodes(protocol, suspects)
	if len(codes) == 0 {
		return ""
	}

	var entries []string
	for _, entry := range slices.Concat(p.UnknownErrors, codes) {
		entries = append(entries, strconv.Quote(entry))
	}
	return fmt.Sprintf("the client takes %s as \"not applied\". If your program may apply a write that gets such a "+
		"reply, declare the outcome unknown with target.client: {%s: {unknown: [%s]}}",
		strings.Join(codes, " and "), protocol.Name, strings.Join(entries, ", "))
}

// writesWithUnexpectedEffect returns the writes that cause conflict v by taking effect more often than the client
// recorded.
func writesWithUnexpectedEffect(v run.Conflict) []history.Op {
	var core []history.Op
	for _, line := range v.Core {
		op, err := history.DecodeEvidence(line)
		if err != nil {
			return nil
		}
		core = append(core, op)
	}

	if v.Label == LabelAbortedWrite || v.Label == LabelDoubleApply {
		return slices.DeleteFunc(core, func(o history.Op) bool { return o.Kind.IsRead() || !slices.Contains(v.Ops, o.ID) })
	}

	// A put that takes effect twice brings its value back, which looks like a stale read or a lost write.
	var suspects []history.Op
	for _, o := range core {
		if o.Resent != nil && !o.Kind.IsRead() && isExplainedBySecondEffect(core, o) {
			suspects = append(suspects, o)
		}
	}
	return suspects
}

// isExplainedBySecondEffect reports whether a counterexample becomes linearizable if its write o took effect twice.
// Both effects must lie between the call and the return of o. A later effect would explain any loss of a later write.
func isExplainedBySecondEffect(core []history.Op, o history.Op) bool {
	o.Outcome = history.OK
	return checkExcerpt(core) == checker.Illegal && checkExcerpt(append(slices.Clone(core), o)) == checker.OK
}

// checkExcerpt checks a few operations, as if each had a client of its own.
func checkExcerpt(ops []history.Op) checker.Verdict {
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i].ID = int64(i)
		ops[i].Client = i
	}

	res, err := checker.Check(context.Background(), ops, checker.Options{Budget: time.Second, Workers: 1})
	if err != nil {
		return checker.Unknown
	}
	return res.Verdict
}

// errorCodes returns the distinct error replies that the protocol's client took as "not applied" for the given writes.
// It omits other failures, such as a refused connection.
func errorCodes(protocol plan.Protocol, writes []history.Op) (codes []string) {
	if protocol.ErrorPattern == "" {
		return nil
	}

	pattern := regexp.MustCompile(protocol.ErrorPattern)
	add := func(text string) {
		if m := pattern.FindStringSubmatch(text); m != nil && !slices.Contains(codes, m[1]) {
			codes = append(codes, m[1])
		}
	}
	for _, o := range writes {
		if o.Resent != nil {
			add(o.Resent.FirstError)
		}
		if o.Outcome == history.Fail {
			add(o.Error)
		}
	}
	return codes
}

// httpErrorPattern matches the error of a write of the HTTP client, and captures the request's name and the status.
var httpErrorPattern = regexp.MustCompile(`^(put|delete|cas|create): HTTP (\d{3})`)

// remedyForRejectedStatus returns how to declare the outcome unknown, if one of the writes failed with a status that
// the scenario lists as rejected. Otherwise it returns "". api may be nil.
func remedyForRejectedStatus(api *plan.KeyValueAPI, writes []history.Op) string {
	if api == nil {
		return ""
	}

	requests := map[string]*plan.APIRequest{"put": api.Put, "delete": api.Delete, "cas": api.CAS, "create": api.Create}
	for _, o := range writes {
		m := httpErrorPattern.FindStringSubmatch(o.Error)
		if o.Outcome != history.Fail || m == nil || requests[m[1]] == nil {
			continue
		}

		name, status := m[1], m[2]
		for _, listed := range []string{status, status[:1] + "xx"} {
			if slices.Contains(requests[name].Rejected, listed) {
				return fmt.Sprintf("the scenario declares that the status %s means \"not applied\". If your program may "+
					"apply a write that gets it, remove %s from target.client.http.%s.rejected", status, listed, name)
			}
		}
	}
	return ""
}
