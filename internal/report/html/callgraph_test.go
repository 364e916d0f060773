package html

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

// proxyCallGraph returns the call graph of a proxy (n1) with two upstreams that call each other. The upstream n3 and
// the link to it are slow.
func proxyCallGraph() *run.CallGraph {
	return &run.CallGraph{
		Start: 1e9, End: 2e9,
		Nodes: []run.CallNode{
			{Name: "client"},
			{Name: "n1", Observed: true},
			{Name: "n2", Observed: true},
			{Name: "n3", Observed: true, Added: 30e6, State: run.OnLocks},
		},
		Edges: []run.CallEdge{
			{From: "client", To: "n1"},
			{From: "n1", To: "n2"},
			{From: "n1", To: "n3", Added: 3e6, PerRequest: 40, PerRequestBefore: 1},
			{From: "n2", To: "n3"},
			{From: "n3", To: "n2"},
		},
	}
}

func TestCallGraphShowsEveryEdgeOfACycleOnce(t *testing.T) {
	var got []string
	for _, b := range layOutCallGraph(proxyCallGraph()).Boxes {
		got = append(got, fmt.Sprintf("%d,%d %s|%s|%s|%s", b.X/callColumnWidth, b.Y/callRowHeight, b.Name, b.Class,
			b.Added, b.LinkAdded))
	}
	want := []string{
		"0,0 client|client||",
		"1,0 n1|||",
		"2,0 n3|faulty|locks +30ms|link +3ms",
		"3,0 n2|||",
		"2,1 n2|||",
		"3,1 n3|faulty|locks +30ms|",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestTruncatedCallGraphKeepsSlowestNode(t *testing.T) {
	g := &run.CallGraph{Nodes: []run.CallNode{{Name: "client"}, {Name: "n99", Added: 1e6}}}
	for i := range 100 {
		g.Edges = append(g.Edges, run.CallEdge{From: "client", To: fmt.Sprint("n", i)})
	}
	tree := layOutCallGraph(g)
	if tree.Boxes[1].Name != "n99" || tree.Omitted != 100-maxCallRows {
		t.Errorf("the first callee is %s, and %d edges are omitted", tree.Boxes[1].Name, tree.Omitted)
	}
}

func TestPageShowsTheSlowestRequestAcrossNodes(t *testing.T) {
	request := func(node, caller string, start, ns int64, wait run.RequestWait) run.SlowRequest {
		return run.SlowRequest{
			Node: node, Port: "80", Command: "<app>", Caller: run.Endpoint{Node: caller}, Start: start, NS: ns,
			Steps: []run.RequestStep{{Start: start, RequestPart: run.RequestPart{RequestWait: wait, NS: ns}}},
		}
	}
	slow := request("n1", "client", 1100e6, 40e6, run.RequestWait{State: run.StatePeer, Peer: run.Endpoint{Node: "n3"}})
	slow.Steps[0].Calls = 40
	lock := run.RequestWait{State: run.StateBlocked, WakerState: run.StateCPU, WakerName: "batch"}
	slow.Callees = []run.SlowRequest{request("n3", "n1", 1104e6, 30e6, lock)}
	early := request("n2", "client", 0, 90e6, lock)
	internal := request("n2", "n3", 1100e6, 90e6, lock)

	files := loadRecordedRun(t, "fail")
	result, err := run.ReadResult(files)
	if err != nil {
		t.Fatal(err)
	}
	result.Diagnosis.Graph = proxyCallGraph()
	sample := run.RequestSample{Slow: []run.SlowRequest{early, slow, internal}}
	for name, content := range map[string]any{run.ResultFile: result, run.RequestsFile: sample} {
		data, err := json.Marshal(content)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = &fstest.MapFile{Data: append(data, '\n')}
	}
	page, err := Render(files)
	if err != nil {
		t.Fatal(err)
	}
	rest := string(page)
	for _, want := range []string{
		`id="calls"`, "1 → 40 per request", "n1:80, &lt;app&gt;", "waiting for n3, 40 calls", "n3:80",
		"blocked while batch is on CPU", `x="10" width="75"`,
	} {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("the page lacks %q, or has it out of order", want)
		}
	}
}

func TestWaterfallNamesTheGILAndTheEventLoop(t *testing.T) {
	for want, wait := range map[string]run.RequestWait{
		"waiting for the GIL": {State: run.StateBlocked, Queue: run.QueueGIL},
		"waiting for the event loop while node is on CPU": {
			State: run.StateUnread, Queue: run.QueueEventLoop, WakerState: run.StateCPU, WakerName: "node",
		},
	} {
		if got := waitLabel(wait); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCallGraphBlamesTheLinkOnlyIfCallsBecameSlower(t *testing.T) {
	for latency, want := range map[float64]string{1.1e6: "extra calls +3ms", 2e6: "link +3ms"} {
		g := proxyCallGraph()
		g.Edges[2].Before = 1e6
		g.Edges[2].Latency = latency
		if got := layOutCallGraph(g).Boxes[2].LinkAdded; got != want {
			t.Errorf("calls of %g ns: %q, want %q", latency, got, want)
		}
	}
}
