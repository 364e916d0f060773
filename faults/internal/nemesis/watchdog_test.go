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
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A revertDetectingMeter verifies its fault at once. Afterwards it only reports whether the fault was reverted.
type dosed struct {
	*stageMeter
	gone func(at time.Duration) bool
	from time.Time
}

func (m *dosed) Measure(context.Context, fault.Dose) (fault.Reading, fault.Answer, error) {
	return fault.Yes(map[string]any{"n": 1}, "as asked")
}

func (m *dosed) Undone(context.Context, fault.Dose) string {
	if m.gone(time.Since(m.from)) {
		return "it is away"
	}
	return ""
}

func TestAFaultThatIsUndoneAfterItWasMeasuredDidNotBite(t *testing.T) {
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
		{"stands", between(0, 0), nil, "measured yes", "as asked"},
		{
			"undone for good", between(4*s1, time.Hour), nil, "measured no",
			"undone by another program 2.1s after it began: it is away; before that: as asked",
		},
		{
			"undone and done again", between(4*s1, 4*s1+300*time.Millisecond), nil, "measured no",
			"undone by another program 2.1s",
		},
		{"a change in steps", between(4*s1, 4*s1+40*time.Millisecond), nil, "measured yes", "as asked"},
		{"away where its profile has it away", between(4*s1, 6*s1), &plan.Profile{Flap: 4 * s1, Duty: 0.5}, "measured yes", "as asked"},
		{
			"away where its profile has it in force", between(4*s1, 5*s1), &plan.Profile{Flap: 8 * s1, Duty: 0.5},
			"measured no", "undone by another program 2.1s",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage()
				from := time.Now()
				s.meterOf = func(string) fault.Meter {
					return &dosed{&stageMeter{s, fault.Site{Nodes: []string{"n1"}}}, tt.gone, from}
				}
				f := plan.Fault{ID: "f1", Kind: "cpu.quota", On: "n1", Start: 2 * s1, End: 10 * s1, Params: plan.Params{"percent": 5.0}, Profile: tt.profile}
				tape, err := play(t, s, t.Context(), f)
				if err != nil {
					t.Error(err)
				}
				last := slices.IndexFunc(tape.words(""), func(w string) bool { return strings.HasSuffix(w, tt.bit) })
				if got := tape.text(run.FaultMeasured); last < 0 || !strings.HasPrefix(got, tt.why) {
					t.Errorf("%q, events %q; want %s, %q", got, tape.words(""), tt.bit, tt.why)
				}
			})
		})
	}
}

// TestFaultRevertedAtItsLastSiteIsNotVerified uses a fault that follows its role, and that was active for longer at its
// first site.
func TestAFaultThatIsUndoneAtItsLastPlaceDidNotBite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		s.lead("n1", 3)
		from := time.Now()
		time.AfterFunc(6*s1, func() { s.lead("n2", 4) })
		s.meterOf = func(string) fault.Meter {
			return &dosed{&stageMeter{s, fault.Site{Nodes: []string{"n1"}}}, func(at time.Duration) bool { return at > 7*s1 }, from}
		}
		f := plan.Fault{ID: "f1", Kind: "cpu.quota", On: "leader", Follow: "role", Start: s1, End: 10 * s1, Params: plan.Params{"percent": 5.0}}
		tape, err := play(t, s, t.Context(), f)
		if got := tape.text(run.FaultMeasured); err != nil || !strings.HasPrefix(got, "undone ") {
			t.Errorf("%q, %v; events %q", got, err, tape.words(""))
		}
	})
}

// A helperInjection is an injection whose helper processes exit at a given time.
type crew struct {
	fault.Injection
	leave time.Time
}

func (c crew) Undone(context.Context, fault.Dose) string {
	if time.Now().After(c.leave) {
		return "its helpers have left"
	}
	return ""
}

// A failsLaterMeter verifies its fault until a given time, and returns errors afterwards.
type blind struct {
	*stageMeter
	from time.Time
}

func (m *blind) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if time.Now().After(m.from) {
		return fault.Reading{}, fault.Answer{}, errors.New("cannot see")
	}
	return m.stageMeter.Measure(ctx, d)
}

func TestAFaultIsInDoubtWhenNobodySeesItAnyMore(t *testing.T) {
	for _, tt := range []struct {
		name    string
		helpers time.Duration // how long the helper processes run
		sight   time.Duration
		bit     string
		why     string
	}{
		{"all is well", time.Hour, time.Hour, "measured yes", "as asked"},
		{
			"its helpers left", 4 * s1, time.Hour, "measured no",
			"undone by another program 4.1s after it began: its helpers have left",
		},
		{"its meter went blind", time.Hour, 3 * s1, "measured unmeasured", "not measured for its last"},
		{"for a moment at the end", time.Hour, 7500 * time.Millisecond, "measured yes", "as asked"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage()
				start := time.Now().Add(2 * s1)
				s.wrap = func(i fault.Injection) fault.Injection { return crew{i, start.Add(tt.helpers)} }
				s.meterOf = func(string) fault.Meter {
					return &blind{&stageMeter{s, fault.Site{Nodes: []string{"n1"}}}, start.Add(tt.sight)}
				}
				f := plan.Fault{ID: "f1", Kind: "cpu.steal", On: "n1", Start: 2 * s1, End: 10 * s1, Params: plan.Params{"percent": 50.0}}
				tape, err := play(t, s, t.Context(), f)
				if err != nil {
					t.Error(err)
				}
				last := slices.IndexFunc(tape.words(""), func(w string) bool { return strings.HasSuffix(w, tt.bit) })
				if got := tape.text(run.FaultMeasured); last < 0 || !strings.HasPrefix(got, tt.why) {
					t.Errorf("%q, events %q; want %s, %q", got, tape.words(""), tt.bit, tt.why)
				}
			})
		})
	}
}

// A relapseMeter reports that its healed fault recurs, until a given time.
type recurring struct {
	*stageMeter
	until time.Time
}

func (m *recurring) Relapse(ctx context.Context) string {
	if fault.Sleep(ctx, s1); time.Now().Before(m.until) {
		return "it came again"
	}
	return ""
}

func TestAFaultThatComesAgainIsNotHealed(t *testing.T) {
	for _, tt := range []struct {
		name  string
		again time.Duration // how long after the heal the fault keeps recurring
		want  string
	}{
		{"gone", 0, "verified yes"},
		{"once more", 2 * s1, "verified yes"},
		{"again and again", time.Hour, "verified no"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage()
				until := time.Now().Add(4*s1 + tt.again)
				s.meterOf = func(string) fault.Meter {
					return &recurring{&stageMeter{s, fault.Site{Nodes: []string{"n1"}}}, until}
				}
				f := plan.Fault{ID: "f1", Kind: "gc.pause", On: "n1", Start: 2 * s1, End: 4 * s1, Params: plan.Params{}}
				tape, err := play(t, s, t.Context(), f)
				if err != nil {
					t.Error(err)
				}
				if words := tape.words(""); !strings.HasSuffix(words[len(words)-1], tt.want) {
					t.Errorf("events %q; want %s at last", words, tt.want)
				}
			})
		})
	}
}
