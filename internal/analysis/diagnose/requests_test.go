package diagnose

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/run"
)

func TestCorruptRequestTraceFileIsReportedButAbsentOneIsNot(t *testing.T) {
	const line = `{"t_ns":1,"node":"n1"}` + "\n"
	for _, tt := range []struct {
		name             string
		files            fstest.MapFS
		samples, missing int
	}{
		{"no file", fstest.MapFS{}, 0, 0},
		{"an intact file", fstest.MapFS{run.RequestsFile: {Data: []byte(line + line)}}, 2, 0},
		{"a damaged second line", fstest.MapFS{run.RequestsFile: {Data: []byte(line + "}\n" + line)}}, 1, 1},
	} {
		o := &Observations{}
		samples := slices.Collect(o.readRequestSamples(tt.files))
		if len(samples) != tt.samples || len(o.missingData) != tt.missing ||
			(tt.missing > 0 && !strings.HasPrefix(o.missingData[0], "requests: requests.jsonl:2: ")) {
			t.Errorf("%s: got %d samples and the missing data %q", tt.name, len(samples), o.missingData)
		}
	}
}

func TestContinuousDiagnosisAccumulatesTracedRequestsAcrossUpdates(t *testing.T) {
	r := NewLiveBuffer()
	r.AddRequests([]run.RequestSample{{T: 1}})
	r.AddRequests([]run.RequestSample{{T: 2}})
	assertEqual(t, "samples", r.observed.requests, []run.RequestSample{{T: 1}, {T: 2}})
}

// Streams are counted separately from requests.
func TestStatisticsOfTracedRequestsAreSummedPerNode(t *testing.T) {
	done, open := requestsFromClients(2, 1, "cpu"), requestsFromClients(1, 100, "disk")
	stream := requestsFromClients(5, 1, "unread")
	stream.Stream = true
	db := endpoint("db")
	sample := run.RequestSample{
		T: 1e9, IntervalNS: 1e9, TracedNS: 0.5e9, Node: "n1",
		Served: []run.RequestTotals{done, stream}, Unfinished: []run.RequestTotals{open, stream},
		Calls: []run.CallTotals{
			{Peer: db, Count: 7, NS: 6, Failed: 5, MatchedAtCallee: 4, NetworkNS: 3, Connects: 2, ConnectNS: 1},
			{Peer: db, Count: 100, Stream: true},
		},
		Slow: []run.SlowRequest{{NS: 1e6}}, CPU: map[string]int64{"worker": 3},
	}
	untraced := run.RequestSample{T: 1e9, IntervalNS: 1e9, Node: "n2"}
	got := collectTraffic([]run.RequestSample{sample, untraced, sample}, run.Span{Start: 0, End: 2e9})
	assertEqual(t, "nodes", got.nodes, map[string]*nodeTraffic{"n1": {
		tracedNS: 1e9, served: []run.RequestTotals{done, done}, unfinished: []run.RequestTotals{open, open},
		streamMessages: map[string]float64{clientEnd: 10},
		calls: map[run.Endpoint]run.CallTotals{
			db: {Count: 14, NS: 12, Failed: 10, MatchedAtCallee: 8, NetworkNS: 6, Connects: 4, ConnectNS: 2},
		},
		slowRequests: []run.SlowRequest{{NS: 1e6}, {NS: 1e6}}, cpuByThread: map[string]float64{"worker": 6},
	}})
}

func TestRequestsAreCountedInThePeriodInWhichTheyBegan(t *testing.T) {
	// The middle of the sample is at 2.5 s, and the span is from 1 s to 2 s.
	for _, tt := range []struct {
		name string
		ms   int64
		want int
	}{
		{"began before the span", 1501, 0},
		{"began at its start", 1500, 1},
		{"began just before its end", 501, 1},
		{"began at its end", 500, 0},
	} {
		n := collectTraffic([]run.RequestSample{
			{T: 2e9, IntervalNS: 1e9, TracedNS: 1e9, Node: "n1"},
			{
				T: 3e9, IntervalNS: 1e9, TracedNS: 1e9, Node: "n1",
				Served: []run.RequestTotals{requestsFromClients(2, float64(tt.ms), "cpu")},
				Calls:  []run.CallTotals{{Peer: endpoint("db"), Count: 2, NS: 2 * tt.ms * 1e6}},
				Slow:   []run.SlowRequest{{NS: tt.ms * 1e6}},
			},
		}, run.Span{Start: 1e9, End: 2e9}).node("n1")
		assertEqual(t, tt.name, []int{len(n.served), len(n.calls), len(n.slowRequests)},
			[]int{tt.want, tt.want, tt.want})
		assertEqual(t, tt.name+": traced time", n.tracedNS, 1e9)
	}
}

func TestCallsToAllPortsOfAPeerAreSummed(t *testing.T) {
	n := &nodeTraffic{calls: map[run.Endpoint]run.CallTotals{
		{Node: "db", Addr: "db:1"}: {Count: 1}, {Node: "db", Addr: "db:2"}: {Count: 2}, endpoint("cache"): {Count: 4},
	}}
	assertEqual(t, "calls", n.callsTo("db"), run.CallTotals{Count: 3})
}

func TestRequestCountsAsLongPollIfAwaitingAnEventNotAResource(t *testing.T) {
	for _, tt := range []struct {
		ms   float64
		wait string
		want bool
	}{
		{900, "blocked/thread", true},
		{899, "blocked/thread", false},
		{900, "unattributed", true},
		{900, "unread blocked/timer", false},
		{900, "blocked/thread in=lock", false},
		{900, "blocked/child in=child", false},
		{900, "disk", false},
		{900, "blocked/memory", false},
		{900, "blocked/stopped", false},
		{900, "blocked/request blocked/client in=futex", true},
		{900, "blocked/request blocked/client in=epoll", false},
		{900, "blocked/request blocked/timer in=futex", false},
		{900, "queued/request", true},
		{1, "blocked/message", true},
		{1, "blocked/client", true},
		{1, "queued blocked/message", true},
		{1, "blocked/thread blocked/message", false},
		{450, "queued", true},
		{449, "queued", false},
		{450, "blocked/timer in=futex", true},
		{449, "blocked/timer in=futex", false},
		{450, "blocked/timer in=sleep", false},
	} {
		if got := looksLikeLongPoll(requestsFromClients(2, tt.ms, tt.wait)); got != tt.want {
			t.Errorf("%v ms in %q: got %v, want %v", tt.ms, tt.wait, got, tt.want)
		}
	}
	if looksLikeLongPoll(requestsFromCaller(clientEnd, 1, parsePart(5, "blocked/message"), parsePart(5, "cpu"))) {
		t.Error("a request that is idle for only half of its time looks like a long poll")
	}
}

func TestLongPollsAreIgnoredIfCallerUsuallyPolls(t *testing.T) {
	poll, work := requestsFromClients(3, 50, "blocked/message"), requestsFromClients(7, 50, "cpu")
	both := []run.RequestTotals{poll, work}
	for _, tt := range []struct {
		name        string
		usual, want []run.RequestTotals
		dropped     int64
	}{
		{"the caller usually polls and works", both, []run.RequestTotals{work}, 3},
		{"its usual polls last 1 ms", []run.RequestTotals{requestsFromClients(1, 1, "blocked/message")}, []run.RequestTotals{work}, 3},
		{"its usual polls are shorter", []run.RequestTotals{requestsFromClients(1, 0.5, "blocked/message")}, both, 0},
		{"it usually only works", []run.RequestTotals{work}, both, 0},
		{"another caller usually polls", []run.RequestTotals{requestsFromCaller("n2", 1, parsePart(50, "blocked/message"))}, both, 0},
	} {
		now := oneSecondOfTraffic(requestsByNode{"n1": both})
		assertEqual(t, tt.name+": dropped", now.dropLongPolls(oneSecondOfTraffic(requestsByNode{"n1": tt.usual})),
			tt.dropped)
		assertEqual(t, tt.name, now.node("n1").served, tt.want)
	}
}

// Their total time must be more than twice that of the finished requests.
func TestHangingRequestsCountTowardLatencyIfTheyFarOutweighFinishedOnes(t *testing.T) {
	hanging := requestsFromClients(2, 1000, "disk")
	young := hanging
	young.BucketLimitNS = longPollTime
	for _, tt := range []struct {
		name           string
		unfinished     []run.RequestTotals
		count, seconds float64 // expected totals of the served requests, including one finished request of 0.5 s
	}{
		{"two hanging requests", []run.RequestTotals{hanging}, 3, 2.5},
		{"later samples list the same two again", []run.RequestTotals{hanging, hanging, hanging}, 3, 6.5},
		{"a third request joins them", []run.RequestTotals{hanging, requestsFromClients(3, 1000, "disk")}, 4, 5.5},
		{"only twice the finished time", []run.RequestTotals{requestsFromClients(1, 1000, "disk")}, 1, 0.5},
		{"the requests are too young", []run.RequestTotals{young}, 1, 0.5},
		{"they wait for no resource", []run.RequestTotals{requestsFromClients(2, 1000, "blocked/message")}, 1, 0.5},
		{"their wait is unknown", []run.RequestTotals{{Count: 2, NS: 2e9, BucketLimitNS: 4e9}}, 1, 0.5},
	} {
		traffic := oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(1, 500, "cpu")}})
		traffic.nodes["n1"].unfinished = tt.unfinished
		traffic.addHangingRequests(isResourceWait)
		got := sumRequests(traffic.node("n1").served, anyRequest)
		assertEqual(t, tt.name, []float64{got.count, got.ns / 1e9}, []float64{tt.count, tt.seconds})
	}
}

func TestSummingRequestsAddsUpTimeSpentOnTheSameResource(t *testing.T) {
	pooled := requestsFromCaller(clientEnd, 2, parsePart(1, "cpu"), parsePart(2, "disk"))
	pooled.HandedOff = 1
	all := []run.RequestTotals{pooled, requestsFromCaller("n2", 9, parsePart(9, "cpu")), requestsFromClients(1, 3, "disk")}
	got := sumRequests(all, func(g run.RequestTotals) bool { return g.Caller.Node == clientEnd })
	assertEqual(t, "totals", got, requestTotals{
		count: 3, ns: 9e6, handedOff: 1, parts: []run.RequestPart{parsePart(2, "cpu"), parsePart(7, "disk")},
	})
}

// The estimate is the time that the requests themselves spend on the same kind of work.
func TestServiceTimeAheadInQueueIsEstimatedFromSimilarRequests(t *testing.T) {
	totals := sumRequests([]run.RequestTotals{requestsFromCaller(clientEnd, 2,
		parsePart(1, "disk"), parsePart(2, "disk/sync"),
		parsePart(16, "blocked/timer"), parsePart(32, "blocked/request disk"),
	)}, anyRequest)
	for wait, want := range map[string]float64{
		"unread disk": 3e6, "unread blocked/client peer=n9": 16e6, "unread cpu": 0,
	} {
		assertEqual(t, wait, totals.meanBlockingWorkTime(parseWait(wait)), want)
	}
}

func TestTieForLargestMapValueGoesToTheSmallestKey(t *testing.T) {
	// Repeat, so that a result that depends on the order of the map is noticed.
	for range 100 {
		if key, v := maxEntry(map[string]float64{"a": 1, "b": 3, "c": 3, "d": 3, "e": 2}); key != "b" || v != 3 {
			t.Fatalf("got %q with %v, want b with 3", key, v)
		}
	}
	if key, v := maxEntry(map[string]float64{"a": 0, "b": -1}); key != "" || v != 0 {
		t.Errorf("got %q with %v, want no entry, because none is positive", key, v)
	}
}

func TestGCPausesAreSummedOverTheSamplesOfThePeriod(t *testing.T) {
	sample := func(end int64, pauses run.Pauses) run.RequestSample {
		return run.RequestSample{T: end, IntervalNS: 1e9, TracedNS: 1e9, Node: "n1", GCPauses: pauses}
	}
	traffic := collectTraffic([]run.RequestSample{
		sample(1e9, run.Pauses{Count: 2, NS: 9e6, Max: 7e6}),
		sample(2e9, run.Pauses{Count: 1, NS: 3e6, Max: 3e6}),
		sample(3e9, run.Pauses{Count: 1, NS: 50e6, Max: 50e6}), // after the period
	}, secs(0, 2))
	assertEqual(t, "pauses", traffic.node("n1").gcPauses, run.Pauses{Count: 3, NS: 12e6, Max: 7e6})
}

func TestMajorityOfTheTimeDecidesWhetherParkedRequestsAreLongPolls(t *testing.T) {
	for parkedMS, want := range map[float64]int64{9: 1, 10: 11, 49: 11, 50: 0} {
		traffic := oneSecondOfTraffic(requestsByNode{"n1": {
			requestsFromClients(1, 500, "queued"), requestsFromClients(10, parkedMS, "queued cpu"),
			requestsFromClients(100, 20, "cpu"),
		}})
		assertEqual(t, formatNS(parkedMS*1e6), traffic.dropLongPolls(traffic), want)
	}
}
