package judge

import (
	"regexp"
	"slices"
	"sync"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// A signal can interrupt an fsync while brownout's seccomp filter hands it over. If the handler lacks SA_RESTART, the
// call then fails with EINTR, which it never does on a local disk.

const withoutFsyncFilter = "target.disk: " + plan.DiskFUSE + " avoids that"

// failedFsyncPattern matches how programs report a failed fsync without naming the error. The first form is SQLite's.
var failedFsyncPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)disk I/O error|IOERR_(DIR_)?FSYNC|f(data)?sync(\(\))? (failed|error)\W*$|` +
		`sync.*\b(errno|os error)\W*4\b`)
})

// markInconclusiveIfFsyncInterrupted withholds a failure that the fsync filter may have caused. A violation stands,
// because no error entitles a store to lose data.
func (j *judgement) markInconclusiveIfFsyncInterrupted() {
	res := j.res
	isExplainable := slices.Contains([]run.Reason{
		run.NeverReady, run.NodeEnded, run.NotRecovered, run.Hang, run.RequestFailing, run.SetupFailed,
		run.TestbedBroken, run.ToolBroken, run.CheckFailed,
	}, res.Reason) || (res.Reason == run.ExpectationMissed && len(res.ClientErrors) > 0)
	if !j.rec.Manifest.Target.Disk.Filter || res.Verdict == run.Violation || !isExplainable {
		return
	}

	if !j.showsInterruptedFsync() && !j.hasOnlySilentExits() {
		return
	}
	if res.Progress.Verdict == findings.Hang {
		res.Progress.Verdict = findings.Unknown
	}
	j.makeRunInconclusive(findings.Finding{
		Reason: run.FsyncInterrupted,
		Why:    "brownout's fsync filter lets a signal fail an fsync with EINTR (" + withoutFsyncFilter + ")",
	})
}

// showsInterruptedFsync searches the clients' errors and the end of the nodes' logs.
func (j *judgement) showsInterruptedFsync() bool {
	var lines []string
	for _, e := range j.res.ClientErrors {
		lines = append(lines, e.Text)
	}
	for _, n := range j.rec.Nodes {
		if j.rec.FailedNodes == nil || isFailedNode(j.rec, n.Name) {
			lines = append(lines, nodelog.NewLog(j.rec.Fsys, n.Name).LastLines()...)
		}
	}

	errorsArePlanned := slices.ContainsFunc(j.res.Faults, func(f run.Fault) bool {
		return record.EffectsOf(f).Any(plan.FailsFileOps | plan.DamagesData | plan.LosesUnsyncedData)
	})
	return slices.ContainsFunc(lines, func(line string) bool {
		return nodelog.MentionsEINTR(line) || (!errorsArePlanned && failedFsyncPattern().MatchString(line))
	})
}

// hasOnlySilentExits reports whether the run failed because a user's program exited with an error code that neither its
// log nor a fault explains. A program may treat a failed fsync that way.
func (j *judgement) hasOnlySilentExits() bool {
	const explainsExit = plan.EndsProcess | plan.FailsFileOps | plan.DamagesData | plan.DelaysCode
	isExplained := slices.ContainsFunc(j.res.Faults, func(f run.Fault) bool {
		return record.EffectsOf(f).Any(explainsExit)
	})
	if j.res.Reason != run.NodeEnded || j.rec.Plan.Target.Kind != plan.ExecKind || isExplained {
		return false
	}

	found := false
	for _, e := range j.rec.Events {
		if e.Type != run.NodeExited {
			continue
		}
		exit, _ := run.Unpack[run.ExitData](e) // the event was validated when it was read
		if !exit.Expected && (exit.ExitCode == 0 || exit.LogError != "") {
			return false
		}
		found = found || !exit.Expected
	}
	return found
}
