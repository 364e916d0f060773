package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/sys/proc"
)

// recipeTools replace the programs that a recipe calls. The fake brownout exits with the code in the file "code". If
// that is 130, it first waits for a signal. It saves its result last, and slowly, as the real one does. The fake sudo
// drops the environment, as sudo-rs does even with -E.
var recipeTools = map[string]string{
	"brownout": `echo "$@" >>calls; [ "$1" = doctor ] && exit
for out; do :; done
mkdir -p "$out"
ls "$out" >resumed
save() { sleep 0.1; echo saved >"$out/summary.md"; exit "$(cat code)"; }
trap 'trap "" INT TERM; save' INT TERM
echo yes >started
[ "$(cat code)" = 130 ] || save
for _ in $(seq 1200); do sleep 0.05; done`,
	"sudo": `[ "$1" != -n ] || shift; exec env -i PATH="$PATH" "$@"`,
	"go":   `brownout test --out out; true`, // Like go test, it passes no signal on.
	"id":   "echo 1000",
	"make": "",
	"git":  "",
}

// A recipe is the command of a CI job in the manual, as its system runs it for the second of four shards.
type recipe struct {
	name    string
	argv    []string // "$JOB" stands for the job's directory
	env     []string
	results string // the directory that the job keeps

	isShard    bool
	hasScratch bool // brownout must write to another directory than results
	// isLauncherOnly is set if the command may exit before the program that it has started, and hides its exit code.
	isLauncherOnly bool

	cancel       syscall.Signal
	signalsGroup bool // the system signals every process of the job, and not only the first
}

// gitHubStep follows actions/runner, which sends SIGINT to the step's shell alone (ProcessInvoker.cs).
func gitHubStep(t *testing.T, name, workflow, job, results string) recipe {
	type step struct{ Run string }
	var parsed struct {
		Jobs map[string]struct{ Steps []step }
		Runs struct{ Steps []step }
	}
	unmarshalYAML(t, workflow, &parsed)

	steps := slices.Concat(parsed.Jobs[job].Steps, parsed.Runs.Steps)
	steps = slices.DeleteFunc(steps, func(s step) bool {
		return !strings.Contains(s.Run, " sweep ") && !strings.Contains(s.Run, "go test") &&
			!strings.Contains(s.Run, "action/test")
	})
	script := strings.ReplaceAll(steps[0].Run, "${{ matrix.shard }}", "2")
	return recipe{
		name:    name,
		argv:    []string{"bash", "--noprofile", "--norc", "-e", "-o", "pipefail", "-c", script + "\n:"},
		results: results,
		cancel:  syscall.SIGINT,
	}
}

// gitLabJob sends SIGTERM to the job's shell alone, as a container runtime does.
func gitLabJob(t *testing.T, name, pipeline, job, results string) recipe {
	var jobs map[string]struct{ Script []string }
	unmarshalYAML(t, pipeline, &jobs)
	return recipe{
		name:    name,
		argv:    []string{"bash", "-e", "-o", "pipefail", "-c", strings.Join(jobs[job].Script, "\n") + "\n:"},
		env:     []string{"CI_NODE_INDEX=2", "CI_NODE_TOTAL=4"},
		results: results,
		cancel:  syscall.SIGTERM,
	}
}

// A kubernetesJob holds the fields of docs/sweep/kubernetes.yaml that the tests read.
type kubernetesJob struct {
	Spec struct {
		BackoffLimit         *int `yaml:"backoffLimit"`
		BackoffLimitPerIndex *int `yaml:"backoffLimitPerIndex"`
		Policy               struct {
			Rules []struct {
				Action    string
				ExitCodes struct{ Values []int } `yaml:"onExitCodes"`
			}
		} `yaml:"podFailurePolicy"`
		Template struct {
			Spec struct{ Containers []struct{ Command []string } }
		}
	}
}

// kubernetesPod follows the kubelet, which sends SIGTERM to the container's first process.
func kubernetesPod(t *testing.T) recipe {
	var job kubernetesJob
	unmarshalYAML(t, readRepoFile(t, "docs/sweep/kubernetes.yaml"), &job)

	argv := job.Spec.Template.Spec.Containers[0].Command
	volumes := strings.NewReplacer(" /results", " $JOB/results", " /scratch", " $JOB/scratch")
	argv[2] = "mkdir $JOB/scratch\n" + volumes.Replace(argv[2])
	return recipe{
		name:       "Kubernetes",
		argv:       argv,
		env:        []string{"JOB_COMPLETION_INDEX=1"},
		results:    "results/2",
		isShard:    true,
		hasScratch: true,
		cancel:     syscall.SIGTERM,
	}
}

// slurmTask follows slurmstepd, which sends SIGTERM to every process of the job.
func slurmTask(t *testing.T) recipe {
	script := strings.ReplaceAll(readRepoFile(t, "docs/sweep/slurm.sh"), "/var/tmp", "$JOB")
	return recipe{
		name:         "Slurm",
		argv:         []string{"sh", "-c", script, "slurm.sh", "sweep.yaml"},
		env:          []string{"SLURM_ARRAY_TASK_ID=1", "SLURM_ARRAY_TASK_MIN=0", "SLURM_ARRAY_TASK_COUNT=4"},
		results:      "results/2",
		isShard:      true,
		hasScratch:   true,
		cancel:       syscall.SIGTERM,
		signalsGroup: true,
	}
}

func recipesOfTheManual(t *testing.T) []recipe {
	repo, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	guide := codeBlocks(t, "docs/automate/ci.md", "yaml")

	action := gitHubStep(t, "GitHub action", readRepoFile(t, "action.yml"), "", "out")
	action.env = []string{
		"GITHUB_ACTION_PATH=" + repo, "GITHUB_OUTPUT=outputs", "GITHUB_STEP_SUMMARY=job-summary", "RUNNER_ARCH=X64",
		"RUNNER_TEMP=$JOB/tmp", "INPUT_SCENARIOS=demo", "INPUT_ARGS=", "INPUT_OUT=out", "INPUT_ARTIFACT=",
		"INPUT_INCONCLUSIVE=fail",
	}
	goTest := gitHubStep(t, "GitHub go test", guide[2], "test", "out")
	goTest.isLauncherOnly = true

	gitHubShard := gitHubStep(t, "GitHub shard", readRepoFile(t, "docs/sweep/github.yml"), "sweep", "results/2")
	gitHubShard.isShard = true
	gitLabShard := gitLabJob(t, "GitLab shard", readRepoFile(t, "docs/sweep/gitlab-ci.yml"), "sweep", "results/2")
	gitLabShard.isShard = true

	gitLab := gitLabJob(t, "GitLab", guide[1], "brownout", "out")
	return []recipe{action, goTest, gitHubShard, gitLab, gitLabShard, kubernetesPod(t), slurmTask(t)}
}

// start runs the recipe in a new job, whose results hold a file of an earlier attempt.
func (r recipe) start(t *testing.T, code int) (job fakeCIJob, cmd *exec.Cmd, ended chan struct{}) {
	job = fakeCIJob{t, t.TempDir()}
	files := map[string]string{"code": fmt.Sprintln(code), r.results + "/earlier": ""}
	for name, script := range recipeTools {
		files[name] = "#!/bin/sh\n" + script + "\n"
	}
	syscall.ForkLock.RLock() // a child that inherits an open script would keep it from being executed
	for name, content := range files {
		path := filepath.Join(job.dir, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o755)); err != nil {
			t.Error(err)
		}
	}
	syscall.ForkLock.RUnlock()

	cmd = exec.CommandContext(t.Context(), "env", append([]string{"--default-signal=INT"}, r.argv...)...)
	cmd.Dir = job.dir
	cmd.Env = []string{"JOB=" + job.dir, "PATH=" + job.dir + ":" + os.Getenv("PATH")}
	for _, variable := range r.env {
		cmd.Env = append(cmd.Env, strings.ReplaceAll(variable, "$JOB", job.dir))
	}
	if r.isLauncherOnly { // Wait then lasts until every process of the job has closed this pipe.
		cmd.Stdout = io.Discard
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	ended = make(chan struct{})
	go func() {
		_ = cmd.Wait() // the tests read the exit code
		close(ended)
	}()
	return job, cmd, ended
}

// awaitSleep waits until a process waits for its child, or has ended. On a busy host, the child may run before its
// parent has returned from fork. Until then, timeout(1) does not know the child, and passes no signal on.
func awaitSleep(pid int) {
	for {
		if state, err := proc.State(pid); err != nil || state == 'S' {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func TestEachRecipeSavesItsResultsWhenItIsCancelled(t *testing.T) {
	for _, r := range recipesOfTheManual(t) {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			job, cmd, ended := r.start(t, 130)
			if !awaitFileContains(ended, filepath.Join(job.dir, "started"), "yes") {
				t.Fatal("the job ended before brownout started")
			}

			pid := cmd.Process.Pid
			awaitSleep(pid)
			if r.signalsGroup {
				pid = -pid
			}
			if err := syscall.Kill(pid, r.cancel); err != nil {
				t.Fatal(err)
			}
			<-ended

			if job.readFile(r.results+"/summary.md") != "saved\n" {
				t.Error("the job ended without its results")
			}
			if slices.Contains(r.env, "GITHUB_STEP_SUMMARY=job-summary") && job.readFile("job-summary") != "saved\n" {
				t.Error("the step has no summary")
			}
		})
	}
}

func TestEachRecipeRunsItsOwnShardAndReportsTheVerdict(t *testing.T) {
	const violation = 3
	for _, r := range recipesOfTheManual(t) {
		if !r.isShard {
			continue
		}
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			job, cmd, ended := r.start(t, violation)
			<-ended

			job.checkBrownoutCalls()
			call := job.readFile("calls")
			if code := cmd.ProcessState.ExitCode(); code != violation || !strings.Contains(call, "--shard 2/4 ") {
				t.Errorf("exit code %d after brownout %s", code, call)
			}
			if r.hasScratch && strings.Contains(call, r.results) {
				t.Errorf("the nodes' data lie on the shared volume: brownout %s", call)
			}
			if job.readFile("resumed") != "earlier\n" || job.readFile(r.results+"/summary.md") != "saved\n" {
				t.Error("the job lost the results of its earlier attempt, or its own")
			}
		})
	}
}

func TestKubernetesRetriesNoVerdictAndEndsNoOtherShard(t *testing.T) {
	var job kubernetesJob
	unmarshalYAML(t, readRepoFile(t, "docs/sweep/kubernetes.yaml"), &job)

	if job.Spec.BackoffLimit != nil || job.Spec.BackoffLimitPerIndex == nil {
		t.Error("the shards share one limit of retries")
	}
	actions := map[int]string{}
	for _, rule := range job.Spec.Policy.Rules {
		for _, code := range rule.ExitCodes.Values {
			actions[code] = rule.Action
		}
	}
	for _, verdict := range []int{1, 3, 4} {
		if actions[verdict] != "FailIndex" {
			t.Errorf("exit code %d has the action %q", verdict, actions[verdict])
		}
	}
}
