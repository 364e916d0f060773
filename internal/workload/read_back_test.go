package workload

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"brownout/checker"
	"brownout/internal/analysis/readback"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// fakeShopClients is the number of clients of the load.
const fakeShopClients = 4

// A fakeShop is an application with the nodes n1 and n2. Its fields other than orders make it deviate from a correct
// application; each applies to the order with the ID 5 unless it says otherwise.
type fakeShop struct {
	status       int                     // the status of all acknowledgements; default 201
	lag          time.Duration           // how late the order appears
	backlog      time.Duration           // how much later than the previous one each order of the load appears
	secondAfter  time.Duration           // if set, the order takes effect again after this time
	timesOut     bool                    // the first attempt takes effect, but gets no reply
	unreadable   bool                    // the order's read-back hangs
	omitsID      bool                    // the reply has no field id
	separate     bool                    // each node has only its own orders
	findsAll     bool                    // every read-back finds one effect
	otherValue   func(value string) bool // whether a read-back that finds nothing sees another value
	overloaded   bool                    // after the load, all read-backs hang unless only one client sends them
	dropsTests   int                     // the number of test writes that are acknowledged and dropped
	routing      string                  // the load's; default any
	copyOnN2     func(count int64) int64 // changes the order's count on n2
	cacheFor     time.Duration           // how long any absence is cached
	keysOnQuery  bool                    // a query parameter bypasses that cache
	flushesEvery time.Duration           // all orders appear only at multiples of this time
	forgetsAll   bool                    // the load's orders disappear after it
	startsFor    time.Duration           // for this long after the load, all reads find nothing and all writes fail
	reusesIDs    bool                    // the reply's id is the number of orders, and the read-backs go by it

	servesFrom  time.Time
	cachedUntil map[string]time.Time
	mu          sync.Mutex
	orders      map[string][]time.Time // when each effect appears, by the request's value
	dials       int
	open        atomic.Int64 // the number of clients that are open
}

type fakeShopClient struct {
	*fakeShop
	node string
}

func (s *fakeShop) Dial(_ context.Context, to Cluster) (Client, error) {
	s.dials++
	s.open.Add(1)
	if strings.HasPrefix(to.Routing, "n") {
		return &fakeShopClient{s, to.Routing}, nil
	}
	return &fakeShopClient{s, fmt.Sprint("n", 1+s.dials%2)}, nil
}

func (c *fakeShopClient) Close() error {
	c.open.Add(-1)
	return nil
}

func (c *fakeShopClient) Do(ctx context.Context, req history.Request) history.Reply {
	isOverloaded := c.overloaded && c.open.Load() > fakeShopClients+1
	if (isOverloaded || (c.unreadable && req.Value == "v5")) && req.Data != "" {
		<-ctx.Done()
		return history.Reply{Outcome: history.Unknown, Err: errors.New("timeout")}
	}
	time.Sleep(time.Millisecond)
	c.mu.Lock()
	defer c.mu.Unlock()
	name := req.Value
	if c.separate {
		name += c.node
	}
	if req.Data == "" || req.Data == payload.TestWrite {
		return c.write(name)
	}

	var query payload.ReadBack
	if json.Unmarshal([]byte(req.Data), &query) == nil && c.reusesIDs {
		name = query.Fields["id"]
	}
	if query.BypassCache && c.keysOnQuery {
		delete(c.cachedUntil, name)
	}
	seen := payload.Effect{Path: "/" + req.Value, Seen: "this", Count: c.count(name)}
	seen.Differs = seen.Count == 0 && c.otherValue != nil && c.otherValue(req.Value)
	if c.findsAll {
		seen.Count = 1
	}
	return history.Reply{Outcome: history.OK, Node: c.node, Data: payload.Encode(seen)}
}

func (c *fakeShopClient) count(name string) (count int64) {
	now := time.Now()
	if now.Before(c.servesFrom) || now.Before(c.cachedUntil[name]) {
		return 0
	}

	for _, at := range c.orders[name] {
		if !at.After(now) {
			count++
		}
	}
	if count == 0 {
		c.cachedUntil[name] = now.Add(c.cacheFor)
	}
	if name == "v5" && c.node == "n2" && c.copyOnN2 != nil {
		return c.copyOnN2(count)
	}
	return count
}

func (c *fakeShopClient) write(name string) history.Reply {
	if time.Now().Before(c.servesFrom) {
		return history.Reply{Outcome: history.Unknown, Err: errors.New("HTTP 404")}
	}
	if c.reusesIDs {
		name = fmt.Sprint(len(c.orders))
	}

	reply := payload.HTTPReply{Status: max(c.status, 201), Fields: map[string]string{"id": name}}
	at := time.Now().Truncate(c.flushesEvery).Add(c.flushesEvery)
	switch isTest := len(name) > len("v1000n1"); {
	case isTest && c.dropsTests > 0:
		c.dropsTests--
		at = at.Add(time.Hour)
	case !isTest:
		at = at.Add(time.Duration(len(c.orders)-sampleWrites-1) * c.backlog)
	}
	if name == "v5" {
		at = at.Add(c.lag)
		if c.secondAfter > 0 {
			c.orders[name] = append(c.orders[name], time.Now().Add(c.secondAfter))
		}
		if c.omitsID {
			reply.Fields = nil
		}
	}
	c.orders[name] = append(c.orders[name], at)
	if name == "v5" && c.timesOut {
		c.timesOut = false
		return history.Reply{Outcome: history.Unknown, Err: errors.New("timeout")}
	}
	return history.Reply{Outcome: history.OK, Node: c.node, Data: payload.Encode(reply)}
}

// runAndReadBack runs a load of about 20 orders against the shop, and returns the verdicts of the two checks, or the
// error of the test before the load.
func runAndReadBack(t *testing.T, shop *fakeShop, v plan.HTTPVerify, retries int, recovery time.Duration) string {
	if shop.orders == nil {
		shop.orders = map[string][]time.Time{}
	}
	shop.cachedUntil = map[string]time.Time{}
	order := plan.HTTPRequest{Name: "order", Verify: []plan.HTTPVerify{v}}
	spec := Spec{
		ClockZero: clock.MonotonicNow() + int64(time.Hour), Seed: 1, End: time.Second,
		Endpoints: []Endpoint{{Node: "n1"}, {Node: "n2"}}, SpoolPath: filepath.Join(t.TempDir(), "spool"),
		Load: plan.Load{
			Kind: plan.HTTPKind, HTTP: &plan.HTTPLoad{Requests: []plan.HTTPRequest{order}}, Rate: 20,
			Clients: fakeShopClients,
			Keys:    10, Dist: "uniform", Mix: []plan.Share{{Kind: "order", P: 1}}, Timeout: time.Second,
			Endpoints: cmp.Or(shop.routing, plan.RouteAny), Retries: retries,
		},
	}
	spool, err := os.Create(spec.SpoolPath)
	if err != nil {
		t.Fatal(err)
	}
	defer spool.Close()
	p, err := newPool(t.Context(), spec, shop, history.NewRecorder(spool))
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	time.Sleep(shop.flushesEvery * 9 / 10) // The first test writes then appear soon.
	if first, err := p.sendFirstWrite(t.Context(), 15*time.Second); err != nil || first.ReadBackError != "" {
		return fmt.Sprint(first.ReadBackError, err)
	}
	beforeLoad := maps.Clone(shop.orders)
	time.Sleep(time.Until(p.clock.Time(0)))
	if _, err := p.run(t.Context(), sleepUntil, nil); err != nil {
		t.Fatal(err)
	}

	shop.servesFrom = time.Now().Add(shop.startsFor)
	if shop.forgetsAll {
		shop.orders = beforeLoad
	}
	if _, err := p.readBackRequests(t.Context(), 20*time.Second, recovery, nil); err != nil {
		t.Fatal(err)
	}
	c := readback.New(readback.Options{Load: spec.Load.HTTP})
	for op, err := range history.ReadOpenSpool(spec.SpoolPath) {
		if err != nil || !json.Valid([]byte(op.Data)) {
			t.Fatal(op, err)
		}
		c.Add(&op)
	}
	findings, _ := c.Findings(t.Context(), checker.Options{})
	_, missingCopies := c.MissingCopies()
	return fmt.Sprintf("%s %s: %s; %s; %s.", findings[0].Verdict, findings[1].Verdict, findings[0].Why,
		c.Attempts().Describe(), missingCopies)
}

func TestReadBacksWaitForLateEffectsAndBlameOnlyTheApplication(t *testing.T) {
	const recovery = 15 * time.Second
	before := []time.Time{{}}
	isFirst := func(value string) bool { return value == "v1" }
	twice := func(count int64) int64 { return 2 * count }
	none := func(int64) int64 { return 0 }
	isAny := func(string) bool { return true }
	for _, tt := range []struct {
		name        string
		shop        *fakeShop
		path        string
		within      time.Duration
		retries     int
		isUnsettled bool
		want        string
	}{
		{name: "correct", shop: &fakeShop{}, want: "ok ok"},
		{name: "lags", shop: &fakeShop{lag: 14 * time.Second}, want: "ok ok"},
		{name: "loses", shop: &fakeShop{lag: 25 * time.Second}, want: "illegal ok"},
		{name: "lags after a 202", shop: &fakeShop{lag: 35 * time.Second, status: 202}, want: "ok ok"},
		{name: "loses after a 202", shop: &fakeShop{lag: time.Hour, status: 202}, want: "illegal ok"},
		{name: "lags within its limit", shop: &fakeShop{lag: 5 * time.Minute}, within: 6 * time.Minute, want: "ok ok"},
		{name: "lags beyond its limit", shop: &fakeShop{lag: 9 * time.Second}, within: time.Second, want: "illegal ok"},
		{name: "catches up", shop: &fakeShop{backlog: 5 * time.Second}, want: "ok ok"},
		{name: "never catches up", shop: &fakeShop{backlog: 14 * time.Second}, want: "unknown ok"},
		{name: "has not recovered", shop: &fakeShop{lag: time.Hour}, isUnsettled: true, want: "unknown ok"},
		{
			name: "duplicate in the backlog", shop: &fakeShop{backlog: time.Second, secondAfter: 12 * time.Second},
			want: "ok illegal",
		},
		{name: "duplicate without a reply", shop: &fakeShop{timesOut: true, secondAfter: 1}, want: "ok illegal"},
		{name: "late duplicate", shop: &fakeShop{timesOut: true, secondAfter: 3 * time.Second}, want: "ok illegal"},
		{name: "the load's own retry", shop: &fakeShop{timesOut: true}, retries: 1, want: "ok ok"},
		{
			name: "one read-back hangs", shop: &fakeShop{unreadable: true},
			want: "unknown unknown: durability undecided: 1 of",
		},
		{name: "serves only one client", shop: &fakeShop{overloaded: true}, want: "ok ok"},
		{name: "nodes share no data", shop: &fakeShop{separate: true}, want: "ok ok"},
		{name: "id from the reply", shop: &fakeShop{}, path: "/{reply.id}", want: "ok ok"},
		{name: "a lost reply had the id", shop: &fakeShop{timesOut: true}, path: "/{reply.id}", want: "ok unknown"},
		{name: "replicas agree", shop: &fakeShop{routing: "n1"}, want: "0 refuted, 0 unobserved; ."},
		{name: "duplicate on one replica", shop: &fakeShop{copyOnN2: twice}, want: "ok illegal"},
		{name: "duplicate on an unused replica", shop: &fakeShop{copyOnN2: twice, routing: "n1"}, want: "ok illegal"},
		{name: "missing on one replica", shop: &fakeShop{copyOnN2: none}, want: "order 5 is missing on n2"},
		{name: "only an unused replica has it", shop: &fakeShop{copyOnN2: none, routing: "n2"}, want: "illegal ok"},
		{name: "shards lack no copies", shop: &fakeShop{separate: true}, want: "0 refuted, 0 unobserved; ."},
		{name: "caches absence", shop: &fakeShop{cacheFor: 9 * time.Hour}, want: "0 refuted, 0 unobserved"},
		{name: "lags behind a cache", shop: &fakeShop{cacheFor: time.Minute, lag: 5 * time.Second}, want: "ok ok"},
		{name: "loses behind a cache", shop: &fakeShop{cacheFor: time.Minute, lag: time.Hour}, want: "illegal ok"},
		{
			name: "lags behind a lasting cache", shop: &fakeShop{cacheFor: time.Hour, lag: 5 * time.Second},
			want: "a cache may hide it",
		},
		{
			name: "initial data behind a cache",
			shop: &fakeShop{cacheFor: time.Minute, orders: map[string][]time.Time{"v1": before}}, want: "(1 skipped",
		},
		{
			name: "lags behind a cache that can be bypassed",
			shop: &fakeShop{cacheFor: time.Hour, keysOnQuery: true, lag: 5 * time.Second}, want: "ok ok",
		},
		{name: "starts slowly", shop: &fakeShop{startsFor: 25 * time.Second}, want: "ok ok"},
		{name: "never starts", shop: &fakeShop{startsFor: time.Hour}, want: "the node does not serve again"},
		{name: "forgets all", shop: &fakeShop{forgetsAll: true}, want: "illegal not_checked"},
		{
			name: "forgets all, and its counter", shop: &fakeShop{forgetsAll: true, reusesIDs: true}, path: "/{reply.id}",
			want: ": 0 proved",
		},
		{
			name: "reply without an id", shop: &fakeShop{omitsID: true}, path: "/{reply.id}",
			want: "reply has no field id",
		},
		{
			name: "initial data", shop: &fakeShop{orders: map[string][]time.Time{"v1": before, "v2": before}},
			want: "(2 skipped",
		},
		{name: "other initial data", shop: &fakeShop{otherValue: isFirst}, want: "(1 skipped"},
		{name: "a periodic worker", shop: &fakeShop{flushesEvery: 5 * time.Second, otherValue: isFirst}, want: "(1 skipped"},
		{name: "a default value", shop: &fakeShop{otherValue: isAny, lag: time.Hour}, want: "illegal ok"},
		{name: "drops a test write", shop: &fakeShop{dropsTests: 5}, want: "ok ok"},
		{name: "finds nothing", shop: &fakeShop{dropsTests: 99}, want: "no test write was found within 15s"},
		{name: "wrong field", shop: &fakeShop{}, path: "/{reply.number}", want: "reply has no JSON field number"},
		{name: "finds anything", shop: &fakeShop{findsAll: true}, want: "a request that was never sent"},
	} {
		synctest.Test(t, func(t *testing.T) {
			v := plan.HTTPVerify{Path: "/{id}", Count: ".", Within: tt.within}
			if tt.path != "" {
				v.Path = tt.path
			}
			wait := recovery
			if tt.isUnsettled {
				wait = 0
			}
			if got := runAndReadBack(t, tt.shop, v, tt.retries, wait); !strings.Contains(got, tt.want) {
				t.Errorf("%s: %s\nwant %s", tt.name, got, tt.want)
			}
		})
	}
}

func TestUnusedIDHasTheFormOfTheApplicationsIDs(t *testing.T) {
	for id, want := range map[string]string{
		"17":                                   "2099999999",
		"1152921504606846976":                  "1152921504662402532",
		"order-17":                             "orbcr-73999999",
		"123e4567-e89b-42d3-a456-42661417c0de": "123e4567-e89b-42d3-a456-42667073a6bc",
	} {
		if got := unusedID(id); got != want {
			t.Errorf("%s: got %s, want %s", id, got, want)
		}
	}
}
