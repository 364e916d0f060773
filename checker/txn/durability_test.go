package txn

import (
	"reflect"
	"slices"
	"testing"

	"brownout/checker"
)

// durabilityOf checks a history at the given levels, and returns its finding about durability.
func durabilityOf(t *testing.T, all []Transaction, levels ...Level) checker.Finding {
	t.Helper()
	found, err := Check(t.Context(), all, Options{Levels: levels, Durability: true})
	if err != nil {
		t.Fatal(err)
	}
	return found[slices.IndexFunc(found, func(f checker.Finding) bool { return f.Name == checker.Durable })]
}

func TestFinalReadsMustContainEveryCommit(t *testing.T) {
	const (
		oneKept   = "1 acknowledged commits kept"
		noCommit  = "nothing observed: no transaction with an append committed"
		firstLost = " acknowledged commits lost: T1 appended 1 to x and committed, but at the end "
	)
	for _, tt := range []struct {
		name, script string
		verdict      checker.Verdict
		n            int
		why          string
	}{
		{"commit is kept", "x+1 y+1; x=1 y=1 final", checker.OK, 1, oneKept},
		{"one of two final reads has the value", "x+1; x=1 final; x= final", checker.OK, 1, oneKept},
		{"final read also has an unwritten value", "x+1; x=1,7 final", checker.OK, 1, oneKept},
		{
			"timed-out append is read",
			"x+1 unknown; x=1 final", checker.OK, 1, "1 acknowledged or observed commits kept",
		},
		{"timed-out append is never read", "x+1 unknown; x= final", checker.NotChecked, 0, noCommit},
		{"failed append is read", "x+1 fail; x=1; x= final", checker.NotChecked, 0, noCommit},
		{
			"two keys have no final read",
			"x+1 | y+1 | y+2 | z+1 | z+2 | w+1; x=1 y=1,2 final | z=1,2", checker.Unknown, 3,
			"3 of 6 acknowledged commits were not read back: 2 keys have no final read",
		},
		{
			"append in the final phase is no read", "x+1; x+2 final", checker.Unknown, 0,
			"2 of 2 acknowledged commits were not read back: 1 keys have no final read",
		},
		{
			"commit follows the final read, and is listed before a kept one",
			"x+2 | x+1 | x=1 final", checker.Unknown, 1,
			"1 of 2 acknowledged commits were not read back: 1 keys have no final read",
		},
		{"commit is lost", "x+1; x= final", checker.Illegal, 1, "1 of 1" + firstLost + "T2 read x = [] without it"},
		{
			"only an ordinary read has the value", "x+1; x=1; x= final", checker.Illegal, 1,
			"1 of 1" + firstLost + "T3 read x = [] without it",
		},
		{
			"one key of a commit is lost", "x+1 y+1 | y+2 | z+1; x= y=1,2 final", checker.Illegal, 2,
			"1 of 3" + firstLost + "T4 read x = [] without it",
		},
		{
			"only the last final reads follow the commit", "x+1 | x= final; x= final | x= final", checker.Illegal, 1,
			"1 of 1" + firstLost + "T3 read x = [] without it",
		},
	} {
		f := durabilityOf(t, parseScript(tt.script))
		if f.Verdict != tt.verdict || f.Evidence.N != tt.n || f.Why != tt.why {
			t.Errorf("%s: got %s, %d, %q; want %s, %d, %q",
				tt.name, f.Verdict, f.Evidence.N, f.Why, tt.verdict, tt.n, tt.why)
		}
	}
}

func TestCommitIsLostOnlyIfMissingFromAFinalReadThatBeganAfterIt(t *testing.T) {
	// The commit returns at 5. The first final read is called at 5 or 6, and the second one is concurrent with the
	// commit.
	for call, want := range map[int64]checker.Verdict{5: checker.Unknown, 6: checker.Illegal} {
		all := parseScript("x+1 | x= final | x= final")
		all[1].Call = call
		if f := durabilityOf(t, all); f.Verdict != want {
			t.Errorf("final read at %d: got %s (%s), want %s", call, f.Verdict, f.Why, want)
		}
	}
}

func TestReadProvesThatATimedOutTransactionCommitted(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		levels       []Level
		want         checker.Verdict
	}{
		{
			"one level forbids dirty reads",
			"x+1 unknown; x=1; x= final",
			[]Level{ReadUncommitted, Serializable},
			checker.Illegal,
		},
		{"read may be dirty", "x+1 unknown; x=1; x= final", []Level{ReadUncommitted}, checker.NotChecked},
		{
			"final read is never dirty",
			"x+1 y+1 unknown; x+2; x=1,2 y= final",
			[]Level{ReadUncommitted},
			checker.Illegal,
		},
		{
			"final append is no read",
			"x+1 unknown; x+2 final fail; x=1,2; x= final",
			[]Level{ReadUncommitted},
			checker.NotChecked,
		},
	} {
		if f := durabilityOf(t, parseScript(tt.script), tt.levels...); f.Verdict != tt.want {
			t.Errorf("%s: got %s (%s), want %s", tt.name, f.Verdict, f.Why, tt.want)
		}
	}
}

func TestLostCommitIsReportedWithItsAppendAndTheReadThatMissedIt(t *testing.T) {
	appended := checker.Step{Op: 1, At: 5, Text: "T1 appended 1 to x"}
	seen := checker.Step{Op: 2, At: 15, Text: "T2 read x = [1]"}
	missing := checker.Step{Op: 3, At: 25, Text: "T3 read x = []"}
	const observed = "1 of 1 acknowledged or observed commits lost: " +
		"T1 appended 1 to x without a reply, and T2 read x = [1]; "
	for script, want := range map[string]checker.Conflict{
		"x+1; x=1; x= final": {
			Label: "lost commit", At: 25, Ops: []int64{1, 3}, Steps: []checker.Step{appended, missing},
			Text: "1 of 1 acknowledged commits lost: " +
				"T1 appended 1 to x and committed, but at the end T3 read x = [] without it",
		},
		"x+1 unknown; x=1; x= final": {
			Label: "lost commit", At: 25, Ops: []int64{1, 2, 3},
			Steps: []checker.Step{appended, seen, appended, missing},
			Text:  observed + "T1 appended 1 to x, but at the end T3 read x = [] without it",
		},
		"x+1 y+2 unknown; x=1; x=1 y= final": {
			Label: "partial commit", At: 25, Ops: []int64{1, 2, 3},
			Steps: []checker.Step{
				appended, seen, {Op: 1, At: 5, Text: "T1 appended 2 to y"}, {Op: 3, At: 25, Text: "T3 read y = []"},
			},
			Text: observed + "T1 appended 2 to y, but at the end T3 read y = [] without it",
		},
	} {
		wantFinding := checker.Finding{
			Name: checker.Durable, Main: true, Verdict: checker.Illegal, Why: want.Text,
			Evidence: checker.Evidence{N: 1, Unit: "commits read back"}, Conflicts: []checker.Conflict{want},
		}
		if got := durabilityOf(t, parseScript(script)); !reflect.DeepEqual(got, wantFinding) {
			t.Errorf("%s:\n got %+v\nwant %+v", script, got, wantFinding)
		}
	}
}

// The reported time is the return of the first later commit that survived, or else of the final read.
func TestLostCommitReportsWhenItWasLost(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		at, writer   int64
	}{
		{"two later commits", "x+1; x+2; x+3; x=2,3 final", 15, 1},
		{"unwritten value follows the later commit", "x+1; x+2; x=2,7 final", 15, 1},
		{"concurrent commit", "x+1 | x+2; x=2 final", 15, 1},
		{"later append timed out", "x+1; x+2 unknown; x=2 final", 25, 1},
		{"second key loses a commit earlier", "x+1 | y+1; y+2; x= y=2 final", 15, 2},
		{"first key loses a commit earlier", "x+1 | y+1; x+2; x=2 y= final", 15, 1},
		{"both keys lose a commit at once", "x+1 | y+1; x= y= final", 15, 1},
	} {
		c := durabilityOf(t, parseScript(tt.script)).Conflicts[0]
		if c.At != tt.at || c.Ops[0] != tt.writer {
			t.Errorf("%s: T%d is lost at %d, want T%d at %d", tt.name, c.Ops[0], c.At, tt.writer, tt.at)
		}
	}
}

// The second commit begins at the timestamp at which the lost one returns, so the two count as concurrent.
func TestConcurrentCommitDoesNotChangeWhenACommitIsReportedLost(t *testing.T) {
	all := parseScript("x+1; x+2; x=2 final")
	all[1].Call = all[0].Return
	if got := durabilityOf(t, all).Conflicts[0].At; got != all[2].Return {
		t.Errorf("lost at %d, want the return of the final read", got)
	}
}
