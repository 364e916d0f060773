package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A fakeEnv is an in-memory environment. It also acts as the fault provider, which only logs its calls. Its meters
// report a fault as verified while the fault is injected.
type fakeEnv struct {
	mu            sync.Mutex
	statuses      []cluster.Status
	activeCount   map[string]int // number of active injections, keyed by the names of the nodes or links
	log           []string
	injectErr     error // error that Inject returns
	failingHeals  int   // number of Heal calls that fail before one succeeds
	endsAfter     time.Duration
	newMeter      func(kind string) fault.Meter
	wrapInjection func(fault.Injection) fault.Injection
	probeErr      error
	boundErr      error // error that Bound returns
}

func newFakeEnv() *fakeEnv {
	return &fakeEnv{statuses: fiveNodeStatuses(), activeCount: map[string]int{}}
}

func (e *fakeEnv) logf(format string, a ...any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.log = append(e.log, fmt.Sprintf(format, a...))
}

func (e *fakeEnv) Statuses(context.Context) []cluster.Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.statuses)
}

func (e *fakeEnv) setLeader(name string, term uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.statuses {
		e.statuses[i].Term, e.statuses[i].Role = term, "follower"
		if e.statuses[i].Node == name {
			e.statuses[i].Role = "leader"
		}
	}
}

func (e *fakeEnv) Candidates(string) []fault.Candidate {
	return []fault.Candidate{{Name: "fake", Provider: e}}
}

func (e *fakeEnv) Meter(kind string, site fault.Site, _ fault.Dose) (fault.Meter, error) {
	if e.newMeter != nil {
		return e.newMeter(kind), nil
	}
	return &fakeMeter{e, site}, nil
}
func (e *fakeEnv) Probe(context.Context) error { return e.probeErr }
func (e *fakeEnv) Bound(fault.Dose) error      { return e.boundErr }

func (e *fakeEnv) Inject(_ context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	e.mu.Lock()
	refuse := e.injectErr
	e.mu.Unlock()
	if refuse != nil {
		return nil, refuse
	}
	name := strings.Join(site.Names(), " ")
	e.logf("inject %s", name)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.activeCount[name]++
	i := &fakeInjection{env: e, name: name}
	if e.endsAfter > 0 {
		return fakeFiniteInjection{i, e.endsAfter}, nil
	}
	if e.wrapInjection != nil {
		return e.wrapInjection(i), nil
	}
	return i, nil
}

type fakeInjection struct {
	env  *fakeEnv
	name string
}

func (i *fakeInjection) Set(_ context.Context, d fault.Dose) error {
	i.env.logf("set %s %v", i.name, d.Duration("add"))
	return nil
}

func (i *fakeInjection) Heal(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	i.env.mu.Lock()
	defer i.env.mu.Unlock()
	if i.env.failingHeals > 0 {
		i.env.failingHeals--
		return errors.New("stuck")
	}
	i.env.log = append(i.env.log, "heal "+i.name)
	i.env.activeCount[i.name]--
	return nil
}

type fakeFiniteInjection struct {
	*fakeInjection
	endsAfter time.Duration
}

func (i fakeFiniteInjection) Done() <-chan struct{} {
	c := make(chan struct{})
	time.AfterFunc(i.endsAfter, func() { close(c) })
	return c
}

type fakeMeter struct {
	env  *fakeEnv
	site fault.Site
}

func (m *fakeMeter) faultIsActive() bool {
	m.env.mu.Lock()
	defer m.env.mu.Unlock()
	return m.env.activeCount[strings.Join(m.site.Names(), " ")] > 0
}

func (m *fakeMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.env.logf("baseline %s", strings.Join(m.site.Names(), " "))
	if m.faultIsActive() {
		m.env.logf("the baseline is not healthy")
	}
	clock.Sleep(ctx, 300*time.Millisecond)
	return fault.Reading{}, ctx.Err()
}

func (m *fakeMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	yes := m.faultIsActive()
	<-ctx.Done()
	return fault.Reading{Values: map[string]any{"n": 1}}, fault.Answer{Yes: yes, Why: "as asked"}, nil
}

func (m *fakeMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return fault.Reading{}, fault.Answer{Yes: !m.faultIsActive(), Why: "looked"}, nil
}
func (m *fakeMeter) Close() error { return nil }

// An eventRecorder records the events that a nemesis emits.
type eventRecorder struct {
	mu     sync.Mutex
	events []run.Event
}

func (r *eventRecorder) emit(e run.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e)
}

// summaries returns one short line for each event of a fault, or of all faults if fault is "". Times are rounded to 10
// ms.
func (r *eventRecorder) summaries(fault string) (out []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.events {
		if fault != "" && e.Fault != fault {
			continue
		}
		w := fmt.Sprintf("%v %s", time.Duration(e.T).Round(10*time.Millisecond),
			strings.TrimPrefix(string(e.Type), "fault."))
		if e.Type == run.FaultFired {
			w += " " + strings.Join(e.Nodes, " ")
		}
		if e.Data["final"] == false {
			w += " early"
		}
		out = append(out, strings.TrimSpace(w+" "+string(e.Bit)+string(e.Healed)))
	}
	return out
}

func (r *eventRecorder) lastText(typ run.EventType) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range slices.Backward(r.events) {
		if e.Type == typ {
			return e.Text
		}
	}
	return ""
}

func runFaults(t *testing.T, s *fakeEnv, ctx context.Context, fs ...plan.Fault) (*eventRecorder, error) {
	t.Helper()
	recorder := &eventRecorder{}
	n := New(t.Context(), s, clock.StartNow(), 1, recorder.emit)
	err := n.Play(ctx, fs)
	for name, forced := range s.activeCount {
		if forced != 0 {
			t.Errorf("%s: %d faults in force after Play", name, forced)
		}
	}
	if left := n.List(); len(left) > 0 {
		t.Errorf("faults listed after Play: %v", left)
	}
	return recorder, err
}

func assertEqual(t *testing.T, what string, got, want []string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

const second = time.Second

func TestFaultIsInjectedMeasuredHealedAndVerifiedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		recorder, err := runFaults(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "leader", Start: 2 * second, End: 5 * second})
		if err != nil {
			t.Error(err)
		}
		assertEqual(t, "events", recorder.summaries(""), []string{
			"2s fired n2", "3.03s measured early yes", "4.99s measured yes", "5s healed", "5s verified yes",
		})
		assertEqual(t, "actions", s.log, []string{"baseline n2", "inject n2", "heal n2"})
	})
}

func TestFaultOnLeaderHitsTheNodeThatLeadsAtInjectionTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		time.AfterFunc(1900*time.Millisecond, func() { s.setLeader("n4", 8) }) // after the baseline was taken
		recorder, _ := runFaults(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "leader", Start: 2 * second, End: 3 * second})
		assertEqual(t, "actions", s.log, []string{"baseline n2", "baseline n4", "inject n4", "heal n4"})
		if e := recorder.summaries("")[0]; e != "2.3s fired n4" {
			t.Errorf("first event = %q", e)
		}
	})
}

// A leader change is reported once. The fault moves to the new leader only if it has "follow: role".
func TestFaultFollowsANewLeaderOnlyIfConfigured(t *testing.T) {
	for _, tt := range []struct {
		follow string
		want   []string
	}{
		{"", []string{"baseline n2", "inject n2", "heal n2"}},
		{"role", []string{"baseline n2", "inject n2", "heal n2", "baseline n4", "inject n4", "heal n4"}},
	} {
		t.Run("follow "+tt.follow, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeEnv()
				time.AfterFunc(2*second, func() { s.setLeader("n4", 8) })
				recorder, _ := runFaults(t, s, t.Context(),
					plan.Fault{ID: "f1", Kind: "disk.delay", On: "leader", Follow: tt.follow, Start: second, End: 6 * second})
				assertEqual(t, "actions", s.log, tt.want)
				moves := 0
				for _, w := range recorder.summaries("") {
					if strings.HasSuffix(w, " role") {
						moves++
					}
				}
				if text := recorder.lastText(run.RoleMoved); moves != 1 || !strings.Contains(text, "n4") {
					t.Errorf("role moved %d times, %q", moves, text)
				}
				reported := slices.ContainsFunc(recorder.events,
					func(e run.Event) bool { return e.Type == run.FaultChanged && slices.Equal(e.Nodes, []string{"n4"}) })
				if reported != (tt.follow != "") {
					t.Errorf("told that it went to n4: %v", reported)
				}
				if words := recorder.summaries(""); words[len(words)-1] != "6s verified yes" {
					t.Errorf("events = %q", words)
				}
			})
		})
	}
}

func TestInterruptHealsFaultsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(3*second/2, cancel) // no timer of the nemesis is due at this time
		recorder, err := runFaults(t, s, ctx,
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "n1", Start: second, End: 60 * second},
			plan.Fault{ID: "f2", Kind: "disk.delay", On: "n2", Start: 30 * second, End: 60 * second})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("Play = %v", err)
		}
		assertEqual(t, "events of f1", recorder.summaries("f1"),
			[]string{"1s fired n1", "1.5s measured yes", "1.5s healed", "1.5s verified yes"})
		assertEqual(t, "events of f2", recorder.summaries("f2"), nil)
	})
}

func TestHealNowEndsActiveFaultsAndKeepsPendingOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, recorder := newFakeEnv(), &eventRecorder{}
		n := New(t.Context(), s, clock.StartNow(), 1, recorder.emit)
		time.AfterFunc(3*second, n.HealNow)
		time.AfterFunc(5*second, n.HealNow) // no fault is active at this time
		if err := n.Play(t.Context(), []plan.Fault{
			{ID: "f1", Kind: "disk.delay", On: "n1", Start: second, End: 60 * second},
			{ID: "f2", Kind: "disk.delay", On: "n2", Start: 7 * second, End: 9 * second},
		}); err != nil {
			t.Error(err)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
		assertEqual(t, "events of f1", recorder.summaries("f1"),
			[]string{"1s fired n1", "2.03s measured early yes", "3s removed", "3s measured yes", "3s healed", "3s verified yes"})
		assertEqual(t, "events of f2", recorder.summaries("f2"),
			[]string{"7s fired n2", "8.03s measured early yes", "8.99s measured yes", "9s healed", "9s verified yes"})
	})
}

func TestFailedInjectionEmitsEventAndReturnsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		s.injectErr = errors.New("no room")
		recorder, err := runFaults(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "n1", Start: second, End: 3 * second},
			plan.Fault{ID: "f2", Kind: "disk.delay", On: "n9", Start: second, End: 3 * second})
		if err != nil {
			t.Error(err)
		}
		assertEqual(t, "events of f1", recorder.summaries("f1"), []string{"0s failed"})
		if text := recorder.lastText(run.FaultFailed); !strings.HasPrefix(text, "not applied: ") {
			t.Errorf("text = %q", text)
		}
		if w := recorder.summaries("f2"); len(w) != 1 {
			t.Errorf("events of a selector that matches no node = %q", w)
		}
	})
}

func TestFailedHealIsRetriedThenReported(t *testing.T) {
	for _, tt := range []struct {
		name  string
		stuck int
		fails bool
	}{{"heal fails twice", 2, false}, {"heal always fails", 1000, true}} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFakeEnv()
				s.failingHeals = tt.stuck
				recorder := &eventRecorder{}
				n := New(t.Context(), s, clock.StartNow(), 1, recorder.emit)
				err := n.Play(t.Context(),
					[]plan.Fault{{ID: "f1", Kind: "disk.delay", On: "n1", Start: second, End: 2 * second}})
				if (err != nil) != tt.fails || (n.Close(t.Context()) != nil) != tt.fails {
					t.Errorf("Play = %v", err)
				}
				if got := recorder.lastText(run.FaultFailed); (got != "") != tt.fails {
					t.Errorf("failed event = %q", got)
				}
			})
		})
	}
}

func TestOverlappingFaultsAreEachMeasured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		var spans sync.Map
		s.newMeter = func(kind string) fault.Meter {
			return &timingMeter{fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}, kind, &spans}
		}
		// f2 begins and ends within f1, on the same disk.
		recorder, err := runFaults(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "n1", Start: second, End: 10 * second},
			plan.Fault{ID: "f2", Kind: "disk.delay", On: "n1", Start: 4 * second, End: 6 * second, Params: plan.Params{"second": true}})
		if err != nil {
			t.Error(err)
		}
		measured, _ := spans.Load("first")
		// f1 is measured in [1.03, 4] and [6, 9.99], f2 in [4.03, 5.99].
		if got := measured.(time.Duration).Round(50 * time.Millisecond); got != 6950*time.Millisecond {
			t.Errorf("f1 was measured for %v, want 6.95s", got)
		}
		measured, _ = spans.Load("second")
		if got := measured.(time.Duration).Round(50 * time.Millisecond); got != 1950*time.Millisecond {
			t.Errorf("f2 was measured for %v, want 1.95s", got)
		}
		var why string
		for _, e := range recorder.events {
			if e.Fault == "f2" && e.Type == run.FaultMeasured {
				why = e.Text
			}
		}
		if !strings.Contains(why, "on top of f1 disk.delay") {
			t.Errorf("why of f2 = %q", why)
		}
	})
}

func TestOverlappingFaultsAreEachConfirmedHealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		var spans sync.Map
		s.newMeter = func(kind string) fault.Meter {
			return &timingMeter{fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}, kind, &spans}
		}
		// By the time f2's heal can be verified, f1, which was active at f2's baseline, has ended. f4 begins just as f1
		// ends.
		recorder, err := runFaults(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "n1", Start: second, End: 6 * second},
			plan.Fault{ID: "f2", Kind: "disk.delay", On: "n1", Start: 2 * second, End: 5 * second, Params: plan.Params{"second": true}},
			plan.Fault{ID: "f3", Kind: "disk.delay", On: "n1", Start: 4 * second, End: 8 * second},
			plan.Fault{ID: "f4", Kind: "disk.delay", On: "n1", Start: 6 * second, End: 7 * second})
		if err != nil {
			t.Error(err)
		}
		for _, id := range []string{"f1", "f2", "f3", "f4"} {
			gone, bit := "", run.EffectUnmeasured
			for _, e := range recorder.events {
				if e.Fault == id && e.Type == run.FaultHealVerified {
					gone = fmt.Sprintf("%s: %s", e.Healed, e.Text)
				}
				if e.Fault == id && e.Type == run.FaultMeasured {
					bit = e.Bit
				}
			}
			if !strings.HasPrefix(gone, "yes: looked") || bit != run.EffectVerified {
				t.Errorf("%s: bit %s, gone %q", id, bit, gone)
			}
			if id == "f2" && !strings.Contains(gone,
				"changed between the baseline (f1 disk.delay) and the measurement (none)") {
				t.Errorf("%s does not say that its baseline was another: %q", id, gone)
			}
		}
	})
}

// A timingMeter adds up the time spent in its Measure calls.
type timingMeter struct {
	fakeMeter
	kind   string
	totals *sync.Map
}

func (m *timingMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	began := time.Now()
	<-ctx.Done()
	name := "first"
	if d.Bool("second") {
		name = "second"
	}
	was, _ := m.totals.LoadOrStore(name, time.Duration(0))
	m.totals.Store(name, was.(time.Duration)+time.Since(began))
	return fault.AnswerYes(map[string]any{"n": 1}, "as asked")
}

func (m *timingMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	return fault.Reading{}, fault.Answer{Yes: true, Why: "looked"}, nil
}

func TestOneShotFaultIsReportedHealedWhenItsEffectEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		s.endsAfter = 500 * time.Millisecond
		recorder, _ := runFaults(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "gc.pause", On: "n1", Start: second, End: second})
		assertEqual(t, "events", recorder.summaries(""),
			[]string{"1s fired n1", "1.5s measured yes", "1.5s healed", "1.5s verified yes"})
	})
}

// A waitingMeter waits for a paused node in its first measurement, and only its second one sees the pause's end.
type waitingMeter struct {
	fakeMeter
	calls int
}

func (m *waitingMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	if m.calls++; m.calls == 1 {
		time.Sleep(time.Second)
	}
	return fault.Reading{}, fault.Answer{Yes: m.calls > 1}, nil
}

func TestPauseThatEndsDuringAnInterimMeasurementIsMeasuredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		s.endsAfter = 2 * time.Second
		s.newMeter = func(string) fault.Meter { return &waitingMeter{fakeMeter: fakeMeter{env: s}} }
		recorder, _ := runFaults(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "process.pause", On: "n1", Start: second, End: second})
		if events := fmt.Sprint(recorder.summaries("")); !strings.Contains(events, "measured yes") {
			t.Error(events)
		}
	})
}

func TestAllUnsupportedFaultsAreReportedBeforeAnyIsInjected(t *testing.T) {
	s := newFakeEnv()
	s.probeErr = &fault.Unsupported{What: "fake", Why: "it is not there", Cure: "none"}
	n := New(t.Context(), s, clock.StartNow(), 1, func(run.Event) {})
	_, err := n.Prepare(t.Context(), []plan.Fault{{ID: "f1", Kind: "disk.delay"}, {ID: "f2", Kind: "net.delay"}})
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "f1: ") ||
		!strings.Contains(err.Error(), "f2: ") {
		t.Errorf("Prepare = %v", err)
	}
	s.probeErr = nil
	n = New(t.Context(), s, clock.StartNow(), 1, func(run.Event) {})
	got, err := n.Prepare(t.Context(), []plan.Fault{{ID: "f1", Kind: "disk.delay"}})
	if diff := cmp.Diff(map[string]run.Provider{"f1": {Name: "fake", Refused: map[string]string{}}}, got); err != nil ||
		diff != "" {
		t.Errorf("Prepare: %v\n%s", err, diff)
	}
	s.boundErr = errors.New("this host has 2 CPUs")
	n = New(t.Context(), s, clock.StartNow(), 1, func(run.Event) {})
	_, err = n.Prepare(t.Context(), []plan.Fault{{ID: "f1", Kind: "cpu.pin"}})
	if !errors.Is(err, errors.ErrUnsupported) ||
		!strings.Contains(err.Error(), "f1: cpu.pin by fake: this host has 2 CPUs") {
		t.Errorf("Prepare of a dose that this host cannot give = %v", err)
	}
}

func TestFaultsCanBeAddedListedAndRemovedAtRunTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		recorder := &eventRecorder{}
		n := New(t.Context(), s, clock.StartNow(), 1, recorder.emit)
		a, err := n.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n1"})
		if err != nil {
			t.Fatal(err)
		}
		b, err := n.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n2", End: 5 * second})
		if err != nil || a == b {
			t.Fatal(a, b, err)
		}
		if _, err := n.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n9"}); err == nil {
			t.Error("a fault on nobody was added")
		}
		time.Sleep(10 * second)
		list := n.List()
		if len(list) != 1 || list[0].ID != a || list[0].Bit != run.EffectVerified || list[0].Nodes[0] != "n1" {
			t.Errorf("list = %+v", list)
		}
		if err := n.Remove(t.Context(), b); err != nil {
			t.Errorf("remove a fault that is over: %v", err)
		}
		if err := n.Remove(t.Context(), a); err != nil {
			t.Error(err)
		}
		words := recorder.summaries(a)
		if !strings.HasSuffix(words[len(words)-1], "verified yes") {
			t.Errorf("events = %q", words)
		}
		if _, err := n.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n3"}); err != nil {
			t.Error(err)
		}
		if err := n.Close(t.Context()); err != nil || len(n.List()) != 0 {
			t.Errorf("Close = %v, left %v", err, n.List())
		}
		for name, forced := range s.activeCount {
			if forced != 0 {
				t.Errorf("%s: %d faults in force after Close", name, forced)
			}
		}
	})
}

func TestFaultsThatStartOrEndLaterThanPlannedAreReported(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		length, begun, ended time.Duration
		want                 string
		wrong                bool
	}{
		{second, 50 * ms, 50 * ms, "", false},
		{3 * second, 0, 740 * ms, "active for 3.74s (requested 3s): brownout could not heal it in time", true},
		{10 * second, 0, 740 * ms, "", false},
		{0, 0, second, "", false}, // a fault without a duration, such as a kill
		{3 * second, second, 0, "started 1s late and was active for 2s (requested 3s)", false},
		{3 * second, 2 * second, 0, "started 2s late and was active for 1s (requested 3s)", true},
		{3 * second, second, second, "started 1s late and was active for 3s (requested 3s)", true},
	} {
		if got, wrong := checkTiming(tt.length, tt.begun, tt.ended); got != tt.want || wrong != tt.wrong {
			t.Errorf("%v, begun %v and ended %v late: %q, %v; want %q, %v", tt.length, tt.begun, tt.ended, got, wrong,
				tt.want, tt.wrong)
		}
	}
}

// No node can be selected until the fault's planned end, so the fault must fail without being injected.
func TestFaultIsNotInjectedAfterItsPlannedEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnv()
		s.setLeader("", 8) // there is no leader until the fault's planned end
		time.AfterFunc(3*second, func() { s.setLeader("n4", 9) })
		recorder, err := runFaults(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "leader", Start: 2 * second, End: 3 * second})
		if err != nil {
			t.Error(err)
		}
		assertEqual(t, "actions", s.log, []string{"baseline n4"})
		if got := recorder.lastText(run.FaultFailed); !strings.Contains(got, "after its planned duration") ||
			!strings.Contains(got, "1.3") {
			t.Errorf("failed event = %q", got)
		}
	})
}

// A slowMeterEnv is a fakeEnv whose meters need two seconds to verify a fault.
type slowMeterEnv struct{ *fakeEnv }

func (slowMeterEnv) LooksFor(string, fault.Dose) time.Duration { return 2 * second }

// A failingMeter takes n samples and reports that the fault had no effect.
type failingMeter struct {
	fakeMeter
	samples int
}

func (m *failingMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	return fault.AnswerNo(map[string]any{"n": m.samples}, "only so many probes")
}

// A fault that is too short for its meter is reported as unmeasured, with its line in the scenario.
func TestVeryShortFaultIsReportedAsUnmeasured(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		kind   string
		length time.Duration
		n      int
		short  bool
	}{
		{"disk.delay", 300 * ms, 0, true},
		{"disk.delay", 300 * ms, 20, false}, // 20 samples are enough evidence against the fault
		{"disk.delay", 3 * second, 0, false},
		{"cpu.quota", 300 * ms, 20, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, recorder := newFakeEnv(), &eventRecorder{}
			s.newMeter = func(string) fault.Meter { return &failingMeter{fakeMeter{s, fault.Site{Nodes: []string{"n1"}}}, tt.n} }
			n := New(t.Context(), slowMeterEnv{s}, clock.StartNow(), 1, recorder.emit)
			if err := n.Play(t.Context(),
				[]plan.Fault{{ID: "f1", Kind: tt.kind, On: "n1", Start: second, End: second + tt.length, Line: 9}}); err != nil {
				t.Error(err)
			}
			text, unmeasured := recorder.lastText(run.FaultMeasured), slices.ContainsFunc(recorder.events,
				func(e run.Event) bool { return e.Bit == run.EffectUnmeasured })
			if short := strings.HasPrefix(text, "line 9: the fault is too short to verify"); short != tt.short ||
				unmeasured != tt.short {
				t.Errorf("%s for %v with %d probes: unmeasured %v, %q", tt.kind, tt.length, tt.n, unmeasured, text)
			}
		})
	}
}

// Prolonging a phase extends the faults that end with it, and postpones the faults that begin after it.
func TestExtendingAPhaseShiftsTheFaultSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, recorder := newFakeEnv(), &eventRecorder{}
		n := New(t.Context(), s, clock.StartNow(), 1, recorder.emit)
		time.AfterFunc(2*second, func() { n.Line().Hold(4 * second) })
		time.AfterFunc(8*second+second/2, func() { n.Line().Release() })
		if err := n.Play(t.Context(), []plan.Fault{
			{ID: "f1", Kind: "disk.delay", On: "n1", Start: second, End: 3 * second},
			{ID: "f2", Kind: "disk.delay", On: "n4", Start: second, End: 4 * second},
			{ID: "f3", Kind: "disk.delay", On: "n3", Start: 4 * second, End: 6 * second},
			{ID: "f4", Kind: "process.kill", On: "leader", Follow: "role", Start: second, End: 4 * second, Params: plan.Params{"every_ns": int64(2 * second)}},
		}); err != nil {
			t.Error(err)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
		assertEqual(t, "one that ends within the phase", recorder.summaries("f1"),
			[]string{"1s fired n1", "2.03s measured early yes", "2.99s measured yes", "3s healed", "3s verified yes"})
		assertEqual(t, "one that ends with the phase", recorder.summaries("f2"),
			[]string{"1s fired n4", "2.03s measured early yes", "3.99s measured yes", "8.5s healed", "8.5s verified yes"})
		assertEqual(t, "one that begins after it", recorder.summaries("f3"),
			[]string{"8.5s fired n3", "9.53s measured early yes", "10.49s measured yes", "10.5s healed", "10.5s verified yes"})
		if i := slices.Index(s.log, "inject n3"); i < 0 ||
			strings.Count(strings.Join(s.log[:i], "\n"), "inject n2") != 4 {
			t.Errorf("one that comes every 2s did not go on until then: %q", s.log)
		}
	})
}

func TestNameIdentifiesOneActiveFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(t.Context(), newFakeEnv(), clock.StartNow(), 1, new(eventRecorder).emit)
		f := plan.Fault{Kind: "disk.delay", On: "n1", Name: "slow"}
		for range 2 { // The name is free again after the removal.
			if _, err := n.Add(t.Context(), f); err != nil {
				t.Fatal(err)
			}
			if _, err := n.Add(t.Context(), f); err == nil || n.List()[0].Name != "slow" {
				t.Errorf("after a second fault of the same name: %v, %+v", err, n.List())
			}
			if err := n.Remove(t.Context(), "slow"); err != nil || len(n.List()) > 0 {
				t.Errorf("after the removal: %v, %+v", err, n.List())
			}
		}
	})
}
