package diagnose

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

// A requestFlow describes the requests from one caller to one node in each 250 ms sample. parts is the breakdown of one
// request.
type requestFlow struct {
	caller, node string
	count        int64
	parts        []run.RequestPart
	networkNS    int64 // network time of each call, in ns
	stream       bool
}

// opsPerSample is the number of a [syntheticRun]'s operations in one 250 ms sample.
const opsPerSample = 125

// parsePart returns a part of a request that lasts ms milliseconds. text is the request's "state/why", optionally
// followed by the "state/why" of the thread that the request waits for, and by fields such as in=futex, by=java and
// peer=n2.
func parsePart(ms float64, text string) run.RequestPart {
	p := run.RequestPart{NS: int64(ms * 1e6)}
	for word := range strings.FieldsSeq(text) {
		state, why, _ := strings.Cut(word, "/")
		switch key, value, _ := strings.Cut(word, "="); {
		case key == "in":
			p.Syscall = value
		case key == "by":
			p.WakerName = value
		case key == "peer" && value != "":
			p.Peer = endpoint(value)
		case p.State == "":
			p.State = run.RequestState(state)
			p.Why = why
		default:
			p.WakerState = run.RequestState(state)
			p.WakerWhy = why
		}
	}
	return p
}

func endpoint(name string) run.Endpoint {
	if strings.Contains(name, ":") {
		return run.Endpoint{Addr: name}
	}
	return run.Endpoint{Node: name, Addr: name + ":80"}
}

// clientFlow returns the clients' requests to n1, which consist of parts and 1 ms of CPU time.
func clientFlow(parts ...run.RequestPart) requestFlow {
	return requestFlow{caller: clientEnd, node: "n1", parts: append(parts, parsePart(1, "cpu"))}
}

func nodeFlow(caller, node string, network int64, parts ...run.RequestPart) requestFlow {
	return requestFlow{caller: caller, node: node, networkNS: network, parts: parts}
}

// requestSamplesOf returns the request samples that the flows produce during s.
func requestSamplesOf(s run.Span, flows ...requestFlow) (out []run.RequestSample) {
	for at := s.Start + 250e6; at <= s.End; at += 250e6 {
		for _, node := range []string{"n1", "n2", "n3"} {
			sample := run.RequestSample{T: at, IntervalNS: 250e6, TracedNS: 250e6, Node: node}
			for _, f := range flows {
				n := cmp.Or(f.count, opsPerSample)
				g := run.RequestTotals{
					Port: "80", Caller: run.Endpoint{Node: f.caller}, Count: n, Stream: f.stream, BucketLimitNS: 250e3,
				}
				for _, p := range f.parts {
					g.Max += p.NS
					p.NS *= n
					g.Parts = append(g.Parts, p)
				}
				g.NS = n * g.Max
				for g.BucketLimitNS <= g.Max {
					g.BucketLimitNS *= 4
				}
				switch node {
				case f.node:
					sample.Served = append(sample.Served, g)
				case f.caller:
					sample.Calls = append(sample.Calls, run.CallTotals{
						Peer: endpoint(f.node), Count: n, NS: g.NS + n*f.networkNS, MatchedAtCallee: n,
						NetworkNS: n * f.networkNS,
					})
				}
			}
			out = append(out, sample)
		}
	}
	return out
}

// diagnoseWithFlows diagnoses a run whose operations take 30 ms longer during the fault. The traced requests are
// duringFault while the fault is active, and baseline at other times.
func diagnoseWithFlows(t *testing.T, w syntheticRun, baseline, duringFault []requestFlow) run.Diagnosis {
	w.writeDelay = 30e6
	w.readDelay = 30e6
	o := w.observations()
	if baseline == nil {
		baseline = []requestFlow{clientFlow()}
	}
	o.requests = slices.Concat(requestSamplesOf(run.Span{Start: 0, End: faultStart}, baseline...),
		requestSamplesOf(run.Span{Start: faultStart, End: faultEnd}, duringFault...),
		requestSamplesOf(run.Span{Start: faultEnd, End: runEnd}, baseline...))
	return o.diagnoseAndCheck(t, Options{BlackBox: true})
}

func formatSuspect(s run.Suspect) string {
	return strings.TrimSpace(s.Culprit + " " + s.Node + " " + s.Peer)
}

func TestTracedRequestsIdentifyCauseAndNodeOfSlowdown(t *testing.T) {
	one := func(text string) []requestFlow { return []requestFlow{clientFlow(parsePart(30, text))} }
	poll := requestFlow{caller: clientEnd, node: "n1", count: 5, parts: []run.RequestPart{parsePart(1000, "queued blocked/timer")}}
	calling := []requestFlow{clientFlow(parsePart(0.3, "peer peer=n2")), nodeFlow("n1", "n2", 0, parsePart(0.3, "cpu"))}
	for _, tt := range []struct {
		name          string
		world         syntheticRun
		usual, during []requestFlow
		want, shows   string
	}{
		{name: "a row lock", during: one("blocked/request blocked/client"), want: "locks n1", shows: "commit sooner"},
		{name: "a lock around an unchanged fsync", during: one("blocked/request disk/sync"), want: "locks n1"},
		{name: "Ruby's global interpreter lock", during: one("blocked/request cpu in=futex by=ruby"), want: "cpu n1", shows: "turns"},
		{name: "a JVM safepoint", during: one("blocked/thread cpu in=futex by=ZDriver"), want: "gc n1"},
		{name: "CPU time in a child process", during: one("cpu/child by=awk"), want: "cpu n1", shows: "awk"},
		{name: "reply held by Nagle's algorithm", during: one("unsent/nagle"), want: "network n1 client", shows: "TCP_NODELAY"},
		{name: "a connection limit", during: one("unread/accept"), want: "overload n1"},
		{name: "DNS", during: one("peer peer=udp:10.0.0.2:53"), want: "downstream n1 udp:10.0.0.2:53", shows: "DNS"},
		{
			name: "a sleep while long polls are also running", want: "blocked n1",
			usual: []requestFlow{clientFlow(), poll}, during: append(one("blocked/timer in=sleep"), poll),
		},
		{
			name: "a slow upstream", usual: calling, want: "blocked n2", shows: "client → n1 → n2",
			during: append(one("peer peer=n2"), nodeFlow("n1", "n2", 0, parsePart(30, "blocked/timer"))),
		},
		{
			name: "slow link between two backend nodes", want: "network n2 n3",
			world: syntheticRun{faultGauges: map[string]float64{"n2 link.to_n3_ns": 3e7}},
			during: append(one("peer peer=n2"),
				nodeFlow("n1", "n2", 0, parsePart(30, "peer peer=n3")), nodeFlow("n2", "n3", 30e6,
					parsePart(0.1, "cpu"))),
		},
		{
			name: "small connection pool to a healthy peer", usual: calling, want: "locks n1", shows: "pool",
			during: []requestFlow{clientFlow(parsePart(0.3, "peer peer=n2"), parsePart(30, "blocked/request peer peer=n2")), calling[1]},
		},
		{
			name: "connection pool to a peer with a slow disk", usual: calling, want: "disk n2",
			during: []requestFlow{
				clientFlow(parsePart(5, "peer peer=n2"), parsePart(25, "blocked/request peer peer=n2")),
				nodeFlow("n1", "n2", 0, parsePart(5, "disk")),
			},
		},
		{
			name: "a synchronous standby", during: one("peer/relayed peer=n2"), want: "network n2 n1",
			world: syntheticRun{faultGauges: map[string]float64{"n1 link.to_n2_ns": 3e7}},
		},
		{
			name: "an asynchronous standby", during: one("blocked/timer"), want: "blocked n1",
			world: syntheticRun{faultGauges: map[string]float64{"n1 link.to_n3_ns": 3e7}},
		},
	} {
		d := diagnoseWithFlows(t, tt.world, tt.usual, tt.during)
		if len(d.Suspects) != 1 || d.Method != run.MethodRequestTracing {
			t.Errorf("%s: %s, by %s: %s", tt.name, d.Text, d.Method, d.MethodWhy)
			continue
		}
		s := d.Suspects[0]
		if formatSuspect(s) != tt.want || *s.Share < 0.9 || d.Bottleneck.Culprit != s.Culprit ||
			!strings.Contains(strings.Join(s.Evidence, "\n")+s.Remedy, tt.shows) {
			t.Errorf("%s: %+v with a share of %.2f, want %s with %q", tt.name, s, *s.Share, tt.want, tt.shows)
		}
		added := 0.0
		for _, n := range d.Graph.Nodes {
			added += n.Added
		}
		for _, e := range d.Graph.Edges {
			added += e.Added
		}
		if math.Abs(added-30e6) > 1e6 {
			t.Errorf("%s: the graph adds %s, want 30ms: %+v", tt.name, formatNS(added), d.Graph)
		}
	}
}

func TestLatencyBlamedOnNetworkMatchesMeasuredLinkDelay(t *testing.T) {
	for _, tt := range []struct {
		delay      float64
		answer     run.Answer
		confidence float64
	}{{3e6, run.AnswerSingleCause, confidenceDoubtful}, {6e6, run.AnswerSingleCause, confidenceDoubtful}, {15e6, run.AnswerSingleCause, confidencePossible}, {33e6, run.AnswerSingleCause, confidenceLikely}} {
		links := map[string]float64{"n1 link.to_n2_ns": tt.delay, "n1 link.to_n3_ns": tt.delay}
		d := syntheticRun{faultGauges: links, writeDelay: 33e6}.observations().diagnoseAndCheck(t, Options{})
		if d.Answer != tt.answer || d.Method != run.MethodNodeMetrics || d.MethodWhy != reasonNotTraced {
			t.Errorf("%s of 33ms: %s, by %s", formatNS(tt.delay), d.Text, d.Method)
		}
		for _, s := range d.Suspects {
			if math.Abs(*s.Share-tt.delay/33e6) > 0.1 || s.Confidence != tt.confidence {
				t.Errorf("%s of 33ms: share %.2f, confidence %v", formatNS(tt.delay), *s.Share, s.Confidence)
			}
		}
	}
}

func TestNetworkIsRuledOutOnlyIfTracedRequestsExplainLatency(t *testing.T) {
	stream := clientFlow(parsePart(30, "blocked/timer"))
	stream.stream = true
	for _, tt := range []struct {
		during   requestFlow
		why      string
		ruledOut bool
	}{{clientFlow(parsePart(30, "blocked/timer")), "", true}, {clientFlow(), "", false}, {stream, reasonMultiplexed, false}} {
		d := diagnoseWithFlows(t, syntheticRun{}, nil, []requestFlow{tt.during})
		out := slices.ContainsFunc(d.Slow[0].RuledOut, func(r run.RuledOut) bool {
			return r.Culprit == run.CulpritNetwork
		})
		if d.MethodWhy != tt.why || out != tt.ruledOut {
			t.Errorf("%q, network ruled out: %v; want %q", d.MethodWhy, out, tt.why)
		}
	}
}

func TestProcessDiagnosisBlamesResourceWaitsButNotLongPolls(t *testing.T) {
	for _, tt := range []struct {
		name string
		part run.RequestPart
		want string
	}{
		{"a fast upstream", parsePart(2, "peer peer=10.0.0.2:80"), ""},
		{"a blocking pop", parsePart(50, "queued blocked/message"), ""},
		{"a poll that times out", parsePart(500, "blocked/timer in=futex"), ""},
		{"a long poll ended by a publisher", parsePart(2000, "blocked/request blocked/client in=futex"), ""},
		{"a slow upstream", parsePart(80, "peer peer=10.0.0.2:80"), "downstream n1 10.0.0.2:80"},
		{"a row lock", parsePart(140, "blocked/request blocked/client in=epoll"), "locks n1"},
		{"an open transaction", parsePart(2000, "blocked/request blocked/client in=epoll"), "locks n1"},
		{"a file lock", parsePart(2000, "blocked/thread in=lock"), "locks n1"},
		{"a busy event loop", parsePart(50, "unread cpu"), "cpu n1"},
	} {
		some := clientFlow(tt.part)
		some.count = 5
		in := newInspection(Process{Name: "n1"}, nil)
		in.Requests = requestSamplesOf(run.Span{Start: 0, End: 5e9}, clientFlow(), some)
		d, err := in.diagnoseAndCheck(t)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, s := range d.Suspects {
			got += formatSuspect(s)
		}
		if got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
		slow := d.Accounts[0].SlowParts
		if tt.want != "" && (len(slow) == 0 || math.Abs(slow[0].NS/float64(tt.part.NS)-1) > 0.05) {
			t.Errorf("%s: the slow requests have %+v, want %d ns", tt.name, slow, tt.part.NS)
		}
	}
}

func TestPeerIsNotBlamedForDelayThatCPUStealExplains(t *testing.T) {
	for _, tt := range []struct {
		steal, ms float64
		suspects  int
	}{{0, 15, 1}, {400e6, 15, 0}, {400e6, 80, 1}} {
		calls := clientFlow(parsePart(tt.ms, "peer peer=10.0.0.2:80"))
		calls.count = 5
		in := newInspection(Process{Name: "n1"}, metricRates{"host.steal_ns": tt.steal})
		in.Requests = requestSamplesOf(run.Span{Start: 0, End: 5e9}, calls)
		if d, err := in.diagnoseAndCheck(t); err != nil || len(d.Suspects) != tt.suspects {
			t.Errorf("%+v: got %+v, %v", tt, d.Suspects, err)
		}
	}
}

func TestProcessDiagnosisCountsCPUOfShortLivedChildren(t *testing.T) {
	in := newInspection(Process{Name: "n1"}, metricRates{"sched.cpus": 1})
	in.Requests = []run.RequestSample{{T: 5e9, IntervalNS: 5e9, TracedNS: 5e9, Node: "n1", CPU: map[string]int64{"awk": 48e8}}}
	d, err := in.diagnoseAndCheck(t)
	if err != nil {
		t.Fatal(err)
	}
	if b := d.Bottleneck; b.Culprit != run.CulpritCPU || !strings.Contains(strings.Join(b.Evidence, "\n"), "awk") {
		t.Errorf("%+v, want the CPU time of awk", b)
	}
}

func TestPossibleLongPollsStayInTheTableAndAreMarked(t *testing.T) {
	for wait, want := range map[string]string{
		"blocked/request blocked/client in=futex": "locks n1", // as behind an open transaction
		"queued blocked/message":                  "",
	} {
		in := newInspection(Process{Name: "n1"}, nil)
		in.Requests = requestSamplesOf(run.Span{End: 5e9}, clientFlow(parsePart(150, wait)))

		assertEqual(t, wait, inspectionSuspects(t, in), want)
		first := mustDiagnoseInspection(t, in).Table[0]
		assertEqual(t, wait+": marked", first.MayBeLongPoll && first.NS >= 149e6, true)
	}
}

func TestRequestCPUTimeIsSplitIntoSerializationAndOtherWork(t *testing.T) {
	all := run.Span{Start: 0, End: 2e9}
	seen := collectTraffic(requestSamplesOf(all, clientFlow(parsePart(39, "unread cpu"))), all)
	seen.nodes["n1"].profile = nodeProfile{cpus: 0.8, codecCPUs: 0.6}
	costs := seen.walkCallGraph(nodeLoads(seen, nil), isFromClient).delaysComparedWith(nil)
	if len(costs) != 2 || costs[0].state != run.InCodec || math.Abs(costs[0].ns-30e6)+math.Abs(costs[1].ns-10e6) > 1 {
		t.Errorf("got %+v, want 30 ms of serialization and 10 ms of other CPU time", costs)
	}
}
