package faults

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestFaultImplementationsMatchTheNamesDeclaredInThePlanPackage(t *testing.T) {
	for _, r := range mechanismTable {
		var names []string
		for _, s := range r.Providers {
			names = append(names, s.Name)
		}
		if want := plan.Providers[r.Kind]; !slices.Equal(names, want) {
			t.Errorf("%s is given by %q, plan.Providers has %q", r.Kind, names, want)
		}
	}
}

func TestEveryKindOfFaultHasAnImplementation(t *testing.T) {
	var rows, kinds []string
	for _, r := range mechanismTable {
		rows = append(rows, r.Kind)
		if len(r.Providers) == 0 || r.Meter == nil || r.Calibration.Doses == nil {
			t.Errorf("%s: no provider, no meter or no grid", r.Kind)
		}
	}
	for _, k := range plan.Kinds {
		kinds = append(kinds, k.Name)
	}
	if diff := cmp.Diff(kinds, rows); diff != "" {
		t.Error(diff)
	}
}

// This test also covers the providers that have calibration settings of their own, because they do not support the
// default intensities.
func TestEveryFaultImplementationHasIntensitiesAndADurationForCalibration(t *testing.T) {
	for _, m := range mechanismTable {
		for _, s := range m.Providers {
			trial := calibrationSettingsOf(m, s.Name)
			if len(trial.Doses) == 0 || trial.Hold <= 0 {
				t.Errorf("%s by %s is calibrated at %v, held for %v", m.Kind, s.Name, trial.Doses, trial.Hold)
			}
		}
	}
}

// Validation reads the disks from package plan, because it must also work on systems other than Linux.
func TestProvidersGetTheDiskThatThePlanPackageDeclares(t *testing.T) {
	for _, k := range plan.Kinds {
		for _, p := range k.Providers {
			got := Needs([]plan.Fault{{Kind: k.Name, Provider: p.Name, Params: plan.Params{"op": "fsync"}}})
			if (got.Disk == cluster.DiskSlowFS) != (p.Disk == plan.OnSlowFS) ||
				got.Loop != (p.Disk == plan.OnLoopDevice) {
				t.Errorf("%s by %s gets %+v, but declares the disk %d", k.Name, p.Name, got, p.Disk)
			}
		}
	}
}

// Package plan cannot import the constants.
func TestKindsNameCulpritsOfTheDiagnosis(t *testing.T) {
	for _, k := range plan.Kinds {
		if k.Culprit != "" && !slices.Contains(run.Culprits, k.Culprit) {
			t.Errorf("%s has the culprit %q, want one of %q", k.Name, k.Culprit, run.Culprits)
		}
	}
}
