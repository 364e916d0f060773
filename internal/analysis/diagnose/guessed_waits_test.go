package diagnose

import (
	"testing"

	"brownout/internal/run"
)

// msByWaitText holds the milliseconds that requests spend in each wait, in the syntax of [parsePart].
type msByWaitText map[string]float64

// nodeWithOneRequest returns a node that served one request in one millisecond of tracing. One waiting goroutine then
// stands for one millisecond of that request.
func nodeWithOneRequest(waits msByWaitText) *nodeTraffic {
	var parts []run.RequestPart
	for wait, ms := range waits {
		parts = append(parts, parsePart(ms, wait))
	}
	served := []run.RequestTotals{requestsFromCaller(clientEnd, 1, parts...)}
	return &nodeTraffic{tracedNS: 1e6, servedCount: 1, served: served}
}

func assertServedWaits(t *testing.T, name string, n *nodeTraffic, want msByWaitText) {
	t.Helper()
	gotMS := map[run.RequestWait]float64{}
	for _, p := range sumRequests(n.served, anyRequest).parts {
		gotMS[p.RequestWait] = float64(p.NS) / 1e6
	}
	wantMS := map[run.RequestWait]float64{}
	for wait, ms := range want {
		wantMS[parseWait(wait)] = ms
	}
	assertEqual(t, name, gotMS, wantMS)
}

func TestWaitBehindAPeerIsTheOwnCallUnlessTimedCallsCanDecide(t *testing.T) {
	for _, tt := range []struct {
		wait  string
		calls int64 // for 100 requests
		want  bool
	}{
		{"peer", 100, true},
		{"queued peer", 0, true},
		{"queued peer", 10, true},
		{"queued peer", 11, false},
		{"queued cpu", 0, false},
		{"unread peer", 0, false},
		{"blocked/request peer", 0, false},
		{"blocked/thread peer", 100, false},
		{"blocked/thread peer/relayed", 100, true},
		{"queued peer/relayed", 100, false},
	} {
		n := &nodeTraffic{servedCount: 100, calls: map[run.Endpoint]run.CallTotals{endpoint("db"): {Count: tt.calls}}}
		if got := n.isOwnCall(parseWait(tt.wait + " peer=db")); got != tt.want {
			t.Errorf("%s with %d calls: got %v, want %v", tt.wait, tt.calls, got, tt.want)
		}
	}
	assertEqual(t, "a measured call is no guess", mayBeOwnCall(parseWait("peer")), false)
}

func TestHealthChecksBesideAStreamAreNotTakenForTheRequestsCalls(t *testing.T) {
	traffic := oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(100, 1, "queued peer peer=n2")}})
	n := traffic.nodes["n1"]
	n.calls = map[run.Endpoint]run.CallTotals{endpoint("n2"): {Count: 1, NS: 1e6}}
	traffic.resolveGuessedWaits()
	assertEqual(t, "own calls", n.ownCallTimes(), map[run.Endpoint]float64{endpoint("n2"): 100e6})
}

func TestGuessedWaitsBecomeOwnCallsUpToTheTimeOfCallsAndHandshakes(t *testing.T) {
	n := nodeWithOneRequest(msByWaitText{
		"peer peer=db": 1, "blocked/thread peer/relayed peer=db": 2, "queued peer peer=db": 8,
		"unread peer peer=db": 8, "queued peer peer=cache": 8,
	})
	n.calls = map[run.Endpoint]run.CallTotals{endpoint("db"): {Count: 1, NS: 4e6, ConnectNS: 1e6}, endpoint("cache"): {Count: 1}}
	n.resolveOwnCalls()
	assertServedWaits(t, "waits", n, msByWaitText{
		"peer peer=db": 3, "blocked/thread peer/relayed peer=db": 2, "queued peer peer=db": 6,
		"unread peer peer=db": 8, "queued peer peer=cache": 8,
	})
}

func TestWaitOfAGoProgramIsAGuessUnlessMeasuredOrSampled(t *testing.T) {
	for wait, want := range map[string]bool{
		"queued": true, "unattributed": true, "blocked in=futex": true, "queued in=sleep": true,
		"blocked in=mutex": false, "unread": false, "cpu": false,
	} {
		assertEqual(t, wait, isGuessedWait(parseWait(wait)), want)
	}
}

func TestGoroutineSamplesReplaceIdleGuessesFirstAndAreScaledToThem(t *testing.T) {
	const sleep = "blocked/timer in=sleep"
	for _, tt := range []struct {
		name        string
		sleeping    float64
		waits, want msByWaitText
	}{
		{"behind CPU work", 4, msByWaitText{"queued": 4, "queued cpu": 4}, msByWaitText{sleep: 4, "queued cpu": 4}},
		{
			"behind a run queue", 4,
			msByWaitText{"queued": 4, "queued runnable": 4},
			msByWaitText{sleep: 4, "queued runnable": 4},
		},
		{"more than the idle guesses", 6, msByWaitText{"queued": 4, "queued cpu": 4}, msByWaitText{sleep: 6, "queued cpu": 2}},
		{"a measured wait stays", 8, msByWaitText{"queued": 4, "disk": 4}, msByWaitText{sleep: 4, "disk": 4}},
		{"stretched", 4, msByWaitText{"queued": 5}, msByWaitText{sleep: 5}},
		{"stretched by at most a half", 4, msByWaitText{"queued": 8}, msByWaitText{sleep: 6, "queued": 2}},
		{
			"not stretched to an own call", 4,
			msByWaitText{"queued peer peer=n2": 8},
			msByWaitText{sleep: 4, "queued peer peer=n2": 4},
		},
	} {
		n := nodeWithOneRequest(tt.waits)
		n.profile.parked = map[run.GoroutineWait]float64{run.WaitSleep: tt.sleeping}
		n.resolveGoroutineWaits()
		assertServedWaits(t, tt.name, n, tt.want)
	}
}

func TestSampledLockKeepsTheHolderOfItsGuessOrGetsTheUsualHolder(t *testing.T) {
	n := nodeWithOneRequest(msByWaitText{"queued disk": 4, "queued cpu": 2, "unattributed": 1})
	n.profile.parked = map[run.GoroutineWait]float64{run.WaitMutex: 7}
	n.resolveGoroutineWaits()
	assertServedWaits(t, "waits", n, msByWaitText{"blocked/request disk in=mutex": 5, "blocked/request cpu in=mutex": 2})
}

func TestIdleThreadIsNotTakenForTheHolderOfALock(t *testing.T) {
	for guess, want := range map[string]string{
		"queued peer peer=db": "queued peer peer=db", "queued cpu": "queued cpu", "queued runnable": "queued runnable",
		"queued disk/sync": "queued disk/sync", "queued blocked/timer": "queued blocked/timer",
		"queued blocked/thread": "", "queued": "",
	} {
		holder, ok := holderIn(parseWait(guess))
		assertEqual(t, guess+": ok", ok, want != "")
		if ok {
			holder.State = run.StateQueued
			assertEqual(t, guess, holder, parseWait(want))
		}
	}
}

func TestUsualHolderIsTheOneThatGuessesShowLongest(t *testing.T) {
	type parts = []run.RequestPart
	cpu := parsePart(3, "queued cpu")
	for _, tt := range []struct {
		name  string
		parts parts
		want  run.RequestState
	}{
		{"the longer one", parts{cpu, parsePart(4, "queued disk")}, run.StateDisk},
		{"the first of two equal ones", parts{cpu, parsePart(3, "queued disk")}, run.StateCPU},
		{"guesses add up", parts{cpu, parsePart(2, "queued disk"), parsePart(2, "blocked disk")}, run.StateDisk},
		{"an unread request is no guess", parts{cpu, parsePart(9, "unread disk")}, run.StateCPU},
		{"an idle thread holds nothing", parts{cpu, parsePart(9, "queued blocked/thread")}, run.StateCPU},
	} {
		n := &nodeTraffic{served: []run.RequestTotals{requestsFromCaller(clientEnd, 1, tt.parts...)}}
		assertEqual(t, tt.name, n.usualHolder(), run.RequestWait{WakerState: tt.want})
	}
}

func TestGoroutineWaitNamesItsHolderUnlessTheStacksContradictIt(t *testing.T) {
	for _, tt := range []struct {
		wait       run.GoroutineWait
		guess      string
		underMutex bool
		want       string
	}{
		{run.WaitMutex, "queued disk/sync", false, "blocked/request disk/sync in=mutex"},
		{run.WaitMutex, "queued peer peer=db", false, "blocked/request in=mutex"},
		{run.WaitMutex, "queued peer peer=db", true, "blocked/request peer peer=db in=mutex"},
		{run.WaitPool, "queued peer peer=db", false, "blocked/request peer peer=db in=pool"},
		{run.WaitChannel, "queued cpu", false, "blocked/thread cpu in=channel"},
		{run.WaitSleep, "queued cpu", false, "blocked/timer in=sleep"},
		{run.WaitGC, "queued cpu", false, "blocked/thread in=gc"},
	} {
		n := &nodeTraffic{profile: nodeProfile{callsUnderMutex: tt.underMutex}}
		assertEqual(t, tt.want, n.asGoroutineWait(tt.wait, parseWait(tt.guess)), parseWait(tt.want))
	}
}

func TestReplacingWaitsMovesAtMostTheLimitAndKeepsSharedParts(t *testing.T) {
	for _, tt := range []struct {
		limit, moved float64
		want         msByWaitText
	}{
		{-1e6, 0, msByWaitText{"queued": 6, "unattributed": 2, "cpu": 1}},
		{0, 0, msByWaitText{"queued": 6, "unattributed": 2, "cpu": 1}},
		{4e6, 4e6, msByWaitText{"disk": 4, "queued": 3, "unattributed": 1, "cpu": 1}},
		{9e6, 8e6, msByWaitText{"disk": 8, "cpu": 1}},
	} {
		waits := msByWaitText{"queued": 6, "unattributed": 2, "cpu": 1}
		n := nodeWithOneRequest(waits)
		otherPeriod := &nodeTraffic{served: []run.RequestTotals{n.served[0]}}
		moved := n.replaceWaits(tt.limit, isGuessedWait, func(run.RequestWait) run.RequestWait { return parseWait("disk") })
		assertEqual(t, "moved", moved, tt.moved)
		assertServedWaits(t, formatNS(tt.limit), n, tt.want)
		assertServedWaits(t, "another period", otherPeriod, waits)
	}
}
