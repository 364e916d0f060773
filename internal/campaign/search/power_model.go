package search

import (
	"fmt"
	"slices"
)

// The two models of a power loss. The strict model keeps a file name only if its directory was synced, which is all
// that POSIX guarantees. The default model keeps the names that common file systems keep.
const (
	StrictModelParam  = "names: synced"
	defaultModelParam = "names: ordered"
)

// A ModelCheck is the result of repeating a finding with the default power-loss model, which keeps the file names that
// common file systems keep. The finding was made with the strict model, which keeps only synced names.
type ModelCheck struct {
	// RequiredModel is "synced" if only the strict model shows the finding, "ordered" if the default model shows it
	// too, and "unknown" if the runs are not enough to decide.
	RequiredModel string       `json:"needs"`
	StrictRuns    FailureCount `json:"synced"`
	DefaultRuns   FailureCount `json:"ordered"`
}

// A FailureCount is a number of failed runs out of a total.
type FailureCount struct {
	Failed int `json:"failed"`
	Tries  int `json:"tries"`
}

func (m *ModelCheck) String() string {
	counts := fmt.Sprintf("failed in %d of %d runs with %s, in %d of %d with %s",
		m.StrictRuns.Failed, m.StrictRuns.Tries, StrictModelParam, m.DefaultRuns.Failed, m.DefaultRuns.Tries,
		defaultModelParam)
	switch m.RequiredModel {
	case "synced":
		return "a POSIX compliance gap, not data loss on ext4, xfs or btrfs: " + counts
	case "ordered":
		return "also reproduces with the default power-loss model: " + counts
	}
	return "unknown whether it requires the strict power-loss model: " + counts
}

// UsesStrictModel reports whether the fault is a power loss with the strict model, which keeps only synced file names.
func (f Fault) UsesStrictModel() bool { return f.Params.Get("names") == "synced" }

// WithDefaultPowerLossModel returns the faults with the default power-loss model in place of the strict one.
func WithDefaultPowerLossModel(faults []Fault) []Fault {
	faults = slices.Clone(faults)
	for i := range faults {
		if faults[i].UsesStrictModel() {
			faults[i].Params.Set("names", "ordered")
		}
	}
	return faults
}

// retryWithDefaultModel repeats a case with the default power-loss model. strict is the case's failure rate with the
// strict model. It stops at the first failure, or after enough passing runs to rule out that rate with 95 % confidence.
// It returns nil for a case without the strict model. After an error, it returns the counts so far.
func retryWithDefaultModel(c Case, strict FailureRate, fails FailFunc) (*ModelCheck, error) {
	if !slices.ContainsFunc(c.Faults, Fault.UsesStrictModel) {
		return nil, nil
	}
	m := &ModelCheck{RequiredModel: "unknown", StrictRuns: FailureCount{strict.Hits, strict.N}}
	need := triesPerCase // Without a known failure rate, only a failing run is informative.
	if strict.Hits > 0 {
		need = max(need, runsToSeeFailure(strict))
	}
	c.Faults = WithDefaultPowerLossModel(c.Faults)
	for m.DefaultRuns.Tries < min(need, maxTriesPerStep) {
		hit, err := fails(c)
		if err != nil {
			return m, err
		}
		m.DefaultRuns.Tries++
		if hit {
			m.DefaultRuns.Failed = 1
			m.RequiredModel = "ordered"
			return m, nil
		}
	}
	if strict.Hits > 0 && need <= maxTriesPerStep {
		m.RequiredModel = "synced"
	}
	return m, nil
}
