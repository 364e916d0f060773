// Package faultstest is the conformance test for fault providers: a provider must pass its probe, take effect, change
// its intensity, heal, heal a second time, and leave nothing behind.
//
// A meter, not the provider, decides whether the fault is active and whether it is gone. Meters are tested separately,
// against providers that do nothing.
package faultstest

import (
	"context"
	"testing"
	"time"

	"brownout/faults"
	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

// A Subject is a fault provider under test, with a site where it works.
type Subject struct {
	Provider faults.Provider
	Meter    func(faults.Site, faults.Dose) (faults.Meter, error)
	Site     faults.Site
	Dose     faults.Dose
	// the intensity that replaces Dose while the fault is active; nil if the intensity cannot change
	Changed faults.Dose
	Nowhere faults.Site   // a nonexistent site, at which injection must fail
	Hold    time.Duration // how long the fault must be active for the meter to measure it once
	Residue func() string // describes any state that the fault has left behind, or returns "" if there is none
}

// healTimeout bounds a heal, and separately the meter's confirmation of it.
const healTimeout = 20 * time.Second

// Conform checks that a provider injects its fault, changes its intensity, heals it, and leaves nothing behind. The
// test takes a few times as long as s.Hold. If the meter does not confirm the fault or its heal, the test prints the
// meter's last samples as JSON.
func Conform(t *testing.T, s Subject) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*(8*s.Hold+verifyTimeout+healTimeout))
	defer cancel()
	if err := s.Provider.Probe(ctx); err != nil {
		t.Fatalf("Probe = %v, want nil", err)
	}
	if _, err := s.Provider.Inject(ctx, s.Nowhere, s.Dose); err == nil {
		t.Errorf("Inject at %v succeeded", s.Nowhere.Names())
	}
	checkNoResidue(t, s, "a failed Inject")

	meter := newMeterWithBaseline(ctx, t, s, s.Dose)
	changedMeter := faults.Meter(nil)
	if s.Changed != nil { // create this meter before the injection, so that its baseline is fault-free
		changedMeter = newMeterWithBaseline(ctx, t, s, s.Changed)
	}
	begun := time.Now()
	inj, err := s.Provider.Inject(ctx, s.Site, s.Dose)
	if err != nil {
		t.Fatalf("Inject = %v", err)
	}
	t.Logf("took      %v to inject", time.Since(begun).Round(100*time.Microsecond))
	healed := false
	defer func() {
		if !healed {
			healAndCheck(t, inj)
		}
	}()
	awaitVerified(ctx, t, s, meter, s.Dose, "injected")
	if s.Changed != nil {
		if err := inj.Set(ctx, s.Changed); err != nil {
			t.Fatalf("Set = %v", err)
		}
		awaitVerified(ctx, t, s, changedMeter, s.Changed, "changed")
	}
	healAndCheck(t, inj)
	awaitHealed(ctx, t, meter)
	healAndCheck(t, inj)
	healed = true
	checkNoResidue(t, s, "a heal")

	// An Inject with a canceled context must either return an injection that can be healed, or leave nothing behind.
	canceledCtx, stop := context.WithCancel(ctx)
	stop()
	if inj, err := s.Provider.Inject(canceledCtx, s.Site, s.Dose); err == nil {
		healAndCheck(t, inj)
	}
	awaitHealed(ctx, t, meter)
	checkNoResidue(t, s, "an interrupted Inject")
}

// newMeterWithBaseline returns a meter for the fault parameters d, after measuring its baseline. The meter is closed
// when the test ends.
func newMeterWithBaseline(ctx context.Context, t *testing.T, s Subject, d faults.Dose) faults.Meter {
	t.Helper()
	m, err := s.Meter(s.Site, d)
	if err != nil {
		t.Fatalf("meter: %v", err)
	}
	t.Cleanup(func() { m.Close() })
	r, err := m.Baseline(ctx)
	if err != nil {
		t.Fatalf("baseline: %v", err)
	}
	t.Logf("baseline  %v", r.Values)
	return m
}

// verifyTimeout is the time that a meter gets to verify a fault, in addition to eight times [Subject.Hold].
const verifyTimeout = 45 * time.Second

// awaitVerified lets the meter accumulate samples of one injection until it verifies the fault, as a real run does. A
// crash cannot be sampled again, so it also counts as verified if the only deviation is a late restart.
func awaitVerified(ctx context.Context, t *testing.T, s Subject, m faults.Meter, d faults.Dose, stage string) {
	t.Helper()
	ctx, stop := context.WithTimeout(ctx, 8*s.Hold+verifyTimeout)
	defer stop()
	for window := max(s.Hold/2, time.Millisecond); ; window *= 2 {
		windowCtx, cancel := context.WithTimeout(ctx, window)
		r, answer, err := m.Measure(windowCtx, d)
		t.Logf("%-9s %v\n  %s", stage, r.Values, answer.Why)
		if err == nil && (answer.Yes || r.Values[run.OnlyRestartLateKey] == true) {
			cancel()
			return
		}
		<-windowCtx.Done()
		cancel()
		if ctx.Err() != nil {
			t.Errorf("%s %v: not verified: %s (%v)", stage, d, answer.Why, err)
			t.Log(fault.FormatSamples(r))
			return
		}
	}
}

func healAndCheck(t *testing.T, inj faults.Injection) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), healTimeout)
	defer cancel()
	begun := time.Now()
	if err := inj.Heal(ctx); err != nil {
		t.Errorf("Heal = %v", err)
	}
	t.Logf("took      %v to heal", time.Since(begun).Round(100*time.Microsecond))
}

func awaitHealed(ctx context.Context, t *testing.T, m faults.Meter) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, healTimeout)
	defer cancel()
	for {
		r, answer, err := m.Healed(ctx)
		if err == nil && answer.Yes {
			t.Logf("healed    %v\n  %s", r.Values, answer.Why)
			return
		}
		if ctx.Err() != nil {
			t.Errorf("not healed: %s (%v)", answer.Why, err)
			t.Log(fault.FormatSamples(r))
			return
		}
	}
}

func checkNoResidue(t *testing.T, s Subject, after string) {
	t.Helper()
	if r := s.Residue(); r != "" {
		t.Errorf("left after %s: %s", after, r)
	}
}
