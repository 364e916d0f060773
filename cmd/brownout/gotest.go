package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"brownout/internal/runner"
	"brownout/internal/runner/testagent"
	"brownout/internal/sys/privileges"
	"brownout/scenarios"
)

const (
	// goTestSubcommand is the hidden subcommand with which package brownouttest starts a run.
	goTestSubcommand = "_gotest"
	goTestVersion    = 1
)

// A goTestJob is the input of [goTestSubcommand]. Users keep their copies of brownouttest, so it may only gain fields.
type goTestJob struct {
	Version   int      `json:"version"`
	Scenario  string   `json:"scenario"` // a file, YAML text or the name of a built-in scenario
	Set       []string `json:"set"`
	Dir       string   `json:"dir"`
	Reproduce string   `json:"reproduce"`
	Socket    string   `json:"socket"`  // if set, the test steers the run, and listens here for the agent
	Timeout   string   `json:"timeout"` // that of go test
}

// runGoTestJob is "brownout run" for the job in input. The end of input means that the test is gone, and ends the run.
func runGoTestJob(ctx context.Context, input io.Reader) error {
	surviveClosedPipes()
	var job goTestJob
	if err := json.NewDecoder(input).Decode(&job); err != nil {
		return fmt.Errorf("read the job of package brownouttest: %w", err)
	}
	if job.Version != goTestVersion {
		return usageErrorWithHint("this copy of package brownouttest needs a newer brownout; update it, or replace the copy",
			suggestedCommand("init", "--go-package"))
	}
	defer job.removeSocket()

	l, err := job.load()
	if err != nil {
		return err
	}
	if lack := privileges.Check(); lack != nil {
		fmt.Fprintf(stderr, "cannot start a cluster: %s\n%s\n", lack.Why, goTestRemedy(*lack))
		return &silentError{exitUnsupported}
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, input)
		cancel()
	}()
	return job.run(ctx, l)
}

func (job goTestJob) load() (loadedScenario, error) {
	load, loadText := scenarios.Load, scenarios.LoadText
	if job.Socket != "" {
		self, err := os.Executable()
		if err != nil {
			return loadedScenario{}, err
		}
		timeout, _ := time.ParseDuration(job.Timeout) // 0 means none
		by := scenarios.SteeredBy{Command: []string{self, testagent.Subcommand}, TimeLimit: max(timeout, 0)}
		load, loadText = by.Load, by.LoadText
	}
	if isScenarioText(job.Scenario) {
		load = func(text string, set []string) (*scenarios.Scenario, []byte, error) {
			return loadText([]byte(removeLeadingTabs(text)), "scenario text", set)
		}
	}

	sc, source, err := load(job.Scenario, job.Set)
	if err != nil {
		return loadedScenario{}, &usageError{err}
	}
	return resolveScenario(sc, source, runOptions{onViolation: "stop"}, 0)
}

func (job goTestJob) run(ctx context.Context, l loadedScenario) error {
	o, err := newOutput("text")
	if err != nil {
		return err
	}
	os.Setenv(testagent.SocketVariable, job.Socket)

	// A test's log needs no progress messages, and its package needs no directory "runs".
	opt := newRunnerOptions(o, l, job.Dir, runner.NewID(l.plan.Scenario), "")
	opt.Event = nil
	opt.Status = nil
	opt.StoreDir = ""
	opt.Reproduce = job.Reproduce

	outcome := runner.Run(ctx, opt)
	printRunEnd(o, outcome, false, "")
	return &silentError{outcome.ExitCode}
}

// removeSocket cleans up after a test that died while its cluster was starting.
func (job goTestJob) removeSocket() {
	if info, err := os.Lstat(job.Socket); err == nil && info.Mode().Type() == fs.ModeSocket {
		os.Remove(job.Socket)
		os.Remove(filepath.Dir(job.Socket))
	}
}

func goTestRemedy(lack privileges.Lack) string {
	if lack.IsConfined {
		return "Start this container as root with --privileged."
	}
	return "Run:\n  go test -exec sudo ./..."
}

func isScenarioText(scenario string) bool {
	looksLikeYAML := strings.ContainsAny(scenario, "\n{") || strings.Contains(scenario, ": ")
	return looksLikeYAML && !isFile(scenario)
}

// removeLeadingTabs removes the indentation of a Go string literal, since YAML allows no tabs there.
func removeLeadingTabs(text string) string {
	firstLine := strings.TrimLeft(text, "\r\n")
	indent := strings.TrimSuffix(firstLine, strings.TrimLeft(firstLine, "\t"))
	return strings.ReplaceAll("\n"+strings.TrimRight(text, "\t"), "\n"+indent, "\n")[1:]
}
