package nemesis

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A revertDetectingMeter verifies its fault at once. Afterwards it only reports whether the fault was reverted.
type revertDetectingMeter struct {
	*fakeMeter
	isRevertedAt func(at time.Duration) bool
	startTime    time.Time
}

func (m *revertDetectingMeter) Measure(context.Context, fault.Dose) (fault.Reading, fault.Answer, error) {
	return fault.AnswerYes(map[string]any{"n": 1}, "as asked")
}

func (m *revertDetectingMeter) Undone(context.Context, fault.Dose) string {
	if m.isRevertedAt(time.Since(m.startTime)) {
		return "it is away"
	}
	return ""
}

func TestFaultRevertedAfterMeasurementIsNotVerified(t *testing.T) {
	between := func(from, to time.Duration) func(time.Duration) bool {
		return func(at time.Duration) bool { return at >= from && at < to }
	}
	for _, tt := range []struct {
		name    string
		gone    func(time.Duration) bool
		profile *plan.Profile
		bit     string
		why     string
	}{
		{"never reverted", between(0, 0), nil, "measured yes", "as asked"},
		{
			"reverted permanently", between(4*second, time.Hour), nil, "measured no",
			"undone by another program 2.1s after it began: it is away; before that: as asked",
		},
		{
			"reverted and then restored", between(4*second, 4*second+300*time.Millisecond), nil, "measured no",
			"undone by another program 2.1s",
		},
		{"reverted for less than two checks", between(4*second, 4*second+40*time.Millisecond), nil, "measured yes", "as asked"},
		{"inactive in an off period of its profile", between(4*second, 6*second), &plan.Profile{Flap: 4 * second, Duty: 0.5}, "measured yes", "as asked"},
		{
			"inactive in an on period of its profile", between(4*second,
				5*second), &plan.Profile{Flap: 8 * second, Duty: 0.5},
			"measured no", "undone by another program 2.1s",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeEnv()
				from := time.Now()
				s.newMeter = func(string) fault.Meter {
					return &revertDetectingMeter{&fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}, tt.gone, from}
				}
				f := plan.Fault{ID: "f1", Kind: "cpu.quota", On: "n1", Start: 2 * second, End: 10 * second, Params: plan.Params{"percent": 5.0}, Profile: tt.profile}
				recorder, err := runFaults(t, s, t.Context(), f)
				if err != nil {
					t.Error(err)
				}
				last := slices.IndexFunc(recorder.summaries(""),
					func(w string) bool { return strings.HasSuffix(w, tt.bit) })
				if got := recorder.lastText(run.FaultMeasured); last < 0 || !strings.HasPrefix(got, tt.why) {
					t.Errorf("%q, events %q; want %s, %q", got, recorder.summaries(""), tt.bit, tt.why)
				}
			})
		})
	}
}

// TestFaultUndoneByAnotherProgramIsDetectedAfterALeaderChange uses a fault that follows the leader, and that was active
// for longer on the first leader.
func TestFaultUndoneByAnotherProgramIsDetectedAfterALeaderChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		s.setLeader("n1", 3)
		from := time.Now()
		time.AfterFunc(6*second, func() { s.setLeader("n2", 4) })
		s.newMeter = func(string) fault.Meter {
			return &revertDetectingMeter{&fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}, func(at time.Duration) bool { return at > 7*second }, from}
		}
		f := plan.Fault{ID: "f1", Kind: "cpu.quota", On: "leader", Follow: "role", Start: second, End: 10 * second, Params: plan.Params{"percent": 5.0}}
		recorder, err := runFaults(t, s, t.Context(), f)
		if got := recorder.lastText(run.FaultMeasured); err != nil || !strings.HasPrefix(got, "undone ") {
			t.Errorf("%q, %v; events %q", got, err, recorder.summaries(""))
		}
	})
}

// A scriptedWatchMeter gives a watchdog fixed answers.
type scriptedWatchMeter struct {
	*fakeMeter
	undone, wrongUsage string
}

func (m scriptedWatchMeter) Undone(context.Context, fault.Dose) string { return m.undone }
func (m scriptedWatchMeter) WrongCPUUsage(fault.Dose) string           { return m.wrongUsage }

func TestReversalRecordsWhetherOnlyCPUUsageShowedIt(t *testing.T) {
	for _, tt := range []struct {
		name, undone, wrongUsage string
		want                     any
	}{
		{"still active", "", "", nil},
		{"read back", "no limit", "", false},
		{"inferred", "", "idle burners", true},
		{"both", "no limit", "idle burners", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeEnv()
				s.newMeter = func(string) fault.Meter {
					return scriptedWatchMeter{&fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}, tt.undone, tt.wrongUsage}
				}
				f := plan.Fault{ID: "f1", Kind: "cpu.steal", On: "n1", Start: second, End: 3 * second, Params: plan.Params{}}

				recorder, err := runFaults(t, s, t.Context(), f)
				if err != nil {
					t.Fatal(err)
				}
				var got any
				for _, e := range recorder.events {
					if e.Type == run.FaultMeasured {
						got = e.Measured[run.UndoneByCPUUsageKey]
					}
				}
				if got != tt.want {
					t.Errorf("%s = %v, want %v", run.UndoneByCPUUsageKey, got, tt.want)
				}
			})
		})
	}
}

// A helperInjection is an injection whose helper processes exit at a given time.
type helperInjection struct {
	fault.Injection
	exitAt time.Time
}

func (i helperInjection) Undone(context.Context, fault.Dose) string {
	if time.Now().After(i.exitAt) {
		return "its helpers have left"
	}
	return ""
}

// A failsLaterMeter verifies its fault until a given time, and returns errors afterwards.
type failsLaterMeter struct {
	*fakeMeter
	failsAfter time.Time
}

func (m *failsLaterMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if time.Now().After(m.failsAfter) {
		return fault.Reading{}, fault.Answer{}, errors.New("cannot see")
	}
	return m.fakeMeter.Measure(ctx, d)
}

// A fault that was verified at first loses that verdict if its helper processes exit, or if its meter keeps failing.
func TestFaultIsNotVerifiedIfItsHelperProcessOrProbeFailsMidway(t *testing.T) {
	for _, tt := range []struct {
		name           string
		helperLifetime time.Duration // how long the helper processes run
		meterWorksFor  time.Duration
		bit            string
		why            string
	}{
		{"no failure", time.Hour, time.Hour, "measured yes", "as asked"},
		{
			"its helper processes exit", 4 * second, time.Hour, "measured no",
			"undone by another program 4.1s after it began: its helpers have left",
		},
		{"its meter starts to fail", time.Hour, 3 * second, "measured unmeasured", "not measured for its last"},
		{"its meter fails only just before the end", time.Hour, 7500 * time.Millisecond, "measured yes", "as asked"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeEnv()
				start := time.Now().Add(2 * second)
				s.wrapInjection = func(i fault.Injection) fault.Injection { return helperInjection{i, start.Add(tt.helperLifetime)} }
				s.newMeter = func(string) fault.Meter {
					return &failsLaterMeter{&fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}, start.Add(tt.meterWorksFor)}
				}
				f := plan.Fault{ID: "f1", Kind: "cpu.steal", On: "n1", Start: 2 * second, End: 10 * second, Params: plan.Params{"percent": 50.0}}
				recorder, err := runFaults(t, s, t.Context(), f)
				if err != nil {
					t.Error(err)
				}
				last := slices.IndexFunc(recorder.summaries(""),
					func(w string) bool { return strings.HasSuffix(w, tt.bit) })
				if got := recorder.lastText(run.FaultMeasured); last < 0 || !strings.HasPrefix(got, tt.why) {
					t.Errorf("%q, events %q; want %s, %q", got, recorder.summaries(""), tt.bit, tt.why)
				}
			})
		})
	}
}

// A recurringFaultMeter reports that its healed fault recurs, until a given time.
type recurringFaultMeter struct {
	*fakeMeter
	recursUntil time.Time
}

func (m *recurringFaultMeter) Relapse(ctx context.Context) string {
	if clock.Sleep(ctx, second); time.Now().Before(m.recursUntil) {
		return "it came again"
	}
	return ""
}

func TestFaultIsNotReportedAsHealedWhileItsEffectKeepsRecurring(t *testing.T) {
	for _, tt := range []struct {
		name               string
		recurrenceDuration time.Duration // how long after the heal the fault keeps recurring
		want               string
	}{
		{"does not recur", 0, "verified yes"},
		{"recurs briefly", 2 * second, "verified yes"},
		{"again and again", time.Hour, "verified no"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeEnv()
				until := time.Now().Add(4*second + tt.recurrenceDuration)
				s.newMeter = func(string) fault.Meter {
					return &recurringFaultMeter{&fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}, until}
				}
				f := plan.Fault{ID: "f1", Kind: "gc.pause", On: "n1", Start: 2 * second, End: 4 * second, Params: plan.Params{}}
				recorder, err := runFaults(t, s, t.Context(), f)
				if err != nil {
					t.Error(err)
				}
				if words := recorder.summaries(""); !strings.HasSuffix(words[len(words)-1], tt.want) {
					t.Errorf("events %q; want %s at last", words, tt.want)
				}
			})
		})
	}
}
