package causes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Every simulated run has a baseline of 4 s. In most runs, the slowdown occurs in the next 3 s.
var (
	baselineSpan = run.Span{Start: 0, End: 4 * second}
	slowdownSpan = run.Span{Start: 4 * second, End: 7 * second}
	wholeRun     = run.Span{Start: 0, End: 10 * second}
	runStart     = time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC)
)

func secondsToNS(seconds float64) int64 { return int64(math.Round(seconds * 1e9)) }

// A simulation models one node that serves the requests of 16 clients in arrival order.
type simulation struct {
	rate        func(t int64) int64        // requests per second at time t; 200 if nil
	serviceTime func(op *history.Op) int64 // service time of an operation in ns; 1 ms if nil
	modifyOp    func(op *history.Op)       // if not nil, modifies an operation's key or outcome
	// bytesPerWrite returns the bytes that the node receives and writes to disk for one write at time t.
	bytesPerWrite func(t int64) (received, kept int)
	stalls        []run.Span
	log           map[float64]string // log messages by their time in seconds
	logNode       string             // the node that wrote the log; n1 if empty
	events        []run.Event
	stacks        []run.StackSample
	valueSize     int
	// cpus is the number of CPUs that the node keeps busy.
	cpus float64
}

func (s simulation) newEvidence(t *testing.T) *Evidence {
	t.Helper()
	files := fstest.MapFS{}
	add := func(name, line string) {
		if files[name] == nil {
			files[name] = &fstest.MapFile{}
		}
		files[name].Data = append(files[name].Data, line+"\n"...)
	}
	addJSON := func(name string, v any) {
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		add(name, string(b))
	}
	var ops []history.Op
	var received, written float64
	sampled := int64(0)
	for due, free := int64(0), int64(0); due < wholeRun.End; {
		op := history.Op{
			ID: int64(len(ops) + 1), Kind: []history.Kind{history.Get, history.Put}[len(ops)%2], Outcome: history.OK,
			Key: fmt.Sprint("k", len(ops)%499), Due: due, Call: due, Node: "n1",
		}
		if len(ops) >= 16 {
			op.Call = max(due, ops[len(ops)-16].Return)
		}
		if s.modifyOp != nil {
			s.modifyOp(&op)
		}
		free = max(free, due)
		for _, stall := range s.stalls {
			if stall.Contains(free) {
				free = stall.End
			}
		}
		op.Return = free + millisecond
		if s.serviceTime != nil {
			op.Return = free + s.serviceTime(&op)
		}
		if free = op.Return; op.Key == "hot" { // The hot key's extra latency does not delay other requests.
			op.Return += 30 * millisecond
		}
		ops = append(ops, op)
		if s.bytesPerWrite != nil && op.Kind == history.Put {
			in, kept := s.bytesPerWrite(due)
			received, written = received+float64(in), written+float64(kept)
		}
		for ; sampled <= due; sampled += second / 5 {
			for source, values := range map[string]map[string]float64{
				run.TCPSource: {"client_received_bytes": received}, run.IOSource: {run.IOWriteChars: written},
				run.CgroupSource: {run.CgroupCPU: s.cpus * float64(sampled)},
			} {
				addJSON(run.TelemetryFile, run.Sample{T: sampled, Node: "n1", Source: source, Values: values})
			}
		}
		if s.rate == nil {
			due += second / 200
		} else {
			due += second / s.rate(due)
		}
	}
	started := run.LoadStartData{RatePerS: 200, ZeroTime: runStart.Format(time.RFC3339), ValueSize: s.valueSize}
	for _, e := range slices.Concat([]run.Event{
		{T: -second, Type: run.NodeStarted, Node: "n1"},
		leaderChangeEvent(-1, "n1", 1),
		{Type: run.LoadStarted, Data: run.Pack(started)},
	}, s.events, []run.Event{{T: wholeRun.End, Type: run.Note}}) {
		addJSON(run.EventsFile, e)
	}
	for _, sample := range s.stacks {
		addJSON(run.StacksFile, sample)
	}
	for when, text := range s.log {
		add("nodes/"+cmp.Or(s.logNode, "n1")+"/stderr.log",
			runStart.Add(time.Duration(secondsToNS(when))).Format("2006-01-02T15:04:05.000Z ")+text)
	}
	return NewEvidence(files, history.NewTable(ops))
}

func leaderChangeEvent(seconds float64, node string, term uint64) run.Event {
	return run.Event{T: secondsToNS(seconds), Type: run.LeaderChanged, Node: node, Data: run.Pack(run.LeaderData{Term: term})}
}

// nodeDownEvents returns the events that show n1 as down during s and as restarted at the end of s.
func nodeDownEvents(s run.Span) []run.Event {
	d := run.StallData{Kind: run.NodeDown}
	d.Start, d.End = s.Start, s.End
	return []run.Event{
		{T: s.End, Type: run.NodeStalled, Node: "n1", Data: run.Pack(d)}, {T: s.End, Type: run.NodeStarted, Node: "n1"},
	}
}

// stepDuringSlowdown returns a function of time whose value is the second argument inside slowdownSpan, and the first
// argument at all other times.
func stepDuringSlowdown(normal, during int64) func(int64) int64 {
	return func(t int64) int64 {
		if slowdownSpan.Contains(t) {
			return during
		}
		return normal
	}
}

func slowServiceTime(service int64) func(*history.Op) int64 {
	return func(op *history.Op) int64 { return stepDuringSlowdown(millisecond, service)(op.Due) }
}

func failWrites(during run.Span, text string) func(*history.Op) {
	return func(op *history.Op) {
		if op.Kind == history.Put && during.Contains(op.Due) {
			op.Outcome, op.Error = history.Unknown, text
		}
	}
}

func hotKeyDuring(during run.Span) func(*history.Op) {
	return func(op *history.Op) {
		if during.Contains(op.Due) && op.ID%7 > 1 {
			op.Key = "hot"
		}
	}
}

func TestExplainFindsRootCauseOfSimulatedSlowdown(t *testing.T) {
	t.Parallel()
	stall := run.Span{Start: secondsToNS(4.1), End: secondsToNS(5.1)}
	afterStall := run.Span{Start: secondsToNS(4), End: secondsToNS(5.5)}
	always := func(v int64) func(int64) int64 { return func(int64) int64 { return v } }
	for _, tt := range []struct {
		name string
		simulation
		window run.Span // the period to explain; the default is slowdownSpan, and wholeRun has no baseline
		// blamed is the root cause that is passed in as the suspected resource, and want is the expected root cause.
		blamed, want string
		wantEvidence string
	}{
		{name: "nothing"},
		{
			name: "a burst of requests", simulation: simulation{rate: stepDuringSlowdown(200, 2000)},
			blamed: "cpu", want: "overload", wantEvidence: "from 200/s to 2000/s",
		},
		{name: "lost capacity", simulation: simulation{serviceTime: slowServiceTime(1e7)}, blamed: "disk", want: "disk"},
		{name: "lost capacity without a suspect", simulation: simulation{serviceTime: slowServiceTime(1e7), cpus: 1}},
		{
			name: "the load is always above the capacity", simulation: simulation{rate: always(2000), cpus: 1},
			window: wholeRun,
			blamed: "cpu", want: "overload", wantEvidence: "2000/s were offered and 1000/s served",
		},
		{
			name: "a permanent backlog behind a slow disk", simulation: simulation{rate: always(2000), cpus: 0.1},
			window: wholeRun,
			blamed: "disk", want: "disk",
		},
		{name: "a long outage", simulation: simulation{stalls: []run.Span{{Start: secondsToNS(2), End: secondsToNS(9)}}, cpus: 1}, window: wholeRun},
		{
			name: "a key becomes hot", simulation: simulation{modifyOp: hotKeyDuring(slowdownSpan)},
			blamed: "disk", want: "hot_key", wantEvidence: "key hot had 71 %",
		},
		{
			name: "always a hot key", simulation: simulation{modifyOp: hotKeyDuring(wholeRun)}, window: wholeRun,
			blamed: "locks", want: "hot_key",
		},
		{
			name:       "a slow disk while a key is always hot",
			simulation: simulation{modifyOp: hotKeyDuring(wholeRun), serviceTime: slowServiceTime(4e6)},
			blamed:     "disk", want: "disk",
		},
		{
			name: "values grow", blamed: "serialization", want: "large_values", wantEvidence: "from 256B to 256KiB",
			simulation: simulation{serviceTime: slowServiceTime(4e6), bytesPerWrite: func(t int64) (int, int) {
				n := int(stepDuringSlowdown(256, 256<<10)(t - 1))
				return n, n
			}},
		},
		{
			name: "unrelated traffic on the clients' link", blamed: "network", want: "network",
			simulation: simulation{serviceTime: slowServiceTime(4e6), bytesPerWrite: func(t int64) (int, int) {
				return int(stepDuringSlowdown(256, 256<<10)(t)), 256
			}},
		},
		{
			name: "values are always large", simulation: simulation{valueSize: 512 << 10}, window: wholeRun,
			blamed: "cpu", want: "large_values",
		},
		{
			name: "a snapshot", window: afterStall, blamed: "gc", want: "background",
			wantEvidence: "snapshot for 1s from 4.1s",
			simulation: simulation{
				stalls: []run.Span{stall}, log: map[float64]string{4.1: "starting snapshot", 5.1: "snapshot complete"},
			},
		},
		{
			name: "a save that logs only its end", window: afterStall, blamed: "disk", want: "background",
			simulation: simulation{stalls: []run.Span{stall}, log: map[float64]string{5.1: "DB saved on disk"}},
		},
		{
			name: "another node's save during a hung disk", window: afterStall, blamed: "disk", want: "disk",
			simulation: simulation{stalls: []run.Span{stall}, log: map[float64]string{5.1: "DB saved on disk"}, logNode: "n2"},
		},
		{
			name: "the cache's snapshot", window: afterStall, blamed: "disk", want: "disk",
			simulation: simulation{
				stalls: []run.Span{stall}, log: map[float64]string{4.1: "starting snapshot", 5.1: "snapshot complete"},
				logNode: "cache",
			},
		},
		{
			name: "a handover before a shutdown", window: run.Span{Start: secondsToNS(4), End: secondsToNS(4.5)},
			want:         "down",
			wantEvidence: "exited at 5.3s",
			simulation: simulation{
				stalls: []run.Span{{Start: secondsToNS(4.1), End: secondsToNS(4.3)}},
				events: append([]run.Event{leaderChangeEvent(4.3, "n2", 2)},
					nodeDownEvents(run.Span{Start: secondsToNS(5.3), End: secondsToNS(8)})...),
			},
		},
		{
			name: "a vacuum that is not logged", window: afterStall, blamed: "disk", want: "background",
			wantEvidence: "ExecVacuum",
			simulation: simulation{stalls: []run.Span{stall}, stacks: []run.StackSample{
				{T: secondsToNS(5), IntervalNS: second, Node: "n1", OnCPU: []run.Stack{{Frames: "main;ExecVacuum;copy", NS: second / 2}}},
			}},
		},
		{
			name: "a snapshot during a fault", blamed: "disk", want: "disk",
			simulation: simulation{
				serviceTime: slowServiceTime(45e5),
				log:         map[float64]string{5: "starting snapshot", 6.8: "snapshot complete"},
			},
		},
		{
			name: "a snapshot after a stall", window: afterStall, blamed: "disk", want: "disk",
			simulation: simulation{
				stalls: []run.Span{stall}, log: map[float64]string{5.05: "starting snapshot", 5.2: "snapshot complete"},
			},
		},
		{
			name: "a checkpoint spread over the whole run", window: afterStall, blamed: "disk", want: "disk",
			simulation: simulation{
				stalls: []run.Span{stall},
				log:    map[float64]string{0.5: "checkpoint starting", 14: "checkpoint complete"},
			},
		},
		{
			name: "an election", window: afterStall, want: "election", wantEvidence: "n2 became leader at 5.1s",
			simulation: simulation{stalls: []run.Span{stall}, events: []run.Event{leaderChangeEvent(5.1, "n2", 2)}},
		},
		{
			name: "an election after a crash", window: afterStall,
			simulation: simulation{stalls: []run.Span{stall}, events: append(nodeDownEvents(stall), leaderChangeEvent(5.1, "n2", 2))},
		},
		{
			name: "an election after a failed write", window: afterStall, want: "disk",
			wantEvidence: "input/output error",
			simulation: simulation{
				stalls: []run.Span{stall}, events: []run.Event{leaderChangeEvent(5.1, "n2", 2)},
				log: map[float64]string{4.1: "failed to commit logs: input/output error"},
			},
		},
		{
			name: "a crash after a failed write", window: afterStall, blamed: "down", want: "disk",
			simulation: simulation{stalls: []run.Span{stall}, log: map[float64]string{4.1: "write: no space left on device"}},
		},
		{
			name: "an election after a lost quorum", window: afterStall, want: "network",
			simulation: simulation{
				stalls: []run.Span{stall}, events: []run.Event{leaderChangeEvent(5.1, "n2", 2)},
				log: map[float64]string{4.6: "failed to contact quorum of nodes, stepping down"},
			},
		},
		{
			name: "a failover", window: afterStall, blamed: "down", want: "down",
			wantEvidence: "n2 won the election at 5.1s",
			simulation:   simulation{stalls: []run.Span{stall}, events: append(nodeDownEvents(stall), leaderChangeEvent(5.1, "n2", 2))},
		},
		{
			name: "an election after a hung disk", window: afterStall, blamed: "disk", want: "disk",
			simulation: simulation{stalls: []run.Span{stall}, events: []run.Event{leaderChangeEvent(5.1, "n2", 2)}},
		},
		{
			name: "a leader that missed a poll", window: afterStall,
			simulation: simulation{stalls: []run.Span{stall}, events: []run.Event{leaderChangeEvent(5.1, "n1", 1)}},
		},
		{
			name: "a long log replay", window: afterStall, blamed: "down", want: "recovery", wantEvidence: "took 800ms",
			simulation: simulation{
				stalls: []run.Span{stall},
				events: nodeDownEvents(run.Span{Start: secondsToNS(4.1), End: secondsToNS(4.2)}),
				log:    map[float64]string{4.3: "redo starts at 0/1", 5.1: "redo done at 0/2"},
			},
		},
		{
			name: "a short replay after a long downtime", window: afterStall, blamed: "down", want: "down",
			simulation: simulation{
				stalls: []run.Span{stall},
				events: nodeDownEvents(run.Span{Start: secondsToNS(4.1), End: secondsToNS(4.7)}),
				log:    map[float64]string{4.7: "redo starts at 0/1", 5.1: "redo done at 0/2"},
			},
		},
		{
			name: "writes are refused at a quota", blamed: "locks", want: "refused",
			wantEvidence: "n1 refused 300 writes: database space exceeded",
			simulation:   simulation{modifyOp: failWrites(slowdownSpan, "n1: database space exceeded")},
		},
		{name: "writes are refused with an unknown error", simulation: simulation{modifyOp: failWrites(slowdownSpan, "ERR no")}, want: "refused"},
		{
			name: "load shedding caused by a slow disk", blamed: "disk", want: "disk",
			simulation: simulation{modifyOp: failWrites(slowdownSpan, "UNAVAIL overloaded"), serviceTime: slowServiceTime(1e7)},
		},
		{name: "timeouts", simulation: simulation{modifyOp: failWrites(slowdownSpan, "no answer from n1: i/o timeout")}},
	} {
		w := Window{Span: cmp.Or(tt.window, slowdownSpan), Leader: "n1"}
		if w.Span != wholeRun {
			w.Baseline = []run.Span{baselineSpan}
		}
		if tt.blamed != "" {
			w.Suspects = []run.Suspect{{Culprit: tt.blamed, Node: "n1", Share: new(0.8)}}
		}
		got := append(tt.newEvidence(t).Explain(w), run.Suspect{})[0]
		if got.Culprit != tt.want || !strings.Contains(strings.Join(got.Evidence, "\n"), tt.wantEvidence) {
			t.Errorf("%s: %q with %q, want %q with %q", tt.name, got.Culprit, got.Evidence, tt.want, tt.wantEvidence)
		}
		if got.Culprit != tt.blamed && (got.Node != "n1" || got.Remedy == "" || *got.Share < 0.5) {
			t.Errorf("%s: node %q, share %v, remedy %q", tt.name, got.Node, *got.Share, got.Remedy)
		}
	}
}

func TestBacklogIsBlamedOnDiskOnlyIfFsyncIsSlow(t *testing.T) {
	t.Parallel()
	e := simulation{rate: func(int64) int64 { return 400 }, serviceTime: func(*history.Op) int64 { return 1e7 }}.newEvidence(t)
	for fsync, want := range map[float64]string{1e6: "overload", 2e7: "disk"} {
		disk := run.Suspect{Culprit: "disk", Node: "n1", Share: new(0.8), Signals: []run.Signal{{Unit: "ns", Now: fsync}}}
		if got := e.Explain(Window{Span: wholeRun, Leader: "n1", Suspects: []run.Suspect{disk}})[0].Culprit; got != want {
			t.Errorf("with an fsync of %.0f ms: %s, want %s", fsync/1e6, got, want)
		}
	}
}

func TestPeriodsOfRejectedWritesAreFoundButElectionErrorsAreIgnored(t *testing.T) {
	t.Parallel()
	got := simulation{modifyOp: failWrites(slowdownSpan, "OOM command not allowed")}.newEvidence(t).RefusalPeriods()
	if len(got) != 1 || got[0].Overlap(slowdownSpan) < slowdownSpan.Length()*99/100 ||
		got[0].Length() > slowdownSpan.Length() {
		t.Errorf("refusals %v, want %v", got, slowdownSpan)
	}
	if got := (simulation{modifyOp: failWrites(slowdownSpan, "no node is the leader")}).newEvidence(t).RefusalPeriods(); got != nil {
		t.Errorf("an election counts as refusals: %v", got)
	}
}

// A leader change counts as a handover only if writes waited for it and no node was down.
func TestLeaderHandoverIsDetected(t *testing.T) {
	t.Parallel()
	stall, elected := run.Span{Start: secondsToNS(4), End: secondsToNS(4.2)}, leaderChangeEvent(4.2, "n2", 2)
	got := simulation{stalls: []run.Span{stall}, events: []run.Event{elected}}.newEvidence(t).LeaderHandovers()
	if len(got) != 1 || got[0].Overlap(stall) != stall.Length() || got[0].Length() > 2*stall.Length() {
		t.Errorf("handovers %v, want %v", got, stall)
	}
	for _, s := range []simulation{
		{events: []run.Event{elected}}, {stalls: []run.Span{stall}, events: append(nodeDownEvents(stall), elected)},
	} {
		if got := s.newEvidence(t).LeaderHandovers(); got != nil {
			t.Errorf("with stalls %v: handovers %v", s.stalls, got)
		}
	}
}

func TestEveryRootCauseHasSuggestedActionAndCommand(t *testing.T) {
	for _, culprit := range run.Culprits {
		if r := run.RemedyFor(culprit); r.Action == "" || r.Command == "" {
			t.Errorf("%s: %+v", culprit, r)
		}
	}
}
