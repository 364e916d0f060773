package diagnose

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestMetricsThatDiagnosisDoesNotNeedAreNotLoaded(t *testing.T) {
	for key, want := range map[string]*series{
		"cgroup.cpu_ns":       {isCounter: true, resolution: 7},
		"sched.cpus":          {resolution: 7},
		"link.to_n2_ns":       {isProbeDelay: true, resolution: 7},
		"tcp.to_n2_retrans":   {isCounter: true, resolution: 7},
		"tcp.to_n2_segments":  {isCounter: true, resolution: 7},
		"tcp.peer_retrans":    nil,
		"cgroup.memory_bytes": nil,
		"link.no_such_metric": nil,
		"host.own_ns":         nil,
	} {
		o := &Observations{nodes: map[string]nodeMetrics{}, resolution: 7}
		source, name, _ := strings.Cut(key, ".")
		id := run.Series{Node: "n1", Source: source, Name: name}
		got := o.seriesOf(id)
		assertEqual(t, key, got, want)
		assertEqual(t, key+" is created once", o.seriesOf(id) == got, true)
		if key == "host.own_ns" {
			assertEqual(t, "nodes that only the testbed's metrics name", o.storeNodes(), nil)
		}
	}
}

func TestHostClientAndCacheServerDoNotCountAsStoreNodes(t *testing.T) {
	o := &Observations{nodes: map[string]nodeMetrics{"n2": {}, "n1": {}, hostNode: {}, clientEnd: {}, cacheNode: {}}}
	assertEqual(t, "nodes", o.storeNodes(), []string{"n1", "n2"})
}

func TestWarmUpIsSkippedOnlyInRunsOverEightSeconds(t *testing.T) {
	for load, want := range map[run.Span]int64{secs(1, 9): 1e9, secs(1, 9.5): 2e9} {
		assertEqual(t, "start", readRun(fstest.MapFS{}, tableWithOps(t), load).start, want)
	}
}

func TestNoteOnMissingDataDistinguishesAbsentFromUnreadableFile(t *testing.T) {
	var o Observations
	o.recordMissingData("events", fs.ErrNotExist)
	o.recordMissingData("stacks", fs.ErrPermission)
	assertEqual(t, "notes", o.missingData, []string{"events: not recorded in this run", "stacks: permission denied"})
}

func TestOnlyOperationsInTimeRangeAreLoadedInScheduledOrder(t *testing.T) {
	var ops []history.Op
	for _, due := range []int64{9, 15, 10, 20, 19} {
		ops = append(ops, history.Op{Kind: history.Get, Due: due, Call: due, Return: due + 5})
	}
	var o Observations
	o.addOps(tableWithOps(t, ops...), run.Span{Start: 10, End: 20})
	assertEqual(t, "due times", dueTimesOf(o.ops), []int64{10, 15, 19})
}

func leaderEventAt(at int64, node string) run.Event {
	return run.Event{T: at, Type: run.LeaderChanged, Node: node, Data: run.Pack(run.LeaderData{Term: 1})}
}

func loadEndedAt(at int64) run.Event {
	return run.Event{T: at, Type: run.LoadEnded, Data: run.Pack(run.LoadData{})}
}

func stallEvent(node string, how run.StallKind, s run.Span) run.Event {
	return run.Event{T: s.End, Type: run.NodeStalled, Node: node, Data: run.Pack(stallOf(how, s))}
}

func observedEvents(t *testing.T, events ...run.Event) *Observations {
	t.Helper()
	o := &Observations{}
	if err := o.readEvents(fstest.MapFS{run.EventsFile: asJSONLines(t, events...)}); err != nil {
		t.Fatal(err)
	}
	return o
}

func TestEventLogYieldsWorkloadEndLeaderAndNonReplicaNodes(t *testing.T) {
	leader := leaderEventAt(1, "n1")
	ready := run.Event{T: 9, Type: run.NodeReady, Node: "n2", Group: "db"}
	o := observedEvents(t, leader, leaderEventAt(2, ""),
		run.Event{T: 3, Type: run.NonReplica, Node: "n3", Group: "proxy"}, loadEndedAt(5), ready)
	assertEqual(t, "end of the load", o.loadEndTime, 5)
	assertEqual(t, "leader events", len(o.leaders), 1)
	assertEqual(t, "leader", o.leaderIn(run.Span{Start: 3, End: 9}), "n1")
	assertEqual(t, "groups", o.nonReplicaGroups, map[string]string{"n3": "proxy"})
	assertEqual(t, "end of the last of two loads", observedEvents(t, loadEndedAt(5), loadEndedAt(7), ready).loadEndTime, 7)
	assertEqual(t, "end of an interrupted load", observedEvents(t, leader, ready).loadEndTime, 9)
}

// Other kinds of stall are kept even for a node that is not a member.
func TestDowntimeIsIgnoredWhileNodeIsNotAClusterMember(t *testing.T) {
	type stalls = map[string][]run.StallData
	started := run.Event{T: 10, Type: run.NodeStarted, Node: "n1"}
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   stalls
	}{
		{
			"down before and after its start",
			[]run.Event{
				started, stallEvent("n1", run.NodeDown, run.Span{Start: 0, End: 10}), stallEvent("n1", run.NodeDown,
					run.Span{Start: 5, End: 20}),
			},
			stalls{"n1": {stallOf(run.NodeDown, run.Span{Start: 10, End: 20})}},
		},
		{
			"frozen although not a member",
			[]run.Event{started, stallEvent("n2", run.NodeFrozen, run.Span{Start: 5, End: 20})},
			stalls{"n2": {stallOf(run.NodeFrozen, run.Span{Start: 5, End: 20})}},
		},
		{
			"no starts were recorded",
			[]run.Event{stallEvent("n2", run.NodeDown, run.Span{Start: 5, End: 20})},
			stalls{"n2": {stallOf(run.NodeDown, run.Span{Start: 5, End: 20})}},
		},
		{
			"the event names no node",
			[]run.Event{started, stallEvent("", run.NodeDown, run.Span{Start: 5, End: 20})},
			stalls{"": {stallOf(run.NodeDown, run.Span{Start: 5, End: 20})}},
		},
	} {
		assertEqual(t, tt.name, observedEvents(t, tt.events...).stalls, tt.want)
	}
}

func TestMembershipLastsFromStartOrJoinUntilLeaving(t *testing.T) {
	changed := func(kind string) run.Event { return run.Event{Type: run.MemberChanged, Kind: kind} }
	events := []run.Event{
		0:  changed(run.MemberJoining),
		1:  {Type: run.NodeReady, Kind: run.MemberJoined},
		2:  {Type: run.NodeStarted},
		3:  {Type: run.NodeStarted},
		4:  changed(run.MemberDown),
		5:  {Type: run.NodeReady, Kind: run.MemberRemoved},
		6:  changed(run.MemberLeaving),
		7:  changed(run.MemberRemoved),
		8:  changed(run.MemberJoined),
		9:  changed(run.MemberJoined),
		10: changed(run.MemberRemoved),
	}
	for at := range events {
		events[at].T = int64(at)
		events[at].Node = "n1"
	}
	assertEqual(t, "memberships", memberships(events),
		map[string][]run.Span{"n1": {{Start: 2, End: 6}, {Start: 8, End: 10}}})
}

func TestMetricAllowlistContainsEveryMetricNamedInSourceCode(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	metric := regexp.MustCompile(`"((?:host|cgroup|io|sched|kernel|tcp|runtime|disk|threads|device|replication)\.\w+)"`)
	for _, name := range files {
		if strings.HasPrefix(name, "processes") {
			continue // these files implement Inspection, which keeps all metrics
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range metric.FindAllStringSubmatch(string(source), -1) {
			if !strings.HasSuffix(name, "_test.go") && !slices.Contains(usedMetrics, m[1]) &&
				!slices.Contains(usedMetrics, m[1]+"_count") && m[1] != "tcp.to_" && m[1] != "tcp.client" {
				t.Errorf("%s reads %s, which is not in used", name, m[1])
			}
		}
	}
}

func TestNodeOutsideClusterMembershipDoesNotCountAsDown(t *testing.T) {
	down := func(node string, from, to int) string {
		return fmt.Sprintf(`{"t_ns":%d,"type":"node.stood","node":%q,"data":{"how":%q,"start_ns":%d,"end_ns":%[1]d}}`,
			to, node, run.NodeDown, from)
	}
	var o Observations
	if err := o.readEvents(OperatorView(fstest.MapFS{run.EventsFile: {Data: []byte(strings.Join([]string{
		`{"t_ns":-5,"type":"node.started","node":"n1"}`, `{"t_ns":40,"type":"node.started","node":"n4"}`,
		`{"t_ns":60,"type":"member","node":"n1","kind":"removed"}`,
		down("n1", 10, 20), down("n1", 61, 99), down("n4", 0, 40), down("n4", 70, 80), down("n5", 0, 99),
	}, "\n"))}})); err != nil {
		t.Fatal(err)
	}
	for node, want := range map[string]float64{"n1": 0.1, "n4": 0.1, "n5": 0} {
		if got := (nodePeriod{&period{observed: &o, Span: run.Span{Start: 0, End: 100}}, node}).readRecordedStalls(run.NodeDown).threadTime; got != want {
			t.Errorf("%s was down for %v of the time, want %v", node, got, want)
		}
	}
}

func TestLoadingARunReadsOperationsMetricsStacksRequestsAndEvents(t *testing.T) {
	r := scriptedRun{seconds: 2}
	files := fstest.MapFS{
		run.TelemetryFile: asJSONLines(t, r.samples()...),
		run.StacksFile:    asJSONLines(t, gcStackSamples(secs(0, 2), 0.5)...),
		run.RequestsFile:  asJSONLines(t, run.RequestSample{T: 7, Node: "n1"}),
		run.EventsFile:    asJSONLines(t, leaderEventAt(3, "n2")),
	}
	o := readRun(files, tableWithOps(t, r.ops()...), secs(0, 2))
	assertEqual(t, "missing", o.missingData, nil)
	assertEqual(t, "operations", len(o.ops), 100)
	assertEqual(t, "nodes", o.storeNodes(), scriptedNodes)
	assertEqual(t, "GC stacks", o.nodes["n1"]["on.gc"].valuesIn(0, 2e9), []float64{0.5, 0.5})
	assertEqual(t, "requests", o.requests, []run.RequestSample{{T: 7, Node: "n1"}})
	assertEqual(t, "leader events", len(o.leaders), 1)
}
