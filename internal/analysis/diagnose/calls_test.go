package diagnose

import (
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
