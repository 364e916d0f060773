package txn

import (
	"errors"
	"slices"
	"testing"

	"brownout/checker"
)

// analyzeScript starts the analysis of a script in the syntax of [parseScript].
func analyzeScript(t *testing.T, script string) *analysis {
	t.Helper()
	return analyzeTransactions(t, parseScript(script))
}

// analyzeTransactions returns an analysis in which each version is linked to its append, and nothing is checked yet.
func analyzeTransactions(t *testing.T, all []Transaction) *analysis {
	t.Helper()
	a := &analysis{Checker: New(Options{}), graph: dependencyGraph{head: make([]int32, len(all))}}
	for i := range all {
		a.AddTransaction(&all[i])
	}
	for _, k := range a.keys {
		if err := a.findWriters(k); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

// recordedAnomalies returns the label and the explanation of each anomaly that an analysis has recorded.
func recordedAnomalies(a *analysis) (all []string) {
	for _, e := range a.examples {
		all = append(all, e.label+": "+e.explain().Text)
	}
	return all
}

func stepTexts(c checker.Conflict) (all []string) {
	for _, s := range c.Steps {
		all = append(all, s.Text)
	}
	return all
}

// A read of the value is attributed to the append that did not fail.
func TestValueOfAFailedAppendCanBeReused(t *testing.T) {
	for script, want := range map[string]int32{
		"x+1 fail; x+1; x=1":           1,
		"x+1; x+1 fail; x=1":           0,
		"x+2; x+1 fail; x+1; x=1":      2,
		"x+1 fail; x+1 fail; x+1; x=1": 2,
		"x+2; x=1":                     noIndex,
	} {
		if got := analyzeScript(t, script).keys[0].writerTxn(1); got != want {
			t.Errorf("%s: the writer has index %d, want %d", script, got, want)
		}
	}
}

func TestErrorForARepeatedValueNamesBothTransactions(t *testing.T) {
	_, err := Check(t.Context(), parseScript("x+5; x+1; x+3; x+5"), Options{})
	want := checker.InvalidError{
		Index: 3, Op: 4, Why: "T4 appended 5 to x, and so did T1: the values of a key must be unique",
	}
	if got, ok := errors.AsType[*checker.InvalidError](err); !ok || *got != want {
		t.Errorf("got %v, want %v", err, &want)
	}
}

func TestDuplicateAbortedAndReorderedAppendsAreDetected(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		ordered      bool
		want         []string
	}{
		{"appends of two transactions", "x+1; x+2; x=1,2", true, nil},
		{"appends of one transaction", "x+1 x+2; x=1,2", true, nil},
		{"each value is on both branches of a fork", "x+1 | x+2; x=1,2 | x=2,1", false, nil},
		{"value appears twice", "x+1; x=1,1", false, []string{
			"duplicate value: T1 appended 1 to x once, but T2 read x = [1 1], which has it twice",
		}},
		{"append failed", "x+1 fail; x=1", false, []string{
			"aborted read: T1 appended 1 to x and failed, but T2 read x = [1]",
		}},
		{"earlier append is only on another branch", "x+1 x+2; x=1 | x=2", false, []string{
			"appends out of order: T1 appended 1 to x and then T1 appended 2 to x, but T3 read x = [2]",
		}},
		{"value was never appended", "x=7", false, []string{
			"unwritten value: T1 read x = [7], but no transaction appended 7 to it",
		}},
	} {
		a := analyzeScript(t, tt.script)
		ordered := a.checkVersions(a.keys[0])
		if got := recordedAnomalies(a); ordered != tt.ordered || !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %t, %q; want %t, %q", tt.name, ordered, got, tt.ordered, tt.want)
		}
	}
}

// Each read is compared with the other steps of its own transaction, and with those of the transaction that appended
// its last value.
func TestReadAnomaliesAreDetected(t *testing.T) {
	const notOwn = ", which does not end in its own appends"
	for _, tt := range []struct {
		name, script string
		want         []string
	}{
		{"reads see the transaction's own appends", "x= x+1 x=1 x+2 x+3 x=1,2,3", nil},
		{"read is repeated", "x+1; x=1 x=1", nil},
		{"append is never read", "x+1; x=1 x+2", nil},
		{"value has no writer", "x=7", nil},
		{"append is on another branch of a fork", "x+1 | x=2 | x=1 x+2", nil},
		{"read precedes the append", "x=1 x+1", []string{
			"read of a later step: T1 read x = [1] before T1 appended 1 to x",
		}},
		{"read precedes the append, and the lists fork", "x=1 x+1 | x+2 | x=2,1", []string{
			"read of a later step: T1 read x = [1] before T1 appended 1 to x",
		}},
		{"second read has the later append", "x+1; x=1 x=1,2 x+2", []string{
			"non-repeatable read: T2 read x = [1], and later T2 read x = [1 2]",
			"read of a later step: T2 read x = [1 2] before T2 appended 2 to x",
		}},
		{"first read has the later append", "x=1 x= x+1", []string{
			"non-repeatable read: T1 read x = [1], and later T1 read x = []",
			"read of a later step: T1 read x = [1] before T1 appended 1 to x",
		}},
		{"first of two equal reads is named", "x+2; x=1 x=2 x+1", []string{
			"non-repeatable read: T2 read x = [1], and later T2 read x = [2]",
			"read of a later step: T2 read x = [1] before T2 appended 1 to x",
		}},
		{"read falls between two appends", "x+1 x+2; x=1", []string{
			"intermediate read: T1 appended 1 to x and then T1 appended 2 to x, and between the two T2 read x = [1]",
		}},
		{"list is empty after appending zero", "x+0 x=", []string{
			"own write not read: T1 appended 0 to x, but then T1 read x = []" + notOwn,
		}},
		{"list is unchanged after an append", "x+1; x=1 x+2 x=1", []string{
			"own write not read: T2 appended 2 to x, but then T2 read x = [1]" + notOwn,
		}},
		{"another append appears below the transaction's own", "x+1 | x= x+2 x=1,2", []string{
			"non-repeatable read: T2 read x = [], and later T2 read x = [1 2]",
		}},
	} {
		a := analyzeScript(t, tt.script)
		k := a.keys[0]
		a.checkReads(k, k.otherChildren == nil)
		if got := recordedAnomalies(a); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// In a lost update, two transactions read the same list, and then both append to it.
func TestLostUpdateIsDetected(t *testing.T) {
	const (
		race         = "x= x+1 | x= x+2"
		firstMisses  = "T1 read x = [], without the 2 that T2 appended"
		secondMisses = "T2 read x = [], without the 1 that T1 appended"
	)
	for _, tt := range []struct {
		name, script string
		want         []string
	}{
		{"transactions read different versions", "x= x+1; x=1 x+2", nil},
		{"appends without reads", "x+1 | x+2", nil},
		{"reads follow the appends", "x+1 x= | x+2 x=", nil},
		{"one read already has the transaction's append", "x=1 x+1 | x=1 x+2", nil},
		{"neither append is read", race, []string{firstMisses, secondMisses}},
		{"only the first append is read", race + "; x=1", []string{secondMisses, firstMisses}},
		{"only the second append is read", race + "; x=2", []string{firstMisses, secondMisses}},
		{"reads disagree on the order", race + "; x=1 | x=2", []string{secondMisses, firstMisses}},
		{"first append comes first", race + "; x=1,2", []string{
			secondMisses, "T1 appended 1 to x before T2 appended 2",
		}},
		{"second append comes first", race + "; x=2,1", []string{
			firstMisses, "T2 appended 2 to x before T1 appended 1",
		}},
		{"both read a list that is not empty", "x+1; x=1 x+2 | x=1 x+3", []string{
			"T2 read x = [1], without the 3 that T3 appended", "T3 read x = [1], without the 2 that T2 appended",
		}},
	} {
		a := analyzeScript(t, tt.script)
		k := a.keys[0]
		a.checkLostUpdates(k, k.otherChildren == nil)
		var got []string
		for _, e := range a.examples {
			got = append(got, stepTexts(e.explain())...)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
