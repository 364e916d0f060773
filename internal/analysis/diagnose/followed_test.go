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
type flow struct {
	caller, node string
	count        int64
	parts        []run.RequestPart
	network      int64 // network time of each call, in ns
	stream       bool
}

// opsPerSample is the number of a [syntheticRun]'s operations in one 250 ms sample.
const worldCount = 125

// parsePart returns a request part of the given length. text is "state/why", optionally followed by the "state/why"
// that it waits behind and by fields such as in=futex, by=java and peer=n2.
func spent(ms float64, text string) run.RequestPart {
	p := run.RequestPart{NS: int64(ms * 1e6)}
	for word := range strings.FieldsSeq(text) {
		state, why, _ := strings.Cut(word, "/")
		switch key, value, _ := strings.Cut(word, "="); {
		case key == "in":
			p.In = value
		case key == "by":
			p.By = value
		case key == "peer" && value != "":
			p.Peer = endpoint(value)
		case p.State == "":
			p.State = run.RequestState(state)
			p.Why = why
		default:
			p.Behind = run.RequestState(state)
			p.BehindWhy = why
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
func front(parts ...run.RequestPart) flow {
	return flow{caller: client, node: "n1", parts: append(parts, spent(1, "cpu"))}
}

func inner(caller, node string, network int64, parts ...run.RequestPart) flow {
	return flow{caller: caller, node: node, network: network, parts: parts}
}

// samplesOf returns the request samples that the flows produce during s.
func samplesOf(s span, flows ...flow) (out []run.RequestSample) {
	for at := s.from + 250e6; at <= s.to; at += 250e6 {
		for _, node := range []string{"n1", "n2", "n3"} {
			sample := run.RequestSample{T: at, For: 250e6, Traced: 250e6, Node: node}
			for _, f := range flows {
				n := cmp.Or(f.count, worldCount)
				g := run.Served{
					Port: "80", Caller: run.Endpoint{Node: f.caller}, Count: n, Stream: f.stream, Below: 250e3,
				}
				for _, p := range f.parts {
					g.Max += p.NS
					p.NS *= n
					g.Parts = append(g.Parts, p)
				}
				g.NS = n * g.Max
				for g.Below <= g.Max {
					g.Below *= 4
				}
				switch node {
				case f.node:
					sample.Served = append(sample.Served, g)
				case f.caller:
					sample.Calls = append(sample.Calls, run.Calls{
						Peer: endpoint(f.node), Count: n, NS: g.NS + n*f.network, Joined: n, Network: n * f.network,
					})
				}
			}
			out = append(out, sample)
		}
	}
	return out
}

// diagnoseWithFlows diagnoses a run whose operations take 30 ms longer during the fault. Its requests are the flows in
// during at that time, and those in usual otherwise.
func traced(w world, usual, during []flow) run.Diagnosis {
	w.slow = 30e6
	w.reads = 30e6
	o := w.observed()
	if usual == nil {
		usual = []flow{front()}
	}
	o.requests = slices.Concat(samplesOf(span{0, happens}, usual...), samplesOf(span{happens, ends}, during...),
		samplesOf(span{ends, over}, usual...))
	return o.Diagnose(Options{BlackBox: true})
}

func placeText(s run.Suspect) string {
	return strings.TrimSpace(s.Culprit + " " + s.Node + " " + s.Peer)
}

func TestRequestsLeadToTheCause(t *testing.T) {
	one := func(text string) []flow { return []flow{front(spent(30, text))} }
	poll := flow{caller: client, node: "n1", count: 5, parts: []run.RequestPart{spent(1000, "queued blocked/timer")}}
	calling := []flow{front(spent(0.3, "peer peer=n2")), inner("n1", "n2", 0, spent(0.3, "cpu"))}
	for _, tt := range []struct {
		name          string
		world         world
		usual, during []flow
		want, shows   string
	}{
		{name: "a row lock", during: one("blocked/request blocked/client"), want: "locks n1", shows: "commit sooner"},
		{name: "a lock behind an fsync", during: one("blocked/request disk/sync"), want: "disk n1"},
		{name: "a global lock", during: one("blocked/request cpu in=futex by=python3"), want: "cpu n1", shows: "turns"},
		{name: "a safepoint", during: one("blocked/thread cpu in=futex by=ZDriver"), want: "gc n1"},
		{name: "a child", during: one("cpu/child by=awk"), want: "cpu n1", shows: "awk"},
		{name: "Nagle", during: one("unsent/nagle"), want: "network n1 client", shows: "TCP_NODELAY"},
		{name: "a connection limit", during: one("unread/accept"), want: "overload n1"},
		{name: "DNS", during: one("peer peer=udp:10.0.0.2:53"), want: "downstream n1 udp:10.0.0.2:53", shows: "DNS"},
		{
			name: "a sleep beside long polls", want: "blocked n1",
			usual: []flow{front(), poll}, during: append(one("blocked/timer in=sleep"), poll),
		},
		{
			name: "a slow upstream", usual: calling, want: "blocked n2", shows: "client → n1 → n2",
			during: append(one("peer peer=n2"), inner("n1", "n2", 0, spent(30, "blocked/timer"))),
		},
		{
			name: "an inner link", want: "network n2 n3",
			during: append(one("peer peer=n2"),
				inner("n1", "n2", 0, spent(30, "peer peer=n3")), inner("n2", "n3", 30e6, spent(0.1, "cpu"))),
		},
		{
			name: "a small pool before a healthy peer", usual: calling, want: "locks n1", shows: "pool",
			during: []flow{front(spent(0.3, "peer peer=n2"), spent(30, "blocked/request peer peer=n2")), calling[1]},
		},
		{
			name: "a pool before a slow peer", usual: calling, want: "disk n2",
			during: []flow{
				front(spent(5, "peer peer=n2"), spent(25, "blocked/request peer peer=n2")),
				inner("n1", "n2", 0, spent(5, "disk")),
			},
		},
		{
			name: "a synchronous standby", during: one("peer/relayed peer=n2"), want: "network n2 n1",
			world: world{gauge: map[string]float64{"n1 link.to_n2_ns": 3e7}},
		},
		{
			name: "an asynchronous standby", during: one("blocked/timer"), want: "blocked n1",
			world: world{gauge: map[string]float64{"n1 link.to_n3_ns": 3e7}},
		},
	} {
		d := traced(tt.world, tt.usual, tt.during)
		if len(d.Suspects) != 1 || d.Method != run.ByRequests {
			t.Errorf("%s: %s, by %s: %s", tt.name, d.Text, d.Method, d.MethodWhy)
			continue
		}
		s := d.Suspects[0]
		if placeText(s) != tt.want || *s.Share < 0.9 || d.Bottleneck.Culprit != s.Culprit ||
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
			t.Errorf("%s: the graph adds %s, want 30ms: %+v", tt.name, timeOf(added), d.Graph)
		}
	}
}

func TestAShareIsMeasuredTime(t *testing.T) {
	for _, tt := range []struct {
		delay      float64
		answer     run.Answer
		confidence float64
	}{{3e6, run.Unclear, 0}, {6e6, run.Named, doubtful}, {15e6, run.Named, possible}, {33e6, run.Named, likely}} {
		links := map[string]float64{"n1 link.to_n2_ns": tt.delay, "n1 link.to_n3_ns": tt.delay}
		d := world{gauge: links, slow: 33e6}.observed().Diagnose(Options{})
		if d.Answer != tt.answer || d.Method != run.ByMeters || d.MethodWhy != notTraced {
			t.Errorf("%s of 33ms: %s, by %s", timeOf(tt.delay), d.Text, d.Method)
		}
		for _, s := range d.Suspects {
			if math.Abs(*s.Share-tt.delay/33e6) > 0.1 || s.Confidence != tt.confidence {
				t.Errorf("%s of 33ms: share %.2f, confidence %v", timeOf(tt.delay), *s.Share, s.Confidence)
			}
		}
	}
}

func TestOnlyAttributedRequestsRuleOutTheNetwork(t *testing.T) {
	stream := front(spent(30, "blocked/timer"))
	stream.stream = true
	for _, tt := range []struct {
		during flow
		why    string
	}{{front(spent(30, "blocked/timer")), ""}, {front(), metersBetter}, {stream, multiplexed}} {
		d := traced(world{}, nil, []flow{tt.during})
		out := slices.ContainsFunc(d.Slow[0].RuledOut, func(r run.RuledOut) bool {
			return r.Culprit == run.CulpritNetwork
		})
		if d.MethodWhy != tt.why || out != (tt.why == "") {
			t.Errorf("%q, network ruled out: %v; want %q", d.MethodWhy, out, tt.why)
		}
	}
}

func TestAnInspectionAccusesOnlyRequestsThatWaitForAResource(t *testing.T) {
	for _, tt := range []struct {
		name string
		part run.RequestPart
		want string
	}{
		{"a quick upstream", spent(2, "peer peer=10.0.0.2:80"), ""},
		{"a blocking pop", spent(50, "queued blocked/message"), ""},
		{"a poll that times out", spent(500, "blocked/timer in=futex"), ""},
		{"a poll that a publisher ends", spent(2000, "blocked/request blocked/client in=futex"), ""},
		{"a slow upstream", spent(80, "peer peer=10.0.0.2:80"), "downstream n1 10.0.0.2:80"},
		{"a row lock", spent(140, "blocked/request blocked/client in=epoll"), "locks n1"},
		{"an open transaction", spent(2000, "blocked/request blocked/client in=epoll"), "locks n1"},
		{"a file lock", spent(2000, "blocked/thread in=lock"), "locks n1"},
		{"a busy event loop", spent(50, "unread cpu"), "cpu n1"},
	} {
		some := front(tt.part)
		some.count = 5
		in := inspect(Process{Name: "n1"}, nil)
		in.Requests = samplesOf(span{0, 5e9}, front(), some)
		d, err := in.Diagnose()
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, s := range d.Suspects {
			got += placeText(s)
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

func TestAnInspectionDoesNotBlameAPeerForCPUSteal(t *testing.T) {
	for _, tt := range []struct {
		steal, ms float64
		suspects  int
	}{{0, 15, 1}, {400e6, 15, 0}, {400e6, 80, 1}} {
		calls := front(spent(tt.ms, "peer peer=10.0.0.2:80"))
		calls.count = 5
		in := inspect(Process{Name: "n1"}, rates{"host.steal_ns": tt.steal})
		in.Requests = samplesOf(span{0, 5e9}, calls)
		if d, err := in.Diagnose(); err != nil || len(d.Suspects) != tt.suspects {
			t.Errorf("%+v: got %+v, %v", tt, d.Suspects, err)
		}
	}
}

func TestAnInspectionCountsShortLivedChildren(t *testing.T) {
	in := inspect(Process{Name: "n1"}, rates{"sched.cpus": 1})
	in.Requests = []run.RequestSample{{T: 5e9, For: 5e9, Traced: 5e9, Node: "n1", CPU: map[string]int64{"awk": 48e8}}}
	d, err := in.Diagnose()
	if err != nil {
		t.Fatal(err)
	}
	if b := d.Bottleneck; b.Culprit != run.CulpritCPU || !strings.Contains(strings.Join(b.Evidence, "\n"), "awk") {
		t.Errorf("%+v, want the CPU time of awk", b)
	}
}

func TestSubscribersAreNoLockConvoy(t *testing.T) {
	waiting := front(spent(150, "blocked/request blocked/client in=futex"))
	waiting.count = 6
	for fast, want := range map[int64]run.Answer{2: run.None, 6: run.None, 12: run.Named} {
		others := front()
		others.count = fast
		in := inspect(Process{Name: "n1"}, nil)
		in.Requests = samplesOf(span{0, 5e9}, waiting, others)
		if d, err := in.Diagnose(); err != nil || d.Answer != want {
			t.Errorf("%d fast requests for 6 that wait: %s, %v; want %s", fast, d.Text, err, want)
		}
	}
}

func TestStacksDivideTheCPUTimeOfRequests(t *testing.T) {
	all := span{0, 2e9}
	seen := trafficIn(samplesOf(all, front(spent(39, "unread cpu"))), all)
	node := run.NodeAccount{Node: "n1", Time: map[run.State]float64{run.InCodec: 0.6, run.OnCPU: 0.2}}
	seen.coding = codingShares(run.Account{Nodes: []run.NodeAccount{node}})
	costs := seen.descend(serversOf(seen, nil), fromClients).over(nil)
	if len(costs) != 2 || costs[0].state != run.InCodec || math.Abs(costs[0].ns-30e6)+math.Abs(costs[1].ns-10e6) > 1 {
		t.Errorf("got %+v, want 30 ms of serialization and 10 ms of other CPU time", costs)
	}
}
