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

// inferredDelay returns c with the given fraction of its time marked as a guess.
func inferredDelay(c siteDelay, share float64) siteDelay {
	c.inferredNS = share * c.ns
	return c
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

func TestReportedDelayMustExplainAQuarterOfTheAddedLatency(t *testing.T) {
	disk := func(node string, ns float64) siteDelay { return delayAt(run.InDisk, node, "", ns) }
	runnable := func(node string, ns float64) siteDelay { return delayAt(run.Runnable, node, "", ns) }
	link := func(peer string, ns float64) siteDelay { return delayAt(run.OnLink, "n1", peer, ns) }
	lock := delayAt(run.OnLocks, "n1", "", 2e6)
	unchangedCPU := delayAt(run.OnCPU, "n1", "", 1e6)
	unchangedCPU.baselineNS = 1e6
	type costs = []siteDelay
	for _, tt := range []struct {
		name      string
		all, want costs
	}{
		{"a quarter", costs{disk("n1", 2.5e6), delayAt(run.OnLocks, "n1", "", 1.9e6)}, costs{disk("n1", 2.5e6)}},
		{"a second cause needs only a fifth", costs{disk("n1", 2.5e6), lock}, costs{disk("n1", 2.5e6), lock}},
		{"unless it is CPU time", costs{disk("n1", 2.5e6), runnable("n1", 2e6)}, costs{disk("n1", 2.5e6)}},
		{"unexplained time", costs{delayAt(run.Unexplained, "n1", "", 10e6)}, nil},
		{"an unchanged cost is not merged", costs{runnable("n1", 5e6), unchangedCPU}, costs{runnable("n1", 5e6)}},
		{"two nodes", costs{disk("n1", 5e6), disk("n2", 4e6)}, costs{disk("n1", 5e6), disk("n2", 4e6)}},
		{"two peers", costs{link("n2", 7e6), link("n3", 2.5e6)}, costs{link("n2", 7e6), link("n3", 2.5e6)}},
		{
			"small costs on many nodes add up to half",
			costs{disk("n1", 1.875e6), disk("n2", 1.875e6), disk("n3", 1.25e6)},
			costs{disk("n1", 1.875e6)},
		},
		{"they add up only with another state", costs{disk("n1", 2e6), disk("n2", 2e6), lock}, nil},
		{"run queues do not add up", costs{runnable("n1", 2e6), runnable("n2", 2e6), runnable("n3", 2e6)}, nil},
	} {
		assertEqual(t, tt.name, tenMillisecondsAdded(tt.all...).mainDelays(), tt.want)
	}
}

func TestDelaysWithTheSameCauseAreReportedAsOne(t *testing.T) {
	disk := delayAt(run.InDisk, "n1", "", 4e6)
	cpu := siteDelay{delaySite: delaySite{run.OnCPU, "n1", ""}, ns: 4e6, baselineNS: 1e6, inferredNS: 1e6}
	runnable := delayAt(run.Runnable, "n1", "", 2.5e6)
	runnable.baselineNS, runnable.inferredNS = 0.5e6, 2e6
	merged := siteDelay{delaySite: cpu.delaySite, ns: 6.5e6, baselineNS: 1.5e6, inferredNS: 3e6, waits: runnable.waits}
	assertEqual(t, "costs", tenMillisecondsAdded(disk, cpu, runnable).mainDelays(), []siteDelay{merged, disk})
	assertEqual(t, "the only cause", tenMillisecondsAdded(cpu, runnable).mainDelays(), []siteDelay{merged})
}

// The latency must rise by at least 15 %.
func TestNoDelayIsReportedIfLatencyBarelyRose(t *testing.T) {
	for latency, want := range map[float64]int{1.14: 0, 1.15: 1} {
		r := &requestAnalysis{latency: [2]float64{latency, 1}, delays: []siteDelay{delayAt(run.InDisk, "n1", "", 1)}}
		if got := len(r.mainDelays()); got != want {
			t.Errorf("%v times the latency: got %d costs, want %d", latency, got, want)
		}
	}
}

// tracedSlowdown returns a slowdown from 1 ms to 11 ms, with the given node measurements and one delay in the traced
// requests.
func tracedSlowdown(measured measurementsByMeter, lead siteDelay) *finding {
	f := findingBetween(clusterBreakdown(1e6, nil), clusterBreakdown(11e6, measured))
	f.requests = tenMillisecondsAdded(lead)
	return f
}

func TestGuessedDelayIsKeptIfNodeMetricsConfirmTheSecondCause(t *testing.T) {
	f := tracedSlowdown(leaderWait(fsyncCallMeter, 4e6), inferredDelay(delayAt(run.AsleepInProgram, "n2", "", 6e6), 1))
	f.requests.delays = append(f.requests.delays, delayAt(run.InDisk, "n1", "", 4e6))
	assertEqual(t, "uses requests", f.usesTracedRequests(), true)
}

// Node metrics are used if they show a cause that the traced requests cannot show.
func TestNodeMetricsAreUsedIfRequestTracingCannotShowTheCause(t *testing.T) {
	at := func(state run.State, node string) siteDelay { return delayAt(state, node, "", 10e6) }
	meter := func(name string) measurementsByMeter { return leaderWait(name, 8e6) }
	busy := func(name string) measurementsByMeter {
		return measurementsByMeter{{"n1", name}: busyMeasurement(8e6, 0.9)}
	}
	asleep, cpu, disk := at(run.AsleepInProgram, "n1"), at(run.OnCPU, "n1"), at(run.InDisk, "n1")
	callToDB := delayAt(run.OnDownstream, "n1", "db", 10e6)
	guessed := inferredDelay(asleep, 0.75)
	allDisks := measurementsByMeter{
		{"n1", fsyncCallMeter}: waitMeasurement(8e6),
		{"n2", fsyncCallMeter}: waitMeasurement(8e6),
		{"n3", fsyncCallMeter}: waitMeasurement(8e6),
	}
	const requests, metrics = true, false
	// The metrics are those of n1.
	for _, tt := range []struct {
		name     string
		readings measurementsByMeter
		lead     siteDelay
		want     bool
	}{
		{"no metric shows a wait", nil, asleep, requests},
		{"no main cost", nil, delayAt(run.AsleepInProgram, "n1", "", 1e6), metrics},
		{"a flood loads the host", busy(floodMeter), asleep, metrics},
		{"the node exited", meter(exitMeter), asleep, metrics},
		{"another node exited", meter(exitMeter), at(run.AsleepInProgram, "n2"), requests},

		{"reclaim and another node's disk", busy(reclaimMeter), at(run.InDisk, "n2"), metrics},
		{"reclaim and a sleep on another node", busy(reclaimMeter), at(run.AsleepInProgram, "n2"), requests},
		{"reclaim and a sleep on the node", busy(reclaimMeter), asleep, metrics},
		{"page faults without reclaim", meter(reclaimMeter), asleep, requests},

		{"GC does not replace measured CPU time", meter(gcPauseMeter), cpu, requests},
		{"a codec does not replace guessed CPU time", meter(codecStackMeter), inferredDelay(cpu, 1), requests},
		{"GC on another node", meter(gcPauseMeter), at(run.OnCPU, "n2"), requests},
		{"GC does not look like a disk", meter(gcPauseMeter), disk, requests},
		{"a codec does not look like a link", meter(codecStackMeter), at(run.OnLink, "n1"), requests},

		{"the node was stopped", meter(stopMeter), asleep, metrics},
		{"the other end of the link was stopped", meter(stopMeter), delayAt(run.OnLink, "n2", "n1", 10e6), metrics},
		{"another node was stopped", meter(stopMeter), at(run.AsleepInProgram, "n2"), requests},

		{
			"the untraced peer has a slow disk", meter(fsyncCallMeter), delayAt(run.OnDownstream, "n2", "n1", 10e6),
			metrics,
		},
		{"its caller has a slow disk", meter(fsyncCallMeter), callToDB, requests},
		{"the wait for the peer is only a guess", meter(fsyncCallMeter), inferredDelay(callToDB, 1), metrics},
		{"the caller's link explains half", leaderWait(peerRTTMeter, 5e6), callToDB, metrics},
		{"the caller's link explains less", leaderWait(peerRTTMeter, 4e6), callToDB, requests},

		{"both show the same disk", meter(fsyncCallMeter), inferredDelay(disk, 1), requests},
		{"they show different disks", meter(fsyncCallMeter), inferredDelay(at(run.InDisk, "n2"), 1), metrics},

		{"a quota looks like CPU time", meter(quotaMeter), cpu, metrics},
		{"a quota on another node", meter(quotaMeter), at(run.OnCPU, "n2"), requests},
		{"a quota does not look like a sleep", meter(quotaMeter), asleep, requests},
		{"a link does not look like CPU time", meter(peerRTTMeter), cpu, requests},
		{"a disk does not look like CPU time", meter(fsyncCallMeter), cpu, requests},

		{"the traced state is mostly a guess", meter(fsyncCallMeter), guessed, metrics},
		{"half of it is a guess", meter(fsyncCallMeter), inferredDelay(asleep, 0.5), requests},
		{"requests explain half", meter(fsyncCallMeter), delayAt(run.AsleepInProgram, "n1", "", 5e6), requests},
		{"requests explain less", meter(fsyncCallMeter), delayAt(run.AsleepInProgram, "n1", "", 4e6), metrics},
		{"a guess against possible noise", allDisks, guessed, requests},
		{"a guess against a possible side effect", meter(lockThreadMeter), guessed, requests},
		{"a guess against a slow cache", meter(cacheCallMeter), guessed, metrics},
	} {
		assertEqual(t, tt.name, tracedSlowdown(tt.readings, tt.lead).usesTracedRequests(), tt.want)
	}
}

// The store's own timings are better evidence, and so is a node that is down while requests fail.
func TestKernelTracingIsIgnoredGivenStoresOwnTimingsOrAnOutage(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*finding)
	}{
		{"the store has trace records", func(f *finding) { f.now.stages = &stageTimes{} }},
		{"the store times itself", func(f *finding) { f.targetIsInstrumented = true }},
		{"requests fail while another node is down", func(f *finding) { f.failing = true }},
	} {
		f := tracedSlowdown(leaderWait(exitMeter, 8e6), delayAt(run.AsleepInProgram, "n2", "", 10e6))
		tt.change(f)
		assertEqual(t, tt.name, f.usesTracedRequests(), false)
	}
}

func TestRequestTracingConfirmsSlowdownOnlyIfItExceedsHostNoise(t *testing.T) {
	sleep := func(ns float64) siteDelay { return delayAt(run.AsleepInProgram, "n1", "", ns) }
	disk := func(before, now float64) siteDelay {
		return siteDelay{delaySite: delaySite{run.InDisk, "n1", ""}, ns: now, baselineNS: before}
	}
	for _, tt := range []struct {
		name string
		lead siteDelay
		// added latency in ns, factor by which client latency rose, and length of the slowdown
		added, ratio, seconds float64
		want                  bool
	}{
		{"a long sleep", sleep(10e6), 10e6, 11, 2, true},
		{"for only 1.5 s", sleep(10e6), 10e6, 11, 1.5, false},
		{"clients are 30 % slower", sleep(10e6), 10e6, 1.3, 2, true},
		{"clients are 25 % slower", sleep(10e6), 10e6, 1.25, 2, false},
		{"it explains half", sleep(5e6), 10e6, 11, 2, true},
		{"it explains less", sleep(4e6), 10e6, 11, 2, false},
		{"it explains too little to be a main cost", sleep(1e6), 10e6, 11, 2, false},
		{"a sleep of 2 ms", sleep(2e6), 2e6, 11, 2, true},
		{"a sleep of 0.5 ms", sleep(0.5e6), 0.5e6, 11, 2, false},
		{"the same for longer than noise lasts", sleep(0.5e6), 0.5e6, 11, 3, true},
		{"a still shorter sleep", sleep(0.4e6), 0.4e6, 11, 3, false},
		{"half of the sleep is a guess", inferredDelay(sleep(10e6), 0.5), 10e6, 11, 2, true},
		{"most of it is a guess", inferredDelay(sleep(10e6), 0.75), 10e6, 11, 2, false},
		{"the run queue", delayAt(run.Runnable, "n1", "", 10e6), 10e6, 11, 3, false},
		{"a disk", disk(2e6, 12e6), 10e6, 11, 3, true},
		{"a disk for as long as noise lasts", disk(2e6, 12e6), 10e6, 11, 2.5, false},
		{"a disk that is only four times slower", disk(3e6, 12e6), 10e6, 11, 3, false},
		{"a disk that only doubles the latency", disk(2e6, 12e6), 10e6, 2, 3, false},
	} {
		f := tracedSlowdown(nil, tt.lead)
		f.requests.latency[0] = 1e6 + tt.added
		f.now.latency = 1e6 * tt.ratio
		f.Span = run.Span{Start: 0, End: int64(tt.seconds * 1e9)}
		assertEqual(t, tt.name, f.requestsProveSlowdown(), tt.want)
	}
	f := tracedSlowdown(nil, sleep(10e6))
	f.before = nil
	assertEqual(t, "no baseline", f.requestsProveSlowdown(), false)
}

func TestCauseIsRuledOutOnlyIfRequestsSpentLittleTimeInIt(t *testing.T) {
	const network, disk = run.CulpritNetwork, run.CulpritDisk
	sleep := func(ns float64) siteDelay { return delayAt(run.AsleepInProgram, "n1", "", ns) }
	for _, tt := range []struct {
		name     string
		requests *requestAnalysis
		suspects []run.Suspect
		want     []string
	}{
		{"nothing was traced", nil, nil, []string{disk}},
		{"a sleep explains everything", tenMillisecondsAdded(sleep(10e6)), nil, []string{network, disk}},
		{"the disk is a suspect", tenMillisecondsAdded(sleep(10e6)), []run.Suspect{{Culprit: disk}}, []string{network}},
		{
			"the disk has 5 %", tenMillisecondsAdded(sleep(9e6), delayAt(run.InDisk, "n1", "", 0.5e6)), nil,
			[]string{network},
		},
		{"only 90 % is attributed", tenMillisecondsAdded(sleep(9e6)), nil, []string{disk}},
		{"most is a guess", tenMillisecondsAdded(inferredDelay(sleep(10e6), 0.6)), nil, []string{disk}},
		{"the time is unexplained", tenMillisecondsAdded(delayAt(run.Unexplained, "n1", "", 10e6)), nil, []string{disk}},
	} {
		var got []string
		for _, x := range tt.requests.filterRuledOut([]run.RuledOut{{Culprit: network}, {Culprit: disk}}, tt.suspects) {
			got = append(got, x.Culprit)
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestLatencyComponentsFromRequestTracingReplaceEstimatedOnes(t *testing.T) {
	r := analysisOf(oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(4, 1, "cpu")}}),
		oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(3, 1, "disk"), requestsFromClients(1, 9, "disk")}}))
	r.latency[0] = 4e6
	got := []run.Account{{Source: run.FromKernel, Of: "writes"}, {}}
	r.replaceEstimatedBreakdowns(got, isFromClient)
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

func TestGuessedWaitsAreResolvedInTheSlowdownAndInItsBaseline(t *testing.T) {
	f := findingBetween(clusterBreakdown(1, nil), clusterBreakdown(1, nil))
	f.baselineSpan = run.Span{End: 2e9}
	o := &Observations{
		requests: requestSamplesOf(run.Span{End: 4e9}, flowOf(4, 4, "unattributed")),
		nodes:    metricsByNode{"n1": {"goroutines.sleep": gaugeFrom(0, slices.Repeat([]float64{0.0625}, 40)...)}},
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

func TestMetricAgreesWithADelayOfTheSameCauseAtTheSameNode(t *testing.T) {
	merged := delayAt(run.OnLink, "n2", "", 1)
	merged.mergedPeers = []string{"n1", "n3"}
	for _, tt := range []struct {
		name  string
		state run.State // of the metric, at n1
		delay siteDelay
		want  bool
	}{
		{"the node", run.InDisk, delayAt(run.InDisk, "n1", "", 1), true},
		{"the peer", run.OnLink, delayAt(run.OnLink, "n2", "n1", 1), true},
		{"a merged peer", run.OnLink, merged, true},
		{"another node", run.OnLink, delayAt(run.OnLink, "n2", "n3", 1), false},
		{"two kinds of CPU work", run.InGC, delayAt(run.InCodec, "n1", "", 1), true},
		{"only the metric is CPU work", run.InGC, delayAt(run.InDisk, "n1", "", 1), false},
		{"only the delay is CPU work", run.InDisk, delayAt(run.OnCPU, "n1", "", 1), false},
	} {
		assertEqual(t, tt.name, stateWait{state: tt.state, node: "n1"}.agreesWith(tt.delay), tt.want)
	}
}

func TestLockOnANodeThatLostAllItsPeersIsNotTheCause(t *testing.T) {
	disconnected := func(share float64) measurementsByMeter {
		return measurementsByMeter{{"n1", disconnectedName}: {known: true, value: share, wait: share * 10e6}}
	}
	for _, tt := range []struct {
		name         string
		before, now  float64 // fractions of the time without a connection
		usesRequests bool
	}{
		{"for most of the time", 0, 0.6, false},
		{"for half of the time", 0, 0.5, true},
		{"the node often had no connection before", 0.1, 0.9, true},
	} {
		f := tracedSlowdown(disconnected(tt.now), delayAt(run.OnLocks, "n1", "", 10e6))
		f.before = clusterBreakdown(1e6, disconnected(tt.before))
		assertEqual(t, tt.name, f.usesTracedRequests(), tt.usesRequests)
	}
}

func TestSlowerLinkIsBlamedInsteadOfTheUntracedPeerBehindIt(t *testing.T) {
	for _, isSlower := range []bool{true, false} {
		f := tracedSlowdown(leaderWait(peerRTTMeter, 2e6), delayAt(run.OnDownstream, "n1", "n2", 10e6))
		f.requests.now = &callGraphWalk{loads: map[string]server{"n1": {slowerLinks: map[string]bool{"n2": isSlower}}}}
		assertEqual(t, "uses node metrics", !f.usesTracedRequests(), isSlower)
	}
}
