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

const fsyncFilterCaveat = "brownout's fsync filter lets a signal fail an fsync with EINTR (target.disk: " +
	plan.DiskFUSE + " avoids that)"

// failedFsyncPattern matches how programs report a failed fsync without naming the error. The first form is SQLite's.
var failedFsyncPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)disk I/O error|IOERR_(DIR_)?FSYNC|f(data)?sync(\(\))? (failed|error)\W*$|` +
		`sync.*\b(errno|os error)\W*4\b`)
})

// doubtFsyncFilter returns when a program reported an error that the fsync filter may have caused.
func (j *judgement) doubtFsyncFilter() doubts {
	if !j.rec.Manifest.Target.Disk.Filter {
		return nil
	}

	errorsArePlanned := slices.ContainsFunc(j.res.Faults, func(f run.Fault) bool {
		return record.EffectsOf(f).Any(plan.FailsFileOps | plan.DamagesData | plan.LosesUnsyncedData)
	})
	return j.doubtErrors(findings.Finding{Reason: run.FsyncInterrupted, Why: fsyncFilterCaveat}, func(text string) bool {
		return nodelog.MentionsEINTR(text) || (!errorsArePlanned && failedFsyncPattern().MatchString(text))
	})
}

// fsyncFilterHint returns a remark for a user's program that exited with an error code and logged no reason. Nothing
// points to the filter then, but a program may treat a failed fsync that way.
func (j *judgement) fsyncFilterHint(exit run.ExitData) string {
	isSilent := exit.ExitCode != 0 && exit.LogError == ""
	isExposed := j.rec.Manifest.Target.Disk.Filter && j.rec.Plan.Target.Kind == plan.ExecKind
	hasEvidence := slices.ContainsFunc(j.doubts, func(d doubt) bool { return d.Reason == run.FsyncInterrupted })
	if !isSilent || hasEvidence || !isExposed {
		return ""
	}
	return "; if the program handles signals, note that " + fsyncFilterCaveat
}
