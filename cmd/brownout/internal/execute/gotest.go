package execute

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

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/runner"
	"brownout/internal/runner/testagent"
	"brownout/internal/sys/privileges"
	"brownout/scenarios"
)

const (
	// GoTestSubcommand is the hidden subcommand with which package brownouttest starts a run.
	GoTestSubcommand = "_gotest"
	goTestVersion    = 1
)

// A goTestJob is the input of [GoTestSubcommand]. Users keep their copies of brownouttest. If a change would break
// those, raise the protocol's version: goTestVersion here, and protocolVersion in brownouttest.
type goTestJob struct {
	Version   int      `json:"version"`
	Scenario  string   `json:"scenario"` // a file, YAML text or the name of a built-in scenario
	Set       []string `json:"set"`
	Dir       string   `json:"dir"`
	Reproduce string   `json:"reproduce"`
	Socket    string   `json:"socket"`  // if set, the test steers the run, and listens here for the agent
	Timeout   string   `json:"timeout"` // that of go test
}

// RunGoTestJob is "brownout run" for the job in input. The end of input means that the test is gone, and ends the run.
func RunGoTestJob(ctx context.Context, input io.Reader) error {
	console.SurviveClosedPipes()
	var job goTestJob
	if err := json.NewDecoder(input).Decode(&job); err != nil {
		return fmt.Errorf("read the job of package brownouttest: %w", err)
	}
	if job.Version != goTestVersion {
		return usage.ErrorWithHint("this copy of package brownouttest needs a newer brownout; update it, "+
			"or replace the copy",
			usage.SuggestedCommand("init", "--go-package"))
	}
	defer job.removeSocket()

	l, err := job.load()
	if err != nil {
		return err
	}
	if lack := privileges.Check(); lack != nil {
		fmt.Fprintf(console.Stderr, "cannot start a cluster: %s\n%s\n", lack.Why, goTestRemedy(*lack))
		return &console.SilentError{Code: console.ExitUnsupported}
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, input)
		cancel()
	}()
	return job.run(ctx, l)
}

func (job goTestJob) load() (LoadedScenario, error) {
	load, loadText := scenarios.Load, scenarios.LoadText
	if job.Socket != "" {
		self, err := os.Executable()
		if err != nil {
			return LoadedScenario{}, err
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
		return LoadedScenario{}, &console.UsageError{Err: err}
	}
	return resolveScenario(sc, source, RunOptions{onViolation: "stop"}, 0)
}

func (job goTestJob) run(ctx context.Context, l LoadedScenario) error {
	o, err := console.NewOutput("text")
	if err != nil {
		return err
	}
	os.Setenv(testagent.SocketVariable, job.Socket)

	// A test's log needs no progress messages, and its package needs no directory "runs".
	opt := newRunnerOptions(o, l, job.Dir, runner.NewID(l.Plan.Scenario), "")
	opt.Event = nil
	opt.Status = nil
	opt.StoreDir = ""
	opt.Reproduce = job.Reproduce

	outcome := runner.Run(ctx, opt)
	printRunEnd(o, outcome, false, "")
	return &console.SilentError{Code: outcome.ExitCode}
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
	return looksLikeYAML && !console.IsFile(scenario)
}

// removeLeadingTabs removes the indentation of a Go string literal, since YAML allows no tabs there.
func removeLeadingTabs(text string) string {
	firstLine := strings.TrimLeft(text, "\r\n")
	indent := strings.TrimSuffix(firstLine, strings.TrimLeft(firstLine, "\t"))
	return strings.ReplaceAll("\n"+strings.TrimRight(text, "\t"), "\n"+indent, "\n")[1:]
}
