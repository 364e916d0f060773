package progress

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// opsFromPattern returns one operation per second, for each character of pattern:
//
//	.  an acknowledged put          r  a refused read
//	x  a refused put                c  a compare-and-swap that found another value
//	F  a put refused as "no space"  u  a put that was never sent
//	t  a put that timed out         e  a put during which the client exited
//	R  a read refused as "no space"
func opsFromPattern(pattern string) (ops []history.Op) {
	for i, c := range pattern {
		at := int64(i) * s
		ops = append(ops, map[rune]history.Op{
			'.': judgetest.AckedPutOp(at, at+ms),
			'x': judgetest.FailedOpAt(history.Put, at, "read-only\nstack"),
			'F': judgetest.FailedOpAt(history.Put, at, "no space"),
			't': judgetest.TimedOutPutsAt(at)[0],
			'R': judgetest.FailedOpAt(history.Get, at, "no space"),
			'r': judgetest.FailedOpAt(history.Get, at, "read-only"),
			'c': judgetest.OnTimeOp(history.CAS, history.OK, at, at+ms),
			'u': judgetest.UnsentPutOp(at, at),
			'e': judgetest.FailedOpAt(history.Put, at, string(history.ClientExited)),
		}[c])
	}
	return ops
}

func TestWarnsIfMostWritesFailedOverallOrUntilTheEnd(t *testing.T) {
	n := strings.Repeat
	const allTen = "10 of the 10 writes (100 %) "
	for _, tt := range []struct{ name, pattern, want string }{
		{"too few writes", n("x", 9), ""},
		{"all writes fail", n("x", 10), allTen + "of the run were not acknowledged: read-only"},
		{"other operations do not count", "rcue" + n("x", 10) + "rcue", allTen + "of the run were not acknowledged: read-only"},
		{"half of the writes fail", n("x.", 5), ""},
		{"most writes fail", n("x.", 5) + "x", "6 of the 11 writes (54 %) of the run were not acknowledged: read-only"},
		{
			"writes time out", n("t", 10),
			"10 of the 10 writes (100 %) of the run were not acknowledged: timeout",
		},
		{"the last ten fail", n(".", 20) + n("x", 10), allTen + "from 20s to the end of the load were not acknowledged: read-only"},
		{"the last nine fail", n(".", 20) + n("x", 9), ""},
		{
			"an isolated failure is not the onset", n(".", 18) + "t." + n("x", 10),
			allTen + "from 20s to the end of the load were not acknowledged: read-only",
		},
		{"half of the last ten succeed again", n(".", 20) + n("x", 15) + n(".", 5), ""},
		{
			"fewer of the last ten succeed again", n(".", 20) + n("x", 16) + n(".", 4),
			"16 of the 20 writes (80 %) from 20s to the end of the load were not acknowledged: read-only",
		},
	} {
		judgetest.AssertEqual(t, tt.name,
			RefusedWritesWarning(judgetest.RecordEndingAt(60*s, opsFromPattern(tt.pattern)...)), tt.want)
	}
}

func TestRefusedWritesAreReportedWithoutAnErrorText(t *testing.T) {
	ops := opsFromPattern(strings.Repeat("x", 10))
	for i := range ops {
		ops[i].Error = ""
	}
	judgetest.AssertEqual(t, "warning", RefusedWritesWarning(judgetest.RecordEndingAt(60*s, ops...)),
		"10 of the 10 writes (100 %) of the run were not acknowledged")
}

func TestWritesThatFailDuringARequestFaultAreNotTheStoresRefusals(t *testing.T) {
	for kind, wantWarning := range map[string]bool{"http.error": false, "grpc.lose_reply": false, "disk.full": true} {
		rec := judgetest.RecordEndingAt(60*s, opsFromPattern(strings.Repeat("x", 10))...)
		rec.Plan.Faults = []plan.Fault{{ID: "f1", Kind: kind}}
		rec.Events = append(rec.Events, run.Event{T: 1, Type: run.FaultFired, Fault: "f1", Kind: kind})
		judgetest.AssertEqual(t, kind, RefusedWritesWarning(rec) != "", wantWarning)
	}
}

// The store must have accepted a write, and then refused most writes for lack of space.
func TestFullStoreIsDetectedFromRefusedWrites(t *testing.T) {
	// The gap has the four operations from 1 s to 4 s.
	for _, tt := range []struct {
		name, pattern string
		anyAck        bool
		firstAck      int64
		want          bool
	}{
		{"most writes", ".FFxF", true, 0, true},
		{"half of the writes", ".FFxx", true, 0, false},
		{"reads do not count", ".FFRR", true, 0, false},
		{"a write at the end does not count", ".FFxxF", true, 0, false},
		{"a write before the gap does not count", "FFFxx", true, 0, false},
		{"no write was ever accepted", "xFFFF", false, 0, false},
		{"a write was accepted as the gap began", ".FFFF", true, s, true},
		{"a write was accepted only after the gap", "xFFFF.", true, 5 * s, false},
	} {
		ops := opsFromPattern(tt.pattern)
		ops[0].Return = s
		gap := writeGapOf(s, 5*s, 4)
		gap.AnyAck = tt.anyAck
		gap.firstAck = tt.firstAck
		judgetest.AssertEqual(t, tt.name, storeRanOutOfSpace(judgetest.RecordEndingAt(60*s, ops...), gap), tt.want)
	}
}
