package checker

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/history"
)

// newRepeatedValueFinder returns a finder whose messages give times as line numbers and name no nodes.
func newRepeatedValueFinder(ops []history.Op) *conflictFinder {
	for i := range ops {
		ops[i].Node = ""
	}
	k := sortedKeyHistory(ops)
	return &conflictFinder{
		messageFormatter: messageFormatter{timesAreLineNumbers: true},
		keyHist:          k, ops: k.ops, values: newValueIndex(k.ops), shouldStop: func() bool { return false },
	}
}

func putTwiceHistory() *testHistory    { return newTestHistory().put("a", 0, 1).put("a", 2, 3) }
func appendTwiceHistory() *testHistory { return newTestHistory().append("a", 0, 1).append("a", 2, 3) }

func TestRepeatedValuesNeverCauseAFalseViolation(t *testing.T) {
	found := 0
	configs := []generatorConfig{
		{ops: 12, unknownRate: 0.1, withDeletes: true, deletesToAbsent: true, alphabet: []string{"a", "b"}},
		{ops: 8, unknownRate: 0.1, onlyAppends: true, alphabet: []string{"a", "b"}},
	}
	for _, c := range configs {
		for ops := range smallHistories(c, 400) {
			f := newRepeatedValueFinder(ops)
			f.findRepeatedValueConflicts()
			if len(f.conflicts) > 0 && bruteForceVerdict(segment{ops: f.ops}, nil) == OK {
				t.Fatalf("conflict in a linearizable history: %s\n%s", f.conflicts[0].Text, formatHistory(ops))
			}
			found += len(f.conflicts)
		}
	}
	if found < 40 {
		t.Errorf("%d conflicts, want at least 40", found)
	}
}

func TestImpossibleReadsAreDetectedEvenIfWrittenValuesRepeat(t *testing.T) {
	h := newTestHistory
	puts := putTwiceHistory
	appends := appendTwiceHistory
	conflict := func(label string, at int64, missed *Overtaken, ids ...int64) []Conflict {
		return []Conflict{{Key: "k7", Label: label, At: at, Overtaken: missed, Ops: ids}}
	}
	for _, tt := range []struct {
		name string
		hist *testHistory
		want []Conflict
	}{
		{
			"overwrite is never seen", puts().put("b", 4, 5).get("a", 6, 7),
			conflict(labelStale, 7, &Overtaken{4, 3}, 2, 3, 4),
		},
		{
			"overwrite is seen later", puts().put("b", 4, 5).get("a", 6, 7).get("b", 8, 9),
			conflict(labelStale, 7, &Overtaken{4, 3}, 2, 3, 4),
		},
		{"overwrite is called as the write returns", puts().put("b", 3, 5).get("a", 6, 7), nil},
		{"read is called as the overwrite returns", puts().put("b", 4, 6).get("a", 6, 7), nil},
		{"overwrite has an unknown outcome", puts().put("b", 4, 5).asUnknown().get("a", 6, 7), nil},
		{"write has an unknown outcome", puts().asUnknown().put("b", 4, 5).get("a", 6, 7), nil},
		{"value is written again as the read returns", puts().put("b", 4, 5).get("a", 6, 7).put("a", 7, 8), nil},
		{
			"value is written again after the read", puts().put("b", 4, 5).get("a", 6, 7).put("a", 8, 9),
			conflict(labelStale, 7, &Overtaken{4, 3}, 2, 3, 4),
		},
		{
			"first write returns last", h().put("a", 0, 3).put("a", 1, 2).put("b", 4, 5).get("a", 6, 7),
			conflict(labelStale, 7, &Overtaken{4, 3}, 1, 3, 4),
		},
		{
			"both writes return together", h().put("a", 0, 3).put("a", 1, 3).put("b", 4, 5).get("a", 6, 7),
			conflict(labelStale, 7, &Overtaken{4, 3}, 2, 3, 4),
		},
		{"value written once is left to other rules", h().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5), nil},
		{"unwritten value is left to other rules", puts().get("x", 4, 5), nil},
		{"absent key without deletes is left to other rules", puts().get("-", 4, 5), nil},
		{"read from the future", puts().get("a", -2, -1), conflict("read from the future", 0, nil, 3, 1)},
		{
			"another value was read", puts().put("b", 0, 20).get("b", 4, 5).get("a", 6, 7),
			conflict(labelNonMonotonic, 7, nil, 2, 4, 5),
		},
		{
			"missed put is preferred to a read of it", puts().put("b", 4, 5).get("b", 6, 7).get("a", 8, 9),
			conflict(labelStale, 9, &Overtaken{5, 3}, 2, 3, 5),
		},
		{
			"missed delete is preferred to a read of it", puts().del("gone", 4, 5).get("gone", 6, 7).get("a", 8, 9),
			conflict(labelStale, 9, &Overtaken{5, 3}, 2, 3, 5),
		},
		{
			"rejected cas found another value", puts().cas("x", "y", "b", 4, 5).get("a", 6, 7),
			conflict(labelNonMonotonic, 7, nil, 2, 3, 4),
		},
		{
			"missed swap", puts().cas("a", "b", "a", 4, 5).get("a", 6, 7),
			conflict(labelStale, 7, &Overtaken{4, 3}, 2, 3, 4),
		},
		{
			"swap of an overwritten value", puts().put("b", 4, 5).cas("a", "c", "a", 6, 7),
			conflict("lost update", 7, &Overtaken{4, 3}, 2, 3, 4),
		},
		{
			"rejected cas finds the value it would write", puts().put("b", 4, 5).cas("x", "a", "a", 6, 7),
			conflict(labelStale, 7, &Overtaken{4, 3}, 2, 3, 4),
		},
		{
			"last-called rejection returns first",
			puts().rejectedCAS("a", 4, 5).rejectedCAS("a", 2, 6).rejectedCAS("a", 4, 7).get("a", 8, 9),
			conflict(labelStale, 9, nil, 2, 3, 6),
		},
		{
			"last-called rejection returns last", puts().rejectedCAS("a", 2, 5).rejectedCAS("a", 4, 6).get("a", 8, 9),
			conflict(labelStale, 9, nil, 2, 4, 5),
		},
		{"rejections of other values", puts().rejectedCAS("b", 4, 5).rejectedCAS("-", 4, 5).get("a", 6, 7), nil},
		{"read misses one of two appends", appends().get("a", 4, 5), conflict(labelLostAppend, 5, nil, 1, 2, 3)},
		{"read is called as the second append returns", appends().get("a", 3, 5), nil},
		{"second append has an unknown outcome", appends().asUnknown().get("a", 4, 5), nil},
		{
			"missed append is seen later", appends().get("a", 4, 5).get("aa", 6, 7),
			conflict(labelStale, 5, nil, 1, 2, 3),
		},
		{
			"second append returns first", h().append("a", 0, 9).append("a", 1, 2).get("-", 4, 5),
			conflict(labelLostAppend, 5, nil, 2, 3),
		},
		{"put may have removed the elements", appends().put("b", 4, 5).get("b", 6, 7), nil},
		{"element appended once is left to other rules", appends().append("b", 0, 1).get("aa", 4, 5), nil},
		{"list that cannot be parsed is left to other rules", appends().get("x", 4, 5), nil},
	} {
		f := newRepeatedValueFinder(tt.hist.unscaledOps())
		f.findRepeatedValueConflicts()
		if d := cmp.Diff(tt.want, f.conflicts, cmpopts.IgnoreFields(Conflict{}, "Text", "Arrows")); d != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, d)
		}
	}
}

func TestViolationsAreExplainedEvenIfWrittenValuesRepeat(t *testing.T) {
	h := newTestHistory
	const bothReturned = `the 2 operations that had written "a" by then all returned before that operation was ` +
		`called, the last, op 2, at line 3`
	const onlyDelete = `only op 1 had deleted the key by then, and it returned at line 1, before that operation ` +
		`was called`
	const readAfterOp3 = `client 4's get (op 4, line 7 to 8) found "a" at least 2 lines after `
	orderAroundOp3 := []string{
		`an operation that wrote "a" before operation 3: ` + bothReturned,
		"operation 3 before operation 4: it returned at line 5, and the other was called at line 7",
	}
	for _, tt := range []struct {
		name   string
		hist   *testHistory
		text   string
		arrows []string
	}{
		{
			"missed put", putTwiceHistory().put("b", 4, 5).get("a", 7, 8),
			readAfterOp3 + `client 3's put (op 3, line 4 to 5) of "b" had been acknowledged; ` + bothReturned,
			orderAroundOp3,
		},
		{
			"other value was read", putTwiceHistory().get("b", 4, 5).get("a", 7, 8),
			readAfterOp3 + `client 3's get (op 3, line 4 to 5) had found "b"; ` + bothReturned,
			orderAroundOp3,
		},
		{
			"cas was rejected", putTwiceHistory().rejectedCAS("a", 4, 5).get("a", 7, 8),
			readAfterOp3 + `client 3's cas (op 3, line 4 to 5) had been rejected because the value was not "a"; ` +
				bothReturned,
			orderAroundOp3,
		},
		{
			"key was deleted before the put", h().deleteLeavingAbsent(0, 1).put("b", 2, 3).get("-", 4, 5),
			`client 3's get (op 3, line 4 to 5) found absent at least 1 line after client 2's put ` +
				`(op 2, line 2 to 3) of "b" had been acknowledged; ` + onlyDelete,
			[]string{
				"an operation that deleted the key before operation 2: " + onlyDelete,
				"operation 2 before operation 3: it returned at line 3, and the other was called at line 4",
			},
		},
		{
			"key is deleted after the read", h().put("b", 0, 1).get("-", 2, 3).deleteLeavingAbsent(4, 5),
			`client 2's get (op 2, line 2 to 3) found absent at least 1 line after client 1's put ` +
				`(op 1, line 0 to 1) of "b" had been acknowledged; no operation had deleted the key by then`,
			[]string{
				"an operation that deleted the key before operation 1: no operation had deleted the key by then",
				"operation 1 before operation 2: it returned at line 1, and the other was called at line 2",
			},
		},
		{
			"read from the future", h().get("a", 0, 1).put("a", 2, 3).put("a", 4, 5),
			`client 1's get (op 1, line 0 to 1) found "a" before it was written, first by client 2's put ` +
				`(op 2, line 2 to 3)`,
			nil,
		},
		{
			"one of two appends is missing", appendTwiceHistory().get("a", 4, 5),
			`client 3's get (op 3, line 4 to 5) found "a", which has "a" once, although it had been appended ` +
				`twice before, the last time by client 2's append (op 2, line 2 to 3)`,
			nil,
		},
		{
			"three appends are missing", appendTwiceHistory().append("a", 4, 5).get("-", 6, 7),
			`client 4's get (op 4, line 6 to 7) found absent, which has "a" not at all, although it had been ` +
				`appended 3 times before, the last time by client 3's append (op 3, line 4 to 5)`,
			nil,
		},
	} {
		f := newRepeatedValueFinder(tt.hist.unscaledOps())
		f.findRepeatedValueConflicts()
		var got []Conflict
		for _, c := range f.conflicts {
			got = append(got, Conflict{Text: c.Text, Arrows: c.Arrows})
		}
		if d := cmp.Diff([]Conflict{{Text: tt.text, Arrows: tt.arrows}}, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, d)
		}
	}
}

func TestSearchForViolationsAmongRepeatedValuesStopsAtItsDeadline(t *testing.T) {
	for _, hist := range []*testHistory{putTwiceHistory().put("b", 4, 5), appendTwiceHistory()} {
		f := newRepeatedValueFinder(hist.get("a", 6, 7).unscaledOps())
		f.timedOut = true
		f.findRepeatedValueConflicts()
		if len(f.conflicts) > 0 {
			t.Errorf("conflicts = %+v, want none", f.conflicts)
		}
	}
}

func TestLatestOperationThatLeftAValueOtherThanAGivenOneIsFound(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name string
		hist *testHistory
		want string // the ID of the latest operation that did not leave "a", then the same for "b"; 0 is none
	}{
		{"no operations of another value", h().put("a", 1, 9), "0 1"},
		{"later call of the same value", h().put("a", 1, 9).get("a", 2, 9), "0 2"},
		{"equal or earlier call of the same value", h().put("a", 2, 9).get("a", 2, 9).get("a", 1, 9), "0 1"},
		{"later call of another value", h().put("a", 1, 9).put("c", 2, 9), "2 2"},
		{"equal call of another value", h().put("a", 1, 9).put("c", 1, 9), "2 1"},
		{"replaced operation becomes the other", h().put("c", 1, 9).put("a", 2, 9), "1 2"},
		{"other is replaced by a later call", h().put("a", 5, 9).put("c", 1, 9).put("d", 2, 9), "3 1"},
		{
			"other stays on an equal or earlier call",
			h().put("a", 5, 9).put("c", 2, 9).put("d", 2, 9).put("e", 1, 9), "2 1",
		},
	} {
		var latest latestOps
		ops := tt.hist.unscaledKey().ops
		for i := range ops {
			latest.add(&ops[i])
		}
		idExcept := func(v string) int64 {
			if o := latest.latestExcept(&v); o != nil {
				return o.ID
			}
			return 0
		}
		if got := fmt.Sprint(idExcept("a"), idExcept("b")); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// The histories have repeated values, and three more conflicts than maxDescribedConflicts.
func TestViolationsOmittedFromTheReportAreCountedOnceEach(t *testing.T) {
	for name, hist := range map[string]*testHistory{
		"missed put":           putTwiceHistory().put("b", 4, 5),
		"read from the future": newTestHistory().put("a", 8, 9).put("a", 8, 9),
		"missed append":        appendTwiceHistory(),
	} {
		for range maxDescribedConflicts + 3 {
			hist.get("a", 6, 7)
		}
		f := newRepeatedValueFinder(hist.unscaledOps())
		f.findRepeatedValueConflicts()
		if len(f.conflicts) != maxDescribedConflicts || f.omittedConflicts != 3 {
			t.Errorf("%s: %d described and %d omitted, want %d and 3", name, len(f.conflicts), f.omittedConflicts,
				maxDescribedConflicts)
		}
	}
}
