package hunt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/plan"
	"brownout/internal/run"
)

var (
	shopNodes = plan.Target{Groups: []plan.Group{
		{Name: "web", Hostname: "web", Count: 2},
		{Name: "orders", Hostname: "orders", Count: 1, Serves: true},
		{Name: "migrate", Hostname: "migrate", Count: 1, Job: true},
	}}.Layout()
	shopCalls = []run.Call{
		{From: "client", To: "web-1", Port: 80, Protocol: run.CallHTTP, Method: "POST", Path: "/buy", Count: 200},
		{From: "web-1", To: "orders", Port: 80, Protocol: run.CallHTTP, Method: "POST", Path: "/orders/*", Count: 100},
		{From: "web-2", To: "orders", Port: 80, Protocol: run.CallHTTP, Method: "POST", Path: "/orders/*", Count: 100},
		{From: "orders", To: "web-2", Port: 90, Protocol: run.CallGRPC, Method: "/shop.Mail/Send", Count: 10},
		{From: "orders", To: "web-1", Port: 443, Protocol: run.CallTLS, Count: 1},
		{From: "migrate", To: "orders", Port: 80, Protocol: run.CallHTTP, Method: "PUT", Path: "/schema", Count: 1},
	}
)

const (
	orderCall = "web → orders:80 POST /orders/*"
	mailCall  = "orders → web:90 /shop.Mail/Send"
)

// A fakeShop is a Testbed for an application that makes shopCalls.
type fakeShop struct {
	fakeTestbed
	isBuggy func(search.Fault) bool // selects the faults that lose a request; may be nil
	isRare  func(search.Fault) bool // selects the faults that hit no request; may be nil

	mu     sync.Mutex
	rounds []search.Round // the search's runs, in the order of their starts
}

func (s *fakeShop) Run(ctx context.Context, r search.Round) (run.Result, error) {
	if !r.Again {
		s.mu.Lock()
		s.rounds = append(s.rounds, r)
		s.mu.Unlock()
	}
	return fakeTestbed(s.finish).Run(ctx, r)
}

func (s *fakeShop) finish(r search.Round) (run.Result, []run.Event, error) {
	res := cleanResult
	if r.RecordCalls {
		res.Calls = shopCalls
	}
	var events []run.Event
	for i, f := range r.Faults {
		id := fmt.Sprint("f", i+1)
		start := int64(r.Before + f.At)
		events = append(events, run.Event{Type: run.FaultFired, Fault: id, T: start})
		if s.isRare == nil || !s.isRare(f) {
			events = append(events, run.Event{Type: run.FaultMeasured, Fault: id, Kind: f.Kind, Bit: run.EffectVerified})
		}
		if s.isBuggy != nil && s.isBuggy(f) && res.Verdict != run.Violation {
			// The request was acknowledged before the fault, which hit its effect in the background.
			lost := []run.Conflict{{Label: "lost request", At: start - int64(100*time.Millisecond)}}
			res = run.Result{Verdict: run.Violation, Checks: []run.Check{{Verdict: run.Violation, Violations: lost}}}
		}
	}
	return res, events, nil
}

// faults returns the faults of the search's runs whose directories have the given prefix.
func (s *fakeShop) faults(prefix string) (all []search.Fault) {
	for _, r := range s.rounds {
		if strings.HasPrefix(filepath.Base(r.Dir), prefix) {
			all = append(all, r.Faults...)
		}
	}
	return all
}

// huntShop runs a hunt with faults on calls. configure may change the hunter, and may be nil.
func huntShop(t *testing.T, shop *fakeShop, configure func(*Hunter)) (r Report) {
	t.Helper()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		h := newTestHunter(shop, dir)
		h.Like.Nodes = shopNodes
		h.Like.Rate = 20
		h.Generator = NewGenerator(1, shopNodes, supportsAll)
		h.Jobs = 2
		if configure != nil {
			configure(h)
		}
		h.UseCalls(plan.Load{Timeout: 5 * time.Second}, supportsAll)
		var err error
		if r, err = h.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
	return r
}

func TestHuntTriesEachFaultOnEachCallBeforeOtherPlans(t *testing.T) {
	shop := &fakeShop{}
	r := huntShop(t, shop, nil)
	if r.Verdict() != run.Pass || r.Runs != len(shop.rounds) || r.Calls.RandomRuns == 0 {
		t.Errorf("%s after %d of %d runs, %d with random plans for calls", r.Verdict(), r.Runs, len(shop.rounds),
			r.Calls.RandomRuns)
	}
	i := slices.IndexFunc(shop.rounds, func(r search.Round) bool { return r.Label == "calls 2" })
	var got []string
	for _, f := range shop.rounds[i].Faults {
		f.At = 0
		got = append(got, f.String())
	}
	const order = `from: web, to: orders, port: 80, method: "POST", path: "/orders/*"`
	const mail = `from: orders, to: web, port: 90, method: "/shop.Mail/Send"`
	want := []string{
		"{at: 0s, for: 2.5s, http.lose_reply: {" + order + ", mode: reset, percent: 50%}}",
		"{at: 0s, for: 10s, grpc.lose_reply: {" + mail + ", mode: reset, percent: 50%}}",
		"{at: 0s, for: 2.5s, http.error: {" + order + ", status: 503}}",
		"{at: 0s, for: 5s, grpc.error: {" + mail + ", code: unavailable}}",
		"{at: 0s, for: 2.5s, http.lose_reply: {" + order + ", mode: drop, percent: 50%}}",
		"{at: 0s, for: 10s, grpc.lose_reply: {" + mail + ", mode: drop, percent: 50%}}",
		"{at: 0s, for: 6s, http.delay: {" + order + ", add: 5.5s}}",
		"{at: 0s, for: 6s, grpc.delay: {" + mail + ", add: 5.5s}}",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the first faults on calls:\n%s", diff)
	}
	isLight := func(r search.Round) bool { return r.Rate == 2 && r.Before == lightLoadWarmup }
	if !slices.ContainsFunc(shop.rounds, isLight) {
		t.Error("no run has a light load")
	}
	screen := strings.Join(strings.Fields(screenOf(t, r)), " ")
	for _, text := range []string{
		"27 of 27 faults on 2 calls", orderCall + ": all 14 faults", "orders → web:443: encrypted with TLS",
		"client → web:80 POST /buy: sent by the load",
	} {
		if !strings.Contains(screen, text) {
			t.Errorf("the result lacks %q:\n%s", text, screen)
		}
	}
}

func TestFaultsOnCallsDoNotChangeTheOtherPlansOfASeed(t *testing.T) {
	withCalls := &fakeShop{}
	huntShop(t, withCalls, nil)
	firstRun := func(s *fakeShop) string {
		return s.rounds[slices.IndexFunc(s.rounds, func(r search.Round) bool { return r.Label == "run 1" })].Timeline()
	}
	h := newTestHunter(nil, "")
	h.Like.Nodes = shopNodes
	h.Generator = NewGenerator(1, shopNodes, supportsAll)
	if got, want := firstRun(withCalls), h.FirstCase().Timeline(); got != want {
		t.Errorf("run 1 has\n%s\nwant\n%s", got, want)
	}
	stored := &fakeShop{}
	if r := huntShop(t, stored, func(h *Hunter) { h.Report.Runs = 1 }); r.Calls != nil || stored.faults("calls") != nil {
		t.Errorf("a hunt that began without calls has learned %+v", r.Calls)
	}
}

func TestFindingNamesItsCall(t *testing.T) {
	shop := &fakeShop{isBuggy: func(f search.Fault) bool { return strings.HasSuffix(f.Kind, ".error") }}
	r := huntShop(t, shop, func(h *Hunter) {
		h.ContinueAfterFinding = true
		h.ShrinkTimeout = 0
		h.TimeLimit = 3 * time.Minute
	})
	var calls []string
	for _, f := range r.Violations {
		calls = append(calls, f.Call)
		file, err := os.ReadFile(f.File)
		if err != nil || len(f.Faults) != 1 || !strings.Contains(string(file), "# Call: "+f.Call) {
			t.Errorf("%v: the finding has the faults %q and the file\n%s", err, f.Faults, file)
		}
	}
	if slices.Sort(calls); !slices.Equal(calls, []string{mailCall, orderCall}) || len(r.Unconfirmed) > 0 {
		t.Errorf("findings for %q, and %d unconfirmed", calls, len(r.Unconfirmed))
	}
}

func TestHuntGivesUpOnACallThatNoFaultHits(t *testing.T) {
	shop := &fakeShop{isRare: func(f search.Fault) bool { return f.Call == mailCall }}
	r := huntShop(t, shop, func(h *Hunter) { h.Jobs = 1 })
	rare := slices.DeleteFunc(shop.faults("calls"), func(f search.Fault) bool { return f.Call != mailCall })
	screen := strings.Join(strings.Fields(screenOf(t, r)), " ")
	if len(rare) > callPlansPerRun || !strings.Contains(screen, mailCall+": no fault hit it") {
		t.Errorf("%d faults on the rare call:\n%s", len(rare), screen)
	}
}

func TestResumedHuntContinuesWithTheCallsThatItHasLearned(t *testing.T) {
	onlyCalls := func(h *Hunter) {
		h.Generator = NewGenerator(1, shopNodes, func(search.Fault) bool { return false })
		h.TimeLimit = time.Minute
	}
	first := huntShop(t, &fakeShop{}, onlyCalls)
	_, before, all := first.Calls.count()
	shop := &fakeShop{}
	second := huntShop(t, shop, func(h *Hunter) {
		onlyCalls(h)
		h.Report = first
		h.TimeLimit = 5 * time.Minute
	})
	_, after, _ := second.Calls.count()
	learnedAgain := slices.ContainsFunc(shop.rounds, func(r search.Round) bool { return r.RecordCalls })
	if before == 0 || before == all || after != all || learnedAgain || second.Runs != first.Runs+len(shop.rounds) {
		t.Errorf("covered %d and then %d of %d faults in %d runs; learned again: %t", before, after, all, second.Runs,
			learnedAgain)
	}
}

func TestShardsSplitTheFaultsOnCalls(t *testing.T) {
	var sum *CallCoverage
	total := 0
	for i := range 3 {
		r := huntShop(t, &fakeShop{}, func(h *Hunter) { h.Campaign.Shard = shard.Shard{Index: i + 1, Count: 3} })
		_, covered, _ := r.Calls.count()
		total += covered
		sum = sum.plus(r.Calls)
	}
	if _, covered, all := sum.count(); covered != all || total != all || all == 0 {
		t.Errorf("the shards cover %d of %d faults, with %d plans", covered, all, total)
	}
}

// An application may need longer than the recovery timeout, for example until a circuit breaker closes.
func TestApplicationThatRecoversLateEndsItsRunButPasses(t *testing.T) {
	res := cleanResult
	res.Reason = run.EndedEarly
	res.Load.HTTP = true
	res.Progress.Verdict = "stalled"
	o := search.Case{Expect: []string{search.Linearizable}}.OutcomeOf(res, []run.Event{{Type: run.NodesNotRecovered, T: 1}})
	if !o.Kept || !strings.Contains(o.EndedEarly, "--recover") {
		t.Errorf("%+v", o)
	}
}

func TestCoverageExplainsFaultsThatWereInjectedAfterAFailure(t *testing.T) {
	r := huntShop(t, &fakeShop{isBuggy: func(f search.Fault) bool { return f.Kind == plan.HTTPError }}, nil)
	rows := fmt.Sprint(r.Summary().Sections)
	if !strings.Contains(rows, "not covered") || !strings.Contains(rows, "after a failure began") {
		t.Error(rows)
	}
}
