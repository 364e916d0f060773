package incidents

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"brownout/internal/dev/tablecheck"
	"brownout/internal/run"
)

// scenarioDir is the subdirectory of [Options.Dir] that holds the scenarios and their programs.
const scenarioDir = "scenarios"

// Options configure [Run].
type Options struct {
	BinaryPath string    // path of the brownout binary
	Dir        string    // directory that has one run for each incident
	Again      bool      // score the runs that Dir already has, instead of recording them
	Set        string    // subdirectory of testdata that has the incidents; empty for the top directory
	Only       []string  // names of the incidents to score; empty for all
	ByPID      bool      // score "diagnose --pid" during each run, instead of the run's own diagnosis
	Out        io.Writer // receives the outcome of each incident
}

// Run scores the diagnosis of each incident. It needs root, unless opt.Again is set. An incident that cannot be run or
// diagnosed is left out of the score, and is reported in the error.
func Run(ctx context.Context, opt Options) (Score, error) {
	var score Score
	selected, err := loadIncidents(opt.Set, opt.Only)
	if err != nil {
		return score, err
	}
	if !opt.Again {
		if err := writeScenarios(ctx, filepath.Join(opt.Dir, scenarioDir)); err != nil {
			return score, err
		}
	}
	var failures []error
	for _, truth := range selected {
		answer, err := opt.diagnoseIncident(ctx, truth.Name)
		if ctx.Err() != nil {
			return score, ctx.Err()
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", truth.Name, err))
			continue
		}
		right := score.add(truth, answer.Suspects)
		printOutcome(opt.Out, truth, answer, right)
	}
	return score, errors.Join(failures...)
}

// writeScenarios copies the scenarios and their programs to dir, and builds the Go program there.
func writeScenarios(ctx context.Context, dir string) error {
	files, err := fs.Sub(testdata, "testdata")
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, files); err != nil {
		return fmt.Errorf("copy the scenarios: %w; choose a new directory with --out", err)
	}
	build := exec.CommandContext(ctx, "go", "build", "-o", "app", "app.go")
	build.Dir = filepath.Join(dir, "systems")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build app.go: %w: %s", err, out)
	}
	return nil
}

// diagnoseIncident records the incident's run if necessary, and returns the answer to score.
func (opt Options) diagnoseIncident(ctx context.Context, name string) (run.SlowTime, error) {
	runDir := filepath.Join(opt.Dir, name)
	if !opt.Again {
		if err := opt.record(ctx, name, runDir); err != nil {
			return run.SlowTime{}, err
		}
	}
	result, err := run.ReadResult(os.DirFS(runDir))
	if err != nil {
		return run.SlowTime{}, fmt.Errorf("read the run in %s: %w", runDir, err)
	}
	if len(result.Periods) == 0 {
		return run.SlowTime{}, fmt.Errorf("the run ended before the incident: %s", result.Why)
	}
	if result.ExitCode != 0 {
		fmt.Fprintf(opt.Out, "note   %s: the run's verdict is %s: %s\n", name, result.Verdict, result.Why)
	}
	if opt.ByPID {
		return readProcessAnswer(runDir)
	}
	diagnosis, err := opt.diagnose(ctx, runDir)
	return worstSlowdown(diagnosis), errors.Join(err, tablecheck.Check(diagnosis))
}

// record runs the incident's scenario. A verdict other than a pass is no error.
func (opt Options) record(ctx context.Context, name, runDir string) error {
	args := []string{"run", filepath.Join(opt.Dir, scenarioDir, opt.Set, name+".yaml"), "--out", runDir}
	if opt.ByPID {
		args = append(args, "--no-stacks") // so that only "diagnose --pid" traces the processes
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, opt.BinaryPath, args...)
	cmd.Stderr = &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets the run clean up
	if err := cmd.Start(); err != nil {
		return err
	}
	running, markEnded := context.WithCancel(ctx)
	defer markEnded()
	observed := make(chan error, 1)
	go func() {
		defer close(observed)
		if opt.ByPID {
			observed <- opt.observeProcesses(running, cmd.Process.Pid, runDir)
		}
	}()
	runErr := cmd.Wait()
	markEnded()
	observeErr := <-observed
	if _, err := run.ReadResult(os.DirFS(runDir)); err != nil {
		return fmt.Errorf("brownout run: %w: %s", errors.Join(runErr, err), stderr.Bytes())
	}
	return observeErr
}

// diagnose runs "brownout diagnose" with args.
func (opt Options) diagnose(ctx context.Context, args ...string) (run.Diagnosis, error) {
	var diagnosis run.Diagnosis
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, opt.BinaryPath, append([]string{"diagnose", "-o", "json"}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return diagnosis, fmt.Errorf("brownout diagnose: %w: %s", err, stderr.Bytes())
	}
	err = json.Unmarshal(out, &diagnosis)
	return diagnosis, err
}
