package tui

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"
	"github.com/google/go-cmp/cmp"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/workload"
)

var update = flag.Bool("update", false, "write the screens in testdata anew")

const sec = time.Second

// startTime is the wall-clock time at which the simulated runs begin.
var startTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func quickstartPlan() *plan.Plan {
	slow := plan.Params{"add_ns": int64(20e6), "op": "fsync"}
	return &plan.Plan{
		Scenario: "quickstart", Seed: 42, Target: plan.Target{Kind: "kvserver", Nodes: 3},
		Phases: []plan.Phase{
			{Name: "warmup", End: 2 * sec},
			{Name: "baseline", Start: 2 * sec, End: 8 * sec},
			{Name: "fault", Start: 8 * sec, End: 22 * sec},
			{Name: "recovery", Start: 22 * sec, End: 27 * sec},
		},
		Expect: []plan.Expectation{{Text: "linearizable"}, {Text: "p50(put) during f1 < 5x baseline"}, {Text: "p50(put) during f2 > 20ms"}},
		Faults: []plan.Fault{
			{ID: "f1", Kind: "disk.delay", On: "one follower", Start: 8 * sec, End: 14 * sec, Params: slow},
			{ID: "f2", Kind: "disk.delay", On: "leader", Start: 16 * sec, End: 22 * sec, Params: slow},
		},
	}
}

// simulateRun returns a model that has received the events, load progress and samples of a run of p up to the time
// until. p must resemble the result of quickstartPlan: the first fault has no client impact, and the second delays
// every write.
func simulateRun(p *plan.Plan, until time.Duration) *Model {
	m := New(p, "")
	event := func(e run.Event) {
		if at := time.Duration(e.T); at <= until {
			m.Event(e, startTime.Add(at))
		}
	}
	m.Event(run.Event{Type: run.LeaderChanged, Node: "n1", Data: run.Pack(run.LeaderData{Term: 2})},
		startTime.Add(-sec))
	m.Event(run.Event{Type: run.Note, Text: "cluster    3 nodes up in 393ms, leader n1"}, startTime.Add(-sec))
	event(run.Event{T: -1e8, Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{RatePerS: 400})})
	fsyncs := make([]float64, p.Target.Nodes)
	for at := time.Duration(0); at <= until; at += sec / 2 {
		for _, ph := range p.Phases {
			if ph.Start == at {
				event(run.Event{T: int64(at), Type: run.PhaseStarted, Phase: ph.Name})
			}
		}
		slow := false
		for i, f := range p.Faults {
			node := []string{"n3", "n1"}[i%2]
			e := run.Event{T: int64(at), Fault: f.ID, Kind: f.Kind, Nodes: []string{node}, Provider: "fuse", Requested: f.Params}
			switch at {
			case f.Start:
				e.Type = run.FaultFired
				event(e)
			case f.Start + sec:
				e.Type, e.Nodes, e.Bit, e.Text = run.FaultMeasured, nil, run.EffectVerified, "20ms added to fsync asked, 19.97ms measured by a probe on the node's disk (p50, n=79)"
				event(e)
			case f.End:
				e.Type = run.FaultHealed
				event(e)
			}
			slow = slow || (node == "n1" && at > f.Start && at <= f.End)
		}
		p99 := 4 * time.Millisecond
		if slow {
			p99 = 44 * time.Millisecond
		}
		n := int64(at/sec) * 400
		m.Load(workload.Progress{OKPerS: 400, P99: p99 + time.Duration(at%(3*sec))/1000, OK: n, Unknown: n / 4000, Checked: n}, startTime.Add(at))
		for i := range p.Target.Nodes {
			if fsyncs[i] += 200 * 4e5; slow && i == 0 {
				fsyncs[i] += 200 * 2e7
			}
			feedNodeSamples(m, i, at, fsyncs[i])
		}
	}
	return m
}

// feedNodeSamples sends m the telemetry of node i at time at. fsyncNS is the node's total time in fsync so far.
func feedNodeSamples(m *Model, i int, at time.Duration, fsyncNS float64) {
	name, s := fmt.Sprintf("n%d", i+1), at.Seconds()+1
	send := func(source string, values map[string]float64) {
		m.AddSample(run.Sample{T: int64(at) + 1, Node: name, Source: source, Values: values})
	}
	send(run.CgroupSource, map[string]float64{run.CgroupCPU: s * 3e8, run.CgroupMemory: 40 << 20, run.CgroupThrottledTime: 0, run.CgroupFrozen: 0})
	send(run.SchedSource, map[string]float64{run.SchedRunQueueWait: s * 1e7})
	send(run.DeviceSource, map[string]float64{run.DeviceFsyncCount: s * 400, run.DeviceFsyncTime: fsyncNS})
	send(run.RuntimeSource, map[string]float64{"raft_applied_index": float64(int(s*200) - i), run.KVGCPause: s * 1e5})
	to := map[string]float64{}
	for j := range m.nodes {
		if j != i {
			to[fmt.Sprintf("to_n%d_ns", j+1)] = 9e4
		}
	}
	send(run.LinkSource, to)
}

func TestScreensMatchGoldenFiles(t *testing.T) {
	many := quickstartPlan()
	many.Target = plan.Target{Kind: "etcd", Nodes: 9}
	for i := range 12 {
		many.Faults = append(many.Faults,
			plan.Fault{ID: fmt.Sprintf("f%d", i+3), Kind: "net.partition", Split: "n1 | n2,n3", Start: 17 * sec, End: 18 * sec})
	}
	for _, tt := range []struct {
		name          string
		plan          *plan.Plan
		width, height int
		at            time.Duration
	}{
		{"starting", quickstartPlan(), 80, 24, -sec},
		{"baseline", quickstartPlan(), 80, 24, 5 * sec},
		{"fault", quickstartPlan(), 80, 24, 19 * sec},
		{"recovery", quickstartPlan(), 80, 24, 25 * sec},
		{"large", quickstartPlan(), 200, 60, 19 * sec},
		{"least", quickstartPlan(), 60, 15, 19 * sec},
		{"small", quickstartPlan(), 40, 8, 19 * sec},
		{"many", many, 80, 24, 17 * sec},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := simulateRun(tt.plan, tt.at).Render(tt.width, tt.height, startTime.Add(tt.at))
			checkFits(t, got, tt.width, tt.height)
			checkGolden(t, tt.name, got)
		})
	}
}

// TestScreenFitsEveryTerminalSize renders each stage of a run, with double-width text, on terminals of many sizes.
func TestScreenFitsEveryTerminalSize(t *testing.T) {
	p := quickstartPlan()
	p.Faults[1].On = "n1 名前名前名前名前名前名前名前名前"
	for _, at := range []time.Duration{-sec, 5 * sec, 13 * sec, 19 * sec, 27 * sec} {
		m := simulateRun(p, at)
		if at == 27*sec {
			m.Event(run.Event{T: int64(at), Type: run.FaultRemoved, Fault: "f2"}, startTime.Add(at))
			m.Event(run.Event{T: int64(at), Type: run.LoadEnded}, startTime.Add(at))
		}
		for _, width := range []int{1, 2, 13, 59, 60, 61, 80, 333} {
			for _, height := range []int{1, 2, 7, 14, 15, 16, 19, 24, 31, 70} {
				checkFits(t, m.Render(width, height, startTime.Add(at)), width, height)
				checkFits(t, RenderHelp(width, height), width, height)
			}
		}
	}
}

func TestScreenEscapesControlCharacters(t *testing.T) {
	p := quickstartPlan()
	p.Scenario, p.Target.Kind = "a\x1b[2Jb", "c\u009b31md"
	p.Expect[0].Text = "e\x07\u202ef"
	m := New(p, "")
	m.Event(run.Event{Type: run.Note, Text: "g\r\x1b]0;title\x07\nh"}, startTime)
	m.Event(run.Event{Type: run.FaultFired, Fault: "f1", Nodes: []string{"n1\x1b[1m"}, Requested: map[string]any{"op": "\x1b[5m"}}, startTime)
	m.Event(run.Event{Type: run.FaultMeasured, Fault: "f1", Bit: run.EffectVerified, Text: "\x1bc"}, startTime)
	for _, size := range [][2]int{{50, 10}, {80, 24}, {200, 60}} {
		text := ansi.Strip(m.Render(size[0], size[1], startTime))
		if i := strings.IndexFunc(text, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }); i >= 0 {
			t.Errorf("%dx%d shows %q", size[0], size[1], text[i:min(i+20, len(text))])
		}
		if !strings.Contains(text, `\u001b[2Jb`) {
			t.Errorf("%dx%d does not show that something was left out of the name:\n%s", size[0], size[1], text)
		}
	}
}

// checkFits fails the test if a screen has more than height lines, or a line of more than width columns.
func checkFits(t *testing.T, screen string, width, height int) {
	t.Helper()
	lines := strings.Split(screen, "\n")
	if len(lines) > height {
		t.Errorf("%d lines on a screen of %d", len(lines), height)
	}
	for i, l := range lines {
		if w := lipgloss.Width(l); w > width {
			t.Errorf("line %d has %d columns on a screen of %d: %s", i+1, w, width, l)
		}
	}
}

// checkGolden compares the text of a screen, without its styles, with testdata/NAME.txt.
func checkGolden(t *testing.T, name, screen string) {
	t.Helper()
	lines := strings.Split(ansi.Strip(screen), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	got, file := strings.Join(lines, "\n")+"\n", filepath.Join("testdata", name+".txt")
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("screen (-want +got), -update writes it anew:\n%s", diff)
	}
}

// BenchmarkScreen measures the rendering of one screen. The live view renders four per second.
func BenchmarkScreen(b *testing.B) {
	m := simulateRun(quickstartPlan(), 19*sec)
	for _, size := range [][2]int{{80, 24}, {200, 60}} {
		b.Run(fmt.Sprintf("%dx%d", size[0], size[1]), func(b *testing.B) {
			for b.Loop() {
				m.Render(size[0], size[1], startTime.Add(19*sec))
			}
		})
	}
}
