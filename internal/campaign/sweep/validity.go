package sweep

// This file decides which trials count, in a sweep and in a profile. It never looks at what the clients saw during a
// fault: dropping the harmless or the harmful trials of a setting would bend the curve.

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// toleratedReasons make a run inconclusive, but leave its timings valid.
var toleratedReasons = []run.Reason{
	// These follow from the harm that a fault does, or concern only expectations and checks.
	run.LoadNotSent, run.RequestsUnanswered, run.TooLittleData, run.NothingObserved, run.Undecided, run.CheckMissed,
	// These are decided for each trial.
	run.HostBusy, run.BaselineUnstable, run.FaultHadNoEffect, run.FaultUnmeasured, run.FaultOverlappedNoOps,
	run.FaultNotFired, run.FaultNotHealed,
}

// excludeInvalid sets [Trial.Excluded] in the invalid trials of a run.
func (j Job) excludeInvalid(finished FinishedRun, trials []Trial) {
	res := finished.Result
	broken := j.whyRunBroken(res)
	// A store that is overloaded before its trigger is unsafe at that load, with or without the trigger.
	needsFault := !j.forStabilityMap || res.Recovery == nil || res.Recovery.Class != run.Overloaded

	for i, v := range trials {
		var unverified, unfit string
		if needsFault {
			unverified = whyUnverified(j.faultsOf(i, res), res)
			unfit = whyUnfitBaseline(v)
		}
		if j.timeSlices != nil && len(j.faultsOf(i, res)) < len(j.timeSlices[i].faults) {
			unverified = "a fault was never active"
		}
		trials[i].FaultUnverified = broken == "" && unverified != ""
		trials[i].Excluded = cmp.Or(broken, unverified, j.whyHostBusy(v, finished.Interference), unfit)
	}
}

// whyRunBroken returns why none of a run's trials can be used, or "". A failed expectation or a violated guarantee is
// no reason.
func (j Job) whyRunBroken(res run.Result) string {
	switch {
	case res.Interrupted:
		return "interrupted"
	case j.forStabilityMap:
		return whyRecoveryUnclassified(res)
	case res.Verdict == run.Inconclusive && !slices.Contains(toleratedReasons, res.Reason):
		return res.Why
	case res.Load.Verdict == "starved" && j.timeSlices == nil: // The result does not say which time slice was starved.
		return res.Load.Why
	}
	return ""
}

// whyUnverified returns why one of a trial's faults, or another entry of its run, is not known to have taken effect. A
// limit that the kernel confirms is verified, even if the node stayed below it.
func whyUnverified(faults []run.Fault, res run.Result) string {
	for _, f := range faults {
		if f.Bit != run.EffectVerified {
			return fmt.Sprintf("%s was not verified: %s (verified: %s)", f.Kind, f.Why, f.Bit)
		}
		if f.Overlap == 0 || f.MetNoCluster() {
			return f.Kind + " met no traffic"
		}
	}
	for _, a := range res.Actions {
		if a.Verified != run.EffectVerified {
			return fmt.Sprintf("%s %s was not verified: %s", a.ID, a.Kind, a.Why)
		}
	}
	for _, e := range res.LoadEntries {
		if e.Verified != run.EffectVerified {
			return e.Label() + " was not verified: " + e.Why
		}
	}
	return ""
}

// whyHostBusy returns a reason if other programs or CPU steal took half of a trial's time. With less, the trial stays
// on the curve, and a note says how far it may have moved.
func (j Job) whyHostBusy(v Trial, model *interference.Model) string {
	for _, span := range v.measuredSpans() {
		if !j.Busy && interference.Dominates(model.LostShare(span)) {
			return model.Describe(span)
		}
	}
	return ""
}

// whyUnfitBaseline returns a reason if the store did not work before a trial's fault.
func whyUnfitBaseline(v Trial) string {
	baseline, _ := v.Phase("baseline")
	all := baseline.Ops[metric.AllOps]
	if _, hasFault := v.Phase("fault"); hasFault && all.Errors() > 0 && all.Rate == 0 {
		return "no request succeeded before the fault"
	}
	return ""
}
