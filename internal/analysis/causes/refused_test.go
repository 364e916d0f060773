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

func TestWritesRejectedWithinASecondOfEachOtherAreGroupedTogether(t *testing.T) {
	// refused returns writes that are refused after 10 ms, one after the other.
	refused := func(n, from int64) []history.Op {
		return evenlySpacedOps(history.Put, n, msSpan(from, from+10*n), 10*millisecond, failedWith("no"))
	}
	accepted := func(n int64) []history.Op { return evenlySpacedOps(history.Put, n, msSpan(1000, 1090), 1) }
	for _, tt := range []struct {
		name string
		ops  [][]history.Op
		want []run.Span
	}{
		{"ten", [][]history.Op{refused(10, 1000)}, []run.Span{msSpan(1000, 1100)}},
		{"nine", [][]history.Op{refused(9, 1000)}, nil},
		{"a tenth of the writes", [][]history.Op{refused(10, 1000), accepted(90)}, []run.Span{msSpan(1000, 1100)}},
		{"less than a tenth", [][]history.Op{refused(10, 1000), accepted(91)}, nil},
		{"a second apart", [][]history.Op{refused(5, 1000), refused(5, 2050)}, []run.Span{msSpan(1000, 2100)}},
		{"further apart", [][]history.Op{refused(9, 1000), refused(9, 2091)}, nil},
		{"nine, then ten", [][]history.Op{refused(9, 1000), refused(10, 5000)}, []run.Span{msSpan(5000, 5100)}},
		{"ten, then nine", [][]history.Op{refused(10, 1000), refused(9, 5000)}, []run.Span{msSpan(1000, 1100)}},
		{
			"twice ten",
			[][]history.Op{refused(10, 1000), refused(10, 5000)},
			[]run.Span{msSpan(1000, 1100), msSpan(5000, 5100)},
		},
	} {
		if got := newEvidenceOf(tt.ops...).RefusalPeriods(); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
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

// newRefusalWindow returns a window in which some writes are refused at a quota. Writes take 1 ms in the baseline,
// where refusedBefore of 100 are refused.
func newRefusalWindow(refusedBefore, refused, accepted, latency int64) *windowAnalysis {
	return newAnalysis(slices.Concat(
		evenlySpacedOps(history.Put, 100-refusedBefore, baselineSpan, millisecond),
		evenlySpacedOps(history.Put, refusedBefore, baselineSpan, millisecond, failedWith("quota")),
		evenlySpacedOps(history.Put, refused, msSpan(4500, 5500), latency, failedWith("quota")),
		evenlySpacedOps(history.Put, accepted, msSpan(4500, 5500), latency),
	))
}

func TestRejectedWritesAreReportedIfTwiceAsFrequentAsInTheBaseline(t *testing.T) {
	detect := (*windowAnalysis).detectRefusalsAtLimit
	const likely = "refused n1 likely"
	checkDetections(t, detect, []detectionCase{
		{"ten of a hundred", newRefusalWindow(0, 10, 90, 1), likely, "that is 10 % of the writes that were sent"},
		{"less than a tenth", newRefusalWindow(0, 10, 91, 1), "", ""},
		{"nine", newRefusalWindow(0, 9, 1, 1), "", ""},
		{"twice the baseline", newRefusalWindow(10, 20, 80, 1), likely, ""},
		{"less than twice the baseline", newRefusalWindow(11, 20, 80, 1), "", ""},
		{"no baseline", applyChanges(newRefusalWindow(11, 20, 80, 1), withoutBaseline), likely, ""},
		{
			"no node is known",
			newAnalysis(evenlySpacedOps(history.Put, 10, slowWindow, 1, failedWith("quota"), servedByNode(""))),
			likely, "n1 refused 10 writes: quota",
		},
	})
	checkPrecedence(t, detect, newRefusalWindow(0, 10, 0, 1), overridingCauses{0.5: {outageCauses}})
}

func servedByNode(node string) func(*history.Op) { return func(op *history.Op) { op.Node = node } }

// The reported period is that of the refusals, clipped to the slowdown.
func TestDiagnosisOfRejectedWritesQuotesTheStoresErrorMessage(t *testing.T) {
	refusal := failedWith("n2: rpc error: code = Unknown desc = quota\ndetails")
	refused := func(s run.Span, latency int64) *run.Suspect {
		return newAnalysis(slices.Concat(
			evenlySpacedOps(history.Put, 30, baselineSpan, millisecond),
			evenlySpacedOps(history.Put, 10, s, latency, refusal, servedByNode("n2")),
			evenlySpacedOps(history.Put, 10, slowWindow, millisecond),
		)).detectRefusalsAtLimit()
	}
	// Half of the writes are refused, but they account for all of the added latency.
	checkSuspects(t, "inside the window", refused(msSpan(4500, 5500), millisecond), &run.Suspect{
		Culprit: run.CulpritRefused, Node: "n2", Confidence: confidenceLikely, Onset: 45e8, End: 5401e6,
		Share:    new(1.0),
		Evidence: []string{"n2 refused 10 writes: quota", "that is 50 % of the writes that were sent"},
	})
	if s := refused(msSpan(3900, 5900), second); s.Onset != slowWindow.Start || s.End != slowWindow.End {
		t.Errorf("refusals beyond the window last from %d to %d", s.Onset, s.End)
	}
}

// This applies to refusals without a known limit, and only if the writes became slow.
func TestSlowResourceRatherThanRejectedWritesIsBlamedForSlowdown(t *testing.T) {
	detect := (*windowAnalysis).detectOtherRefusals
	checkDetections(t, detect, []detectionCase{{"refusals", newRefusalWindow(0, 10, 0, 1), "refused n1 possible", ""}})
	onlyOutages := overridingCauses{0.3: {outageCauses}}
	checkPrecedence(t, detect, newRefusalWindow(0, 10, 0, 2*millisecond), onlyOutages)
	checkPrecedence(t, detect, applyChanges(newRefusalWindow(0, 10, 0, 3*millisecond), withoutBaseline), onlyOutages)
	checkPrecedence(t, detect, newRefusalWindow(0, 10, 0, 2*millisecond+1),
		overridingCauses{0.3: {outageCauses, externalCauses, deviceCauses, internalCauses, {run.CulpritCPU}}})
}
