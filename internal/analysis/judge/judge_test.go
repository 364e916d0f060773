package judge

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/analysis/historyformat"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/kvserver/slots"
)

var update = flag.Bool("update", false, "write testdata again; look at what changed before committing it")

const (
	ms = int64(time.Millisecond)
	s  = int64(time.Second)
)

// A fakeRun is the content of a run directory that a test builds in memory. Tests start from [newHealthyRun] and modify
// it.
type fakeRun struct {
	manifest run.Manifest
	plan     plan.Plan
	ops      []history.Op
	events   []run.Event
}

// newHealthyRun returns a run of 12 s on a correct store: 1 s of warm-up, 4 s of baseline, a fault from 5 s to 8 s that
// slows down puts, and 4 s of recovery.
func newHealthyRun() *fakeRun {
	st := &fakeRun{
		manifest: run.Manifest{Schema: run.ManifestSchema, Run: "2026-01-02T03-04-05_slow-leader-disk_k7f2", Scenario: "slow-leader-disk", Seed: 7},
		plan: plan.Plan{
			Schema: plan.Schema, Scenario: "slow-leader-disk", File: "slow-leader-disk.yaml", Seed: 7,
			Target: plan.Target{Kind: "kvserver", Nodes: 3},
			Phases: []plan.Phase{
				{Name: "warmup", End: time.Second},
				{Name: "baseline", Start: time.Second, End: 5 * time.Second},
				{Name: "fault", Start: 5 * time.Second, End: 8 * time.Second},
				{Name: "recovery", Start: 8 * time.Second, End: 12 * time.Second},
			},
			Faults: []plan.Fault{{ID: "f1", Kind: "disk.delay", Start: 5 * time.Second, End: 8 * time.Second, On: "leader", Params: plan.Params{"op": "fsync", "add_ns": 20e6}, Line: 12}},
			Expect: []plan.Expectation{
				{Text: "linearizable", Line: 20, Col: 5},
				{Text: "no acknowledged write is lost", Line: 21, Col: 5},
				{Text: "p99(put) during disk.delay < 20x baseline", Line: 22, Col: 5},
				{Text: "throughput during disk.delay > 80% of baseline", Line: 23, Col: 5},
				{Text: "time_to_recover(disk.delay) < 2s", Line: 24, Col: 5},
			},
		},
		events: []run.Event{
			{T: -900 * ms, Type: run.LeaderChanged, Node: "n2", Data: run.Pack(run.LeaderData{Term: 2})},
			{T: -500 * ms, Type: run.HostNoise, Phase: "before", Data: map[string]any{"cpu_pressure": 0.02, "foreign_cpu": 0.04, "fsync_p50_ns": 900_000}},
			{T: -1, Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{RatePerS: 50, MaxPerS: 100, Clients: 8})},
			{T: 1, Type: run.PhaseStarted, Phase: "warmup"},
			{T: 1 * s, Type: run.PhaseStarted, Phase: "baseline"},
			{T: 5 * s, Type: run.PhaseStarted, Phase: "fault"},
			{T: 5*s + 2*ms, Type: run.FaultFired, Fault: "f1", Kind: "disk.delay", Nodes: []string{"n2"}, Provider: "fuse", Requested: map[string]any{"op": "fsync", "add_ns": 20e6}},
			{T: 6 * s, Type: run.FaultMeasured, Fault: "f1", Measured: map[string]any{"p50_ns": 20.1e6, "n": 61.0}, Bit: run.EffectVerified, Text: "61 fsyncs took 20.1 ms longer"},
			{T: 8 * s, Type: run.PhaseStarted, Phase: "recovery"},
			{T: 8*s + 3*ms, Type: run.FaultHealed, Fault: "f1"},
			{T: 8*s + 200*ms, Type: run.FaultHealVerified, Fault: "f1", Healed: run.HealedYes, Measured: map[string]any{"p50_ns": 0.9e6}},
			{T: 12*s + 10*ms, Type: run.LoadEnded, Data: run.Pack(run.LoadData{})},
			{T: 13 * s, Type: run.WireReport, Data: run.Pack(run.WireData{LatenessP50: 20_000, LatenessP99: 90_000, LatenessMax: 400_000, Frames: 1234, Scheduling: "fifo"})},
			{T: 13 * s, Type: run.RunEnded},
		},
	}
	state := map[string]*string{}
	for i := range int64(600) {
		o := history.Op{ID: i + 1, Client: int(i % 8), Key: fmt.Sprintf("k%d", i%5), Kind: history.Put, Outcome: history.OK, Due: i * 20 * ms, Node: "n2"}
		o.Call = o.Due + 50_000 + i%7*1000
		took := 2*ms + i%11*100_000
		if o.Due >= 5*s && o.Due < 8*s && i%3 != 0 {
			took += 20 * ms
		}
		o.Return = o.Call + took
		if i%3 == 0 {
			o.Kind, o.Result = history.Get, state[o.Key]
		} else {
			v := fmt.Sprintf("v%d", i+1)
			o.Value, state[o.Key] = &v, &v
		}
		st.ops = append(st.ops, o)
	}
	for k := range 5 {
		o := history.Op{ID: int64(601 + k), Client: 100 + k, Key: fmt.Sprintf("k%d", k), Kind: history.Get, Outcome: history.OK, Due: 12500 * ms, Call: 12500 * ms, Return: 12501 * ms, Node: "n2", Phase: "final"}
		o.Result = state[o.Key]
		st.ops = append(st.ops, o)
	}
	return st
}

func (r *fakeRun) event(t run.EventType) *run.Event {
	for i := range r.events {
		if r.events[i].Type == t {
			return &r.events[i]
		}
	}
	panic("no event " + t)
}

func (r *fakeRun) removeEvents(t run.EventType) {
	r.events = slices.DeleteFunc(r.events, func(e run.Event) bool { return e.Type == t })
}

func (r *fakeRun) addEvent(e run.Event) { r.events = append(r.events, e) }

// files encodes the run as the files of a run directory.
func (r *fakeRun) files(t testing.TB) fstest.MapFS {
	t.Helper()
	doc := func(v any) *fstest.MapFile {
		b, err := json.MarshalIndent(v, "", " ")
		if err != nil {
			t.Fatal(err)
		}
		return &fstest.MapFile{Data: append(b, '\n')}
	}
	var events, hist bytes.Buffer
	enc := json.NewEncoder(&events)
	for _, e := range r.events {
		if err := enc.Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	for i := range r.ops {
		hist.Write(append(history.AppendJSON(nil, &r.ops[i]), '\n'))
	}
	return fstest.MapFS{
		run.ManifestFile: doc(r.manifest), run.PlanFile: doc(r.plan),
		run.EventsFile: {Data: events.Bytes()}, run.HistoryFile: {Data: hist.Bytes()},
	}
}

func mustJudge(t *testing.T, fsys fs.FS) run.Result {
	t.Helper()
	res, err := Judge(t.Context(), fsys, Options{})
	if err != nil {
		t.Fatalf("Judge: %v", err)
	}
	return res
}

// goldenRunEdits maps the name of each run in testdata to the function that turns a healthy run into that run. There is
// one run for each verdict.
var goldenRunEdits = map[string]func(*fakeRun){
	"pass": func(*fakeRun) {},
	"fail": func(st *fakeRun) {
		st.plan.Expect[2].Text = "p99(put) during disk.delay < 3x baseline"
	},
	"violation": func(st *fakeRun) {
		// One read returns a value that has already been overwritten.
		o := &st.ops[420]
		o.Result = st.ops[400].Value
		if o.Kind != history.Get || o.Result == nil || o.Key != st.ops[400].Key {
			panic("the story changed")
		}
	},
	"inconclusive": func(st *fakeRun) {
		e := st.event(run.FaultMeasured)
		e.Bit, e.Text, e.Measured = run.EffectAbsent, "61 fsyncs took 0.1 ms longer, asked for 20ms", map[string]any{"p50_ns": 0.1e6, "n": 61.0}
	},
}

// compactJSON makes cmp treat JSON documents as equal if they differ only in white space.
var compactJSON = cmp.Transformer("compact", func(m json.RawMessage) string {
	var b bytes.Buffer
	_ = json.Compact(&b, m) // errors in malformed documents are ignored
	return b.String()
})

func TestJudgeMatchesGoldenResults(t *testing.T) {
	for name, modify := range goldenRunEdits {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join("testdata", name)
			if *update {
				st := newHealthyRun()
				modify(st)
				if err := os.MkdirAll(dir, 0o755); err != nil {
					t.Fatal(err)
				}
				for file, f := range st.files(t) {
					if err := os.WriteFile(filepath.Join(dir, file), f.Data, 0o644); err != nil {
						t.Fatal(err)
					}
				}
				res := mustJudge(t, os.DirFS(dir))
				res.Consistency.CPU = 0
				if err := run.WriteResult(dir, res); err != nil {
					t.Fatal(err)
				}
			}
			fsys := os.DirFS(dir)
			want, err := run.ReadResult(fsys)
			if err != nil {
				t.Fatal(err)
			}
			got := mustJudge(t, fsys)
			if string(got.Verdict) != name || got.ExitCode != got.Verdict.ExitCode() {
				t.Errorf("verdict = %s (%s), exit code %d", got.Verdict, got.Why, got.ExitCode)
			}
			notStored := cmpopts.IgnoreFields(run.Conflict{}, "Excerpt")
			if d := cmp.Diff(want, got, cmpopts.IgnoreFields(run.Consistency{}, "CPU"), notStored, compactJSON); d != "" {
				t.Errorf("Judge of %s (-stored +now):\n%s", dir, d)
			}
		})
	}
}

// wantReasons maps the names of some cases of TestJudgeReturnsVerdictAndReasonForEachKindOfRun to their expected reason
// codes.
var wantReasons = map[string]run.Reason{
	"a healthy run":        run.AllChecksPassed,
	"a missed expectation": run.ExpectationMissed,
	"a read of a value that was never written to its key": run.NotLinearizable,
	"a missed expectation with a late load generator":     run.TestbedLate,
	"a missed expectation on a noisy host":                run.HostBusy,
	"a missed expectation on a host that was busy later":  run.HostBusy,
	"a testbed process exited":                            run.TestbedBroken,
	"a node crashed":                                      run.NodeEnded,
	"an interrupted run":                                  run.WasInterrupted,
	"a fault that the user healed early":                  run.ChangedByHand,
	"a run that ended early":                              run.EndedEarly,
	"a fault that did not take effect as requested":       run.FaultHadNoEffect,
	"a fault without a measurement":                       run.FaultUnmeasured,
	"a fault that was never injected":                     run.FaultNotFired,
	"a fault that was not verified as healed":             run.FaultNotHealed,
	"a written key without a final read":                  run.Undecided,
	"an empty history":                                    run.NothingObserved,
	"a relative limit with an unsteady baseline":          run.BaselineUnstable,
	"an expectation that cannot be parsed":                run.ExpectationUnsupported,
}

func TestJudgeReturnsVerdictAndReasonForEachKindOfRun(t *testing.T) {
	starved := func(st *fakeRun) {
		for i := range st.ops {
			if st.ops[i].Phase == "" && st.ops[i].Outcome == history.OK {
				st.ops[i].Due -= 15 * ms // makes every call 15 ms late
			}
		}
	}
	stall := func(st *fakeRun, phase string) {
		st.addEvent(run.Event{T: 9 * s, Type: run.HostNoise, Phase: phase, Data: map[string]any{"disk_stalled": 0.04, "fsync_max_ns": 118e6}})
	}
	steal := func(st *fakeRun, share float64, phase string) {
		st.addEvent(run.Event{T: 9 * s, Type: run.HostNoise, Phase: phase, Data: map[string]any{"stolen_cpu": share}})
	}
	missed := func(st *fakeRun) { st.plan.Expect[2].Text = "p99(put) during disk.delay < 1x baseline" }
	for _, tt := range []struct {
		name   string
		modify func(*fakeRun)
		want   run.Verdict
		why    string
	}{
		{"a healthy run", func(*fakeRun) {}, run.Pass, "5 of 5 expectations met, linearizable (605 operations, 5 keys), 5 acknowledged writes kept"},
		{"a missed expectation", missed, run.Fail, "p99(put) during disk.delay < 1x baseline: "},
		{"a read of a value that was never written to its key", func(st *fakeRun) { st.ops[420].Result = st.ops[1].Value }, run.Violation, "not linearizable: phantom value: k0: "},
		{"a lost write is a violation, even where no expectation names it", func(st *fakeRun) {
			st.plan.Expect = nil
			st.ops[604].Result = st.ops[4].Value
		}, run.Violation, "not linearizable, 79 of 400 acknowledged writes lost: lost acknowledged write: k4: "},
		{"a violation stands even if the testbed was starved", func(st *fakeRun) { starved(st); st.ops[420].Result = nil }, run.Violation, "not linearizable"},
		{"a missed expectation with a late load generator", func(st *fakeRun) { starved(st); missed(st) }, run.Inconclusive, "testbed starved: the load generator was late by 15.1ms at p99 (limit 10ms)"},
		{
			"dropped operations mean a starved testbed",
			func(st *fakeRun) { st.event(run.LoadEnded).Data["dropped"] = 20 },
			run.Inconclusive, "testbed starved: 20 of 620 scheduled operations were never sent",
		},
		{"a missed expectation on a noisy host", func(st *fakeRun) {
			st.event(run.HostNoise).Data["foreign_cpu"] = 0.41
			st.event(run.HostNoise).Phase = "baseline"
			missed(st)
		}, run.Inconclusive, "host too noisy: other programs used 41 % of the host's CPU time in baseline"},
		{"a noisy host with expectations only on the history", func(st *fakeRun) {
			st.event(run.HostNoise).Data["foreign_cpu"] = 0.41
			st.event(run.HostNoise).Phase = "baseline"
			starved(st)
			st.plan.Expect = st.plan.Expect[:2]
		}, run.Pass, "2 of 2 expectations met, linearizable"},
		{"a testbed failure with expectations only on the history", func(st *fakeRun) {
			st.addEvent(run.Event{T: 9 * s, Type: run.TestbedFailed, Text: "the wire exited"})
			st.plan.Expect = st.plan.Expect[:2]
		}, run.Inconclusive, "the testbed failed: the wire exited"},
		{"host noise before the measured phases", func(st *fakeRun) {
			st.event(run.HostNoise).Data["foreign_cpu"] = 0.9
			st.event(run.HostNoise).Phase = "before"
		}, run.Pass, "5 of 5 expectations met"},
		{"a missed expectation on a moderately busy host", func(st *fakeRun) {
			st.event(run.HostNoise).Data["foreign_cpu"] = 0.2
			st.event(run.HostNoise).Phase = "recovery"
			missed(st)
		}, run.Fail, "p99(put) during disk.delay < 1x baseline: "},
		{"a disk stall in the baseline may explain a missed lower limit", func(st *fakeRun) {
			stall(st, "baseline")
			st.plan.Expect[2].Text = "p99(put) during disk.delay > 9x baseline"
		}, run.Inconclusive, "but the host's disk had stalls of up to 118ms"},
		{"a disk stall in the baseline does not explain a missed upper limit", func(st *fakeRun) { stall(st, "baseline"); missed(st) }, run.Fail, "p99(put) during disk.delay < 1x baseline: "},
		{
			"a missed expectation on a host whose CPUs are stolen",
			func(st *fakeRun) {
				steal(st, 0.2, "fault")
				st.plan.Expect[2].Text = "p99(put) during disk.delay < 7x baseline"
			}, run.Inconclusive,
			"but CPU steal was 20 % of the demanded CPU time",
		},
		{"met expectations on a host whose CPUs are stolen", func(st *fakeRun) { steal(st, 0.2, "baseline") }, run.Pass, "5 of 5 expectations met"},
		{
			"a host whose CPUs are mostly stolen", func(st *fakeRun) { steal(st, 0.6, "recovery") }, run.Inconclusive,
			"host too noisy: CPU steal was 60 % of the demanded CPU time in recovery",
		},
		{"CPU steal during a fault that uses the CPUs", func(st *fakeRun) {
			steal(st, 0.6, "fault")
			st.plan.Faults[0].Kind, st.plan.Expect[2].Text = "cpu.contend", "p99(put) during cpu.contend < 1x baseline"
		}, run.Fail, "p99(put) during cpu.contend < 1x baseline: "},
		{"a host disk stall during a disk fault", func(st *fakeRun) { stall(st, "fault"); missed(st) }, run.Fail, "p99(put) during disk.delay < 1x baseline: "},
		{"met expectations on a host whose disk stalls", func(st *fakeRun) { stall(st, "baseline") }, run.Pass, "5 of 5 expectations met"},
		{"met expectations on a host that is busy", func(st *fakeRun) { st.event(run.HostNoise).Data["foreign_cpu"] = 0.2 }, run.Pass, "5 of 5 expectations met"},
		{
			"the link emulator delivered packets late",
			func(st *fakeRun) { st.event(run.WireReport).Data["lateness_p99_ns"] = 7e6 },
			run.Inconclusive,
			"testbed starved: the link emulator delivered packets 7ms late at p99 (limit 5ms)",
		},
		{
			"the link emulator lost packets", func(st *fakeRun) { st.event(run.WireReport).Data["lost"] = 3.0 },
			run.Inconclusive,
			"testbed starved: the link emulator was overloaded and dropped 3 packets",
		},
		{"a testbed process exited", func(st *fakeRun) { st.addEvent(run.Event{T: 9 * s, Type: run.TestbedFailed, Text: "the wire exited"}) }, run.Inconclusive, "the testbed failed: the wire exited"},
		{"a testbed failure with a multi-line message", func(st *fakeRun) {
			st.addEvent(run.Event{T: 9 * s, Type: run.TestbedFailed, Text: "n1 is not ready: it does not answer; the end of its log:\nline\nline"})
		}, run.Inconclusive, "the testbed failed: n1 is not ready: it does not answer"},
		{"a node crashed", func(st *fakeRun) {
			st.addEvent(run.Event{T: 6 * s, Type: run.NodeExited, Node: "n2", Text: "exit code 2\npanic: boom", Data: run.Pack(run.ExitData{ExitCode: 2})})
			st.addEvent(run.Event{T: 13 * s, Type: run.TestbedFailed, Text: "the nodes did not settle"})
			missed(st)
		}, run.Fail, "n2 exited unexpectedly at 6s: exit code 2; its log is in nodes/n2/"},
		{
			"a crash on a node whose fault another program reverted",
			func(st *fakeRun) { crashNodeAfterExternalRevert(st, "n2") },
			run.Inconclusive, "n2 exited unexpectedly at 7s",
		},
		{"a crash on another node", func(st *fakeRun) { crashNodeAfterExternalRevert(st, "n3") }, run.Fail, "n3 exited unexpectedly"},
		{"another program killed a node", func(st *fakeRun) {
			st.addEvent(run.Event{T: 6 * s, Type: run.NodeExited, Node: "n2", Text: "killed by SIGKILL", Data: run.Pack(run.ExitData{Signal: "SIGKILL"})})
		}, run.Inconclusive, "n2 exited unexpectedly at 6s: killed by SIGKILL; its log is in nodes/n2/"},
		{"a planned fault killed a node", func(st *fakeRun) {
			st.addEvent(run.Event{T: 6 * s, Type: run.NodeExited, Node: "n2", Text: "killed by SIGKILL", Data: run.Pack(run.ExitData{Expected: true})})
		}, run.Pass, "5 of 5"},
		{"an interrupted run", func(st *fakeRun) { st.addEvent(run.Event{T: 9 * s, Type: run.Interrupted, Text: "Ctrl-C"}); missed(st) }, run.Inconclusive, "interrupted: Ctrl-C"},
		{"a fault that the user healed early", func(st *fakeRun) {
			st.addEvent(run.Event{T: 9 * s, Type: run.FaultRemoved, Fault: "f1", Kind: "disk.delay", Nodes: []string{"n3"}})
			missed(st)
		}, run.Inconclusive, "changed by hand: the user healed f1 disk.delay early, at 9s"},
		{"a run that never ended", func(st *fakeRun) { st.removeEvents(run.RunEnded) }, run.Inconclusive, "the run did not finish"},
		{"a run that ended early", func(st *fakeRun) { st.event(run.RunEnded).Text = "no leader in 30s" }, run.Inconclusive, "the run ended early: no leader in 30s"},
		{
			"a fault that did not take effect as requested",
			func(st *fakeRun) { st.event(run.FaultMeasured).Bit = run.EffectAbsent }, run.Inconclusive,
			"fault f1 disk.delay did not take effect as requested",
		},
		{
			"a fault without a measurement", func(st *fakeRun) { st.removeEvents(run.FaultMeasured) }, run.Inconclusive,
			"fault f1 disk.delay could not be verified",
		},
		{"a fault that was never injected", func(st *fakeRun) {
			st.plan.Faults = append(st.plan.Faults, plan.Fault{ID: "f2", Kind: "net.delay"})
		}, run.Inconclusive, "fault f2 net.delay was never injected"},
		{
			"a fault that was not verified as healed",
			func(st *fakeRun) { st.event(run.FaultHealVerified).Healed = run.HealedNo }, run.Inconclusive,
			"fault f1 disk.delay was not verified as healed",
		},
		{
			"a fault whose heal was not probed", func(st *fakeRun) { st.removeEvents(run.FaultHealVerified) },
			run.Inconclusive,
			"fault f1 disk.delay was not verified as healed",
		},
		{"a written key without a final read", func(st *fakeRun) { st.ops = st.ops[:604] }, run.Inconclusive, "durability undecided: no final read of 1 keys with acknowledged writes: [k4]"},
		{"a workload that reads nothing", func(st *fakeRun) {
			isReadOfLoad := func(o history.Op) bool { return o.Phase == "" && o.Kind == history.Get }
			st.ops = slices.DeleteFunc(st.ops, isReadOfLoad)
			st.plan.Expect = st.plan.Expect[:2]
		}, run.Inconclusive, "nothing observed: none of the workload's 400 operations was a completed read"},
		{"a store that refuses everything", func(st *fakeRun) {
			for i := range st.ops {
				o := &st.ops[i]
				o.Outcome, o.Result, o.Swapped, o.Error = history.Fail, nil, false, "DENIED protected mode"
			}
			st.plan.Expect = nil
		}, run.Inconclusive, "the last write failed with: DENIED protected mode"},
		{"an empty history", func(st *fakeRun) { st.ops, st.plan.Expect = nil, nil }, run.Inconclusive, "nothing observed: the history is empty"},
		{"no completed read", func(st *fakeRun) {
			st.ops = slices.DeleteFunc(st.ops, func(o history.Op) bool { return o.Kind == history.Get })
		}, run.Inconclusive, "durability undecided: "},
		{"an unsteady baseline whose thirds all give the same verdict", func(st *fakeRun) {
			st.plan.Expect = st.plan.Expect[:3]
			st.plan.Expect[2].Text = "p50(put) during disk.delay < 20x baseline"
			for i := range st.ops {
				if o := &st.ops[i]; o.Phase == "" && o.Due > 1*s && o.Due < 5*s {
					o.Return += 3 * ms * (o.Due / s) // drifts from 5 to 15 ms
				}
			}
		}, run.Pass, "3 of 3 expectations met"},
		{"a relative limit with an unsteady baseline", func(st *fakeRun) {
			st.ops = slices.DeleteFunc(st.ops,
				func(o history.Op) bool { return o.Phase == "" && o.Due > 2*s && o.Due < 4*s && o.Kind == history.Get })
			for i := range st.ops {
				if o := &st.ops[i]; o.Due > 3*s && o.Due < 5*s {
					o.Return += 9 * ms
				}
			}
		}, run.Inconclusive, "the baseline was not steady: "},
		{"an expectation that cannot be parsed", func(st *fakeRun) { st.plan.Expect[2].Text = "p99(put) is nice" }, run.Inconclusive, "p99(put) is nice: "},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			tt.modify(st)
			res := mustJudge(t, st.files(t))
			if res.Verdict != tt.want || !strings.Contains(res.Why, tt.why) || strings.Contains(res.Why, "\n") ||
				strings.Count(res.Why, "was never injected") > 1 {
				t.Errorf("verdict = %s: %s\nwant %s: %s", res.Verdict, res.Why, tt.want, tt.why)
			}
			if res.ExitCode != tt.want.ExitCode() {
				t.Errorf("exit code = %d, want %d", res.ExitCode, tt.want.ExitCode())
			}
			if want, ok := wantReasons[tt.name]; res.Reason == "" || (ok && res.Reason != want) {
				t.Errorf("reason = %q, want %q", res.Reason, want)
			}
		})
	}
}

// If a violation stopped the run, the result reports how quickly, and the last phase ends at the stop. If the checker
// does not confirm the violation, the run is inconclusive.
func TestResultReportsWhenViolationStoppedRunEarly(t *testing.T) {
	st := newHealthyRun()
	st.addEvent(run.Event{T: 7*s + 3*ms, Type: run.ViolationFound, Text: "k0: …", Data: map[string]any{"op": 350, "returned_ns": 7 * s, "found_ns": 7*s + ms}})
	st.event(run.RunEnded).Text = "a violation was seen"
	res := mustJudge(t, st.files(t))
	want := &run.Stopped{Why: "k0: …", Op: 350, Returned: 7 * s, Found: ms, StoppedIn: 3 * ms}
	if d := cmp.Diff(want, res.Stopped); d != "" {
		t.Errorf("stopped (-want +got):\n%s", d)
	}
	if last := res.Phases[len(res.Phases)-1]; last.End > max(last.Start, 7*s+3*ms) {
		t.Errorf("the last phase ends at %d", last.End)
	}
	if res.Verdict != run.Inconclusive {
		t.Errorf("%s: %s", res.Verdict, res.Why)
	}
}

func TestHealthyRunReportsLatencyPerPhaseAndRecoveryPerFault(t *testing.T) {
	res := mustJudge(t, newHealthyRun().files(t))
	names := []string{}
	for _, p := range res.Phases {
		names = append(names, p.Name)
	}
	if d := cmp.Diff([]string{"warmup", "baseline", "fault", "recovery"}, names); d != "" {
		t.Fatal(d)
	}
	base, fault := res.Phases[1], res.Phases[2]
	if base.Start != s || base.End != 5*s || res.Phases[3].End != 12*s {
		t.Errorf("baseline %d to %d, recovery until %d", base.Start, base.End, res.Phases[3].End)
	}
	if all := base.Ops["all"]; all.OK != 200 || all.Response.N != 200 || all.Rate != 50 ||
		base.Ops["put"].OK+base.Ops["get"].OK != 200 {
		t.Errorf("baseline = %+v, want 200 operations at 50/s", all)
	}
	if p := fault.Ops["put"].Response; p.P50 < 22*ms || p.P99 > 24*ms || fault.Ops["put"].Service.P50 >= p.P50 {
		t.Errorf("puts in the fault: %+v, service p50 %d", p, fault.Ops["put"].Service.P50)
	}
	f := res.Faults[0]
	if f.Recovery < 0 || f.Recovery > 300*ms || f.Bit != run.EffectVerified || f.Healed != run.HealedYes ||
		f.Provider != "fuse" || f.Nodes[0] != "n2" {
		t.Errorf("fault = %+v", f)
	}
	if res.LeaderChanges != 0 || res.Load.OfferedPerS != 50 || res.Wire.Scheduling != "fifo" ||
		res.Host.FsyncP50 != 900_000 {
		t.Errorf("leader changes %d, load %+v, wire %+v, host %+v", res.LeaderChanges, res.Load, res.Wire, res.Host)
	}
}

func TestLeaderChangesCountFromTheStartOfTheLoad(t *testing.T) {
	st := newHealthyRun() // n2 leads in term 2
	// The events are: a repeated report, no leader, a new leader, a repeated report, no leader, a re-election and a new
	// leader.
	for i, e := range []struct {
		node string
		term float64
	}{{"n2", 2}, {"", 0}, {"n3", 3}, {"n3", 3}, {"", 0}, {"n3", 4}, {"n2", 5}} {
		st.addEvent(run.Event{T: 6*s + int64(i)*ms, Type: run.LeaderChanged, Node: e.node, Data: map[string]any{"term": e.term}})
	}
	if got := mustJudge(t, st.files(t)).LeaderChanges; got != 3 {
		t.Errorf("leader changes = %d, want 3", got)
	}
}

// In this test, only the keys of one shard are slow during the fault.
func TestLatencyExpectationFailsOnlyForTheSlowShard(t *testing.T) {
	st := newHealthyRun()
	useThreeShards(st)
	slow := slots.ShardOf(st.ops[0].Key, 3)
	for i := range st.ops {
		o := &st.ops[i]
		if o.Due >= 5*s && o.Due < 8*s {
			took := 3 * ms
			if slots.ShardOf(o.Key, 3) == slow {
				took = 30 * ms
			}
			o.Return = o.Call + took
		}
	}
	st.plan.Expect = nil
	for shard := range 3 {
		st.plan.Expect = append(st.plan.Expect,
			plan.Expectation{Text: fmt.Sprintf("p50(put) of shard %d during disk.delay < 20ms", shard), Line: 30 + shard, Col: 5})
	}
	res := mustJudge(t, st.files(t))
	for _, p := range res.Phases {
		sum := int64(0)
		for shard, o := range p.Shards {
			sum += o.Response.N
			if late := o.Response.P50 >= 20*ms; p.Name == "fault" && o.Response.N > 0 && late != (shard == slow) {
				t.Errorf("shard %d has a p50 of %d ns while the fault lasts; %d is the slow one", shard,
					o.Response.P50, slow)
			}
		}
		if len(p.Shards) != 3 || sum != p.Ops["all"].Response.N {
			t.Errorf("%s: %d operations on %d shards, want %d on 3", p.Name, sum, len(p.Shards),
				p.Ops["all"].Response.N)
		}
	}
	seen := map[run.Verdict]int{}
	for shard, e := range res.Expectations {
		want := run.Pass
		if shard == slow {
			want = run.Fail
		}
		if (e.Verdict == run.Inconclusive && strings.Contains(e.Why, "no put operation")) ||
			strings.Contains(e.Why, "only 0") {
			continue // the five keys may not cover every shard
		}
		if seen[e.Verdict]++; e.Verdict != want {
			t.Errorf("%s: %s (%s), want %s", e.Text, e.Verdict, e.Why, want)
		}
	}
	if seen[run.Fail] != 1 || seen[run.Pass] == 0 {
		t.Errorf("verdicts %v, want one fail and some passes", seen)
	}
}

func TestLeaderChangesAreTrackedPerShard(t *testing.T) {
	st := newHealthyRun()
	useThreeShards(st)
	for i, e := range []struct {
		shard float64
		node  string
		term  float64
	}{{1, "n1", 2}, {2, "n3", 2}, {1, "n1", 2}, {0, "n2", 2}, {2, "n1", 3}} { // only the last event is a leader change
		st.addEvent(run.Event{T: 6*s + int64(i)*ms, Type: run.LeaderChanged, Node: e.node, Data: map[string]any{"term": e.term, "shard": e.shard}})
	}
	if got := mustJudge(t, st.files(t)).LeaderChanges; got != 1 {
		t.Errorf("leader changes = %d, want 1", got)
	}
}

func TestJudgeIsDeterministic(t *testing.T) {
	st := newHealthyRun()
	st.ops[420].Result = nil
	fsys := st.files(t)
	a, b := mustJudge(t, fsys), mustJudge(t, fsys)
	a.Consistency.CPU, b.Consistency.CPU = 0, 0
	if d := cmp.Diff(a, b); d != "" {
		t.Error(d)
	}
}

func TestCorruptRunDirectoryErrorNamesTheFile(t *testing.T) {
	for _, tt := range []struct {
		name   string
		modify func(fstest.MapFS)
		want   string
	}{
		{
			"no plan", func(f fstest.MapFS) { delete(f, run.PlanFile) },
			"plan.json is missing: the run directory is incomplete",
		},
		{"no history", func(f fstest.MapFS) { delete(f, run.HistoryFile) }, "history.jsonl is missing"},
		{"no events", func(f fstest.MapFS) { delete(f, run.EventsFile) }, "events.jsonl is missing"},
		{"no manifest", func(f fstest.MapFS) { delete(f, run.ManifestFile) }, "manifest.json is missing"},
		{"a truncated history", func(f fstest.MapFS) {
			f[run.HistoryFile].Data = f[run.HistoryFile].Data[:len(f[run.HistoryFile].Data)-20]
		}, "history.jsonl:605: the file is truncated in this line"},
		{"a bad line", func(f fstest.MapFS) {
			f[run.HistoryFile].Data = bytes.Replace(f[run.HistoryFile].Data, []byte(`{"op":3,`),
				[]byte(`{"op":"3",`), 1)
		}, "history.jsonl:3: op: "},
		{"a duplicate operation id", func(f fstest.MapFS) {
			f[run.HistoryFile].Data = bytes.Replace(f[run.HistoryFile].Data, []byte(`{"op":4,`), []byte(`{"op":3,`), 1)
		}, "history.jsonl: line 4: operation 3: duplicate id"},
		{"an operation of another workload", func(f fstest.MapFS) {
			f[run.HistoryFile].Data = bytes.Replace(f[run.HistoryFile].Data, []byte(`"kind":"get"`),
				[]byte(`"kind":"inspect","data":{"reply":{}}`), 1)
		}, `has no operation "inspect"`},
		{"a truncated event", func(f fstest.MapFS) {
			f[run.EventsFile].Data = f[run.EventsFile].Data[:len(f[run.EventsFile].Data)-9]
		}, "events.jsonl:14: the line is truncated"},
		{"an unknown event", func(f fstest.MapFS) {
			f[run.EventsFile].Data = append(f[run.EventsFile].Data, `{"t_ns":1,"type":"party"}`...)
		}, `events.jsonl:15: unknown event type "party"`},
		{"an unknown field", func(f fstest.MapFS) {
			f[run.EventsFile].Data = append(f[run.EventsFile].Data, `{"t_ns":1,"type":"note","colour":1}`...)
		}, `events.jsonl:15: json: unknown field "colour"`},
		{"a plan of another version", func(f fstest.MapFS) {
			f[run.PlanFile].Data = bytes.Replace(f[run.PlanFile].Data, []byte(plan.Schema),
				[]byte("brownout.plan/9"), 1)
		}, `plan.json: schema "brownout.plan/9", this program reads "brownout.plan/1"`},
		{
			"a truncated plan", func(f fstest.MapFS) { f[run.PlanFile].Data = f[run.PlanFile].Data[:200] },
			"plan.json:11: the file is truncated",
		},
		{"a manifest with trailing data", func(f fstest.MapFS) {
			f[run.ManifestFile].Data = append(f[run.ManifestFile].Data, '{')
		}, "trailing data after the document"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fsys := newHealthyRun().files(t)
			tt.modify(fsys)
			_, err := Judge(t.Context(), fsys, Options{})
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("Judge = %v, want %q", err, tt.want)
			}
		})
	}
}

// This test removes whole lines from the history, so the file is still well-formed.
func TestHistoryWithMissingOperationsReturnsError(t *testing.T) {
	st := newHealthyRun()
	st.event(run.LoadEnded).Data["sent"], st.event(run.LoadEnded).Data["unsent"] = 590, 10
	mustJudge(t, st.files(t))
	st.ops = st.ops[5:]
	if _, err := Judge(t.Context(), st.files(t), Options{}); err == nil ||
		!strings.Contains(err.Error(), "history.jsonl: 595 operations, but the load generator recorded 600") {
		t.Errorf("Judge = %v", err)
	}
	// If the load generator failed, its count of operations is not compared with the history.
	st.event(run.RunEnded).Text = "the load generator ended"
	mustJudge(t, st.files(t))
}

func TestResultListsResourcesThatCleanupDidNotRemove(t *testing.T) {
	fsys := newHealthyRun().files(t)
	if left := mustJudge(t, fsys).Cleanup.Residue; len(left) != 0 {
		t.Errorf("without a journal: %q", left)
	}
	fsys[run.CleanupFile] = &fstest.MapFile{Data: []byte(`{"kind":"cgroup","name":"bo-a-1-2","run":"bo-a-1-2","state":"undone"}
{"kind":"mount","name":"/x","state":"failed","error":"device or resource busy"}
{"kind":"cgroup","name":"bo-b-1-2","state":"made"}
{"kind":"cgr`)}
	want := []string{
		"mount /x: device or resource busy",
		"cgroup bo-b-1-2: not recorded as undone; brownout clean removes it if it still exists",
		"cleanup.json:4: the line is truncated",
	}
	if d := cmp.Diff(want, mustJudge(t, fsys).Cleanup.Residue); d != "" {
		t.Error(d)
	}
}

func TestHistoryFileIsJudgedAsPassViolationOrInconclusive(t *testing.T) {
	const put = `{"op":1,"client":1,"key":"k","kind":"put","value":"a","outcome":"ok","due_ns":0,"call_ns":0,"return_ns":1,"node":"n1"}` + "\n"
	get := func(v string) string {
		return `{"op":2,"client":1,"key":"k","kind":"get","result":` + v +
			`,"outcome":"ok","due_ns":2,"call_ns":2,"return_ns":3,"node":"n1"}` + "\n"
	}
	unknownPut := func(n int) string {
		return fmt.Sprintf(`{"op":%d,"client":%d,"key":"k","kind":"put","value":"a","outcome":"unknown","due_ns":0,"call_ns":0,"return_ns":1,"node":"n1"}`+"\n", 10+n, 10+n)
	}
	for _, tt := range []struct {
		name, in string
		want     run.Verdict
	}{
		{"a read of the write", put + get(`"a"`), run.Pass},
		{"a stale read", put + get(`null`), run.Violation},
		{"no read", put, run.Inconclusive},
		{"an empty file", "", run.Inconclusive},
		{"a read of one of two unknown writes", unknownPut(1) + unknownPut(2) + get(`"a"`), run.Pass},
		{"unknown writes that no read returned", unknownPut(1) + unknownPut(2) + get(`null`), run.Inconclusive},
		{"only a read of the initial value", "{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value 0}", run.Inconclusive},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := checkers.CheckHistory(t.Context(), strings.NewReader(tt.in), historyformat.Options{}, Options{})
			if got := checkers.ConsistencyVerdict(c); err != nil || got != tt.want {
				t.Errorf("History = %s (%+v), %v; want %s", got, c, err, tt.want)
			}
		})
	}
	if _, err := checkers.CheckHistory(t.Context(), strings.NewReader(put+put), historyformat.Options{},
		Options{}); err == nil ||
		!strings.HasPrefix(err.Error(), "line 2: operation 1: ") {
		t.Errorf("History of a number used twice = %v", err)
	}
}

// A conflict shows values in the notation of the history file.
func TestViolationMessageShowsValuesAsWrittenInHistoryFile(t *testing.T) {
	opPair := func(process int, f, asked, answered string) string {
		return fmt.Sprintf("{:process %[1]d :type :invoke :f :%[2]s :value %[3]s}\n{:process %[1]d :type :ok :f :%[2]s :value %[4]s}\n", process, f, asked, answered)
	}
	for _, tt := range []struct{ name, in, want string }{
		{"a string", opPair(1, "write", `"x"`, `"x"`) + opPair(1, "write", `"y"`, `"y"`) + opPair(2, "read", "nil", `"x"`), `process 2's read (op 5, line 5 to 6) found "x" `},
		{"a number", opPair(1, "write", "1", "1") + opPair(2, "read", "nil", "0"), "found 0 "},
		{"nil under a key", opPair(1, "write", "[7 1]", "[7 1]") + opPair(2, "read", "[7 nil]", "[7 nil]"), "found nil "},
		{"a list", opPair(1, "append", "1", "1") + opPair(1, "append", "2", "2") + opPair(2, "read", "nil", "[2 1]"), "found [2 1], where 2 of "},
		{"an element", opPair(1, "append", "1", "1") + opPair(2, "read", "nil", "[1 1]"), "found 1 twice"},
		{"a swap from a value that the register never had", opPair(1, "read", "nil", "0") + opPair(1, "cas", "[nil 1]", "[nil 1]"), "found nil, but the initial value was 0"},
		{"two swaps of one value", opPair(1, "write", "1", "1") + opPair(1, "write", "1", "1") + "{:process 1 :type :invoke :f :cas :value [1 2]}" + opPair(2, "cas", "[1 2]", "[1 2]") + "{:process 1 :type :ok :f :cas :value [1 2]}", "from 0, no order"},
	} {
		c, err := checkers.CheckHistory(t.Context(), strings.NewReader(tt.in), historyformat.Options{}, Options{})
		if err != nil || len(c.Violations) == 0 || !strings.Contains(c.Violations[0].Text, tt.want) {
			t.Errorf("%s: %+v, %v; want %q", tt.name, c.Violations, err, tt.want)
		}
	}
}

func TestResultIncludesDownstreamCacheMetrics(t *testing.T) {
	st := newHealthyRun()
	if got := mustJudge(t, st.files(t)).Downstream; got != nil {
		t.Errorf("without a cache: %+v", got)
	}
	st.addEvent(run.Event{T: 13 * s, Type: run.CacheReport, Data: map[string]any{
		"writes": 900.0, "failed": 7.0, "dropped": 2.0, "retried": 11.0, "late": 5.0, "wait_mean_ns": 3e6,
		"wait_max_ns": 9e6,
	}})
	want := run.Downstream{Writes: 900, Failed: 7, Dropped: 2, Retried: 11, Late: 5, WaitMean: 3e6, WaitMax: 9e6}
	if got := mustJudge(t, st.files(t)).Downstream; got == nil || *got != want {
		t.Errorf("Downstream = %+v, want %+v", got, want)
	}
}

// crashNodeAfterExternalRevert marks the run's fault, which is on n2, as reverted by another program, and then adds a
// crash of the given node.
func crashNodeAfterExternalRevert(st *fakeRun, node string) {
	e := st.event(run.FaultMeasured)
	e.Bit, e.Measured = run.EffectAbsent, run.CauseRemovedExternally.Mark(e.Measured)
	st.addEvent(run.Event{T: 7 * s, Type: run.NodeExited, Node: node, Text: "exit 1", Data: run.Pack(run.ExitData{ExitCode: 1})})
}
