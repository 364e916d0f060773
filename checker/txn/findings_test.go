package txn

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"brownout/checker"
)

// checkScript returns the findings for a script in the syntax of [parseScript].
func checkScript(t *testing.T, script string, opt Options) []checker.Finding {
	t.Helper()
	found, err := Check(t.Context(), parseScript(script), opt)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestViolationIsReportedWithItsOperationsAndDependencyCycle(t *testing.T) {
	const text = "T1 and T2 each precede the other (G-single)"
	want := []checker.Finding{{
		Name: "serializable", Main: true, Verdict: checker.Illegal, Strongest: "read committed",
		Evidence: checker.Evidence{N: 1, Unit: "conflicting transactions"},
		Why:      "not serializable: read skew: " + text,
		Conflicts: []checker.Conflict{{
			Label: "read skew", Anomaly: "G-single", Text: text, At: 15, Ops: []int64{1, 2},
			Steps: []checker.Step{
				{Op: 1, At: 5, Text: "T1 appended 2 to y, and T2 read it"},
				{Op: 2, At: 15, Text: "T2 read x = [], without the 1 that T1 appended"},
			},
			Cycle: []checker.Dependency{
				{
					Name: "T1", Kind: "wr", Key: "y",
					Steps: []string{"appended 1 to x", "appended 2 to y", "outcome unknown, but its append was read"},
				},
				{Name: "T2", Kind: "rw", Key: "x", Steps: []string{"read y = [2]", "read x = []"}},
			},
		}},
	}}
	if got := checkScript(t, "x+1 y+2 unknown; y=2 x=", Options{}); !reflect.DeepEqual(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}

// A finding has the verdict for its level, and the strongest level that held.
func TestEachRequestedIsolationLevelGetsItsOwnVerdict(t *testing.T) {
	const staleRead = "x+1; x=; x=1"
	both := []Level{StrictSerializable, Serializable}
	for _, tt := range []struct {
		name, script string
		opt          Options
		want         []string
	}{
		{"no anomaly", "x+1; x=1", Options{}, []string{"serializable: ok, strict serializable"}},
		{"no evidence", "x+1", Options{}, []string{"serializable: not_checked, "}},
		{
			"one transaction is evidence",
			"x+1 unknown; x=1",
			Options{},
			[]string{"serializable: ok, strict serializable"},
		},
		{"violation without a conflict", "x=7", Options{}, []string{"serializable: illegal, none"}},
		{"stale read", staleRead, Options{Levels: both}, []string{
			"strict serializable: illegal, serializable", "serializable: ok, serializable",
		}},
		{"timestamps show no order", staleRead, Options{Levels: both, NoRealTime: true}, []string{
			"strict serializable: unknown, serializable", "serializable: ok, serializable",
		}},
		{"write skew without real time", "x= y+1; y= x+1", Options{Levels: both, NoRealTime: true}, []string{
			"strict serializable: illegal, snapshot isolation", "serializable: illegal, snapshot isolation",
		}},
		{"durability without final reads", "x+1; x=1", Options{Durability: true}, []string{
			"serializable: ok, strict serializable", "durable: unknown, ",
		}},
	} {
		var got []string
		for _, f := range checkScript(t, tt.script, tt.opt) {
			got = append(got, fmt.Sprintf("%s: %s, %s", f.Name, f.Verdict, f.Strongest))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestStrictSerializabilityIsUndecidedWithoutStartTimes(t *testing.T) {
	f := checkScript(t, "x+1; x=1", Options{Levels: []Level{StrictSerializable}, NoRealTime: true})[0]
	if f.Why != "strict serializability is undecided: the history does not record when transactions began" {
		t.Errorf("got %q", f.Why)
	}
}

func TestEachAnomalyIsShownOnceWithItsClearestExample(t *testing.T) {
	const longSkew = "a= b+1 | b= c+1 | c= a+1"
	for _, tt := range []struct {
		name, script string
		want         []string // each conflict's formal name, time and transactions
	}{
		{"weakest level first", "x+1 fail; x=1; y=7", []string{"garbage-read 25 [3]", "G1a 15 [1 2]"}},
		{"earlier anomaly first", "x+1 fail; y=1 y+1; x=1", []string{"future-read 15 [2]", "G1a 25 [1 3]"}},
		{
			"smaller anomaly first",
			"a+1 c=1 | a=1 b+1 | b=1 c+1; x+1 fail; x=1",
			[]string{"G1a 25 [4 5]", "G1c 5 [1 2 3]"},
		},
		{
			"cycle of two is as small as a bad read",
			"a+1 b=1 | a=1 b+1; x+1 fail; x=1",
			[]string{"G1c 5 [1 2]", "G1a 25 [3 4]"},
		},
		{
			"bad read is as small as a cycle of two",
			"x+1 fail | x=1; a+1 b=1 | a=1 b+1",
			[]string{"G1a 5 [1 2]", "G1c 15 [3 4]"},
		},
		{"earlier example is on the second key", "x= | y=7; x=8", []string{"garbage-read 5 [2]"}},
		{"earlier example is on the first key", "x=7; y=8", []string{"garbage-read 5 [1]"}},
		{"simultaneous examples", "x=7 | y=8", []string{"garbage-read 5 [1]"}},
		{"smaller example is later", longSkew + "; x= y+1 | y= x+1", []string{"G2-item 15 [4 5]"}},
		{"append follows the read of it", "x=1; x+1 fail", []string{"G1a 15 [2 1]"}},
		{"cycle explains a lost update best", "x+1 x=1 | x+2 x=2; y= y+1 | y= y+2", []string{"G-single 15 [3 4]"}},
	} {
		var got []string
		for _, c := range checkScript(t, tt.script, Options{})[0].Conflicts {
			got = append(got, fmt.Sprint(c.Anomaly, " ", c.At, " ", c.Ops))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestSmallestExampleOfAnAnomalyIsKept(t *testing.T) {
	var a analysis
	a.recordExample(anomalyExample{anomalyClass: lostUpdate, size: 2, detectedAt: 9})
	a.recordExample(anomalyExample{anomalyClass: lostUpdate, size: 3, detectedAt: 1})
	if len(a.examples) != 1 || a.examples[0].size != 2 {
		t.Errorf("got %+v, want only the example of size 2", a.examples)
	}
}

func TestUnknownIsolationLevelIsAnError(t *testing.T) {
	found, err := Check(t.Context(), nil, Options{Levels: []Level{ReadUncommitted, "causal"}})
	if found != nil || err == nil || !strings.HasPrefix(err.Error(), `unknown isolation level "causal"`) {
		t.Errorf("got %+v, %v", found, err)
	}
}

func TestCancelledIsolationCheckReturnsNoVerdicts(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, script := range []string{"", "x+1; x+1"} {
		if found, err := Check(ctx, parseScript(script), Options{}); found != nil || !errors.Is(err, context.Canceled) {
			t.Errorf("%q: got %+v, %v", script, found, err)
		}
	}
}
