package disk

import (
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
)

func TestDelaysOfConcurrentDiskFaultsAddUp(t *testing.T) {
	const s = time.Millisecond
	add := func(op faultfs.Op, d time.Duration) faultfs.Rules {
		return faultfs.Rules{Delay: map[faultfs.Op][]faultfs.Delay{op: {{Add: d}}}}
	}
	got := combineRules([]faultfs.Rules{add(faultfs.Fsync, 5*s), add(faultfs.All, 2*s), add(faultfs.Fsync, s)})
	e, err := faultfs.NewEngine(got, nil)
	if err != nil {
		t.Fatal(err)
	}
	for op, want := range map[faultfs.Op]time.Duration{faultfs.Fsync: 8 * s, faultfs.Write: 2 * s, faultfs.Meta: 2 * s} {
		if got := e.Decide(op, 0, 0).Delay; got != want {
			t.Errorf("delay of %s = %v, want %v", op, got, want)
		}
	}
	if got.Release {
		t.Error("waits are let go while faults are in force")
	}
	if r := combineRules(nil); !r.Release {
		t.Errorf("healthy rules = %+v, want all waits let go", r)
	}
	e, err = faultfs.NewEngine(combineRules([]faultfs.Rules{add(faultfs.All, faultfs.MaxDelay), add(faultfs.All, faultfs.MaxDelay)}), nil)
	if err != nil {
		t.Errorf("two of the longest delays: %v", err)
	} else if got := e.Decide(faultfs.Fsync, 0, 0).Delay; got != faultfs.MaxDelay {
		t.Errorf("two of the longest delays = %v", got)
	}
}

// The summary must read as a correct sentence for every class of operations.
func TestDiskErrorSummaryNamesTheFailedOperations(t *testing.T) {
	for _, tt := range []struct {
		kind   string
		meter  func(*Bench, fault.Site, fault.Dose) (fault.Meter, error)
		params fault.Dose
		op     faultfs.Op
		n      int
		want   string
	}{
		{"disk.full", newDiskFullMeter, fault.Dose{}, appendOp, 20, "100% of 20 appends failed with ENOSPC (requested 100%)"},
		{
			"disk.error", newDiskErrorMeter,
			fault.Dose{"percent": 100.0},
			faultfs.Fsync, 7,
			"100% of 7 fsyncs failed with EIO (requested 100%)",
		},
		{
			"disk.error", newDiskErrorMeter,
			fault.Dose{"percent": 100.0},
			faultfs.All, 7,
			"100% of 7 operations failed with EIO (requested 100%)",
		},
		{
			"disk.corrupt", newBitFlipMeter,
			fault.Dose{"percent": 100.0, "bits": int64(1)},
			faultfs.Read, 9,
			"100% of 9 reads returned data with 1 bit flipped (requested 100%)",
		},
		{
			"disk.corrupt", newBitFlipMeter,
			fault.Dose{"percent": 100.0, "bits": int64(3)},
			faultfs.Read, 9,
			"100% of 9 reads returned data with 3 bits flipped (requested 100%)",
		},
	} {
		m, err := tt.meter(BenchOf(&fault.Bench{}), fault.Site{}, tt.params)
		if err != nil {
			t.Fatal(err)
		}
		meter := m.(*failureRateMeter)
		if got := describeRate(1, meter.wantFraction, tt.n, tt.op, meter.effectText); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.kind, got, tt.want)
		}
	}
}
