package judge

import (
	"fmt"
	"math"
	"slices"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/judge/internal/suspects"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// withPowerLossModelNote extends the reason for a violation or failure with a note on whether it occurs only under the
// strict power loss model (`names: synced`), which reverts unsynced directory entries. Data loss under only that model
// is a POSIX compliance gap, whereas data loss under the default model can happen on common file systems.
func withPowerLossModelNote(v run.Verdict, f findings.Finding, faults []run.Fault) findings.Finding {
	if v == run.Violation || (v == run.Fail && f.Reason != run.ExpectationMissed) {
		f.Why = findings.JoinReasons(f.Why, describePowerLossModel(faults))
	}
	return f
}

// suspectFaults returns the faults that can have lost the data that the verdict is about.
func (j *judgement) suspectFaults(chosen candidate) []run.Fault {
	faults := faultsBeforeViolation(j.res)
	if chosen.verdict != run.Violation {
		return suspects.OfFailure(j.rec.Events, j.res.Progress, chosen.Reason, faults)
	}

	if i := slices.IndexFunc(j.checks, func(c run.Check) bool { return c.Verdict == run.Violation }); i >= 0 {
		return suspects.OfViolation(j.rec, j.res, j.checks[i].Name, faults)
	}
	return faults
}

// faultsBeforeViolation returns the faults that started before a run's first violation, or all faults if the time of
// the violation is unknown.
func faultsBeforeViolation(res *run.Result) []run.Fault {
	at := int64(math.MaxInt64)
	for _, v := range res.Consistency.Violations {
		if v.At > 0 {
			at = min(at, v.At)
		}
	}
	for _, c := range res.Checks {
		for _, v := range c.Violations {
			if v.At > 0 {
				at = min(at, v.At)
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(res.Faults), func(f run.Fault) bool { return f.Start > at })
}

// withStrictPowerLossCaveat notes that a guarantee was broken under the strict power loss model (`names: synced`), if
// that model reverted directory entries that common file systems keep.
func withStrictPowerLossCaveat(b run.Breach, faults []run.Fault) run.Breach {
	strictOnly := func(f run.Fault) bool { n, _ := f.Measured["strict_only_n"].(float64); return n > 0 }
	if b.Verdict == run.GuaranteeBroken && slices.ContainsFunc(faults, strictOnly) {
		b.Text = "on a file system that keeps no more than POSIX requires (names: synced), " + b.Text
	}
	return b
}

// describePowerLossModel explains under which power loss model the run's data loss occurs: the strict model or the
// default one. It returns "" if the run had no power loss, or did not record that information.
func describePowerLossModel(faults []run.Fault) string {
	var measured, strict, unmeasured, defaultModelLoses bool
	var names, files string
	for _, f := range faults {
		wasInjected := f.Provider != ""
		if !wasInjected || !record.EffectsOf(f).Any(plan.LosesUnsyncedData) {
			continue
		}
		synced := f.Requested["names"] == "synced"
		strictOnly, ok := f.Measured["strict_only_n"].(float64)
		lost, _ := f.Measured["default_lost_n"].(float64)
		measured = measured || ok
		strict = strict || synced
		unmeasured = unmeasured || (synced && !ok)
		defaultModelLoses = defaultModelLoses || lost > 0 || !ok || f.Provider == "ext4" // ext4 does not report what it lost
		if list, ok := f.Measured[run.UnsyncedFilesKey].(string); ok && files == "" {
			files = "; unsynced data was lost in " + list
		}
		if strictOnly > 0 && names == "" {
			names = fmt.Sprint(f.Measured[run.StrictOnlyKey])
		}
	}
	const gap = "a POSIX compliance gap, not data loss on common file systems"
	switch {
	case names != "" && !defaultModelLoses:
		return fmt.Sprintf("this requires names: synced, which reverted %s; the default model loses nothing here: %s",
			names, gap)
	case names != "":
		return fmt.Sprintf("only names: synced reverts %s, but the default model loses other unsynced changes; "+
			"if a run with names: ordered passes, this is %s", names, gap)
	case unmeasured:
		return "this may require names: synced: rerun with names: ordered, and if that passes, this is " + gap
	case strict:
		return "this does not require names: synced: the default model loses the same data, " +
			"as common file systems can" + files
	case measured && defaultModelLoses:
		return "the power loss discarded only what common file systems can lose" + files
	}
	return ""
}
