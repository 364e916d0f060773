package html

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/report/text"
	"brownout/internal/run"
)

// runWithStory returns a violation at 9 s whose story quotes one of many lines, and whose load was stopped at 2 s.
func runWithStory(t *testing.T) fstest.MapFS {
	t.Helper()
	const lines, quotedLine = 5000, 1234

	files := loadRecordedRun(t, "pass")
	r, err := run.ReadResult(files)
	if err != nil {
		t.Fatal(err)
	}

	quoted := &run.StoryLog{LogPlace: run.LogPlace{File: "nodes/n1/stderr.log", Line: quotedLine}, Text: "won"}
	r.Verdict = run.Violation
	r.Story = &run.Story{Span: run.Span{Start: 1e9, End: 9e9}, Title: "stale read", Key: "k7"}
	r.Story.Steps = []run.StoryStep{
		{At: 1e9, Node: "n1", Text: "writes", IsEvidence: true},
		{At: quotedLine * 1e6, Node: "n1", Log: quoted},
		{At: 9e9, Node: "n2", Text: "reads", IsEvidence: true},
	}
	addWallClockStart(t, withResult(t, files, r))
	addEvents(t, files, run.Event{T: 2e9, Type: run.ViolationFound, Text: "k0", Data: run.Pack(run.ViolationData{})})

	var log bytes.Buffer
	for i := int64(1); i <= lines; i++ {
		log.WriteString(timestampedLine(i*1e6, fmt.Sprint(strings.Repeat("chatter ", 50), i)))
	}
	files["nodes/n1/stderr.log"] = &fstest.MapFile{Data: log.Bytes()}
	return files
}

func TestEventsAndExcerptPutAViolationWhereItsStoryDoes(t *testing.T) {
	v := mustBuildView(t, runWithStory(t))

	var alarms []string
	for _, e := range v.Events {
		if e.rank == rankAlarm {
			alarms = append(alarms, e.Time+" "+e.Detail)
		}
	}
	if want := []string{"9.000s stale read on k7: n2 reads"}; !slices.Equal(alarms, want) {
		t.Errorf("the events have the alarms %q, want %q", alarms, want)
	}

	excerpt := v.Logs.Excerpts[0]
	hasQuotedLine := slices.Contains(summarizeLogRows(excerpt.Rows), "1.234s n1 1234")
	if excerpt.Title != "Around the violation, at 9.000s" || !hasQuotedLine {
		t.Errorf("the excerpt %q has %q", excerpt.Title, summarizeLogRows(excerpt.Rows))
	}
}

func TestEachRowOfAStoryIsInTheLog(t *testing.T) {
	v := mustBuildView(t, runWithStory(t))

	story := v.Conflicts[0].Story
	if !story.OpensLogs || v.Logs.Shown == v.Logs.Total || v.Sections()[0].Title != "Story" {
		t.Fatalf("links: %v; %d lines are shown; the sections are %v", story.OpensLogs, v.Logs.Shown, v.Sections())
	}
	for _, step := range story.Rows {
		isStep := func(row logRow) bool { return row.Time == step.Time && row.Place == step.Place }
		if !slices.ContainsFunc(v.Logs.Rows, isStep) {
			t.Errorf("the log lacks %+v", step)
		}
	}
}

func TestLineWithoutATimestampIsDatedByItsMark(t *testing.T) {
	files := loadRecordedRun(t, "pass")
	files["nodes/n1/stderr.log"] = &fstest.MapFile{Data: []byte("starts\nleads\n")}
	files[run.LogMarksFile] = &fstest.MapFile{Data: []byte(`{"start_ns":-1,"end_ns":-1,"node":"n1","sizes":[7,0]}
		{"start_ns":1000000000,"end_ns":1200000000,"node":"n1","sizes":[13,0]}`)}

	got := summarizeLogRows(mustBuildView(t, files).Logs.Rows)
	if want := []string{"n1 starts", "≈1.1s n1 leads"}; !slices.Equal(got, want) {
		t.Errorf("the log has %q, want %q", got, want)
	}
}

func TestLogRateCountsTheLinesAtTheEndOfARun(t *testing.T) {
	const end = 3_378_000_000

	files := loadRecordedRun(t, "pass")
	addWallClockStart(t, files)
	files["nodes/n1/stderr.log"] = &fstest.MapFile{Data: []byte(timestampedLine(1e9, "a") + timestampedLine(end-1e6, "b"))}
	r, err := readRun(files)
	if err != nil {
		t.Fatal(err)
	}
	logs, err := r.readLogs(r.result, end)
	if err != nil {
		t.Fatal(err)
	}

	chart := logs.rateChart()
	lines := 0.0
	for _, rate := range chart.Lines[0].Values {
		lines += rate * seconds(end) / float64(len(chart.X))
	}
	if math.Round(lines) != 2 {
		t.Errorf("the chart has %.1f of 2 lines", lines)
	}
}

func TestPageDescribesTheReplicasAsTheScreenDoes(t *testing.T) {
	files := loadRecordedRun(t, "pass")
	r, err := run.ReadResult(files)
	if err != nil {
		t.Fatal(err)
	}
	r.Replication = &run.Replication{Verdict: "ok", Why: "n3 fell behind"}
	r.Replicas = run.Replicas{Verdict: "unknown", Why: "the digests differ in age"}

	page, err := Render(withResult(t, files, r))
	_, want := text.DescribeReplicas(r)
	if err != nil || !bytes.Contains(page, []byte(want)) || bytes.Contains(page, []byte("behind; n3 fell")) {
		t.Errorf("the page lacks %q, or repeats a part of it: %v", want, err)
	}
}
