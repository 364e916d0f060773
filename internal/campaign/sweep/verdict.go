package sweep

import (
	"cmp"
	"slices"

	"brownout/internal/run"
)

// storeVerdictOf is [run.Result.StoreVerdict], except that a collapse is what a stability map measures.
func (j Job) storeVerdictOf(res run.Result) (_ run.Verdict, why string) {
	if j.forStabilityMap && onlyCollapsed(res) {
		return run.Pass, ""
	}
	return res.StoreVerdict()
}

// onlyCollapsed reports whether the clients did not recover in a run, and nothing else went wrong with the store.
func onlyCollapsed(res run.Result) bool {
	hasExited := func(n run.FailedNode) bool { return n.Exited != 0 }
	if res.Recovery == nil || res.Recovery.Class == run.Recovered || slices.ContainsFunc(res.FailedNodes, hasExited) {
		return false
	}

	ofCollapse := []run.Reason{"", run.Hang, run.NotRecovered, run.ExpectationMissed}
	return res.Verdict == run.Inconclusive ||
		(slices.Contains(ofCollapse, res.Reason) && slices.Contains(ofCollapse, res.HiddenReason))
}

// WorstTrial returns the most severe store verdict of the trials, and the first trial with it unless that is a pass.
func WorstTrial(trials []Trial) (worst Trial, verdict run.Verdict) {
	verdict = run.Pass
	for _, t := range trials {
		own := cmp.Or(t.StoreVerdict, run.Pass)
		if t.Verdict == run.Violation { // older trials have only this
			own = run.Violation
		}
		if run.Worst(verdict, own) != verdict {
			worst, verdict = t, own
		}
	}
	return worst, verdict
}
