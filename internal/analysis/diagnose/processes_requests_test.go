package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

// conditionWait describes a thread that waits on a condition variable until another thread, which was idle, wakes it.
const conditionWait = "blocked/thread blocked in=futex"

func TestProcessDiagnosisExcludesLongPollsFromRequestLatency(t *testing.T) {
	work := requestsFromClients(3, 4, "disk")
	stream := func(caller string, count int64) run.RequestTotals {
		return run.RequestTotals{Caller: run.Endpoint{Node: caller}, Count: count, Stream: true}
	}
	type groups = []run.RequestTotals
	for _, tt := range []struct {
		name         string
		served, open groups
		wantReason   string
		wantLatency  float64
		wantMissing  string // expected prefix of the only message about missing data
		wantDropped  bool
	}{
		{name: "three requests", served: groups{work}, wantLatency: 4e6},
		{name: "two requests", served: groups{requestsFromClients(2, 4, "disk")}, wantReason: reasonFewRequests},
		{name: "an unknown caller", served: groups{requestsFromCaller("", 3, parsePart(4, "disk"))}, wantLatency: 4e6},
		{
			name: "an inspected caller", served: groups{requestsFromCaller("n2", 3, parsePart(4, "disk"))},
			wantReason: reasonFewRequests,
		},
		{
			name: "more messages than requests", served: groups{work, stream("", 2), stream(clientEnd, 2)},
			wantReason: reasonMultiplexed,
		},
		{
			name: "as many messages", wantMissing: "the time of 3 messages",
			served: groups{work, stream("", 3), stream("n2", 9)}, wantLatency: 4e6,
		},
		{
			name:        "long polls",
			served:      groups{work, requestsFromClients(2, 50, "blocked/message"), requestsFromClients(5, 50, conditionWait)},
			wantLatency: 4e6, wantMissing: "the reason why 7 requests waited for a timeout", wantDropped: true,
		},
		{
			name: "requests that are still asleep", served: groups{work},
			open:        groups{requestsFromClients(2, 2000, "blocked")},
			wantLatency: 4e6, wantMissing: "the end of 2 requests that were unanswered",
		},
		{
			name: "a request that hangs on the disk", served: groups{work},
			open:        groups{requestsFromClients(1, 1000, "disk")},
			wantLatency: (3*4e6 + 1000e6) / 4,
		},
	} {
		in := &Inspection{Requests: []run.RequestSample{{Node: "n1", TracedNS: 1e9, Served: tt.served, Unfinished: tt.open}}}
		d := &run.Diagnosis{Accounts: []run.Account{{}}}
		r, reason := in.analyzeRequests(d, &Observations{})
		assertEqual(t, tt.name+": reason", reason, cmp.Or(tt.wantReason, reasonMetricsExplainMore))
		r = cmp.Or(r, &requestAnalysis{})
		assertEqual(t, tt.name+": latency", r.latency[0], tt.wantLatency)
		assertEqual(t, tt.name+": dropped", r.droppedLongPolls, tt.wantDropped)
		if len(d.Missing) != btoi(tt.wantMissing != "") ||
			!strings.HasPrefix(strings.Join(d.Missing, ""), tt.wantMissing) {
			t.Errorf("%s: missing %q, want %q", tt.name, d.Missing, tt.wantMissing)
		}
	}
	if r, reason := (&Inspection{}).analyzeRequests(&run.Diagnosis{}, &Observations{}); r != nil || reason != reasonNotTraced {
		t.Errorf("no samples: got %+v, %q", r, reason)
	}
}

func TestRTTToPeerIsLookedUpByAddressIgnoringThePort(t *testing.T) {
	in := &Inspection{
		Processes: []Process{{Name: "n1", Paths: []TCPPath{
			{Peer: "10.0.0.2", Least: []float64{1e6}}, {Peer: "db", Least: []float64{9e6, 2e6, 1e6}},
		}}},
		Requests: []run.RequestSample{{Node: "n1", TracedNS: 1e9, Served: []run.RequestTotals{requestsFromCaller(clientEnd, 4,
			parsePart(8, "cpu"), parsePart(8, "peer peer=udp:10.0.0.2:53"), parsePart(8, "peer peer=db"),
			parsePart(8, "peer peer=10.0.0.3:80"),
		)}}},
	}
	r, _ := in.analyzeRequests(&run.Diagnosis{Accounts: []run.Account{{Start: 1e9, End: 2e9}}}, &Observations{})
	assertEqual(t, "span", r.now.Span, run.Span{Start: 1e9, End: 2e9})
	assertEqual(t, "costs", timeBySiteOf(r.now), timeBySite{
		{run.OnCPU, "n1", ""}:                 8e6,
		{run.OnLink, "n1", "udp:10.0.0.2:53"}: 1e6, {run.OnDownstream, "n1", "udp:10.0.0.2:53"}: 7e6,
		{run.OnLink, "n1", "db"}: 2e6, {run.OnDownstream, "n1", "db"}: 6e6,
		{run.OnDownstream, "n1", "10.0.0.3:80"}: 8e6,
	})
}

// A thread counts as waiting for an event if a thread that was idle wakes it.
func TestThreadWokenByAnIdleThreadCountsAsAwaitingAnEvent(t *testing.T) {
	for wait, want := range map[string]bool{
		conditionWait: true,
		"blocked/request blocked/client in=futex":  true,
		"blocked/request blocked/message in=futex": true,
		"blocked/request blocked/timer in=futex":   false,
		"queued/thread blocked in=futex":           false,
		"blocked/thread blocked in=epoll":          false,
		"blocked/thread cpu in=futex":              false,
	} {
		assertEqual(t, wait, awaitsEvent(parseWait(wait)), want)
	}
}

// They must be about half of the node's requests or more.
func TestRequestsWaitingOnConditionVariablesAreIgnoredIfCommon(t *testing.T) {
	for _, tt := range []struct {
		name    string
		waiters run.RequestTotals
		want    int64
	}{
		{"46 % wait 10 ms", requestsFromClients(46, 10, conditionWait), 46},
		{"45 %", requestsFromClients(45, 10, conditionWait), 0},
		{"a shorter wait", requestsFromClients(46, 9, conditionWait), 0},
		{"a wait for the disk", requestsFromClients(46, 10, "disk"), 0},
	} {
		traffic := oneSecondOfTraffic(requestsByNode{"n1": {tt.waiters, {Count: 100 - tt.waiters.Count}}})
		assertEqual(t, tt.name, traffic.dropEventWaiters(), tt.want)
		assertEqual(t, tt.name+": left", sumRequests(traffic.node("n1").served, anyRequest).count, float64(100-tt.want))
	}
}

// Only each node's last sample counts.
func TestLongBlockedRequestsCountAsUnanswered(t *testing.T) {
	asleep := []run.RequestPart{parsePart(1, "blocked")}
	in := &Inspection{Requests: []run.RequestSample{
		{Node: "n1", Unfinished: []run.RequestTotals{{Count: 100, BucketLimitNS: 4e9, Parts: asleep}}},
		{Node: "n2", Unfinished: []run.RequestTotals{{Count: 1, BucketLimitNS: 4e9, Parts: asleep}}},
		{Node: "n1", Unfinished: []run.RequestTotals{
			{Count: 2, BucketLimitNS: 4e9, Parts: asleep},
			{Count: 4, BucketLimitNS: 4e9, Parts: asleep, Stream: true},
			{Count: 8, BucketLimitNS: 4 * longPollTime, Parts: asleep},
			{Count: 16, BucketLimitNS: 4e9},
			{Count: 32, BucketLimitNS: 4e9, Parts: []run.RequestPart{parsePart(1, "disk")}},
		}},
	}}
	assertEqual(t, "requests", in.countUnanswered(), 1+2)
}

func TestProcessDiagnosisBlamesOnlyRequestDelaysAboveFixedThresholds(t *testing.T) {
	const lock = "blocked/request"
	type groups = []run.RequestTotals
	// All requests are served in one second, so 4 requests of 12.5 ms mean that 0.05 wait at a time.
	for _, tt := range []struct {
		name         string
		served       groups
		stolen       float64
		droppedPolls bool
		want         string
	}{
		{name: "slow waiters at the limit", served: groups{requestsFromClients(4, 12.5, "disk")}, want: "disk n1"},
		{name: "below the limit", served: groups{requestsFromClients(4, 12, "disk")}},
		{name: "steal raises the limit", served: groups{requestsFromClients(4, 20, "disk")}, stolen: 0.05},
		{name: "requests of exactly 10 ms", served: groups{requestsFromClients(8, 10, "disk")}, want: "disk n1"},
		{name: "three slow requests", served: groups{requestsFromClients(3, 99, "disk")}, want: "disk n1"},
		{name: "two slow requests", served: groups{requestsFromClients(2, 99, "disk"), requestsFromClients(9, 1, "disk")}},
		{
			name:   "slow requests of an inspected caller",
			served: groups{requestsFromClients(8, 1, "disk"), requestsFromCaller("n2", 8, parsePart(99, "disk"))},
		},
		{
			name:   "slow requests are a minor part",
			served: groups{requestsFromClients(4, 20, "disk"), requestsFromClients(500, 1, "disk")},
		},
		{name: "short lock waits at the limit", served: groups{requestsFromClients(128, 500.0/128, lock)}, want: "locks n1"},
		{name: "fewer short lock waits", served: groups{requestsFromClients(127, 500.0/128, lock)}},
		{name: "as many short disk waits", served: groups{requestsFromClients(128, 500.0/128, "disk")}},
		{name: "the run queue has its own limits", served: groups{requestsFromClients(8, 20, "runnable")}},
		{name: "a guessed state", served: groups{requestsFromClients(8, 20, "queued disk")}, want: "disk n1"},
		{
			name: "a guessed state among long polls", served: groups{requestsFromClients(8, 20, "queued disk")},
			droppedPolls: true,
		},
		{
			name:         "half is guessed among long polls",
			served:       groups{requestsFromClients(4, 20, "queued disk"), requestsFromClients(4, 20, "disk")},
			droppedPolls: true, want: "disk n1",
		},
		{
			name: "a guessed call among long polls", served: groups{requestsFromClients(8, 20, "queued peer peer=db")},
			droppedPolls: true, want: "downstream n1 db",
		},
	} {
		r := analysisOf(nil, oneSecondOfTraffic(requestsByNode{"n1": tt.served}))
		r.droppedLongPolls = tt.droppedPolls
		got := ""
		for _, s := range r.suspectsBeyondLimits(&Observations{}, tt.stolen, nil) {
			got += formatSuspect(s)
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestWaitOnConditionVariableIsBlamedWithReducedConfidence(t *testing.T) {
	o := &Observations{
		nodes:     metricsByNode{"n1": {"on.gc": gaugeFrom(0, 0)}},
		locations: map[codeLocation]*series{{"n1", "off.lock", "take", ""}: gaugeFrom(0, 4)},
	}
	r := analysisOf(nil, eightRequests(parsePart(20, conditionWait)))
	want := topSuspect(r)
	want.Confidence = confidencePossible
	place, _ := o.functionEvidence(cause{run.OnLocks, "n1"}, r.now.Span, nil)
	want.Evidence = append(want.Evidence,
		"long polls that wait on a condition variable look the same",
		"waiting for a lock in take 4 waiters; "+place.Why)
	want.Signals = append(want.Signals, place)
	assertEqual(t, "suspects", r.suspectsBeyondLimits(o, 0, nil), []run.Suspect{want})
}

// A resource comes first if request tracing cannot detect it.
func TestCauseInvisibleToRequestTracingIsListedBeforeTracedCause(t *testing.T) {
	sure := func(culprit string) run.Suspect {
		return run.Suspect{Culprit: culprit, Node: "n1", Confidence: confidenceLikely}
	}
	unsure := func(culprit string) run.Suspect {
		return run.Suspect{Culprit: culprit, Node: "n1", Confidence: confidencePossible}
	}
	call := sure(run.CulpritDownstream)
	call.Peer = "n2"
	openTransaction := sure(run.CulpritLocks)
	openTransaction.Remedy = remedyCommitSooner
	const first, last = true, false
	for _, tt := range []struct {
		name          string
		lead          run.Suspect
		culprit, node string
		want          bool
	}{
		{"a quota on the same node", sure(run.CulpritCPU), run.CulpritThrottling, "n1", first},
		{"a quota on another node", sure(run.CulpritCPU), run.CulpritThrottling, "n2", last},
		{"a disk on the same node", sure(run.CulpritCPU), run.CulpritDisk, "n1", last},
		{"the same cause on another node", sure(run.CulpritDisk), run.CulpritDisk, "n2", last},
		{"the disk of the slow peer", call, run.CulpritDisk, "n2", first},
		{"the disk of its caller", call, run.CulpritDisk, "n1", last},
		{"the slow peer exited", call, run.CulpritDown, "n2", last},
		{"a slow link prolongs transactions", openTransaction, run.CulpritNetwork, "n1", first},
		{"a slow disk does not", openTransaction, run.CulpritDisk, "n1", last},
		{"a slow link and another lock", sure(run.CulpritLocks), run.CulpritNetwork, "n1", last},
		{"an uncertain lock", unsure(run.CulpritLocks), run.CulpritDisk, "n1", first},
		{"an uncertain sleep", unsure(run.CulpritBlocked), run.CulpritDisk, "n1", first},
		{"an uncertain sleep and a busy CPU", unsure(run.CulpritBlocked), run.CulpritCPU, "n1", last},
		{"uncertain CPU time", unsure(run.CulpritCPU), run.CulpritDisk, "n1", last},
	} {
		resource := run.Suspect{Culprit: tt.culprit, Node: tt.node, Confidence: confidencePossible}.WithRemedy()
		want := []run.Suspect{tt.lead, resource}
		if tt.want == first {
			want[0].Confidence = confidencePossible
			slices.Reverse(want)
		}
		got := mergeSuspects([]run.Suspect{tt.lead}, []resourceDelay{{rootCause: tt.culprit, node: tt.node}})
		assertEqual(t, tt.name, got, want)
	}
}

func TestCauseFoundTwiceIsReportedOnceWithAllEvidence(t *testing.T) {
	got := mergeSuspects([]run.Suspect{{Culprit: run.CulpritDisk, Node: "n1", Evidence: []string{"traced"}}},
		[]resourceDelay{{rootCause: run.CulpritDisk, node: "n1", evidence: []string{"counted"}}})
	assertEqual(t, "suspects", got, []run.Suspect{
		{Culprit: run.CulpritDisk, Node: "n1", Evidence: []string{"traced", "counted"}},
	})
}

func TestLockMetricsAreIgnoredIfRequestTracingFindsAnotherCause(t *testing.T) {
	traced := []run.Suspect{{Culprit: run.CulpritDisk, Node: "n1"}}
	locks := []resourceDelay{{rootCause: run.CulpritLocks, node: "n1"}}
	assertEqual(t, "with a traced cause", mergeSuspects(traced, locks), traced)
	assertEqual(t, "without one", mergeSuspects(nil, locks),
		[]run.Suspect{run.Suspect{Culprit: run.CulpritLocks, Node: "n1", Confidence: confidencePossible}.WithRemedy()})
}

func TestLinkThatBothEndsFindSlowIsOneSuspect(t *testing.T) {
	got := mergeSuspects(nil, []resourceDelay{
		{rootCause: run.CulpritNetwork, node: "a", peer: "b"},
		{rootCause: run.CulpritNetwork, node: "b", peer: "a"},
		{rootCause: run.CulpritNetwork, node: "c", peer: "a"},
	})
	assertEqual(t, "suspects", []string{formatSuspect(got[0]), formatSuspect(got[len(got)-1]), fmt.Sprint(len(got))},
		[]string{"network a b", "network c a", "2"})
}

func TestProcessDiagnosisResolvesGuessedWaitsWithSamplesOfGoroutines(t *testing.T) {
	o := &Observations{nodes: metricsByNode{"n1": {"goroutines.sleep": gaugeFrom(0.5e9, 1)}}}
	in := &Inspection{Requests: []run.RequestSample{
		{Node: "n1", TracedNS: 1e9, Served: []run.RequestTotals{requestsFromClients(50, 20, "queued cpu")}},
	}}
	r, _ := in.analyzeRequests(&run.Diagnosis{Accounts: []run.Account{{End: 1e9}}}, o)
	assertEqual(t, "time asleep", timeBySiteOf(r.now)[delaySite{run.AsleepInProgram, "n1", ""}], 20e6)
}

func TestFewMultiplexedMessagesAreNotReportedAsMissingData(t *testing.T) {
	served := []run.RequestTotals{requestsFromClients(3, 4, "disk"), {Count: minTracedRequests - 1, Stream: true}}
	in := &Inspection{Requests: []run.RequestSample{{Node: "n1", TracedNS: 1e9, Served: served}}}
	d := &run.Diagnosis{Accounts: []run.Account{{}}}
	in.analyzeRequests(d, &Observations{})
	assertEqual(t, "missing data", d.Missing, nil)
}

func TestProcessDiagnosisDoubtsCPUTimeUnlessAFunctionIsNamed(t *testing.T) {
	for function, wantDoubt := range map[string]bool{"hash": false, "": true} {
		o := stackSeries(map[codeLocation]*series{{"n1", "on.other", function, ""}: gaugeFrom(0, 1, 1)})
		r := analysisOf(nil, oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(40, 20, "cpu")}}))
		suspects := r.suspectsBeyondLimits(o, 0, nil)
		if len(suspects) != 1 || (suspects[0].Confidence <= confidencePossible) != wantDoubt {
			t.Errorf("function %q: got %+v, want one suspect with doubt %t", function, suspects, wantDoubt)
		}
	}
}

func TestOnlyTheOtherEndOfASlowLinkIsDroppedFromTheSuspects(t *testing.T) {
	const network, downstream = run.CulpritNetwork, run.CulpritDownstream
	for _, tt := range []struct {
		name, tracedCulprit string
		found               resourceDelay
		want                int
	}{
		{"the other end", network, resourceDelay{rootCause: network, node: "b", peer: "a"}, 1},
		{"another link of the peer", network, resourceDelay{rootCause: network, node: "b", peer: "c"}, 2},
		{"another link to the node", network, resourceDelay{rootCause: network, node: "c", peer: "a"}, 2},
		{"another cause at the other end", network, resourceDelay{rootCause: downstream, node: "b", peer: "a"}, 2},
		{"two nodes that call each other", downstream, resourceDelay{rootCause: downstream, node: "b", peer: "a"}, 2},
	} {
		traced := []run.Suspect{{Culprit: tt.tracedCulprit, Node: "a", Peer: "b"}}
		got := mergeSuspects(traced, []resourceDelay{tt.found, {rootCause: run.CulpritDisk, node: "d"}})
		assertEqual(t, tt.name+": suspects beside the disk", len(got)-1, tt.want)
	}
}

func TestMemoryAndPausesButNotGCAreListedBeforeATracedCause(t *testing.T) {
	for culprit, want := range map[string]string{
		run.CulpritMemory: run.CulpritMemory, run.CulpritPause: run.CulpritPause, run.CulpritGC: run.CulpritDisk,
	} {
		traced := []run.Suspect{{Culprit: run.CulpritDisk, Node: "n1", Confidence: confidenceLikely}}
		got := mergeSuspects(traced, []resourceDelay{{rootCause: culprit, node: "n1"}})
		assertEqual(t, culprit, got[0].Culprit, want)
	}
}

// The requests take 4 ms, which is below the limit for slow requests.
func TestFastRequestsNameTheCauseIfTheProcessSaturatesItsCPU(t *testing.T) {
	saturated := resourceDelay{rootCause: run.CulpritCPU, node: "n1", isOwnWork: true}
	elsewhere := resourceDelay{rootCause: run.CulpritCPU, node: "n2", isOwnWork: true}
	for _, tt := range []struct {
		name, wait string
		found      resourceDelay
		want       string
	}{
		{"the process encodes", "cpu", saturated, run.CulpritSerialization},
		{"requests wait for something else", "disk", saturated, run.CulpritCPU},
		{"other programs take the CPU", "cpu", resourceDelay{rootCause: run.CulpritCPU, node: "n1"}, run.CulpritCPU},
		{"another process computes", "cpu", elsewhere, run.CulpritCPU},
	} {
		traffic := oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(200, 4, tt.wait)}})
		traffic.nodes["n1"].profile = nodeProfile{cpus: 1, codecCPUs: 1}
		found := []resourceDelay{tt.found}
		got := mergeSuspects(analysisOf(nil, traffic).suspectsBeyondLimits(&Observations{}, 0, found), found)
		if len(got) != 1 || got[0].Culprit != tt.want {
			t.Fatalf("%s: got %+v, want only %s", tt.name, got, tt.want)
		}
		wantComputeLess := tt.want == run.CulpritCPU && tt.found.isOwnWork
		assertEqual(t, tt.name+": advises less work", got[0].Remedy == remedyComputeLess, wantComputeLess)
	}
}

func TestProcessThatWaitsForACPUIsNotToldToComputeLess(t *testing.T) {
	r := analysisOf(nil, oneSecondOfTraffic(requestsByNode{"n1": {
		requestsFromCaller(clientEnd, 40, parsePart(15, "runnable"), parsePart(5, "cpu")),
	}}))
	assertEqual(t, "remedy", r.suspectsBeyondLimits(&Observations{}, 0, nil)[0].Remedy,
		run.RemedyFor(run.CulpritCPU).Action)
}
