package diagnose

import (
	"cmp"
	"strings"
	"testing"

	"brownout/internal/run"
)

// conditionWait describes a thread that waits on a condition variable until another thread, which was idle, wakes it.
const conditionWait = "blocked/thread blocked in=futex"

// requestsOf returns the finding for the traced requests of a one-second inspection.
func requestsOf(in *Inspection, o *Observations) (f *finding, longPolls int64) {
	f = &finding{Span: secs(0, 1), now: &timeBreakdown{}}
	return f, in.addRequests(f, o)
}

// inspectionServing returns an inspection of n1, which served the given requests in one second of tracing.
func inspectionServing(change metricRates, served ...run.RequestTotals) *Inspection {
	in := newInspection(Process{Name: "n1"}, change)
	in.Requests = []run.RequestSample{{Node: "n1", T: 1e9, IntervalNS: 1e9, TracedNS: 1e9, Served: served}}
	return in
}

func inspectionSuspects(t *testing.T, in *Inspection) string {
	t.Helper()
	var names []string
	for _, s := range mustDiagnoseInspection(t, in).Suspects {
		names = append(names, formatSuspect(s))
	}
	return strings.Join(names, ", ")
}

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
		{name: "two messages", served: groups{work, stream("", 2)}, wantLatency: 4e6},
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
			served:      groups{work, requestsFromClients(2, 50, "blocked/message")},
			wantLatency: 4e6, wantDropped: true,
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
		o := &Observations{}
		f, longPolls := requestsOf(in, o)
		assertEqual(t, tt.name+": reason", f.fallbackReason, cmp.Or(tt.wantReason, reasonMetricsExplainMore))
		assertEqual(t, tt.name+": latency", f.table.total, tt.wantLatency)
		assertEqual(t, tt.name+": dropped", longPolls > 0, tt.wantDropped)
		if len(o.missingData) != btoi(tt.wantMissing != "") ||
			!strings.HasPrefix(strings.Join(o.missingData, ""), tt.wantMissing) {
			t.Errorf("%s: missing %q, want %q", tt.name, o.missingData, tt.wantMissing)
		}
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
	f, _ := requestsOf(in, &Observations{})
	assertEqual(t, "costs", timeBySiteOf(f.requests.now), timeBySite{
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
		name   string
		served groups
		stolen float64
		want   string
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
			name:   "a guessed state among long polls",
			served: groups{requestsFromClients(8, 20, "queued disk"), requestsFromClients(8, 200, "queued blocked/message")},
		},
		{
			name:   "a few long polls in a queue",
			served: groups{requestsFromClients(80, 20, "queued disk"), requestsFromClients(1, 200, "queued blocked/message")},
			want:   "disk n1",
		},
	} {
		in := inspectionServing(metricRates{"host.steal_ns": tt.stolen * 1e9}, tt.served...)
		assertEqual(t, tt.name, inspectionSuspects(t, in), tt.want)
	}
}

func TestResourcesConfirmOrExplainTheTracedRequests(t *testing.T) {
	saturated := metricRates{"sched.run_ns": 9e8, "sched.busiest_run_ns": 9e8}
	slowFsyncs := metricRates{"kernel.fsync_count": 10}
	const inGC = "blocked/thread cpu by=ZDriver"
	for _, tt := range []struct {
		name   string
		change metricRates
		ms     float64
		wait   string
		want   string
	}{
		{"a saturated CPU confirms GC", saturated, 4, inGC, "gc n1"},
		{"it does not confirm the disk", saturated, 4, "disk", "cpu n1"},
		{"a crowded CPU does not confirm GC", metricRates{"kernel.runnable_ns": 1e9}, 4, inGC, "cpu n1"},
		{"found twice", slowFsyncs, 20, "disk", "disk n1"},
		{"two causes", slowFsyncs, 20, "cpu", "cpu n1, disk n1"},
		{"the disk explains a guess", slowFsyncs, 20, "queued blocked/timer", "disk n1"},
		{"a quota explains CPU time", metricRates{"kernel.throttled_ns": 5e8}, 20, "cpu", "throttling n1"},
		{"memory explains the disk", metricRates{"kernel.fault_ns": 1e8}, 20, "disk", "memory n1"},
		{"locks outside requests", metricRates{"kernel.lock_ns": 3e9, "kernel.lock_count": 300}, 20, "disk", "disk n1"},
	} {
		in := inspectionServing(tt.change, requestsFromClients(40, tt.ms, tt.wait))
		assertEqual(t, tt.name, inspectionSuspects(t, in), tt.want)
	}
}

func TestOnlyAProcessThatSaturatesItsCPUIsToldToComputeLess(t *testing.T) {
	for runnable, want := range map[float64]bool{39e7: true, 40e7: false} {
		change := metricRates{"sched.run_ns": 8e8, "sched.busiest_run_ns": 9e8, "kernel.runnable_ns": runnable}
		d := mustDiagnoseInspection(t, newInspection(Process{Name: "n1"}, change))
		assertEqual(t, d.Bottleneck.Text, d.Bottleneck.Remedy == remedyComputeLess, want)
	}
}

func TestServerWithLongPollsHasNoBottleneckAndNoRemedy(t *testing.T) {
	work := requestsFromClients(9, 1, "cpu")
	const healthy = "no bottleneck found (observed for 5s, no baseline)"
	assertEqual(t, "without long polls", mustDiagnoseInspection(t, inspectionServing(nil, work)).Text, healthy)

	d := mustDiagnoseInspection(t, inspectionServing(nil, work, requestsFromClients(4, 300, "blocked/message")))
	assertEqual(t, "text", d.Text, healthy+", apart from 4 slow requests that look like long polls")
	assertEqual(t, "remedy", d.Bottleneck.Remedy, "")
}

func TestWaitOnConditionVariableIsBlamedWithReducedConfidence(t *testing.T) {
	in := inspectionServing(nil, requestsFromClients(8, 20, conditionWait), requestsFromClients(20, 0.1, "cpu"))
	assertEqual(t, "confidence", mustDiagnoseInspection(t, in).Suspects[0].Confidence, confidencePossible)
}

func TestProcessDiagnosisResolvesGuessedWaitsWithSamplesOfGoroutines(t *testing.T) {
	o := &Observations{nodes: metricsByNode{"n1": {"goroutines.sleep": gaugeFrom(0.5e9, 1)}}}
	f, _ := requestsOf(inspectionServing(nil, requestsFromClients(50, 20, "queued cpu")), o)
	assertEqual(t, "time asleep", timeBySiteOf(f.requests.now)[delaySite{run.AsleepInProgram, "n1", ""}], 20e6)
}

func TestWaitsForATimeoutArePollsUnlessTheProgramHasRateLimits(t *testing.T) {
	for _, tt := range []struct {
		program, wait string
		ms            float64
		want          string
	}{
		{"redis-server", "queued blocked/timer", 200, ""},
		{"redis-server", "queued blocked/timer", 199, "blocked n1"},
		{"nginx", "queued blocked/timer", 200, "blocked n1"},
		{"java", "blocked/timer in=futex", 200, ""},
		{"java", "blocked/timer in=sleep", 200, "blocked n1"},
	} {
		in := inspectionServing(nil, requestsFromClients(8, tt.ms, tt.wait), requestsFromClients(8, 150, tt.wait))
		in.Requests[0].CPU = map[string]int64{tt.program: 1e6}
		assertEqual(t, tt.program+": "+tt.wait, inspectionSuspects(t, in), tt.want)
	}
}

func TestLinkThatBothEndsFindSlowIsOneSuspect(t *testing.T) {
	for wait, want := range map[string]string{"peer peer=n2": "network n1 n2", "unattributed": "network n2 n1"} {
		in := inspectionServing(nil, requestsFromClients(40, 20, wait))
		in.Processes[0].Paths = []TCPPath{pathWithRTT("n2", 20e6, 20e6)}
		in.Processes = append(in.Processes, Process{Name: "n2", Paths: []TCPPath{pathWithRTT("n1", 21e6, 21e6)}})
		in.Samples = append(in.Samples, healthyServer.samples("n2", 5)...)
		assertEqual(t, wait, inspectionSuspects(t, in), want)
	}
}

func TestFastLinkIsNotNamedWithASlowOne(t *testing.T) {
	in := inspectionServing(nil, requestsFromClients(40, 0.9, "peer peer=db"))
	in.Processes[0].Paths = []TCPPath{pathWithRTT("db", 9e5, 9e5), pathWithRTT("far", 20e6, 20e6)}
	assertEqual(t, "suspects", inspectionSuspects(t, in), "network n1 far")
}
