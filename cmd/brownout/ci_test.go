package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

// fakeTools maps the programs that a CI job calls to the shell scripts that replace them. The fake brownout logs its
// arguments, writes a report into the directory in its last argument, and exits with the code in the file "code".
var fakeTools = map[string]string{
	"brownout": `echo "$@" >>calls; [ "$1" = test ] || exit 0
printf %s "$PYTHONPATH,$LD_LIBRARY_PATH" >environment
for last; do :; done
mkdir -p "$last" && echo '<testsuites/>' >"$last/junit.xml"; exit "$(cat code)"`,
	"sudo": `unset PYTHONPATH LD_LIBRARY_PATH; exec "$@"`,
	"make": "", "git": "",
}

// A fakeCIJob is the working directory of a CI job in which brownout exits with a given code.
type fakeCIJob struct {
	t   *testing.T
	dir string
}

func newFakeCIJob(t *testing.T, code int) fakeCIJob {
	r := fakeCIJob{t, t.TempDir()}
	files := map[string]string{"code": fmt.Sprintln(code)}
	for name, script := range fakeTools {
		files[name] = "#!/bin/sh\n" + script + "\n"
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// run runs a script and returns its exit code.
func (c fakeCIJob) run(script string, env ...string) int {
	cmd := exec.CommandContext(c.t.Context(), "bash", "-e", "-o", "pipefail", "-c", script)
	cmd.Dir = c.dir
	cmd.Env = append(os.Environ(), append(env, "PATH="+c.dir+":"+os.Getenv("PATH"), "GITHUB_OUTPUT=outputs")...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState == nil {
		c.t.Fatalf("%v\n%s", err, out)
	}
	return cmd.ProcessState.ExitCode()
}

func (c fakeCIJob) readFile(name string) string {
	b, err := os.ReadFile(filepath.Join(c.dir, name))
	if err != nil {
		c.t.Error(err)
	}
	return string(b)
}

// checkBrownoutCalls fails the test if the job used a command or flag that brownout does not have.
func (c fakeCIJob) checkBrownoutCalls() {
	for call := range strings.Lines(c.readFile("calls")) {
		if err := checkCommandExists(strings.Fields(call)); err != nil {
			c.t.Errorf("brownout %s: %v", call, err)
		}
	}
}

func unmarshalYAML(t *testing.T, text string, v any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), v); err != nil {
		t.Fatal(err)
	}
}

// The test runs the step of action.yml that calls "brownout test", with the inputs of the example in
// docs/automate/ci.md. The step must forward the library paths to brownout, and report its exit code. Package citest
// tests the other steps.
func TestGitHubActionForwardsExitCodeAndLibraryPaths(t *testing.T) {
	type step struct {
		ID, Run   string
		Env, With map[string]string
	}
	var action struct {
		Inputs map[string]struct{ Default string }
		Runs   struct{ Steps []step }
	}
	var workflow struct {
		Jobs map[string]struct{ Steps []step }
	}
	unmarshalYAML(t, readRepoFile(t, "action.yml"), &action)
	unmarshalYAML(t, codeBlocks(t, "docs/automate/ci.md", "yaml")[0], &workflow)
	example := workflow.Jobs["brownout"].Steps[1].With
	for name := range example {
		if _, ok := action.Inputs[name]; !ok {
			t.Errorf("the example sets %q, which is no input of the action", name)
		}
	}
	repo, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	test := action.Runs.Steps[slices.IndexFunc(action.Runs.Steps, func(s step) bool { return s.ID == "test" })]
	input := regexp.MustCompile(`^\$\{\{ inputs\.(\w+) }}$`)
	for _, tt := range []struct {
		code         int
		inconclusive string
		want         int
	}{{0, "", 0}, {1, "warn", 1}, {3, "warn", 3}, {4, "", 4}, {4, "warn", 0}, {5, "warn", 5}} {
		r, with := newFakeCIJob(t, tt.code), maps.Clone(example)
		with["inconclusive"] = tt.inconclusive
		env := []string{
			"PYTHONPATH=my lib\n$x", "LD_LIBRARY_PATH=/opt/lib",
			"GITHUB_ACTION_PATH=" + repo, "GITHUB_JOB=brownout", "RUNNER_ARCH=X64", "RUNNER_TEMP=" + t.TempDir(),
		}
		for name, value := range test.Env {
			if m := input.FindStringSubmatch(value); m != nil {
				env = append(env, name+"="+cmp.Or(with[m[1]], action.Inputs[m[1]].Default))
			}
		}
		got := r.run(test.Run, env...)
		if env := r.readFile("environment"); env != "my lib\n$x,/opt/lib" {
			t.Errorf("of the variables that sudo drops, brownout got %q", env)
		}
		outputs := r.readFile("outputs")
		if got != tt.want || !strings.HasSuffix(outputs, fmt.Sprintf("exit-code=%d\n", tt.code)) {
			t.Errorf("%+v: the job exits %d with outputs %q", tt, got, outputs)
		}
		r.checkBrownoutCalls()
	}
}

// The test runs the script of the GitLab example in docs/automate/ci.md. The job must exit with brownout's exit code,
// and leave a JUnit report.
func TestGitLabExampleReportsTheResult(t *testing.T) {
	var jobs map[string]struct {
		Script    []string
		Artifacts struct{ Reports struct{ JUnit string } }
	}
	unmarshalYAML(t, codeBlocks(t, "docs/automate/ci.md", "yaml")[1], &jobs)
	job := jobs["brownout"]
	for _, code := range []int{0, 1, 4} {
		r := newFakeCIJob(t, code)
		if got := r.run(strings.Join(job.Script, "\n")); got != code || r.readFile(job.Artifacts.Reports.JUnit) == "" {
			t.Errorf("brownout exits %d: the job exits %d, or has no report", code, got)
		}
		r.checkBrownoutCalls()
	}
}
