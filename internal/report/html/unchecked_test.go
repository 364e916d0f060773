package html

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func withResult(t *testing.T, files fstest.MapFS, r run.Result) fstest.MapFS {
	t.Helper()
	b, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	files[run.ResultFile] = &fstest.MapFile{Data: b}
	return files
}

func TestPageShowsLogAndNoChartsWhenNodeFailedToStart(t *testing.T) {
	const exited = `{"t_ns":-1,"type":"node.exited","node":"n1","text":"exit code 1\nstarting\nno such file",` +
		`"data":{"code":1,"expected":false}}` + "\n"
	stored := run.Result{
		Schema: run.ResultSchema, Verdict: run.Fail, Reason: run.NodeEnded,
		Diagnosis:   run.Diagnosis{Answer: run.AnswerNoSlowdown},
		Consistency: run.Consistency{Verdict: "ok"}, Durability: run.Durability{Verdict: "ok"},
		Load: run.Load{Verdict: "ok"}, Host: run.Noise{Noise: "quiet"},
	}
	named := stored
	named.FailedNodes = []run.FailedNode{{Node: "n1", LogTail: []string{"starting", "no such file"}}}
	for name, files := range map[string]fstest.MapFS{
		"log in the result": withResult(t, fstest.MapFS{run.EventsFile: {}}, named),
		"log in the events": withResult(t, fstest.MapFS{run.EventsFile: {Data: []byte(exited)}}, stored),
		"no result":         {run.EventsFile: {Data: []byte(exited)}},
	} {
		files[run.HistoryFile] = &fstest.MapFile{}
		b, err := Render(files)
		if err != nil {
			t.Fatal(err)
		}
		_, body, _ := strings.Cut(string(b), "<body>")
		body, _, _ = strings.Cut(body, "</main>")
		for _, want := range []string{"ot checked", "starting\nno such file"} {
			if !strings.Contains(body, want) {
				t.Errorf("%s: the page lacks %q:\n%s", name, want, body)
			}
		}
		for _, wrong := range []string{"✓", `class="chart"`, "no client impact", "No outage", run.TelemetryFile} {
			if strings.Contains(body, wrong) {
				t.Errorf("%s: the page has %q:\n%s", name, wrong, body)
			}
		}
	}
	s := Summarize(withResult(t, fstest.MapFS{}, stored), time.Now())
	if !strings.HasPrefix(s.Cause, "not checked") ||
		!slices.Contains(s.Notes, "not checked: linearizability, durability") {
		t.Errorf("the list of runs has the diagnosis %q and the notes %q", s.Cause, s.Notes)
	}
}

func TestWarningAppearsInPageHeader(t *testing.T) {
	files := loadRecordedRun(t, "pass")
	r, err := run.ReadResult(files)
	if err != nil {
		t.Fatal(err)
	}
	r.Warnings = []string{"the store refused most writes"}
	b, err := Render(withResult(t, files, r))
	header, _, _ := strings.Cut(string(b), "</header>")
	if err != nil || !strings.Contains(header, r.Warnings[0]) || strings.Contains(header, "All expectations") {
		t.Errorf("the header hides the warning, %v", err)
	}
	if got := Summarize(files, time.Now()).Notes; len(got) != 1 || !strings.Contains(got[0], r.Warnings[0]) {
		t.Errorf("the list of runs has the notes %q", got)
	}
}

func TestOutageLastingToEndOfLoadIsReported(t *testing.T) {
	for served, want := range map[int64]int{0: 1, 1e9: 1, 2990e6: 0, 3e9: 0} {
		var got []Outage
		s := collectOutages(&plan.Load{}, nil, &got)
		for due := int64(0); due < 3e9; due += 10e6 {
			op := history.Op{Kind: history.Put, Due: due, Return: due + 1e6, Outcome: history.Fail}
			if due < served {
				op.Outcome = history.OK
			}
			s.Add(&op)
		}
		s.Finish(3e9)
		if len(got) != want || (want > 0 && got[0].Start != served) {
			t.Errorf("writes succeed for %v of 3s: outages %v, want %d", time.Duration(served), got, want)
		}
	}
}

func TestPageDrawsNoRequestsThatAreKnownToBeWrong(t *testing.T) {
	const request = `{"op":1,"client":0,"key":"","kind":"request","outcome":"ok","node":"n1",` +
		`"due_ns":1,"call_ns":1,"return_ns":2000,"data":{}}`
	for _, isMultiplexed := range []bool{false, true} {
		stored := run.Result{
			Schema: run.ResultSchema,
			Phases: []run.Phase{{Name: "baseline", End: 1e9}},
			Load:   run.Load{Tool: &run.Tool{Source: run.FromLink, Multiplexed: isMultiplexed}},
		}
		r := &runData{fsys: fstest.MapFS{run.HistoryFile: {Data: []byte(request + "\n")}}, result: stored}

		if v, _ := r.buildView(); v.Charted == isMultiplexed || (isMultiplexed && v.Medians != nil) {
			t.Errorf("HTTP/2 is %v: charted is %v, and the medians are %v", isMultiplexed, v.Charted, v.Medians)
		}
	}
}
