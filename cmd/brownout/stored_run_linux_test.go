package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestRecordedSlowFsyncIsVerifiedAndExceedsTheExpectedLatency(t *testing.T) {
	t.Parallel()
	dir, res := slowFsyncRecording.judge(t)
	stored, err := run.ReadResult(os.DirFS(dir))
	if err != nil || res.Verdict != stored.Verdict || res.Verdict != run.Fail {
		t.Errorf("the verdict is %s, and was %s when recorded, %v: %s", res.Verdict, stored.Verdict, err, res.Why)
	}

	checkHistoryIsCorrect(t, res)
	if f := res.Faults[0]; f.Bit != run.EffectVerified || f.Healed != run.HealedYes {
		t.Errorf("want a verified and healed fault: %+v", f)
	}
	if e := res.Expectations[0]; e.Observed == nil || *e.Observed < 20e6 {
		t.Errorf("%s: %s; want at least the 20 ms of an fsync", e.Text, e.Why)
	}
}

func TestShowCommandPrintsTheFaultChecksAndDiagnosisOfARecordedRun(t *testing.T) {
	t.Parallel()
	dir := slowFsyncRecording.unpack(t)
	checkOutput(t, dir, "show .", "p50(put)", "disk.delay", "disk on n", "Reproduce")
	checkOutput(t, dir, "show . --details", "baseline", "recovery", "linearizable")
}

func TestReportCommandWritesThePageOfARecordedRun(t *testing.T) {
	t.Parallel()
	dir := slowFsyncRecording.unpack(t)
	checkOutput(t, dir, "report .", "report.html")

	page := readFileText(t, dir, "report.html")
	for _, want := range []string{"p50(put) during f1", "disk.delay", "linearizable", "disk on n", "log: fsync"} {
		if !strings.Contains(page, want) {
			t.Errorf("the report lacks %q", want)
		}
	}
}

func TestTraceCommandExplainsARecordedSlowFsync(t *testing.T) {
	t.Parallel()
	dir := slowFsyncRecording.unpack(t)
	checkTraceExplainsSlowFsync(t, dir, ".")
	checkTraceFollowsSlowestWrite(t, dir, ".")
}

func TestDiagnoseCommandNamesTheCauseInRecordedRuns(t *testing.T) {
	t.Parallel()
	recordings := map[string]recording{run.CulpritDisk: slowFsyncRecording, run.CulpritNetwork: networkLessonRecording}
	for culprit, r := range recordings {
		dir := r.unpack(t)
		checkOutput(t, dir, "diagnose .", culprit+" on n", "(leader)")

		d, _ := runForJSON[run.Diagnosis](t, dir, "diagnose", ".", "--blackbox")
		if !d.BlackBox || len(d.Suspects) == 0 || d.Suspects[0].Culprit != culprit {
			t.Errorf("%s with --blackbox: %s, want the %s first", r.name, d.Text, culprit)
		}
	}
}

func TestServeCommandListsARecordedRun(t *testing.T) {
	t.Parallel()
	cmd := newCLICommand(t.Context(), slowFsyncRecording.unpack(t), "serve", "..", "--addr", "127.0.0.1:0")
	stdout, err := cmd.StdoutPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context kills the server

	var url string
	if _, err := fmt.Fscan(stdout, &url); err != nil {
		t.Fatal(err)
	}
	reply, err := http.Get(strings.TrimSuffix(url, "/") + "/runs.json")
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	list, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	checkContainsInOrder(t, string(list), slowFsyncRecording.name)
}
