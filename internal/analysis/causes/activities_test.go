package causes

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// describeActivities lists activities with their times in ms.
func describeActivities(all []storeActivity) string {
	var texts []string
	for _, a := range all {
		text := fmt.Sprintf("%s %d-%d", a.name, a.Start/millisecond, a.End/millisecond)
		if !a.ended {
			text += " unfinished"
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ", ")
}

func TestStartAndEndLogLinesArePairedIntoOneBackgroundTask(t *testing.T) {
	const begin, end, ready = "starting snapshot", "snapshot done", "ready to serve"
	type log = map[int64]string // lines by their time in ms
	for _, tt := range []struct {
		name   string
		starts []int64
		log    log
		want   string
	}{
		{"two pairs", nil, log{100: begin, 200: end, 300: begin, 400: end}, "snapshot 100-200, snapshot 300-400"},
		{"a second begin within a second", nil, log{100: begin, 1100: begin, 1200: end}, "snapshot 100-1200"},
		{
			"a later second begin", nil,
			log{100: begin, 1101: begin, 1200: end},
			"snapshot 100-100 unfinished, snapshot 1101-1200",
		},
		{
			"a recovery keeps its first begin", nil,
			log{100: "replaying", 5000: "replaying", 6000: "replayed"},
			"recovery 100-6000",
		},
		{"a late first begin", nil, log{5000: begin, 6000: end}, "snapshot 5000-6000"},
		{"only a duration", nil, log{900: "snapshot took 300ms"}, "snapshot 600-900"},
		{"a duration beyond the begin", nil, log{800: begin, 900: "snapshot took 300ms"}, "snapshot 600-900"},
		{"a duration within the pair", nil, log{100: begin, 900: "snapshot took 300ms"}, "snapshot 100-900"},
		{"two lines about one end", nil, log{100: end, 600: end}, "snapshot 100-100"},
		{"two ends", nil, log{100: end, 601: end}, "snapshot 100-100, snapshot 601-601"},
		{
			"no ends", nil,
			log{100: "starting vacuum", 200: begin},
			"vacuum 100-100 unfinished, snapshot 200-200 unfinished",
		},
		{
			"a restart in between",
			[]int64{200e6},
			log{100: begin, 200: end},
			"snapshot 100-100 unfinished, snapshot 200-200",
		},
		{"the latest start counts", []int64{100e6, 200e6, 900e6}, log{500: "replayed"}, "recovery 200-500"},
		{"recovered without a start", nil, log{500: "replayed", 2000: "replayed"}, ""},
		{"ready without a recovery", []int64{100e6}, log{200: "became leader", 500: ready}, "election 200-200"},
		{"ready ends an open recovery", []int64{100e6}, log{200: "replaying", 500: ready}, "recovery 200-500"},
		{
			"ready twice",
			[]int64{100e6},
			log{200: "replayed", 300: ready, 400: ready},
			"recovery 100-200, recovery 200-300",
		},
		{"ready after another start", []int64{100e6, 300e6}, log{200: "replayed", 500: ready}, "recovery 100-200"},
	} {
		var events []logEvent
		for _, at := range slices.Sorted(maps.Keys(tt.log)) {
			line, _ := classifyLogMessage(tt.log[at], "")
			events = append(events, logEvent{classifiedLogLine: line, at: at * millisecond})
		}
		if got := describeActivities(pairLogEvents("n1", events, tt.starts)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// The activities are sorted, and an end that was logged only to the second is rounded up.
func TestSnapshotsAndOtherBackgroundWorkAreReadFromEveryNodeLog(t *testing.T) {
	file := func(lines ...string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte(strings.Join(lines, "\n") + "\n")}
	}
	files := fstest.MapFS{
		"nodes/cache/stderr.log": file("2026-01-02T03:04:01.000Z snapshot done"),
		"nodes/n1/stdout.log":    file("2026-01-02T03:04:05Z starting snapshot", "2026-01-02T03:04:09Z vacuum took 1s"),
		"nodes/n1/stderr.log": file("2026-01-02T03:04:04.000Z starting checkpoint",
			"2026-01-02T03:04:06Z snapshot done"),
		"nodes/n2/stderr.log": file("compaction done", "2026-01-02T03:04:01.000Z hello",
			"2026-01-02T03:04:02.500Z replayed"),
	}
	got := readActivitiesFromLogs(files, &runEvents{
		clock:  nodelog.Clock{Zero: runStart, To: time.Minute},
		starts: map[string][]int64{"n2": {2 * second}},
	})
	const want = "recovery 2000-2500, checkpoint 4000-4000 unfinished, snapshot 5000-7000, vacuum 8000-9000"
	if describeActivities(got) != want {
		t.Fatalf("%q, want %q", describeActivities(got), want)
	}
	if got[0].node != "n2" || got[0].evidenceText != `n2 logged "replayed"` {
		t.Errorf("the recovery is on %s with the evidence %s", got[0].node, got[0].evidenceText)
	}
}

func TestQuotedLogMessageHasNoPrefixAndAtMost120Bytes(t *testing.T) {
	longest := strings.Repeat("a", 120)
	for message, want := range map[string]string{
		"2026-01-02 03:04:05.678 UTC [42] LOG:  checkpoint starting": "checkpoint starting",
		longest:           longest,
		longest + "b":     longest + "…",
		longest[1:] + "é": longest[1:] + "…",
	} {
		if got := shortenLogMessage(message); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestTaskDurationAndIOErrorAreParsedFromJSONLogFields(t *testing.T) {
	padding := strings.Repeat(" ", maxMatchBytes)
	snapshotEnds := func(d time.Duration) classifiedLogLine {
		return classifiedLogLine{activity("snapshot", "", 0, 0).workKind, workEnds, int64(d)}
	}
	for line, want := range map[string]classifiedLogLine{
		`{"message": "snapshot done","took":"2s"}`:           snapshotEnds(2 * time.Second),
		`{"msg":"snapshot done",` + padding + `"took":"2s"}`: snapshotEnds(0),
		`{"msg":"stopping","error":"input/output error"}`:    {kind: &failureKinds[0], boundary: workBegins},
		`{"msg": "hello","job":"snapshot done"}`:             {},
		`snapshot done "msg":"hello"`:                        snapshotEnds(0),
		"snapshot took 30 milliseconds":                      snapshotEnds(30 * time.Millisecond),
		"snapshot done, total=3 secs, took 1 s":              snapshotEnds(3 * time.Second),
		padding + "snapshot done":                            {},
		"snapshot done with an error":                        {},
		"already a snapshot":                                 {},
	} {
		if got, ok := classifyLogMessage(splitMessage(line)); got != want || ok != (want.kind != nil) {
			t.Errorf("%s: %+v, %v; want %+v", line, got, ok, want)
		}
	}
}

// The work must use at least 15 % of a CPU.
func TestBackgroundWorkIsFoundInStackSamples(t *testing.T) {
	sample := func(node string, endMS int64, stacks ...run.Stack) run.StackSample {
		return run.StackSample{T: endMS * millisecond, IntervalNS: second, Node: node, OnCPU: stacks}
	}
	vacuum := run.Stack{Frames: "main;ExecVacuum;rdbSave", NS: 75 * millisecond}
	save := run.Stack{Frames: "main;rdbSave", NS: second}
	files := jsonLinesFile(t, run.StacksFile,
		sample("n1", 1000, vacuum, vacuum),
		sample("n2", 2000, save),
		sample("n1", 2250, vacuum, vacuum, save),
		sample("n2", 3000, save),
		sample("n1", 3501, vacuum, vacuum),
		sample("n1", 9000, run.Stack{Frames: "vacuum", NS: 149 * millisecond}, run.Stack{
			Frames: "try_compaction",
			NS:     second,
		}),
		sample("n1", 9000, run.Stack{Frames: "main", NS: second}),
		run.StackSample{T: 10 * second, Node: "n1"},
	)
	got := readActivitiesFromStacks(files)
	const want = "vacuum 0-2250, snapshot 1000-3000, snapshot 1250-2250, vacuum 2501-3501"
	if describeActivities(got) != want {
		t.Fatalf("%q, want %q", describeActivities(got), want)
	}
	if got[0].node != "n1" || got[0].evidenceText != "n1 was on a CPU in ExecVacuum" {
		t.Errorf("the vacuum is on %s with the evidence %s", got[0].node, got[0].evidenceText)
	}
}
