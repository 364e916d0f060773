package diagnose

import (
	"cmp"
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestPeriodOfThreeSecondsOrMoreIsTrimmedAtBothEnds(t *testing.T) {
	assertEqual(t, "3 s", withoutEdges(run.Span{Start: 0, End: 3e9}), run.Span{Start: 0.5e9, End: 2.5e9})
	assertEqual(t, "less", withoutEdges(run.Span{Start: 1, End: 3e9}), run.Span{Start: 1, End: 3e9})
}

func TestSleepingThreadDoesNotCountAsWaitingForAResource(t *testing.T) {
	for wait, want := range map[string]bool{
		"unread": true, "disk": true, "peer": true, "blocked in=lock": true, "blocked in=futex": false, "queued": false,
	} {
		assertEqual(t, wait, isResourceWait(parseWait(wait)), want)
	}
}

func TestOperationsInFlightAreCountedBySendTime(t *testing.T) {
	o := &Observations{maxLatency: 1e9, ops: []packedOp{
		timedOp(history.Put, 0.9e9, 0.9e9, 1.4e9), // sent before the span
		timedOp(history.Put, 1e9, 1e9, 1.25e9),
		timedOp(history.Put, 1.9e9, 2.2e9, 2.5e9), // due in the span, but sent after it
	}}
	assertEqual(t, "operations", o.meanOpsInFlight(run.Span{Start: 1e9, End: 2e9}), 0.25)

	// A packedOp stores its send time only approximately, so compute that time and end the span there.
	o.ops = []packedOp{timedOp(history.Put, 0, 204e6, 510e6)}
	sent := 510e6 - int64(o.ops[0].serviceTime())
	assertEqual(t, "sent at the end", o.meanOpsInFlight(run.Span{Start: 0, End: sent}), 0)
}

// flowOf returns the clients' requests to n1: count in each sample, each with ms milliseconds in one wait.
func flowOf(count int64, ms float64, wait string) requestFlow {
	return requestFlow{caller: clientEnd, node: "n1", count: count, parts: []run.RequestPart{parsePart(ms, wait)}}
}

func streamOf(caller string, count int64) requestFlow {
	return requestFlow{caller: caller, node: "n1", count: count, stream: true}
}

func TestTracedRequestsAreUsedOnlyIfConsistentWithClientLatency(t *testing.T) {
	baseline, slowdown := run.Span{Start: 0, End: 2e9}, run.Span{Start: 2e9, End: 4e9}
	// Each period has 32 operations, and 32 requests in 8 samples. The baseline's requests take 1 ms.
	during := func(flows ...requestFlow) []run.RequestSample { return requestSamplesOf(slowdown, flows...) }
	work := flowOf(4, 4, "disk")
	poll := flowOf(1, 5, "blocked/message")
	hanging := during(work)
	hanging[0].Unfinished = []run.RequestTotals{requestsFromClients(8, 1000, "disk")}
	first := func(samples int) []run.RequestSample { return during(flowOf(1, 4, "disk"))[:3*samples] } // 3 nodes
	for _, tt := range []struct {
		name       string
		noBaseline bool
		requests   []run.RequestSample
		opLatency  int64 // 0 if there is no history; the baseline's operations take 2 ms
		wantReason string
		want       [3]float64 // latency at the nodes, at the clients, and at the clients in the baseline
	}{
		{name: "nothing was traced", wantReason: reasonNotTraced},
		{
			name: "clients wait longer than nodes", requests: during(work), opLatency: 6e6,
			want: [3]float64{4e6, 6e6, 2e6},
		},
		{name: "no history", requests: during(work), want: [3]float64{4e6, 4e6, 1e6}},
		{name: "no baseline", noBaseline: true, requests: during(work), want: [3]float64{4e6, 4e6, 0}},
		{name: "usual long polls", requests: during(work, poll), want: [3]float64{4e6, 4e6, 1e6}},
		{
			name: "polls without a baseline", noBaseline: true, requests: during(work, poll),
			want: [3]float64{4e6, 4e6, 0},
		},
		{
			name: "requests take far longer than operations", requests: during(work), opLatency: 1e6,
			wantReason: reasonMismatch,
		},
		{
			name: "requests take as long as is plausible", requests: during(flowOf(4, 3.25, "disk")), opLatency: 1e6,
			want: [3]float64{3.25e6, 3.25e6, 2e6},
		},
		{
			name: "more messages than requests", requests: during(work, streamOf(clientEnd, 5)),
			wantReason: reasonMultiplexed,
		},
		{name: "as many messages", requests: during(work, streamOf(clientEnd, 4)), want: [3]float64{4e6, 4e6, 1e6}},
		{name: "two requests", requests: first(2), wantReason: reasonFewRequests},
		{name: "three requests", requests: first(3), want: [3]float64{4e6, 4e6, 1e6}},
		{
			name: "hanging requests explain what finished ones do not", requests: hanging, opLatency: 300e6,
			want: [3]float64{(32*4e6 + 8*1000e6) / 40, 32 * 300e6 / 40, 2e6},
		},
		{name: "finished requests explain half", requests: hanging, opLatency: 8e6, want: [3]float64{4e6, 8e6, 2e6}},
		{
			name: "without a baseline they may be long polls", noBaseline: true, requests: hanging, opLatency: 300e6,
			want: [3]float64{4e6, 300e6, 0},
		},
	} {
		o := &Observations{requests: slices.Concat(requestSamplesOf(baseline, flowOf(4, 1, "disk"), poll), tt.requests)}
		for at := int64(0); at < slowdown.End && tt.opLatency > 0; at += 62.5e6 {
			latency := tt.opLatency
			if at < baseline.End {
				latency = 2e6
			}
			o.ops = append(o.ops, timedOp(history.Put, at, at, at+latency))
		}
		f := findingBetween(clusterBreakdown(1, nil), clusterBreakdown(1, nil))
		f.baselineSpan = baseline
		if tt.noBaseline {
			f.before = nil
		}
		r, reason := o.analyzeRequests(f)
		var got [3]float64
		if r != nil {
			got = [3]float64{r.now.latency, r.latency[0], r.latency[1]}
		}
		assertEqual(t, tt.name, got, tt.want)
		assertEqual(t, tt.name+": reason", reason, cmp.Or(tt.wantReason, reasonMetricsExplainMore))
	}
}

func TestTracedRequestLatencyIncludesLinkDelayAndSerializationTime(t *testing.T) {
	f := findingBetween(nil, clusterBreakdown(1, nil))
	o := &Observations{
		requests: requestSamplesOf(f.Span, flowOf(4, 4, "cpu")),
		nodes: metricsByNode{"n1": {
			"link.to_client_ns": gaugeFrom(3e9, 1e6),
			"on.all":            gaugeFrom(3e9, 0.5),
			"on.serialization":  gaugeFrom(3e9, 0.5),
		}},
	}
	r, _ := o.analyzeRequests(f)
	assertEqual(t, "costs", timeBySiteOf(r.now),
		timeBySite{{run.InCodec, "n1", ""}: 4e6, {run.OnLink, "n1", clientEnd}: 1e6})
}

// delayAt returns a delay that consists of one wait of ns, and that the baseline did not have.
func delayAt(state run.State, node, peer string, ns float64) siteDelay {
	return siteDelay{delaySite: delaySite{state, node, peer}, ns: ns, waits: []measuredWait{{ns: ns}}}
}

// tenMillisecondsAdded returns an analysis in which the latency rose from 1 ms to 11 ms.
func tenMillisecondsAdded(costs ...siteDelay) *requestAnalysis {
	return &requestAnalysis{latency: [2]float64{11e6, 1e6}, delays: costs}
}

// A delay that fell must not offset the delays that rose.
func TestResourceThatGotFasterDoesNotOffsetThoseThatGotSlower(t *testing.T) {
	fallen := siteDelay{baselineNS: 5e6}
	assertEqual(t, "costs explain a part", tenMillisecondsAdded(siteDelay{ns: 4e6}).addedLatency(), 10e6)
	assertEqual(t, "another cost fell", tenMillisecondsAdded(siteDelay{ns: 15e6}, fallen).addedLatency(), 15e6)
}

func TestGuessedWaitsAreResolvedInTheSlowdownAndInItsBaseline(t *testing.T) {
	f := findingBetween(clusterBreakdown(1, nil), clusterBreakdown(1, nil))
	f.baselineSpan = run.Span{End: 2e9}
	o := &Observations{
		requests: slices.Concat(requestSamplesOf(f.baselineSpan, flowOf(4, 4, "unattributed")),
			requestSamplesOf(f.Span, flowOf(4, 5, "unattributed"))),
		nodes: metricsByNode{"n1": {"goroutines.sleep": gaugeFrom(0, slices.Repeat([]float64{0.0625}, 40)...)}},
	}
	r, _ := o.analyzeRequests(f)
	for name, walk := range map[string]*callGraphWalk{"slowdown": r.now, "baseline": r.before} {
		if got := walk.timeAt(delaySite{run.AsleepInProgram, "n1", ""}); got < 3.99e6 {
			t.Errorf("%s: requests sleep for %v ns, want 4 ms", name, got)
		}
	}
}

func TestAnalysisLimitsTheClientsLinkToWhatTheClientsWaited(t *testing.T) {
	f := findingBetween(nil, clusterBreakdown(1, nil))
	o := &Observations{
		requests: requestSamplesOf(f.Span, flowOf(4, 4, "disk")),
		nodes:    metricsByNode{"n1": {"link.to_client_ns": gaugeFrom(3e9, 1e6, 61e6)}},
	}
	link := delaySite{run.OnLink, "n1", clientEnd}
	r, _ := o.analyzeRequests(f)
	assertEqual(t, "without a history", r.now.timeAt(link), 31e6)
	for at := f.Start; at < f.End; at += 62.5e6 {
		o.ops = append(o.ops, timedOp(history.Put, at, at, at+6e6))
	}
	if r, _ = o.analyzeRequests(f); r == nil {
		t.Fatal("the requests were not used")
	}
	assertEqual(t, "operations of 6 ms", r.now.timeAt(link), 2e6)
}

func TestClientsLinkIsLimitedOnlyByTheClientsRequests(t *testing.T) {
	for _, tt := range []struct {
		name, caller      string
		opsInFlight, want float64
	}{
		{"the clients waited long enough", clientEnd, 1, 30e6},
		{"the clients waited less than the nodes", clientEnd, 0, 0},
		{"no request came from the clients", "n2", 0, 30e6},
	} {
		traffic := oneSecondOfTraffic(requestsByNode{"n1": {requestsFromCaller(tt.caller, 8, parsePart(2, "cpu"))}})
		ends := newLinkEnds(clientEnd, "n1")
		traffic.links = statsByLink{ends: {queueDelay: 30e6}}
		traffic.limitClientLinks(tt.opsInFlight)
		assertEqual(t, tt.name, traffic.links[ends].queueDelay, tt.want)
	}
}

func TestEdgesOfASlowdownAreLeftOutIfTheRestHasHalfOfItsAddedLoad(t *testing.T) {
	slowdown := run.Span{Start: 4e9, End: 8e9}
	inner := withoutEdges(slowdown)
	baseline := run.Span{End: 2e9}
	// The baseline has 0.125 operations in flight, and the inner 3 s have 0.25.
	for edgeNS, want := range map[int64]run.Span{750e6: inner, 1000e6: slowdown} {
		o := &Observations{maxLatency: 1e9, ops: []packedOp{
			timedOp(history.Put, 1e9, 1e9, 1.25e9),
			timedOp(history.Put, 5e9, 5e9, 5.75e9),
			timedOp(history.Put, 7.75e9, 7.75e9, 7.75e9+edgeNS),
		}}
		assertEqual(t, formatNS(float64(edgeNS)), o.representativePart(slowdown, baseline), want)
		assertEqual(t, "without a baseline", o.representativePart(slowdown, run.Span{}), inner)
	}
}

func TestLatencyComponentsFromRequestTracingReplaceEstimatedOnes(t *testing.T) {
	r := analysisOf(oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(4, 1, "cpu")}}),
		oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(3, 1, "disk"), requestsFromClients(1, 9, "disk")}}))
	r.latency[0] = 4e6
	got := []run.Account{{Source: run.FromKernel, Of: "writes"}, {}}
	r.replaceEstimatedBreakdowns(got)
	assertEqual(t, "accounts", got, []run.Account{
		{
			Source: run.FromSockets, Of: "round trips", Latency: 4e6,
			Parts: []run.Part{
				{State: run.InDisk, Node: "n1", NS: 3e6, Share: 0.75}, {State: run.Unexplained, NS: 1e6, Share: 0.25},
			},
			SlowParts: []run.Part{{State: run.InDisk, Node: "n1", NS: 9e6, Share: 1}}, SlowFrom: 4e6, SlowShare: 0.25,
		},
		{
			Source: run.FromSockets, Of: "round trips", Latency: 1e6,
			Parts: []run.Part{{State: run.OnCPU, Node: "n1", NS: 1e6, Share: 1}},
		},
	})
}

func TestTimeOutsideNodesGoesToTheClientsLinkIfItIsLargeAndTracingWasComplete(t *testing.T) {
	for _, tt := range []struct{ outside, traced, want float64 }{{2e6, 0.8e9, 2e6}, {1.9e6, 1e9, 0}, {2e6, 0.79e9, 0}} {
		traffic := oneSecondOfTraffic(requestsByNode{
			"n1": {requestsFromClients(8, 2, "cpu")}, "n2": {requestsFromClients(2, 2, "cpu")},
		})
		traffic.nodes["n1"].tracedNS = tt.traced
		r := analysisOf(nil, traffic)
		r.now.addTimeOutsideNodes(tt.outside, 0)

		link := delaySite{run.OnLink, "n1", clientEnd}
		assertEqual(t, "blame", r.now.timeAt(link), tt.want)
		assertEqual(t, "account", r.now.account.timeAt(link), tt.want)
		assertEqual(t, "edge", r.clientEdges()[0].Latency, 2e6+tt.want*10/8)
		if tt.want > 0 {
			assertEqual(t, "is measured", r.now.delays[link].isMeasured(), false)
		}
	}
}
