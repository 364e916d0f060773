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

// A fakeEnv is an in-memory environment. It is also its own provider, which only logs its calls. Its meters verify a
// fault while the provider has it injected.
type stage struct {
	mu            sync.Mutex
	st            []cluster.Status
	forced        map[string]int // number of active injections, by site
	log           []string
	refuse        error // error that Inject returns
	stuck         int   // number of Heal calls that fail before one succeeds
	reusableMeter time.Duration
	meterOf       func(kind string) fault.Meter
	wrap          func(fault.Injection) fault.Injection
	probe         error
	beyond        error // error that Bound returns
}

func newStage() *stage { return &stage{st: five(), forced: map[string]int{}} }

func (s *stage) note(format string, a ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = append(s.log, fmt.Sprintf(format, a...))
}

func (s *stage) Statuses(context.Context) []cluster.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.st)
}

func (s *stage) lead(name string, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.st {
		s.st[i].Term, s.st[i].Role = term, "follower"
		if s.st[i].Node == name {
			s.st[i].Role = "leader"
		}
	}
}

func (s *stage) Candidates(string) []fault.Candidate {
	return []fault.Candidate{{Name: "fake", Provider: s}}
}

func (s *stage) Meter(kind string, site fault.Site, _ fault.Dose) (fault.Meter, error) {
	if s.meterOf != nil {
		return s.meterOf(kind), nil
	}
	return &stageMeter{s, site}, nil
}
func (s *stage) Probe(context.Context) error { return s.probe }
func (s *stage) Bound(fault.Dose) error      { return s.beyond }

func (s *stage) Inject(_ context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	s.mu.Lock()
	refuse := s.refuse
	s.mu.Unlock()
	if refuse != nil {
		return nil, refuse
	}
	name := strings.Join(site.Names(), " ")
	s.note("inject %s", name)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forced[name]++
	i := &stageInjection{s: s, name: name}
	if s.reusableMeter > 0 {
		return stageFinite{i, s.reusableMeter}, nil
	}
	if s.wrap != nil {
		return s.wrap(i), nil
	}
	return i, nil
}

type stageInjection struct {
	s    *stage
	name string
}

func (i *stageInjection) Set(_ context.Context, d fault.Dose) error {
	i.s.note("set %s %v", i.name, d.Duration("add"))
	return nil
}

func (i *stageInjection) Heal(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	i.s.mu.Lock()
	defer i.s.mu.Unlock()
	if i.s.stuck > 0 {
		i.s.stuck--
		return errors.New("stuck")
	}
	i.s.log = append(i.s.log, "heal "+i.name)
	i.s.forced[i.name]--
	return nil
}

type stageFinite struct {
	*stageInjection
	reusableMeter time.Duration
}

func (i stageFinite) Done() <-chan struct{} {
	c := make(chan struct{})
	time.AfterFunc(i.reusableMeter, func() { close(c) })
	return c
}

type stageMeter struct {
	s    *stage
	site fault.Site
}

func (m *stageMeter) active() bool {
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	return m.s.forced[strings.Join(m.site.Names(), " ")] > 0
}

func (m *stageMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.s.note("baseline %s", strings.Join(m.site.Names(), " "))
	if m.active() {
		m.s.note("the baseline is not healthy")
	}
	fault.Sleep(ctx, 300*time.Millisecond)
	return fault.Reading{}, ctx.Err()
}

func (m *stageMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	yes := m.active()
	<-ctx.Done()
	return fault.Reading{Values: map[string]any{"n": 1}}, fault.Answer{Yes: yes, Why: "as asked"}, nil
}

func (m *stageMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	return fault.Reading{}, fault.Answer{Yes: !m.active(), Why: "looked"}, nil
}
func (m *stageMeter) Close() error { return nil }

// An eventRecorder records the events that a nemesis emits.
type tape struct {
	mu     sync.Mutex
	events []run.Event
}

func (t *tape) emit(e run.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events = append(t.events, e)
}

// summaries returns one short line for each event of a fault, or of all faults if fault is "". Times are rounded to 10
// ms.
func (t *tape) words(fault string) (out []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.events {
		if fault != "" && e.Fault != fault {
			continue
		}
		w := fmt.Sprintf("%v %s", time.Duration(e.T).Round(10*time.Millisecond), strings.TrimPrefix(string(e.Type), "fault."))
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

func (t *tape) text(typ run.EventType) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range slices.Backward(t.events) {
		if e.Type == typ {
			return e.Text
		}
	}
	return ""
}

func play(t *testing.T, s *stage, ctx context.Context, fs ...plan.Fault) (*tape, error) {
	t.Helper()
	tape := &tape{}
	n := New(t.Context(), s, clock.At(clock.Raw()), 1, tape.emit)
	err := n.Play(ctx, fs)
	for name, forced := range s.forced {
		if forced != 0 {
			t.Errorf("%s: %d faults in force after Play", name, forced)
		}
	}
	if left := n.List(); len(left) > 0 {
		t.Errorf("faults listed after Play: %v", left)
	}
	return tape, err
}

func same(t *testing.T, what string, got, want []string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

const s1 = time.Second

func TestPlayFiresMeasuresHealsAndVerifies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		tape, err := play(t, s, t.Context(), plan.Fault{ID: "f1", Kind: "disk.delay", On: "leader", Start: 2 * s1, End: 5 * s1})
		if err != nil {
			t.Error(err)
		}
		same(t, "events", tape.words(""), []string{
			"2s fired n2", "3.03s measured early yes", "4.99s measured yes", "5s healed", "5s verified yes",
		})
		same(t, "actions", s.log, []string{"baseline n2", "inject n2", "heal n2"})
	})
}

func TestAFaultHitsWhoHasTheRoleWhenItFires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		time.AfterFunc(1900*time.Millisecond, func() { s.lead("n4", 8) }) // after the baseline was taken
		tape, _ := play(t, s, t.Context(), plan.Fault{ID: "f1", Kind: "disk.delay", On: "leader", Start: 2 * s1, End: 3 * s1})
		same(t, "actions", s.log, []string{"baseline n2", "baseline n4", "inject n4", "heal n4"})
		if e := tape.words("")[0]; e != "2.3s fired n4" {
			t.Errorf("first event = %q", e)
		}
	})
}

func TestARoleThatMovesIsToldOnceAndOnlyFollowedIfAsked(t *testing.T) {
	for _, tt := range []struct {
		follow string
		want   []string
	}{
		{"", []string{"baseline n2", "inject n2", "heal n2"}},
		{"role", []string{"baseline n2", "inject n2", "heal n2", "baseline n4", "inject n4", "heal n4"}},
	} {
		t.Run("follow "+tt.follow, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage()
				time.AfterFunc(2*s1, func() { s.lead("n4", 8) })
				tape, _ := play(t, s, t.Context(), plan.Fault{ID: "f1", Kind: "disk.delay", On: "leader", Follow: tt.follow, Start: s1, End: 6 * s1})
				same(t, "actions", s.log, tt.want)
				moves := 0
				for _, w := range tape.words("") {
					if strings.HasSuffix(w, " role") {
						moves++
					}
				}
				if text := tape.text(run.RoleMoved); moves != 1 || !strings.Contains(text, "n4") {
					t.Errorf("role moved %d times, %q", moves, text)
				}
				told := slices.ContainsFunc(tape.events, func(e run.Event) bool { return e.Type == run.FaultChanged && slices.Equal(e.Nodes, []string{"n4"}) })
				if told != (tt.follow != "") {
					t.Errorf("told that it went to n4: %v", told)
				}
				if words := tape.words(""); words[len(words)-1] != "6s verified yes" {
					t.Errorf("events = %q", words)
				}
			})
		})
	}
}

func TestAnInterruptHealsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(3*s1/2, cancel) // no timer of the nemesis is due at this time
		tape, err := play(t, s, ctx,
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "n1", Start: s1, End: 60 * s1},
			plan.Fault{ID: "f2", Kind: "disk.delay", On: "n2", Start: 30 * s1, End: 60 * s1})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("Play = %v", err)
		}
		same(t, "events of f1", tape.words("f1"), []string{"1s fired n1", "1.5s measured yes", "1.5s healed", "1.5s verified yes"})
		same(t, "events of f2", tape.words("f2"), nil)
	})
}

func TestHealingNowEndsWhatIsInForceAndLeavesThePlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, tape := newStage(), &tape{}
		n := New(t.Context(), s, clock.At(clock.Raw()), 1, tape.emit)
		time.AfterFunc(3*s1, n.HealNow)
		time.AfterFunc(5*s1, n.HealNow) // no fault is active at this time
		if err := n.Play(t.Context(), []plan.Fault{
			{ID: "f1", Kind: "disk.delay", On: "n1", Start: s1, End: 60 * s1},
			{ID: "f2", Kind: "disk.delay", On: "n2", Start: 7 * s1, End: 9 * s1},
		}); err != nil {
			t.Error(err)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
		same(t, "events of f1", tape.words("f1"), []string{"1s fired n1", "2.03s measured early yes", "3s removed", "3s measured yes", "3s healed", "3s verified yes"})
		same(t, "events of f2", tape.words("f2"), []string{"7s fired n2", "8.03s measured early yes", "8.99s measured yes", "9s healed", "9s verified yes"})
	})
}

func TestWhatCannotBeInjectedIsAnEventAndTheOthersGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		s.refuse = errors.New("no room")
		tape, err := play(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "n1", Start: s1, End: 3 * s1},
			plan.Fault{ID: "f2", Kind: "disk.delay", On: "n9", Start: s1, End: 3 * s1})
		if err != nil {
			t.Error(err)
		}
		same(t, "events of f1", tape.words("f1"), []string{"0s failed"})
		if text := tape.text(run.FaultFailed); !strings.HasPrefix(text, "not applied: ") {
			t.Errorf("text = %q", text)
		}
		if w := tape.words("f2"); len(w) != 1 {
			t.Errorf("events of a selector that matches no node = %q", w)
		}
	})
}

func TestWhatCannotBeHealedIsTriedAgainThenTold(t *testing.T) {
	for _, tt := range []struct {
		name  string
		stuck int
		fails bool
	}{{"twice stuck", 2, false}, {"stuck for good", 1000, true}} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage()
				s.stuck = tt.stuck
				tape := &tape{}
				n := New(t.Context(), s, clock.At(clock.Raw()), 1, tape.emit)
				err := n.Play(t.Context(), []plan.Fault{{ID: "f1", Kind: "disk.delay", On: "n1", Start: s1, End: 2 * s1}})
				if (err != nil) != tt.fails || (n.Close(t.Context()) != nil) != tt.fails {
					t.Errorf("Play = %v", err)
				}
				if got := tape.text(run.FaultFailed); (got != "") != tt.fails {
					t.Errorf("failed event = %q", got)
				}
			})
		})
	}
}

func TestOverlappingFaultsAreMeasuredBesideEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		var spans sync.Map
		s.meterOf = func(kind string) fault.Meter {
			return &spanMeter{stageMeter{s, fault.Site{Nodes: []string{"n1"}}}, kind, &spans}
		}
		// f2 begins and ends within f1, on the same disk.
		tape, err := play(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "n1", Start: s1, End: 10 * s1},
			plan.Fault{ID: "f2", Kind: "disk.delay", On: "n1", Start: 4 * s1, End: 6 * s1, Params: plan.Params{"second": true}})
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
		for _, e := range tape.events {
			if e.Fault == "f2" && e.Type == run.FaultMeasured {
				why = e.Text
			}
		}
		if !strings.Contains(why, "on top of f1 disk.delay") {
			t.Errorf("why of f2 = %q", why)
		}
	})
}

func TestFaultsThatEndAcrossEachOtherAreVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		var spans sync.Map
		s.meterOf = func(kind string) fault.Meter {
			return &spanMeter{stageMeter{s, fault.Site{Nodes: []string{"n1"}}}, kind, &spans}
		}
		// By the time f2's heal can be verified, f1, which was active at f2's baseline, has ended. f4 begins just as f1
		// ends.
		tape, err := play(t, s, t.Context(),
			plan.Fault{ID: "f1", Kind: "disk.delay", On: "n1", Start: s1, End: 6 * s1},
			plan.Fault{ID: "f2", Kind: "disk.delay", On: "n1", Start: 2 * s1, End: 5 * s1, Params: plan.Params{"second": true}},
			plan.Fault{ID: "f3", Kind: "disk.delay", On: "n1", Start: 4 * s1, End: 8 * s1},
			plan.Fault{ID: "f4", Kind: "disk.delay", On: "n1", Start: 6 * s1, End: 7 * s1})
		if err != nil {
			t.Error(err)
		}
		for _, id := range []string{"f1", "f2", "f3", "f4"} {
			gone, bit := "", run.BitUnmeasured
			for _, e := range tape.events {
				if e.Fault == id && e.Type == run.FaultVerified {
					gone = fmt.Sprintf("%s: %s", e.Healed, e.Text)
				}
				if e.Fault == id && e.Type == run.FaultMeasured {
					bit = e.Bit
				}
			}
			if !strings.HasPrefix(gone, "yes: looked") || bit != run.BitYes {
				t.Errorf("%s: bit %s, gone %q", id, bit, gone)
			}
			if id == "f2" && !strings.Contains(gone,
				"changed between the baseline (f1 disk.delay) and the measurement (none)") {
				t.Errorf("%s does not say that its baseline was another: %q", id, gone)
			}
		}
	})
}

func TestAFaultRemovedByHandDoesNotWaitForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		tape := new(tape)
		n := New(t.Context(), s, clock.At(clock.Raw()), 1, tape.emit)
		var ids []string
		for range 2 {
			id, err := n.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n1"})
			if err != nil {
				t.Fatal(err)
			}
			ids = append(ids, id)
		}
		began := time.Now()
		if err := n.Remove(t.Context(), ids[0]); err != nil || time.Since(began) > 3*time.Second {
			t.Errorf("removed after %v: %v", time.Since(began), err)
		}
		if last := tape.events[len(tape.events)-1]; last.Type != run.FaultVerified ||
			!strings.Contains(last.Text, "still active here ("+ids[1]) {
			t.Errorf("last event %+v", last)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// A timingMeter adds up the time spent in its Measure calls.
type spanMeter struct {
	stageMeter
	kind  string
	spans *sync.Map
}

func (m *spanMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	began := time.Now()
	<-ctx.Done()
	name := "first"
	if d.Bool("second") {
		name = "second"
	}
	was, _ := m.spans.LoadOrStore(name, time.Duration(0))
	m.spans.Store(name, was.(time.Duration)+time.Since(began))
	return fault.Yes(map[string]any{"n": 1}, "as asked")
}

func (m *spanMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	return fault.Reading{}, fault.Answer{Yes: true, Why: "looked"}, nil
}

func TestAFaultWithoutLengthEndsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		s.reusableMeter = 500 * time.Millisecond
		tape, _ := play(t, s, t.Context(), plan.Fault{ID: "f1", Kind: "gc.pause", On: "n1", Start: s1, End: s1})
		same(t, "events", tape.words(""), []string{"1s fired n1", "1.5s measured yes", "1.5s healed", "1.5s verified yes"})
	})
}

func TestPrepareTellsAllThatIsMissing(t *testing.T) {
	s := newStage()
	s.probe = &fault.Unsupported{What: "fake", Why: "it is not there", Cure: "none"}
	n := New(t.Context(), s, clock.At(clock.Raw()), 1, func(run.Event) {})
	_, err := n.Prepare(t.Context(), []plan.Fault{{ID: "f1", Kind: "disk.delay"}, {ID: "f2", Kind: "net.delay"}})
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "f1: ") || !strings.Contains(err.Error(), "f2: ") {
		t.Errorf("Prepare = %v", err)
	}
	s.probe = nil
	n = New(t.Context(), s, clock.At(clock.Raw()), 1, func(run.Event) {})
	got, err := n.Prepare(t.Context(), []plan.Fault{{ID: "f1", Kind: "disk.delay"}})
	if diff := cmp.Diff(map[string]run.Provider{"f1": {Name: "fake", Refused: map[string]string{}}}, got); err != nil || diff != "" {
		t.Errorf("Prepare: %v\n%s", err, diff)
	}
	s.beyond = errors.New("this host has 2 CPUs")
	n = New(t.Context(), s, clock.At(clock.Raw()), 1, func(run.Event) {})
	_, err = n.Prepare(t.Context(), []plan.Fault{{ID: "f1", Kind: "cpu.pin"}})
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "f1: cpu.pin by fake: this host has 2 CPUs") {
		t.Errorf("Prepare of a dose that this host cannot give = %v", err)
	}
}

func TestFaultsByHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		tape := &tape{}
		n := New(t.Context(), s, clock.At(clock.Raw()), 1, tape.emit)
		a, err := n.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n1"})
		if err != nil {
			t.Fatal(err)
		}
		b, err := n.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n2", End: 5 * s1})
		if err != nil || a == b {
			t.Fatal(a, b, err)
		}
		if _, err := n.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n9"}); err == nil {
			t.Error("a fault on nobody was added")
		}
		time.Sleep(10 * s1)
		list := n.List()
		if len(list) != 1 || list[0].ID != a || list[0].Bit != run.BitYes || list[0].Nodes[0] != "n1" {
			t.Errorf("list = %+v", list)
		}
		if err := n.Remove(t.Context(), b); err == nil {
			t.Error("a fault that is over was removed")
		}
		if err := n.Remove(t.Context(), a); err != nil {
			t.Error(err)
		}
		words := tape.words(a)
		if !strings.HasSuffix(words[len(words)-1], "verified yes") {
			t.Errorf("events = %q", words)
		}
		if _, err := n.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "n3"}); err != nil {
			t.Error(err)
		}
		if err := n.Close(t.Context()); err != nil || len(n.List()) != 0 {
			t.Errorf("Close = %v, left %v", err, n.List())
		}
		for name, forced := range s.forced {
			if forced != 0 {
				t.Errorf("%s: %d faults in force after Close", name, forced)
			}
		}
	})
}

func TestMistimed(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		length, begun, ended time.Duration
		want                 string
		wrong                bool
	}{
		{s1, 50 * ms, 50 * ms, "", false},
		{3 * s1, 0, 740 * ms, "active for 3.74s (requested 3s): brownout could not heal it in time", true},
		{10 * s1, 0, 740 * ms, "", false},
		{0, 0, s1, "", false}, // a fault without a duration, such as a kill
		{3 * s1, s1, 0, "started 1s late and was active for 2s (requested 3s)", false},
		{3 * s1, 2 * s1, 0, "started 2s late and was active for 1s (requested 3s)", true},
		{3 * s1, s1, s1, "started 1s late and was active for 3s (requested 3s)", true},
	} {
		if got, wrong := mistimed(tt.length, tt.begun, tt.ended); got != tt.want || wrong != tt.wrong {
			t.Errorf("%v, begun %v and ended %v late: %q, %v; want %q, %v", tt.length, tt.begun, tt.ended, got, wrong, tt.want, tt.wrong)
		}
	}
}

func TestAFaultThatIsReadyAfterItsEndNeverBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage()
		s.lead("", 8) // there is no leader until the fault's planned end
		time.AfterFunc(3*s1, func() { s.lead("n4", 9) })
		tape, err := play(t, s, t.Context(), plan.Fault{ID: "f1", Kind: "disk.delay", On: "leader", Start: 2 * s1, End: 3 * s1})
		if err != nil {
			t.Error(err)
		}
		same(t, "actions", s.log, []string{"baseline n4"})
		if got := tape.text(run.FaultFailed); !strings.Contains(got, "after its planned duration") ||
			!strings.Contains(got, "1.3") {
			t.Errorf("failed event = %q", got)
		}
	})
}

// A slowMeterEnv is a fakeEnv whose meters need two seconds to verify a fault.
type slowStage struct{ *stage }

func (slowStage) LooksFor(string, fault.Dose) time.Duration { return 2 * s1 }

// A failingMeter takes n samples and reports that the fault had no effect.
type fewMeter struct {
	stageMeter
	n int
}

func (m *fewMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	return fault.No(map[string]any{"n": m.n}, "only so many probes")
}

func TestAFaultTooShortForItsProbeIsToldWithItsLine(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		kind   string
		length time.Duration
		n      int
		short  bool
	}{
		{"disk.delay", 300 * ms, 0, true},
		{"disk.delay", 300 * ms, 20, false}, // 20 samples are enough evidence against the fault
		{"disk.delay", 3 * s1, 0, false},
		{"cpu.quota", 300 * ms, 20, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, tape := newStage(), &tape{}
			s.meterOf = func(string) fault.Meter { return &fewMeter{stageMeter{s, fault.Site{Nodes: []string{"n1"}}}, tt.n} }
			n := New(t.Context(), slowStage{s}, clock.At(clock.Raw()), 1, tape.emit)
			if err := n.Play(t.Context(), []plan.Fault{{ID: "f1", Kind: tt.kind, On: "n1", Start: s1, End: s1 + tt.length, Line: 9}}); err != nil {
				t.Error(err)
			}
			text, unmeasured := tape.text(run.FaultMeasured), slices.ContainsFunc(tape.events, func(e run.Event) bool { return e.Bit == run.BitUnmeasured })
			if short := strings.HasPrefix(text, "line 9: the fault is too short to verify"); short != tt.short ||
				unmeasured != tt.short {
				t.Errorf("%s for %v with %d probes: unmeasured %v, %q", tt.kind, tt.length, tt.n, unmeasured, text)
			}
		})
	}
}

func TestAHeldPhaseKeepsItsFaultsAndPutsOffTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, tape := newStage(), &tape{}
		n := New(t.Context(), s, clock.At(clock.Raw()), 1, tape.emit)
		time.AfterFunc(2*s1, func() { n.Line().Hold(4 * s1) })
		time.AfterFunc(8*s1+s1/2, func() { n.Line().Release() })
		if err := n.Play(t.Context(), []plan.Fault{
			{ID: "f1", Kind: "disk.delay", On: "n1", Start: s1, End: 3 * s1},
			{ID: "f2", Kind: "disk.delay", On: "n4", Start: s1, End: 4 * s1},
			{ID: "f3", Kind: "disk.delay", On: "n3", Start: 4 * s1, End: 6 * s1},
			{ID: "f4", Kind: "process.kill", On: "leader", Follow: "role", Start: s1, End: 4 * s1, Params: plan.Params{"every_ns": int64(2 * s1)}},
		}); err != nil {
			t.Error(err)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
		same(t, "one that ends within the phase", tape.words("f1"), []string{"1s fired n1", "2.03s measured early yes", "2.99s measured yes", "3s healed", "3s verified yes"})
		same(t, "one that ends with the phase", tape.words("f2"), []string{"1s fired n4", "2.03s measured early yes", "3.99s measured yes", "8.5s healed", "8.5s verified yes"})
		same(t, "one that begins after it", tape.words("f3"), []string{"8.5s fired n3", "9.53s measured early yes", "10.49s measured yes", "10.5s healed", "10.5s verified yes"})
		if i := slices.Index(s.log, "inject n3"); i < 0 || strings.Count(strings.Join(s.log[:i], "\n"), "inject n2") != 4 {
			t.Errorf("one that comes every 2s did not go on until then: %q", s.log)
		}
	})
}
