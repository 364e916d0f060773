package scenarios

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// recordedRunFiles is a scenario that depends on a parent file, a variable, a secret and a file beside it.
var recordedRunFiles = map[string]string{
	"base.yaml": "version: 1\nname: base\ntarget: {kind: redis, auth: {password: recorded-pw-4711}}\n",
	"trace.txt": "1ms\n2ms\n",
	"child.yaml": `extends: base.yaml
workload: {load: {rate: "${RECORDED_RATE}"}}
timeline:
  baseline: 2s
  faults:
    - {at: 0s, for: 5s, net.delay: {from: n1, add: 20ms}}
expect: [linearizable]
`,
	"traced.yaml": `version: 1
name: traced
timeline: {baseline: 2s, faults: [{at: 0s, for: 5s, disk.delay: {on: n1, trace: "@trace.txt"}}]}
`,
}

// recordRun changes into a new directory, writes recordedRunFiles into its subdirectory "in", and records a run of
// one of them with seed 9 in its subdirectory "r". It returns the run's plan.
func recordRun(t *testing.T, file string, set ...string) *plan.Plan {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("RECORDED_RATE", "70/s")
	workDir, err := os.Getwd()
	err = errors.Join(err, os.Mkdir("in", 0o755), os.Mkdir("r", 0o755))
	for name, text := range recordedRunFiles {
		err = errors.Join(err, os.WriteFile(filepath.Join("in", name), []byte(text), 0o644))
	}
	sc, source, loadErr := Load(filepath.Join("in", file), set)
	if err = errors.Join(err, loadErr); err != nil {
		t.Fatal(err)
	}
	p, err := ResolveBrief(sc, 9, "v")
	if err != nil {
		t.Fatal(err)
	}
	manifest := run.Manifest{Schema: run.ManifestSchema, WorkDir: workDir, Argv: set}
	err = errors.Join(run.WriteManifest("r", manifest), os.WriteFile("r/"+run.ScenarioFile, source, 0o644),
		os.WriteFile("r/"+run.PlanFile, secret.MaskJSON(plan.Encode(p)), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestRecordedRunHasItsOriginalPlanInAnyDirectory(t *testing.T) {
	for _, file := range []string{"child.yaml", "traced.yaml"} {
		t.Run(file, func(t *testing.T) {
			want := recordRun(t, file, "workload.keys.count=7")
			want.File, _ = filepath.Abs(want.File)
			t.Chdir("r")
			got, err := OpenRecorded(".", "v")
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(plan.Encode(want)), string(plan.Encode(got.Plan))); diff != "" {
				t.Errorf("plan (-recorded +opened):\n%s", diff)
			}
			if err := got.Check(); err != nil {
				t.Error(err)
			}
			if diff := cmp.Diff(want.Faults[0].Params, got.Plan.Faults[0].Params); diff != "" {
				t.Errorf("types of parameters (-recorded +opened):\n%s", diff)
			}
			sc, source, err := got.Load([]string{"timeline.baseline=3s"})
			if err != nil || sc.Seed != 9 || sc.Workload.Keys.Count != 7 || sc.Timeline.Baseline.Seconds() != 3 {
				t.Errorf("variation %+v, %v", sc, err)
			}
			if strings.Contains(string(source)+string(got.Source), "recorded-pw") {
				t.Errorf("the source has the secret:\n%s", source)
			}
		})
	}
}

func TestRecordedRunTakesASecretOfTheCommandLineOnlyFromTheEnvironment(t *testing.T) {
	recordRun(t, "child.yaml", "target.auth.password=other-pw-0815")
	_, err := OpenRecorded("r", "v")
	if err == nil || !strings.Contains(err.Error(), "the secret PASSWORD is not set") ||
		!strings.Contains(err.Error(), filepath.Join("r", run.ScenarioFile)) {
		t.Fatalf("error %v, want one that names the variable and the stored file", err)
	}
	t.Setenv("PASSWORD", "other-pw-0815")
	got, err := OpenRecorded("r", "v")
	if err != nil || got.Plan.Target.Auth.Password != "other-pw-0815" {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestRecordedRunWithAnotherTimelineThanItsScenarioCannotBeVaried(t *testing.T) {
	p := recordRun(t, "traced.yaml")
	p.ComparedFaults, p.Faults = p.Faults, nil
	if err := os.WriteFile("r/"+run.PlanFile, plan.Encode(p), 0o644); err != nil {
		t.Fatal(err)
	}
	got, err := OpenRecorded("r", "v")
	if err != nil || len(got.Plan.Faults) != 0 || got.Check() != nil {
		t.Fatalf("%+v, %v", got, err)
	}
	if _, _, err := got.Load(nil); err == nil || !strings.Contains(err.Error(), "only be repeated unchanged") {
		t.Errorf("error %v", err)
	}
}

func TestRecordedRunThatItsScenarioDoesNotShowIsRefused(t *testing.T) {
	for _, tt := range []struct {
		name       string
		editPlan   func(*plan.Plan)
		editSource func(string) string
		want       string // "" if the run can be repeated
	}{
		{name: "a comment", editSource: func(s string) string { return "# mine\n" + s }},
		{
			name:       "another delay in the scenario",
			editSource: func(s string) string { return strings.Replace(s, "20ms", "30ms", 1) },
			want:       "differ in faults[0].params.add_ns; to run the scenario as it is now, add --seed 9",
		},
		{
			name:     "another command in the plan",
			editPlan: func(p *plan.Plan) { p.Checks = []plan.Check{{Name: "c", Command: []string{"true"}}} },
			want:     "differ in checks;",
		},
		{
			name: "another command in a sweep's control",
			editPlan: func(p *plan.Plan) {
				p.ComparedFaults, p.Faults = p.Faults, nil
				p.Actions = []plan.Fix{{ID: "a1", Commands: &plan.Commands{Run: []string{"true"}}}}
			},
			want: "differ in the commands of a1;",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := recordRun(t, "child.yaml")
			source, err := os.ReadFile("r/" + run.ScenarioFile)
			if tt.editPlan != nil {
				tt.editPlan(p)
			} else {
				source = []byte(tt.editSource(string(source)))
			}
			err = errors.Join(err, os.WriteFile("r/"+run.ScenarioFile, source, 0o644),
				run.WriteFile("r/"+run.PlanFile, plan.Encode(p)))
			if err != nil {
				t.Fatal(err)
			}

			got, err := OpenRecorded("r", "v")
			if err != nil {
				t.Fatal(err)
			}
			if err := got.Check(); (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("error %v, want %q", err, tt.want)
			}
			if _, _, err := got.Load(nil); err != nil && tt.editPlan == nil {
				t.Errorf("the edited scenario cannot be run: %v", err)
			}
		})
	}
}

func TestExpectationFromAnOverrideHasNoLine(t *testing.T) {
	for set, want := range map[string]int{"expect=[errors < 1%]": 0, "expect[0]=errors < 1%": 0, "seed=1": 7} {
		if got := recordRun(t, "child.yaml", set).Expect[0].Line; got != want {
			t.Errorf("--set %s: line %d, want %d", set, got, want)
		}
	}
}
