package html

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge"
	"brownout/internal/dev/needs"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// hostileMarkup is user-supplied text that every part of the page must escape.
const hostileMarkup = `</script></div><img src="x" onerror="alert(1)"><b>&amp;`

// TestExternalReportPagesRenderAndRespondToInputInABrowser opens generated pages in Chromium and runs the checks in
// web/test/browser.js.
func TestExternalReportPagesRenderAndRespondToInputInABrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	t.Parallel()
	needs.Host(t, needs.Browser("web"))
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	args := []string{"web/test/browser.js", chromium}
	for _, name := range []string{"fail", "violation"} {
		files := loadRecordedRun(t, name)
		addTelemetry(t, files)
		injectMarkup(t, files)
		addNodeLogs(t, files)
		addStacks(t, files, hostileMarkup)
		if name == "fail" {
			addCollidingLabels(t, files)
		}
		r, err := readRun(files)
		if err != nil {
			t.Fatal(err)
		}
		v, charts := r.buildView()
		addRequestTraces(v, &charts)
		b, err := render(v, charts)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, name+".html")
		if err := os.WriteFile(path, b, 0o644); err != nil {
			t.Fatal(err)
		}
		args = append(args, path)
	}
	out, err := exec.CommandContext(t.Context(), "node", args...).CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}

// TestExternalStoryOfEtcdLeadsToItsLogsInEachBrowser runs the checks in web/test/story.js on a recorded violation.
func TestExternalStoryOfEtcdLeadsToItsLogsInEachBrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	t.Parallel()
	needs.Host(t, needs.Browser("web"))

	recording, err := zip.OpenReader("../../../cmd/brownout/testdata/recordings/etcd-stale-read.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer recording.Close()

	dir := filepath.Join(t.TempDir(), "run")
	if err := os.CopyFS(dir, recording); err != nil {
		t.Fatal(err)
	}
	res, err := judge.Judge(t.Context(), run.FS(dir), judge.Options{})
	if err != nil {
		t.Fatal(err)
	}

	report, mailedCopy := filepath.Join(dir, FileName), filepath.Join(t.TempDir(), FileName)
	if err := errors.Join(text.WriteReports(dir, run.FS(dir), res), Write(dir, report), Write(dir, mailedCopy)); err != nil {
		t.Fatal(err)
	}

	for _, browser := range []string{"chromium", "firefox-esr"} {
		t.Run(browser, func(t *testing.T) {
			needs.Host(t, needs.Program(browser))
			program, err := exec.LookPath(browser)
			if err != nil {
				t.Fatal(err)
			}

			out, err := exec.CommandContext(t.Context(), "node", "web/test/story.js", program, report, mailedCopy).CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// injectMarkup puts hostileMarkup into every field of a run that holds text from the user or the store.
func injectMarkup(t *testing.T, files fstest.MapFS) {
	t.Helper()
	var r run.Result
	if err := json.Unmarshal(files[run.ResultFile].Data, &r); err != nil {
		t.Fatal(err)
	}
	r.Scenario, r.Why, r.Target.Kind = hostileMarkup, hostileMarkup, hostileMarkup
	for i := range r.Faults {
		r.Faults[i].Kind += hostileMarkup
		r.Faults[i].Nodes = []string{hostileMarkup}
	}
	for i := range r.Expectations {
		r.Expectations[i].File = hostileMarkup
		r.Expectations[i].Why = hostileMarkup
	}
	for i := range r.Consistency.Violations {
		v := &r.Consistency.Violations[i]
		v.Key, v.Text, v.Label = hostileMarkup, hostileMarkup, hostileMarkup
		v.Core = append(v.Core, json.RawMessage(fmt.Sprintf(`{"op":1,"client":1,"key":"k","kind":"put","value":%q,"outcome":"ok","due_ns":1,"call_ns":1,"return_ns":9}`, "<img>")))
	}
	r.ClientErrors = []run.ClientError{{Outcome: "fail", Text: hostileMarkup, Count: 3}}
	r.Diagnosis.Answer, r.Diagnosis.Text = run.AnswerSingleCause, hostileMarkup
	r.Diagnosis.Slow = []run.SlowTime{{Start: 1, End: 2e9, Answer: run.AnswerSingleCause, Text: hostileMarkup, Suspects: []run.Suspect{{Culprit: hostileMarkup, Node: hostileMarkup, Signals: []run.Signal{{Name: hostileMarkup, Why: hostileMarkup}}}}}}
	b, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	files[run.ResultFile].Data = b
	files[run.PlanFile] = &fstest.MapFile{Data: fmt.Appendf(nil, `{"description":%q,"tags":[%[1]q]}`, hostileMarkup)}
	files[run.ScenarioFile] = &fstest.MapFile{Data: []byte("name: " + hostileMarkup)}
}

// addNodeLogs gives each of three nodes a log with markup, long lines and lines without a timestamp.
func addNodeLogs(t *testing.T, files fstest.MapFS) {
	t.Helper()
	addWallClockStart(t, files)
	for _, node := range []string{"n1", "n2", "n3"} {
		text := timestampedLine(0, hostileMarkup) + strings.Repeat("w", 900) + "\n" +
			timestampedLine(2e9, "[ERROR] "+hostileMarkup)
		if node == "n2" {
			text += timestampedLine(3e9, "a needle")
		}
		files["nodes/"+node+"/stderr.log"] = &fstest.MapFile{Data: []byte(text)}
	}
}

// addCollidingLabels adds data that makes labels collide: 25 nodes; short, simultaneous and late faults; equal limits;
// and several elections in quick succession.
func addCollidingLabels(t *testing.T, files fstest.MapFS) {
	t.Helper()
	r, err := run.ReadResult(files)
	if err != nil {
		t.Fatal(err)
	}
	end := r.Phases[len(r.Phases)-1].End
	for i := range int64(25) {
		node := fmt.Sprint("n", i+1)
		f := run.Fault{ID: fmt.Sprint("f", i+10), Kind: "net.delay", Nodes: []string{node, node + ">n1", "n2>" + node}}
		f.Start = []int64{end / 2, end - 2e6, end / 30 * i}[i%3]
		f.End = f.Start + 1e6 + i%2*1e9
		r.Faults = append(r.Faults, f)
		r.Expectations = append(r.Expectations, run.Expectation{
			Text: fmt.Sprintf("p99(put) during %s < 20ms", f.ID), Line: int(i + 1), Verdict: run.Fail,
		})
		addEvents(t, files, run.Event{T: -1, Type: run.NodeStarted, Node: node})
		if i < 4 {
			addEvents(t, files, run.Event{
				T: end/2 + i*1e6, Type: run.LeaderChanged, Node: node,
				Data: run.Pack(run.LeaderData{}),
			})
		}
	}
	withResult(t, files, r)
}

// addTelemetry adds 10 s of telemetry for three nodes. The disk of n1 is slow in the second half.
func addTelemetry(t *testing.T, files fstest.MapFS) {
	t.Helper()
	var out []byte
	sample := func(at int64, node, source string, values map[string]float64) {
		b, err := json.Marshal(run.Sample{T: at, Node: node, Source: source, Values: values})
		if err != nil {
			t.Fatal(err)
		}
		out = append(append(out, b...), '\n')
	}
	for i := range int64(100) {
		at := i * 1e8
		for k, node := range []string{"n1", "n2", "n3"} {
			slow := 1e6
			if k == 0 && i > 50 {
				slow = 2e7
			}
			sample(at, node, run.CgroupSource, map[string]float64{run.CgroupCPU: float64(at) / 4})
			sample(at, node, run.DeviceSource,
				map[string]float64{run.DeviceFsyncCount: float64(10 * i), run.DeviceFsyncTime: float64(10*i) * slow})
			sample(at, node, run.LinkSource, map[string]float64{"to_n9_ns": 2e5 + float64(i)})
		}
	}
	files[run.TelemetryFile] = &fstest.MapFile{Data: out}
}

// addRequestTraces adds stage charts and a waterfall to a view, as if the nodes had traced requests.
func addRequestTraces(v *pageView, charts *Charts) {
	traces := sampleTraces()
	for _, c := range stageCharts(traces, 5e9) {
		v.Stages = append(v.Stages, c.ID)
		charts.Charts = append(charts.Charts, c)
	}
	v.Journeys = append(v.Journeys, newWaterfall(hostileMarkup, traces[0]))
}
