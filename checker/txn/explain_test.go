package txn

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"brownout/checker"
)

func TestNumericKeyIsPrintedAfterTheWordKey(t *testing.T) {
	for name, want := range map[string]string{"17": "key 17", "-3": "key -3", "k17": "k17"} {
		if got := (&keyHistory{name: name}).String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestLongListIsAbbreviatedToItsEndAndTheRelevantValues(t *testing.T) {
	a := analyzeScript(t, "x=1,2,3,4,5,6,7,8,9,10,11,12,13,14")
	for _, tt := range []struct {
		length   int32
		relevant []int64
		want     string
	}{
		{0, nil, "[]"},
		{5, nil, "[1 2 3 4 5]"},
		{6, nil, "[... 5 6]"},
		{9, []int64{1, 4}, "[1 ... 4 ... 8 9]"},
		{14, []int64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}, "[... 3 4 5 6 7 8 9 10 11 12 13 14]"},
	} {
		if got := a.formatList(a.keys[0], tt.length, tt.relevant...); got != tt.want {
			t.Errorf("got %s, want %s", got, tt.want)
		}
	}
}

func TestAnomalyExplanationNamesTheNodeAndOmitsUnrelatedListElements(t *testing.T) {
	all := parseScript("x+1 x=0,1,3,4,5,6")
	all[0].Node = "n2"
	a := analyzeTransactions(t, all)
	a.opt.Value = func(v int64) string { return fmt.Sprint("v", v) }
	want := checker.Conflict{
		Text: "T1 appended v1 to x, then T1 read x = [... v1 ... v5 v6]", Ops: []int64{1},
		Steps: []checker.Step{
			{Op: 1, At: 5, Text: "n2: T1 appended v1 to x"},
			{Op: 1, At: 5, Text: "n2: T1 read x = [... v1 ... v5 v6]"},
		},
	}
	if got := a.explainSteps(a.keys[0], "%s, then %s", a.keys[0].accesses); !reflect.DeepEqual(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}

// The remark appears only if an append with an unknown outcome was read, and the last read lacks it.
func TestExplanationMentionsACommitLostInACrash(t *testing.T) {
	const remark = "; T1 appended 1 with an unknown outcome, and the last read lacks it, " +
		"so T2 probably saw a commit that a crash or a failover then undid"
	for _, tt := range []struct{ name, script, want string }{
		{"last read lacks the value", "x+1 unknown; x=1; x=", remark},
		{"append follows the last read", "x+1 unknown; x=1; x=; x+2 | x+1 fail", remark},
		{"first of two simultaneous reads lacks the value", "x+1 unknown; x=1; x= | x=1", remark},
		{"last read has the value", "x+1 unknown; x=1; x=; x=1", ""},
		{"only an append follows", "x+1 unknown; x=1 | x=2; x+2", ""},
		{"reads are concurrent", "x+1 unknown; x=1 | x=", ""},
		{"append committed", "x+1; x=1; x=", ""},
		{"append failed", "x+1 fail; x=1; x=", ""},
		{"value has no writer", "x=1; x=", ""},
	} {
		a := analyzeScript(t, tt.script)
		if got := a.explainUndoneCommit(a.keys[0], &a.keys[0].versions[1]); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// The read that lacks the value must begin after the read that saw it has returned.
func TestConcurrentReadsDoNotSuggestALostCommit(t *testing.T) {
	// The first read, which sees the value, runs from 10 to 15. The read that lacks the value is called at 15 or 16.
	// The script's last read is moved to time 0, so that script order differs from time order.
	for call, want := range map[int64]bool{15: false, 16: true} {
		all := parseScript("x+1 unknown; x=1; x= | x=1")
		all[2].Call = call
		all[3].Call = 0
		a := analyzeTransactions(t, all)
		if got := a.explainUndoneCommit(a.keys[0], &a.keys[0].versions[1]); (got != "") != want {
			t.Errorf("last read at %d: got %q", call, got)
		}
	}
}

func TestDependencyIsExplainedByTheStepsThatCauseIt(t *testing.T) {
	const vague = "T1 used x before T2 did"
	for _, tt := range []struct {
		name, script string
		kind         edgeKind
		want         string
	}{
		{"real time", "x+1; x=1", realTimeEdge, "T1 committed before T2 began"},
		{"both appends are read", "x= x+1 | x=1 x+2; x=1,2", writeWriteEdge, "T1 appended 1 to x before T2 appended 2"},
		{"second append is unread", "x= x+1 | x+2; x=1", writeWriteEdge, "T1 appended 1 to x before T2 appended 2"},
		{"neither append is read", "x+1 | x+2", writeWriteEdge, vague},
		{"appends have the other order", "x+1 | x+2; x=2,1", writeWriteEdge, vague},
		{"read of the second append", "x+1 x+2 | x+3 x=1,2", writeReadEdge, "T1 appended 2 to x, and T2 read it"},
		{"read of a zero", "x= x+0 | x=0", writeReadEdge, "T1 appended 0 to x, and T2 read it"},
		{"empty list has no zero", "x+0 | x=", writeReadEdge, vague},
		{"writer does not read", "x+1 | x+2", writeReadEdge, vague},
		{
			"read lacks the second append",
			"x+3 x=1 | x=1 x+1 x+2", readWriteEdge, "T1 read x = [1], without the 2 that T2 appended",
		},
		{"read has the append", "x=1 | x+1", readWriteEdge, vague},
		{"read-write edge beside a write-read edge", "x+1 | x=1", readWriteEdge, vague},
		{"write-read edge beside a read-write edge", "x= | x+1", writeReadEdge, vague},
		{"read-write edge beside a write-write edge", "x+1 | x+2; x=1,2", readWriteEdge, vague},
	} {
		if got := analyzeScript(t, tt.script).describeEdge(edge{from: 0, to: 1, kind: tt.kind}); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestCycleWithARealTimeEdgeNamesEveryTransaction(t *testing.T) {
	c := findingAtLevel(t, parseScript("x+1; y+2 | y=2 x="), StrictSerializable).Conflicts[0]
	want := []checker.Dependency{
		{Name: "T1", Kind: "realtime", Steps: []string{"appended 1 to x"}},
		{Name: "T3", Kind: "rw", Key: "x", Steps: []string{"read y = [2]", "read x = []"}},
	}
	if !reflect.DeepEqual(c.Cycle, want) {
		t.Errorf("got %+v, want %+v", c.Cycle, want)
	}
}

func TestLongCycleIsListedOnlyInPart(t *testing.T) {
	for _, tt := range []struct{ length, steps, dependencies int }{{3, 3, 3}, {24, 24, 24}, {25, 24, 0}} {
		c := findingAtLevel(t, writeSkewRing(tt.length), Serializable).Conflicts[0]
		if len(c.Steps) != tt.steps || len(c.Cycle) != tt.dependencies {
			t.Errorf("got %d steps and %d dependencies, want %+v", len(c.Steps), len(c.Cycle), tt)
		}
	}
	for length, want := range map[int]string{
		3:  "T0, T2 and T1 each precede the next in a cycle (G2-item)",
		25: "25 transactions each precede the next in a cycle, of which the first 24 are listed (G2-item)",
	} {
		if got := findingAtLevel(t, writeSkewRing(length), Serializable).Conflicts[0].Text; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestStepsOfATransactionAreDescribedInTheirOriginalOrder(t *testing.T) {
	a := analyzeScript(t, "a+1 x+1 | z+2 x=1 y+3 x+4 | y= b+1")
	want := []string{"appended 2 to z", "read x = [1]", "appended 3 to y", "appended 4 to x"}
	if got := a.describeSteps(1); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
