package causes

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// The error of a successful operation is ignored.
func TestRejectedRequestIsClassifiedByTheStartOfItsErrorMessage(t *testing.T) {
	var c refusalClassifier
	for _, tt := range []struct {
		outcome history.Outcome
		text    string
		want    refusalKind
	}{
		{history.Fail, "quota", refusedByLimit},
		{history.OK, "quota", notRefused},
		{history.Fail, "", notRefused},
		{history.Unknown, "quota", refusedByLimit},
		{history.Fail, strings.Repeat(" ", maxMatchBytes) + "quota", refusedOther},
	} {
		if got := c.classify(&history.Op{Outcome: tt.outcome, Error: tt.text}); got != tt.want {
			t.Errorf("%v with %q: %d, want %d", tt.outcome, tt.text, got, tt.want)
		}
	}
}

// The result describes whichever had the larger fraction refused.
func TestRefusedReadsAndWritesAreCountedSeparately(t *testing.T) {
	refused := func(kind history.Kind, n int64) []history.Op {
		return evenlySpacedOps(kind, n, slowWindow, millisecond, failedWith("quota"))
	}
	for _, tt := range []struct {
		name      string
		ops, more []history.Op
		class     string
		share     float64
	}{
		{"few operations count as ten", refused(history.Get, 5), refused(history.Put, 4), "reads", 0.5},
		{"a tie", refused(history.Get, 5), refused(history.Put, 5), "writes", 0.5},
		{"not a key-value operation", refused(history.Publish, 10), nil, "requests", 1},
		{"unsent writes", refused(history.Put, 10), evenlySpacedOps(history.Put, 10, slowWindow, 0), "writes", 1},
		{
			"other errors", refused(history.Put, 10), evenlySpacedOps(history.Put, 30, slowWindow, 1, failedWith("no")),
			"writes", 0.25,
		},
	} {
		r := newEvidenceOf(tt.ops, tt.more).countRefused(slowWindow, refusedByLimit)
		if r.className != tt.class || r.share != tt.share {
			t.Errorf("%s: %v of the %s, want %v of the %s", tt.name, r.share, r.className, tt.share, tt.class)
		}
	}
}

func TestRefusalsAreATriggerIfTwiceAsFrequentAsInTheBaseline(t *testing.T) {
	refusals := func(before, refused, accepted int64, message string) *windowAnalysis {
		onN2 := func(op *history.Op) { op.Node = "n2" }
		return newAnalysis(slices.Concat(
			evenlySpacedOps(history.Put, 100-before, baselineSpan, 1),
			evenlySpacedOps(history.Put, before, baselineSpan, 1, failedWith(message)),
			evenlySpacedOps(history.Put, refused, msSpan(4500, 5500), 1, failedWith(message), onN2),
			evenlySpacedOps(history.Put, accepted, msSpan(4500, 5500), 1),
		))
	}
	if !refusals(0, 10, 0, "no").RefusesRequests(slowWindow) {
		t.Error("ten refused writes are not notable")
	}

	const likely = "refused n2 likely"
	checkTriggers(t, []triggerCase{
		{
			"a tenth", refusals(0, 10, 90, "n2: rpc error: code = Unknown desc = quota\ndetails"), likely,
			"n2 refused 10 writes: quota; that is 10 % of the writes",
		},
		{"less than a tenth", refusals(0, 10, 91, "quota"), "", ""},
		{"nine", refusals(0, 9, 1, "quota"), "", ""},
		{"twice the baseline", refusals(10, 20, 80, "quota"), likely, "fails true"},
		{"less than twice the baseline", refusals(11, 20, 80, "quota"), "", ""},
		{
			"no known limit", refusals(0, 10, 0, "no"), "refused n2 possible",
			"; 1 states, coverage 1, work false, fails false",
		},
		{"an election", refusals(0, 10, 0, "no node is the leader"), "", ""},
	}, run.CulpritRefused)
}
