package run

import (
	"cmp"
	"strings"
)

// CrashFile is the name of the file that holds the stack trace of a brownout process that crashed during the run. Such
// a run is inconclusive.
const CrashFile = "crash.txt"

// MarkCrashed makes the result of a run that has a [CrashFile] inconclusive. Anything that the run recorded may be an
// effect of brownout's crash, so the store is not blamed.
func (r *Result) MarkCrashed(stack string) {
	first, _, _ := strings.Cut(strings.TrimSpace(stack), "\n")
	if strings.HasPrefix(first, "goroutine ") || strings.HasPrefix(first, "runtime stack:") {
		first = "" // the runtime prints the message of a fatal error only to standard error
	}
	r.Verdict, r.ExitCode = Inconclusive, Inconclusive.ExitCode()
	r.Reason = TestbedBroken
	r.HiddenReason = ""
	r.Guarantee = nil
	r.FailedNodes = nil
	r.WhyParts = WhyParts{}
	r.Why = "brownout crashed (" + cmp.Or(first, "fatal error") +
		"): this is a defect in brownout, not in the store; " +
		"report it with the stack in " + CrashFile
}
