package text

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/historyformat"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// AllViolations returns all violations of a result: first those of linearizability, then those that the workload's own
// checks found.
func AllViolations(r run.Result) []run.Conflict {
	all := slices.Clone(r.Consistency.Violations)
	for _, c := range slices.Concat(r.Checks, r.Consistency.Checks) {
		all = append(all, c.Violations...)
	}
	return all
}

// DescribeViolation summarizes a consistency violation in one sentence. The full proof, with exact times, is in the
// checker's explanation.
func DescribeViolation(v run.Conflict) string {
	if s := describeStaleRead(v); s != "" {
		return s
	}
	if v.Core != nil && v.Brief == "" {
		return v.Text // the history may come from another tool and have synthetic times, so do not round them
	}
	return RoundMeasurements(cmp.Or(v.Brief, v.Text))
}

// DescribeLostWrite describes a lost write in one sentence.
func DescribeLostWrite(l run.LostWrite) string { return RoundMeasurements(cmp.Or(l.Brief, l.Text)) }

// describeStaleRead describes a read that returned an older value than an earlier acknowledged write had set. It
// returns "" for any other kind of conflict.
func describeStaleRead(v run.Conflict) string {
	conflictOps, err := decodeConflictOps(&v)
	if err != nil || v.Overtaken == nil {
		return ""
	}
	var ops [2]*history.Op
	for i, id := range []int64{v.Overtaken.Op, v.Overtaken.Write} {
		k := slices.IndexFunc(conflictOps, func(o history.Op) bool { return o.ID == id })
		if k < 0 {
			return ""
		}
		ops[i] = &conflictOps[k]
	}
	read, write := ops[0], ops[1]
	if read.Kind != history.Get || write.Return > read.Call {
		return ""
	}
	var terms historyformat.Terminology
	written := string(write.Kind)
	if write.Value != nil {
		written += " " + formatValue(terms, write.Value, false)
	}
	found := "no value"
	if read.Result != nil {
		found = "the older " + formatValue(terms, read.Result, true)
	}
	when := describeReplyTime(read, write.Return)
	return joinNonEmpty(": ", v.Key, fmt.Sprintf("%s acknowledged%s at %s; %s returned %s %s",
		written, withLabel(" by ", write.Node), FormatRunTime(write.Return), cmp.Or(read.Node, "a read"), found, when))
}

// describeReplyTime dates a read by its reply, because the node may have become the leader only after the call. The call
// of a slow read is given too, since it proves that the read began after the write's acknowledgement.
func describeReplyTime(read *history.Op, acknowledgedAt int64) string {
	const slowRead = int64(100 * time.Millisecond)

	switch reply := FormatRunTime(read.Return); {
	case read.Return-read.Call >= slowRead:
		return fmt.Sprintf("at %s, to a read sent at %s", reply, FormatRunTime(read.Call))
	case reply == FormatRunTime(acknowledgedAt):
		return FormatDuration(read.Return-acknowledgedAt) + " later"
	default:
		return "at " + reply
	}
}

// DescribeLostWriteCount returns a phrase that states how many acknowledged writes were lost, and on how many keys.
func DescribeLostWriteCount(d run.Durability) string {
	missing := len(d.Lost) + d.Unlisted
	count := fmt.Sprintf("%d of %s %s", missing, quantity.Plural(d.Acknowledged, "acknowledged write"),
		history.DescribeLosses(missing, d.MayBeStale))

	keys := map[string]bool{}
	for _, l := range d.Lost {
		keys[l.Key] = true
	}
	if len(keys) == 1 && keys[""] { // the requests of an HTTP load
		return count
	}
	on := quantity.Plural(len(keys), "key")
	if d.Unlisted > 0 {
		on = "at least " + on
	}
	return count + ", on " + on
}

// DescribeLostWriteGroups returns a phrase for each group of lost writes: their number, the node that acknowledged
// them, and when. The numbers add up to the total of lost writes.
func DescribeLostWriteGroups(d run.Durability) (groups []string) {
	all := len(d.Lost) + d.Unlisted
	rest := all
	for _, l := range d.Losses {
		count := fmt.Sprint(l.Writes)
		if l.Writes == all {
			count = "all"
		}
		when := "from " + FormatRunTime(l.First) + " to " + FormatRunTime(l.Last)
		if FormatRunTime(l.First) == FormatRunTime(l.Last) {
			when = "at " + FormatRunTime(l.First)
		}
		groups = append(groups, joinNonEmpty(" ", count, "acknowledged", withLabel("by ", l.Node), when))
		rest -= l.Writes
	}
	if rest > 0 && groups != nil {
		groups = append(groups, quantity.Plural(rest, "other"))
	}
	return groups
}
