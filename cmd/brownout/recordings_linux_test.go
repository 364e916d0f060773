package main

import (
	"archive/zip"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/analysis/judge"
	"brownout/internal/campaign/sweep"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// A recording is a zip archive in testdata/recordings with the files that a command wrote on a real cluster. Tests
// assert on it what a live run shows only on a quiet host. "make record" renews all recordings.
type recording struct {
	name  string
	files []string // patterns of the files to keep
	// record runs the command, and returns its output directory.
	record func(t *testing.T) string
}

// judgedFiles are the files of a run that its verdict needs, and diagnosedFiles those that its diagnosis needs.
var (
	judgedFiles    = []string{run.ManifestFile, run.PlanFile, run.EventsFile, run.HistoryFile}
	diagnosedFiles = slices.Concat(judgedFiles, []string{run.TelemetryFile, run.RequestsFile, run.StacksFile})
)

// slowFsyncRecording is a shorter version of the tutorial's second run.
var slowFsyncRecording = recording{
	name:  "slow-fsync",
	files: slices.Concat(diagnosedFiles, []string{run.ScenarioFile, run.ResultFile, "nodes/*/notes/stages.bin"}),
	record: func(t *testing.T) string {
		dir := t.TempDir()
		checkOutput(t, dir, "init")
		return recordRun(t, dir, "scenario.yaml", "timeline.faults[0].disk.delay.add=20ms",
			"expect=[p50(put) during f1 < 10ms]", "timeline.baseline=3s", "timeline.faults[0].for=3s")
	},
}

var networkLessonRecording = recording{
	name:  "network-lesson",
	files: diagnosedFiles,
	record: func(t *testing.T) string {
		return recordRun(t, t.TempDir(), "lesson-network-leader", "workload.load.rate=100/s", "timeline.baseline=3s",
			"timeline.faults[0].for=6s", "timeline.fixes[0].at=3s")
	},
}

var mitigationsRecording = recording{
	name:  "mitigations",
	files: judgedFiles,
	record: func(t *testing.T) string {
		dir, _ := writeScenario(t, mitigationsScenario)
		return recordRun(t, dir, "scenario.yaml")
	},
}

// demoRecording is the run that the binary embeds for "brownout demo --recorded".
var demoRecording = recording{
	name:  execute.DemoScenario,
	files: slices.Concat(diagnosedFiles, []string{run.ScenarioFile, run.CleanupFile, "nodes/*/notes/stages.bin"}),
	record: func(t *testing.T) string {
		dir := t.TempDir()
		res, _ := runForJSON[run.Result](t, dir, "demo", "--out", "r")
		checkDemoShowsFiveFaults(t, res)
		return filepath.Join(dir, "r")
	},
}

// etcdViolationRecording has the logs of a third-party store, for the tests of the report in a browser.
var etcdViolationRecording = recording{
	name:  "etcd-stale-read",
	files: slices.Concat(judgedFiles, []string{run.TelemetryFile, run.LogMarksFile, "nodes/*/stderr.log"}),
	record: func(t *testing.T) string {
		dir, _ := writeScenario(t, etcdViolationScenario)
		if res, _ := runForJSON[run.Result](t, dir, "run", "scenario.yaml", "--out", "r"); res.Verdict != run.Violation {
			t.Fatalf("%s: %s", res.Verdict, res.Why)
		}
		return filepath.Join(dir, "r")
	},
}

// etcdViolationScenario expects more than etcd guarantees: an isolated node answers serializable reads.
const etcdViolationScenario = `
version: 1
name: etcd-serializable-reads
target: {kind: etcd, nodes: 3, config: {reads: serializable, heartbeat: 50ms, election: 500ms}}
workload:
  keys: {count: 2}
  load: {rate: 10/s}
  endpoints: any
timeline:
  baseline: 1s
  faults: [{at: 0s, for: 3s, net.partition: {isolate: leader, plane: peer}}]
  recovery: 1s
expect: [linearizable]
seed: 1
`

var profileRecording = recording{
	name:   "profile",
	files:  []string{"*.json", "*.yaml", "scenarios/*", "runs/*/" + sweep.TrialsFile},
	record: profileOneNode,
}

func TestAccuracyRecordOutputOfCommands(t *testing.T) {
	needs.QuietHost(t)
	if os.Getenv("BROWNOUT_RECORD") != "1" {
		t.Skip("overwrites the recordings: run make record")
	}
	needs.Host(t, needs.Root)
	all := []recording{
		slowFsyncRecording, networkLessonRecording, mitigationsRecording, profileRecording, demoRecording,
		etcdViolationRecording,
	}
	for _, r := range all {
		t.Run(r.name, func(t *testing.T) { r.save(t, r.record(t)) })
	}
}

// recordRun runs a scenario in dir with a short warmup and recovery, and returns the run's directory.
func recordRun(t *testing.T, dir, scenario string, overrides ...string) string {
	args := []string{"run", scenario, "--out", "r"}
	for _, override := range append(overrides, "timeline.warmup=500ms", "timeline.recovery=500ms") {
		args = append(args, "--set", override)
	}
	res, _ := runForJSON[run.Result](t, dir, args...)
	t.Logf("%s: %s", res.Verdict, res.Why)
	checkRunOfCorrectStore(t, res)
	return filepath.Join(dir, "r")
}

func (r recording) path() string {
	if r.name == execute.DemoScenario {
		return "internal/execute/demo.zip"
	}
	return filepath.Join("testdata", "recordings", r.name+".zip")
}

// hostFieldPattern matches the JSON fields that name the recording host.
var hostFieldPattern = regexp.MustCompile(`("(?:host|kernel|cpu_model)": ?)"[^"]*"`)

// save replaces the recording with the files in dir, without the names and paths of this host.
func (r recording) save(t *testing.T, dir string) {
	kept := fstest.MapFS{}
	for _, pattern := range r.files {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are well-formed
		for _, name := range names {
			content := strings.ReplaceAll(readFileText(t, dir, name), filepath.Dir(dir), ".")
			content = hostFieldPattern.ReplaceAllString(content, `$1"recorded"`)
			kept[name] = &fstest.MapFile{Data: []byte(content), Mode: 0o644}
		}
	}

	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	if err := errors.Join(w.AddFS(kept), w.Close()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(r.path(), archive.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// unpack returns a temporary directory with the recording's files. It is the only entry of its parent.
func (r recording) unpack(t *testing.T) string {
	t.Helper()
	archive, err := zip.OpenReader(r.path())
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()

	dir := filepath.Join(t.TempDir(), r.name)
	if err := os.CopyFS(dir, archive); err != nil {
		t.Fatal(err)
	}
	return dir
}

// judge unpacks a recorded run, and judges it with the current code.
func (r recording) judge(t *testing.T) (dir string, res run.Result) {
	t.Helper()
	dir = r.unpack(t)
	res, err := runner.Judge(t.Context(), dir, judge.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return dir, res
}
