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

func TestWarnsIfMostWritesFailed(t *testing.T) {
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

func TestOnlyTheErrorOfALimitInTheScenarioExplainsAGap(t *testing.T) {
	const oom = "OOM command not allowed when used memory > 'maxmemory'."
	inConfig := plan.Target{Nodes: 1, Config: map[string]string{"conf": "maxmemory 1mb"}}
	inCommand := plan.Target{Nodes: 1, Program: &plan.Program{Command: []string{"redis-server", "--maxmemory", "1mb"}}}

	for _, tt := range []struct {
		name    string
		target  plan.Target
		pattern string // the gap has the four operations from 1 s to 4 s
		reply   string // of F and R
		want    bool
	}{
		{"most writes", inConfig, ".FFxF", oom, true},
		{"a limit in the command", inCommand, ".FFFF", oom, true},
		{"half of the writes", inConfig, ".FFxx", oom, false},
		{"reads do not count", inConfig, ".FFRR", oom, false},
		{"other words", inConfig, ".FFFF", "no space left on device", false},
		{"no limit", plan.Target{Nodes: 1}, ".FFFF", oom, false},
	} {
		ops := opsFromPattern(tt.pattern)
		for i := range ops {
			ops[i].Error = strings.Replace(ops[i].Error, "no space", tt.reply, 1)
		}

		rec := judgetest.RecordEndingAt(60*s, ops...)
		rec.Plan.Target = tt.target
		judgetest.AssertEqual(t, tt.name, wasAtLimit(rec, run.Progress{Start: s, End: 5 * s, Tried: 4}), tt.want)
	}
}

func TestFailuresCountUnlessAFaultOrItsAftermathExplainsThem(t *testing.T) {
	fault := run.Fault{Start: 2 * s, End: 4 * s, Healed: run.HealedYes}
	for pattern, want := range map[string]int{
		"..xx........":  0,
		"x.xx........":  1,
		"..xxxxx.....":  0,
		"..xx...rx...":  2,
		"..xxxxxxxxxxx": 4, // no longer than a failover
		"cue.....cue.":  0,
	} {
		rec := judgetest.RecordEndingAt(60*s, opsFromPattern(pattern)...)
		count, _ := CountUnexplainedFailures(rec, []run.Fault{fault})
		judgetest.AssertEqual(t, pattern, count, want)
	}
}
