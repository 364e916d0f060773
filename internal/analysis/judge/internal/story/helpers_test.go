package story

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

const ms = int64(time.Millisecond)

var timeZero = time.Date(2026, 2, 7, 12, 0, 0, 0, time.UTC)

// A testRun builds a run of three nodes. Its times are in milliseconds, and n1 leads at first, in term 1.
type testRun struct {
	plan    plan.Plan
	result  run.Result
	events  []run.Event
	ops     []history.Op
	samples []run.Sample
	logs    map[string]string
}

func newTestRun() *testRun {
	r := &testRun{logs: map[string]string{}}
	r.plan.Target = plan.Target{Nodes: 3}
	r.result.Verdict = run.Violation

	start := run.LoadStartData{ZeroTime: timeZero.Format(time.RFC3339Nano)}
	r.events = []run.Event{
		{Type: run.LoadStarted, Data: run.Pack(start)},
		{T: 60_000 * ms, Type: run.LoadEnded, Data: run.Pack(run.LoadData{})},
	}
	r.leader(-1, "n1", 1)
	return r
}

// request adds an operation on the key k that takes 10 ms until its reply.
func (r *testRun) request(at int64, node string, kind history.Kind) *history.Op {
	id := len(r.ops) + 1
	r.ops = append(r.ops, history.Op{
		ID:      int64(id),
		Client:  id,
		Key:     "k",
		Kind:    kind,
		Outcome: history.OK,
		Due:     (at - 10) * ms,
		Call:    (at - 10) * ms,
		Return:  at * ms,
		Node:    node,
	})
	return &r.ops[id-1]
}

func (r *testRun) put(at int64, node, value string) *history.Op {
	o := r.request(at, node, history.Put)
	o.Value = &value
	return o
}

func (r *testRun) appendTo(at int64, node, value string) {
	r.request(at, node, history.Append).Value = &value
}

// get adds a read. The result "" stands for an absent key.
func (r *testRun) get(at int64, node, result string) *history.Op {
	o := r.request(at, node, history.Get)
	if result != "" {
		o.Result = &result
	}
	return o
}

func (r *testRun) leader(at int64, node string, term uint64) {
	data := run.Pack(run.LeaderData{Term: term, Claimed: true})
	r.events = append(r.events, run.Event{T: at * ms, Type: run.LeaderChanged, Node: node, Data: data})
}

func (r *testRun) fault(from, to int64, kind string, nodes ...string) *run.Fault {
	id := fmt.Sprint("f", len(r.plan.Faults)+1)
	r.plan.Faults = append(r.plan.Faults, plan.Fault{ID: id, Kind: kind})
	r.events = append(r.events,
		run.Event{T: from * ms, Type: run.FaultFired, Fault: id, Kind: kind, Nodes: nodes},
		run.Event{T: to * ms, Type: run.FaultHealed, Fault: id})

	fault := run.Fault{ID: id, Kind: kind, Nodes: nodes, Start: from * ms, End: to * ms, Bit: run.EffectVerified}
	r.result.Faults = append(r.result.Faults, fault)
	return &r.result.Faults[len(r.result.Faults)-1]
}

func (r *testRun) isolate(from, to int64, node string) *run.Fault {
	var links []string
	for _, peer := range []string{"n1", "n2", "n3"} {
		if peer != node {
			links = append(links, node+">"+peer, peer+">"+node)
		}
	}
	return r.fault(from, to, plan.Partition, links...)
}

func (r *testRun) down(from, to int64, node string) {
	exit := run.Pack(run.ExitData{Expected: true})
	r.events = append(r.events,
		run.Event{T: from * ms, Type: run.NodeExited, Node: node, Text: "killed by SIGKILL", Data: exit},
		run.Event{T: to * ms, Type: run.NodeStarted, Node: node})
}

func (r *testRun) log(at int64, node, message string) {
	r.logs[node] += timeZero.Add(time.Duration(at*ms)).Format("2006-01-02T15:04:05.000Z") + " [INFO] " + message + "\n"
}

func (r *testRun) position(at int64, node string, position, lag float64) {
	sample := judgetest.PositionSample(node, at*ms, position+lag, position)
	sample.Values[run.ReplicationLag] = lag
	r.samples = append(r.samples, sample)
}

// tell checks the history, and returns the story of the verdict.
func (r *testRun) tell(t *testing.T) *run.Story {
	t.Helper()
	files := judgetest.TelemetryOf(t, r.samples...)
	files[run.HistoryFile] = &fstest.MapFile{}
	for _, o := range r.ops {
		line := strings.TrimSpace(string(history.AppendJSON(nil, &o)))
		files[run.HistoryFile].Data = fmt.Appendln(files[run.HistoryFile].Data, line)
	}
	for node, log := range r.logs {
		files["nodes/"+node+"/stderr.log"] = &fstest.MapFile{Data: []byte(log)}
	}

	rec := judgetest.NewBareRecord(t)
	rec.Fsys, rec.Plan, rec.Nodes, rec.Events = files, r.plan, r.plan.Layout(), r.events
	var err error
	if rec.Testbed, err = record.ParseTestbedEvents(r.events); err != nil {
		t.Fatal(err)
	}

	if r.result.WhyParts.Check == "" {
		checked, err := checker.Check(t.Context(), r.ops, checker.Options{})
		if err != nil {
			t.Fatal(err)
		}
		r.result.Consistency = checkers.ConvertConsistency(checked)
	}
	Add(rec, &r.result)

	// The views get a story from result.json.
	var stored *run.Story
	encoded, err := json.Marshal(r.result.Story)
	if err == nil {
		err = json.Unmarshal(encoded, &stored)
	}
	if err != nil {
		t.Fatal(err)
	}
	return stored
}

// inWords returns a line for each step and each note.
func inWords(story *run.Story) string {
	var lines []string
	for _, step := range story.Steps {
		row := text.NewStoryRow(step)
		mark := map[bool]string{true: "✗"}[row.IsEvidence]
		lines = append(lines, strings.Join(strings.Fields(mark+" "+row.Time+" "+row.Node+" "+row.Text), " "))
	}
	return strings.Join(append(lines, story.Notes...), "\n")
}
