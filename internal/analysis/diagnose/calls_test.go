package diagnose

import (
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// callingTraffic returns ten requests to web. Each consists of parts, and makes perRequest calls that wait callMS for
// the disk of db.
func callingTraffic(perRequest int64, callMS float64, parts ...run.RequestPart) *clusterTraffic {
	t := oneSecondOfTraffic(requestsByNode{
		"web": {requestsFromCaller(clientEnd, 10, parts...)},
		"db":  {requestsFromCaller("web", 10*perRequest, parsePart(callMS, "disk"))},
	})
	t.nodes["web"].calls = map[run.Endpoint]run.CallTotals{
		endpoint("db"): {Count: 10 * perRequest, NS: 10 * perRequest * int64(callMS*1e6)},
	}
	return t
}

// directCalls is like [callingTraffic] for requests that do nothing but wait for their own calls.
func directCalls(perRequest int64, callMS float64) *clusterTraffic {
	return callingTraffic(perRequest, callMS, parsePart(float64(perRequest)*callMS, "peer peer=db"))
}

func TestTimeBeyondTheOwnCallsIsAQueueInTheCaller(t *testing.T) {
	disk := delaySite{run.InDisk, "db", ""}
	lock := delaySite{run.OnLocks, "web", ""}
	workers := delaySite{run.Queued, "web", ""}
	queued := func(wait string) *clusterTraffic {
		return callingTraffic(1, 6, parsePart(4, "peer peer=db"), parsePart(20, wait+" peer=db"))
	}
	noCalls := oneSecondOfTraffic(requestsByNode{"web": {requestsFromClients(10, 1, "cpu")}})
	for _, tt := range []struct {
		name           string
		before         *clusterTraffic
		wait           string
		account, blame timeBySite // blame is nil if it equals the account
	}{
		{"no baseline", nil, "unread peer", timeBySite{disk: 4e6, workers: 20e6}, nil},
		{"an unchanged call", directCalls(1, 4), "blocked/request peer", timeBySite{disk: 4e6, lock: 20e6}, nil},
		{"a guess is partly the own call", directCalls(1, 6), "queued peer", timeBySite{disk: 6e6, workers: 18e6}, nil},
		{"a helper thread's call", directCalls(1, 6), "blocked/thread peer", timeBySite{disk: 6e6, lock: 18e6}, nil},
		{
			"a slower call", directCalls(1, 1), "blocked/request peer",
			timeBySite{disk: 4e6, lock: 20e6},
			timeBySite{disk: 24e6},
		},
		{"a lock around a new call", noCalls, "blocked/request peer", timeBySite{disk: 4e6, lock: 20e6}, nil},
		{"workers in a new call", noCalls, "unread peer", timeBySite{disk: 4e6, workers: 20e6}, timeBySite{disk: 24e6}},
	} {
		if tt.blame == nil {
			tt.blame = tt.account
		}
		r := analysisOf(tt.before, queued(tt.wait))
		assertEqual(t, tt.name+": account", timeBySiteOf(r.now.account), tt.account)
		assertEqual(t, tt.name+": blame", timeBySiteOf(r.now), tt.blame)
	}
}

func TestLateProbeDoesNotAddMoreTimeThanTheClientsWaited(t *testing.T) {
	traffic := eightRequests(parsePart(2, "cpu"))
	traffic.links = statsByLink{{clientEnd, "n1"}: {baseRTT: 1e6, queueDelay: 30e6}, {"n1", "n2"}: {queueDelay: 30e6}}
	traffic.limitClientLinks(8 * 4e-3) // eight operations a second, of 4 ms each
	assertEqual(t, "links", traffic.links,
		statsByLink{{clientEnd, "n1"}: {baseRTT: 1e6, queueDelay: 1e6}, {"n1", "n2"}: {queueDelay: 30e6}})
}

func TestEdgesOfASlowdownAreAnalyzedIfTheyHoldMostOfItsAddedTime(t *testing.T) {
	slowdown := run.Span{Start: 4e9, End: 8e9}
	for stallAt, want := range map[int64]run.Span{6e9: withoutEdges(slowdown), 7.8e9: slowdown} {
		o := &Observations{
			ops:        []packedOp{timedOp(history.Put, 1e9, 1e9, 1.001e9), timedOp(history.Put, stallAt, stallAt, stallAt+2e8)},
			maxLatency: 2e8,
		}
		assertEqual(t, formatNS(float64(stallAt)), o.representativePart(slowdown, run.Span{End: 3e9}), want)
	}
}

func TestExtraCallsAreBlamedOnTheCallerButAccountedAtThePeer(t *testing.T) {
	disk := delaySite{run.InDisk, "db", ""}
	r := analysisOf(directCalls(1, 1), directCalls(4, 1))
	assertEqual(t, "blame", timeBySiteOf(r.now), timeBySite{{inExtraCalls, "web", "db"}: 3e6, disk: 1e6})
	assertEqual(t, "account", timeBySiteOf(r.now.account), timeBySite{disk: 4e6})
	r = analysisOf(nil, directCalls(manyCalls, 1))
	assertEqual(t, "account without a baseline", timeBySiteOf(r.now.account), timeBySite{disk: manyCalls * 1e6})
}

func TestQueueStaysInTheCallerIfNoRequestMadeACallOfItsOwn(t *testing.T) {
	walk := eightRequests(parsePart(5, "unread peer peer=db")).
		walkCallGraph(map[string]server{"n1": {slowerLinks: map[string]bool{"db": true}}}, isFromClient)
	assertEqual(t, "blame", timeBySiteOf(walk), timeBySite{{run.Queued, "n1", ""}: 5e6})
}

func TestPeersRequestsExplainOnlyAsMuchTimeAsTheyTook(t *testing.T) {
	traffic := callingTraffic(1, 2, parsePart(8, "peer peer=db"))
	traffic.links = statsByLink{newLinkEnds("web", "db"): {baseRTT: 0.5e6}} // a quarter of each call
	assertEqual(t, "time", timeBySiteOf(analysisOf(nil, traffic).now), timeBySite{
		{run.OnLink, "web", "db"}: 2e6, {run.InDisk, "db", ""}: 2e6, {run.OnDownstream, "web", "db"}: 4e6,
	})
}

func TestPeerThatIsBlamedForAQueueIsShownWithItsOwnTime(t *testing.T) {
	s := topSuspect(analysisOf(directCalls(1, 1),
		callingTraffic(1, 5, parsePart(5, "peer peer=db"), parsePart(20, "unread peer peer=db"))))
	assertEqual(t, "share and time", []float64{*s.Share, s.Signals[0].Now}, []float64{1, 5e6})
	if !strings.Contains(strings.Join(s.Evidence, "\n"), "also queued for 20ms in the caller") {
		t.Errorf("the evidence does not mention the queue: %q", s.Evidence)
	}
}

func TestQueueWithoutABaselineNamesThePeerAndIsNotCertain(t *testing.T) {
	s := topSuspect(analysisOf(nil,
		callingTraffic(1, 38, parsePart(38, "peer peer=db"), parsePart(200, "unread peer peer=db"))))
	if formatSuspect(s) != "overload web" || s.Confidence != confidencePossible ||
		!strings.Contains(s.Remedy, "add workers") || !strings.Contains(s.Remedy, "calls to db") {
		t.Errorf("got %+v, want a possible overload of web, with a remedy for its workers and for db", s)
	}
}

func TestAnswerSaysWhetherTheCountOrTheCostOfCallsGrew(t *testing.T) {
	for _, tt := range []struct {
		name        string
		before, now *clusterTraffic
		want        string
		grew        run.Factor
		says        string
	}{
		{"more calls", directCalls(1, 1), directCalls(40, 1), "downstream web db", run.FactorCount, "1 → 40"},
		{"slower calls", directCalls(2, 1), directCalls(2, 9), "disk db", run.FactorCost, "1ms → 9ms"},
		{"mostly more calls", directCalls(1, 1), directCalls(40, 2), "downstream web db", run.FactorBoth, "batch"},
		{"mostly slower calls", directCalls(1, 1), directCalls(2, 40), "disk db", run.FactorBoth, "1ms → 40ms"},
		{"many fast calls", nil, directCalls(manyCalls, 2), "downstream web db", run.FactorCount, "batch"},
		{"few fast calls", nil, directCalls(manyCalls-1, 2), "disk db", "", "7 per request"},
		{"many slow calls", nil, directCalls(manyCalls, 10), "disk db", "", "10ms each"},
	} {
		s := topSuspect(analysisOf(tt.before, tt.now))
		if formatSuspect(s) != tt.want || s.Grew != tt.grew ||
			!strings.Contains(strings.Join(s.Evidence, "\n")+s.Remedy, tt.says) {
			t.Errorf("%s: got %+v, want %s, with the factor %q and the text %q", tt.name, s, tt.want, tt.grew, tt.says)
		}
	}
}

func TestHealthyDiskIsNotRepairedIfOnlyTheNumberOfFsyncsGrew(t *testing.T) {
	syncing := func(perRequest, ms float64) *clusterTraffic {
		traffic := eightRequests(parsePart(0.1, "cpu"), parsePart(perRequest*ms, "disk/sync"))
		traffic.nodes["n1"].profile = nodeProfile{fsyncsPerNS: 8 * perRequest / 1e9, fsyncLatency: ms * 1e6}
		return traffic
	}
	for _, tt := range []struct {
		name        string
		before, now *clusterTraffic
		want        run.Factor
	}{
		{"more fsyncs", syncing(1, 1), syncing(10, 1), run.FactorCount},
		{"slower fsyncs", syncing(1, 1), syncing(1, 10), run.FactorCost},
		{"new fsyncs on a fast disk", syncing(0, 0), syncing(1, 1), run.FactorCount},
		{"new fsyncs on a slow disk", syncing(0, 0), syncing(1, 30), ""},
	} {
		s := topSuspect(analysisOf(tt.before, tt.now))
		assertEqual(t, tt.name, s.Grew, tt.want)
		assertEqual(t, tt.name+": remedy", strings.HasPrefix(s.Remedy, "sync less often"), tt.want == run.FactorCount)
	}
}

func TestLockOfAnOpenTransactionIsBlamedOnASlowerLinkToItsClient(t *testing.T) {
	for rtt, want := range map[float64]string{0.1e6: "locks n1", 5e6: "network n1 client"} {
		before := eightRequests(parsePart(1, "cpu"))
		before.links = statsByLink{{clientEnd, "n1"}: {baseRTT: 0.1e6}}
		now := eightRequests(parsePart(1, "cpu"), parsePart(40, "blocked/request blocked/client peer=client"))
		now.links = statsByLink{{clientEnd, "n1"}: {baseRTT: rtt}}
		assertEqual(t, formatNS(rtt), formatSuspect(topSuspect(analysisOf(before, now))), want)
	}
}

func TestSaturatedLinkIsOneCauseForBothEndsAndNeedsMoreBandwidth(t *testing.T) {
	traffic := oneSecondOfTraffic(requestsByNode{
		"web": {requestsFromClients(10, 50, "peer peer=db")},
		"db":  {requestsFromCaller("web", 10, parsePart(30, "unsent/congestion"))},
	})
	traffic.nodes["web"].calls = map[run.Endpoint]run.CallTotals{
		endpoint("db"): {Count: 10, NS: 500e6, MatchedAtCallee: 10, NetworkNS: 200e6},
	}

	r := analysisOf(nil, traffic)
	s := topSuspect(r)
	if len(findingOfRequests(r).table.groups()) != 1 || *s.Share < 0.99 || !strings.HasPrefix(s.Remedy, remedySendLess) {
		t.Errorf("got %+v, want one link that explains everything, with the remedy %q", s, remedySendLess)
	}
}

func TestSimilarDelaysOnTheLinksOfOneNodeAreOneCause(t *testing.T) {
	r := analysisOf(nil, eightRequests(
		parsePart(5, "unsent peer=n3"), parsePart(4, "unsent peer=n2"), parsePart(1, "unsent peer=n4")))
	s := topSuspect(r)
	assertEqual(t, "suspects", len(findingOfRequests(r).table.groups()), 1)
	assertEqual(t, "peer", s.Peer, "")
}
