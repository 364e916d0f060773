package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/analysis/judge"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/testbed"
)

// recordedRunID is the id of each recorded run in the testdata of package judge.
const recordedRunID = "2026-01-02T03-04-05_slow-leader-disk_k7f2"

// copyRecordedRun copies a run from the judge's testdata into a temporary directory. It removes the result, and adds a
// data directory and a log for one node.
func copyRecordedRun(t *testing.T, name string) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "r")
	err := os.CopyFS(dir, os.DirFS(filepath.Join("..", "analysis", "judge", "testdata", name)))
	err = errors.Join(err, os.Remove(filepath.Join(dir, run.ResultFile)),
		os.MkdirAll(filepath.Join(dir, run.NodesDir, "n1", "data"), 0o755))
	err = errors.Join(err, os.WriteFile(filepath.Join(dir, run.NodesDir, "n1", "log"), nil, 0o644))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

func TestRunIntoAnOccupiedDirectoryFailsAndLeavesItUnchanged(t *testing.T) {
	dir := copyRecordedRun(t, "pass")
	want := ExitUsage // with privileges, the run gets far enough to find another run in the directory
	if RequireClusterPrivileges() != nil {
		want = ExitUnsupported
	}
	got := Run(t.Context(), Options{
		Plan: &plan.Plan{Scenario: "s", Seed: 3}, Dir: dir, ID: NewID("s"), StoreDir: filepath.Dir(dir),
		OnResult: func(run.Result) error { t.Error("judged"); return nil },
	})
	if got.ExitCode != want || got.Err == nil || got.Scenario != "s" || got.Seed != 3 || got.Dir != dir {
		t.Errorf("%+v, want exit code %d and an error", got, want)
	}
	if exists(dir, run.ResultFile) || !exists(dir, run.NodesDir, "n1", "data") || exists(dir, "..", "latest") {
		t.Error("the run that was there was changed")
	}
}

// The test checks the exit code, the reports and the removal of the nodes' data, for each way in which a run can end.
// It begins where a run's execution ends: with a recorded run directory and the error of the execution.
func TestExitCodeDependsOnHowTheRunEnded(t *testing.T) {
	stopped := errors.New("stopped")
	unsupported := fmt.Errorf("no such device: %w", errors.ErrUnsupported)
	full := errors.New("no space left on device")
	for _, tt := range []struct {
		name, record string
		runErr       error
		modify       func(dir string, o *Options)
		cancel       bool
		code         int
		err          string // substring of the expected error
		warned       string
		judged, data bool // whether a result and the nodes' data must exist afterwards
	}{
		{name: "a pass", record: "pass", judged: true},
		{name: "a pass with the option to keep the data", record: "pass", modify: func(_ string, o *Options) { o.KeepData = true }, judged: true, data: true},
		{name: "a failed expectation", record: "fail", code: 1, judged: true, data: true},
		{name: "a violation", record: "violation", code: 3, judged: true, data: true},
		{name: "an inconclusive run", record: "inconclusive", code: 4, judged: true, data: true},
		{name: "an interrupt", record: "violation", runErr: stopped, cancel: true, code: ExitInterrupted, err: "stopped", judged: true, data: true},
		{name: "an execution error in addition to a verdict", record: "fail", runErr: full, code: 1, warned: "no space left on device", judged: true, data: true},
		{name: "an unsupported host feature during the run", record: "pass", runErr: unsupported, code: ExitUnsupported, warned: "no such device", judged: true, data: true},
		{
			name: "an unsupported host feature before the load starts", record: "pass", runErr: unsupported,
			modify: func(dir string, _ *Options) {
				_ = os.Truncate(filepath.Join(dir, run.HistoryFile), 0)
			}, code: ExitUnsupported, err: "no such device",
		},
		{
			name: "a directory that cannot be used", record: "pass", runErr: &testbed.DirError{Dir: "r", Err: full},
			modify: func(_ string, o *Options) {
				o.ID = "another"
			}, code: ExitUsage, err: "run directory r", data: true,
		},
		{
			name: "another run's manifest", record: "pass", modify: func(_ string, o *Options) { o.ID = "another" },
			code: 4, err: "belongs to another run", data: true,
		},
		{
			name: "a directory that was removed", record: "pass",
			modify: func(dir string, _ *Options) { _ = os.RemoveAll(dir) }, code: 4, err: "was removed during the run",
		},
		{name: "a damaged plan file", record: "pass", modify: func(dir string, _ *Options) {
			_ = os.WriteFile(filepath.Join(dir, run.PlanFile), []byte("{"), 0o644)
		}, code: 4, err: "plan.json:1", data: true},
		{name: "the result callback fails", record: "pass", modify: func(_ string, o *Options) {
			o.OnResult = func(run.Result) error { return full }
		}, code: ExitUsage, err: "no space left", judged: true, data: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			dir, warned := copyRecordedRun(t, tt.record), ""
			o := Options{Plan: &plan.Plan{}, Dir: dir, ID: recordedRunID, StoreDir: filepath.Dir(dir), Warn: func(err error) { warned += err.Error() }}
			if tt.modify != nil {
				tt.modify(dir, &o)
			}
			if tt.cancel {
				cancel(stopped)
			}
			got := (&activeRun{Options: o}).finish(ctx, tt.runErr)
			if got.ExitCode != tt.code || (got.Err == nil) != (tt.err == "") ||
				!strings.Contains(fmt.Sprint(got.Err), tt.err) {
				t.Errorf("exit code %d, %v; want %d, %q", got.ExitCode, got.Err, tt.code, tt.err)
			}
			if (warned == "") != (tt.warned == "") || !strings.Contains(warned, tt.warned) {
				t.Errorf("warned of %q, want %q", warned, tt.warned)
			}
			if judged := got.Result.Schema != ""; judged != tt.judged || exists(dir, run.SummaryFile) != tt.judged ||
				exists(dir, "..", "latest", run.ResultFile) != tt.judged {
				t.Errorf("judged %v, want %v, with reports and a link", judged, tt.judged)
			}
			if exists(dir, run.NodesDir, "n1", "data") != tt.data ||
				(exists(dir) && !exists(dir, run.NodesDir, "n1", "log")) {
				t.Errorf("the nodes' data: want %v, and logs in any case", tt.data)
			}
		})
	}
}

// The test checks that a run gets a verdict while its nodes are still running, and again after they have stopped.
func TestFailedRunCanKeepItsNodesRunning(t *testing.T) {
	for _, tt := range []struct {
		record      string
		asked, held bool
	}{{"pass", false, false}, {"fail", true, true}, {"fail", true, false}} {
		asked, judged := false, 0
		a := &activeRun{Options: Options{
			Plan: &plan.Plan{}, Dir: copyRecordedRun(t, tt.record), ID: recordedRunID,
			OnResult:    func(run.Result) error { judged++; return nil },
			KeepRunning: func(livecluster.Info) bool { asked = true; return tt.held },
		}}
		ctx, cancel := context.WithCancelCause(t.Context())
		if held := a.judgeAndDecideToKeep(ctx, livecluster.Info{}); held != tt.held || asked != tt.asked {
			t.Errorf("%s: held %v, asked %v; want %+v", tt.record, held, asked, tt)
		}
		want := a.result.ExitCode
		cancel(errors.New("seen enough"))
		if !tt.held {
			want = ExitInterrupted
		}
		if got := a.finish(ctx, nil); got.ExitCode != want || judged != 2 {
			t.Errorf("%s, held %v: exit code %d after an interrupt, judged %d times; want %d, 2", tt.record, tt.held,
				got.ExitCode, judged, want)
		}
	}
}

func TestRecomputingAVerdictWritesNoFiles(t *testing.T) {
	for name, want := range map[string]run.Verdict{"pass": run.Pass, "violation": run.Violation} {
		dir := copyRecordedRun(t, name)
		res, err := Judge(t.Context(), dir, judge.Options{})
		if err != nil || res.Verdict != want || res.Run != recordedRunID {
			t.Errorf("%s: %s of %s, %v", name, res.Verdict, res.Run, err)
		}
		if exists(dir, run.ResultFile) {
			t.Errorf("%s: something was written", name)
		}
	}
	if _, err := Judge(t.Context(), "none", judge.Options{}); err == nil || !strings.HasPrefix(err.Error(), "none: ") {
		t.Errorf("no run: %v", err)
	}
}
