package exampletest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/target/compose/image"
	"brownout/scenarios"
)

const (
	commandTimeout  = 6 * time.Minute
	cleanupTimeout  = time.Minute // time that brownout gets to clean up after an interrupt
	exitUnsupported = 5           // brownout's exit code if the host or the store's version cannot run the scenario
)

func TestExamples(t *testing.T) {
	if os.Getenv(installedListEnv) == "" {
		t.Skip("installs packages and takes half an hour; run make test-examples")
	}
	needs.Host(t, needs.Root)
	builds := readInstallations(t, os.Getenv(installedListEnv))
	summary := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer summary.Flush()
	selected := 0
	for _, source := range []string{debian, condaForge, builtFromSource} {
		if !slices.ContainsFunc(builds, func(b installation) bool { return b.source == source }) {
			t.Run(source, func(t *testing.T) {
				selected++
				t.Skipf("nothing from %s is installed", source)
			})
			continue
		}
		for _, e := range examples {
			i := slices.IndexFunc(builds,
				func(b installation) bool { return b.source == source && b.software == e.software })
			if i < 0 && (source == builtFromSource || e.software == kvserver) {
				continue // this source is not expected to provide this software
			}
			t.Run(source+"/"+e.name(), func(t *testing.T) {
				selected++
				version := "(none)"
				start := time.Now()
				defer func() {
					fmt.Fprintf(summary, "%s\t%s\t%s\t%s %s\t%.0f s\n",
						testStatus(t), source, e.name(), e.software, version, time.Since(start).Seconds())
				}()
				if i < 0 {
					t.Skipf("%s has no package of %s", source, e.software)
				}
				version = builds[i].version
				runExample(t, e, builds[i])
			})
		}
	}
	if selected == 0 {
		t.Error("SOURCE and EXAMPLE select no example")
	}
}

func testStatus(t *testing.T) string {
	switch {
	case t.Failed():
		return "FAIL"
	case t.Skipped():
		return "skip"
	}
	return "ok"
}

func runExample(t *testing.T, e example, b installation) {
	out := absRepoPath(t, "runs", "examples", b.source, e.name())
	if err := os.RemoveAll(out); err != nil { // a sweep or search would resume from old output
		t.Fatal(err)
	}
	command := cmp.Or(e.command, "run")
	scenario := prepareExample(t, e, b)
	args := append([]string{command, scenario, "--out", out}, e.flags...)
	if command == "sweep" {
		args = append(args, "--busy-host")
	} else if b.source == condaForge && hasExecTarget(t, scenario) {
		args = append(args, setFlags("target.env.PATH="+b.dir)...) // the comments at the top of the examples advise this
	}

	output, code := runBrownout(t, b, args)
	if code == exitUnsupported {
		t.Skipf("%s %s is not supported here: %s", b.software, b.version, output)
	}
	if want := cmp.Or(e.want, run.Pass); code != want.ExitCode() {
		t.Fatalf("exit code %d, want %d (%s):\n%s", code, want.ExitCode(), want, output)
	}
	switch command {
	case "run":
		checkRun(t, e, b, out, output)
	case "crashtest", "hunt":
		checkSearchReport(t, filepath.Join(out, command+".json"), output)
	}
}

// checkSearchReport verifies that a crashtest or a hunt that found no bug has tested at least one case.
func checkSearchReport(t *testing.T, reportFile, output string) {
	var report struct {
		Points int `json:"points_tested"` // number of crash points that a crashtest tested
		Plans  int `json:"plans"`         // number of random fault plans that a hunt tested
	}
	if err := json.Unmarshal(readFile(t, reportFile), &report); err != nil {
		t.Fatal(err)
	}
	if report.Points+report.Plans == 0 {
		t.Errorf("the search tested nothing within its budget:\n%s", output)
	}
}

func checkRun(t *testing.T, e example, b installation, out, output string) {
	result, err := run.ReadResult(run.FS(out))
	if err != nil {
		t.Fatal(err)
	}
	reason := result.Reason
	if len(result.Durability.Lost) > 0 {
		// If a read observed the loss, the result gives a linearizability violation as its reason.
		reason = run.WriteLost
	}
	if want := cmp.Or(e.reason, run.AllChecksPassed); reason != want {
		t.Errorf("reason %s, want %s:\n%s", reason, want, output)
	}
	if got := result.Replication; e.replicas != "" && (got == nil || got.Verdict != e.replicas) {
		t.Errorf("replicas %+v, want %s:\n%s", got, e.replicas, output)
	}
	if b.source == condaForge && result.Target.Kind != "compose" {
		checkProgram(t, out, b, result.Target.Program)
	}
}

// absRepoPath returns the absolute path of a file in the repository, so that the commands which brownout prints work in
// any directory.
func absRepoPath(t *testing.T, elements ...string) string {
	path, err := filepath.Abs(filepath.Join(repoRoot, filepath.Join(elements...)))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func hasExecTarget(t *testing.T, scenario string) bool {
	s, _, err := scenarios.LoadForSearch(scenario, nil) // An example for a profile has no timeline.
	if err != nil {
		t.Fatal(err)
	}
	return s.Target.Kind == "exec"
}

// runBrownout runs bin/brownout with the installed software b, and returns its stdout and stderr together.
func runBrownout(t *testing.T, b installation, args []string) (output string, code int) {
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, absRepoPath(t, "bin", "brownout"), args...)
	cmd.Env = append(b.environ(), image.DirEnv+"="+t.TempDir())
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = cleanupTimeout
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		t.Fatalf("%s: %v (the limit is %s)\n%s", cmd, err, commandTimeout, out)
	}
	return strings.TrimSpace(string(out)), cmd.ProcessState.ExitCode()
}

// checkProgram verifies that the nodes ran the program from the installation b, and not Debian's program of the same
// name.
func checkProgram(t *testing.T, runDir string, b installation, name string) {
	manifest, err := run.ReadManifest(run.FS(runDir))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(b.dir, name)
	if _, err := os.Stat(file); os.IsNotExist(err) {
		return // the example has its own server, and the installed software only runs the client
	}
	if want := fmt.Sprintf("%x", sha256.Sum256(readFile(t, file))); manifest.Binaries[name] != want {
		t.Errorf("the nodes ran another %s than %s", name, file)
	}
}
