package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/scenarios/internal/yamldoc"
)

// A Recorded is the plan and the scenario that a run directory holds, opened so that the run can be repeated.
//
// The scenario alone does not always determine the plan. A sweep, for example, removes the faults from its control
// runs. The plan alone is not enough either, because its secrets are masked.
type Recorded struct {
	// Plan is the plan that the run executed, with its secrets restored. Call [Recorded.Check] before executing it.
	Plan *plan.Plan
	// Source is the text of the stored scenario.
	Source []byte

	dir             string
	fallbackSecrets *secret.Set
	// planFollowsScenario is false if a command changed the timeline after it had resolved the scenario.
	planFollowsScenario bool
	differences         []string // where Plan is not what the scenario shows
}

// OpenRecorded reads the plan and the scenario of the run in dir. version is the version of the program that will
// execute the plan.
//
// Relative paths refer to the directory of the scenario's original file. A secret comes from the environment variable
// that the stored scenario names, or else from the original file.
func OpenRecorded(dir, version string) (*Recorded, error) {
	r := &Recorded{Plan: new(plan.Plan), dir: dir}
	if err := r.readFiles(); err != nil {
		return nil, fmt.Errorf("repeat the run in %s: %w", dir, err)
	}
	sc, _, err := r.load(nil)
	if err != nil {
		return nil, err
	}
	resolved, err := ResolveBrief(sc, r.Plan.Seed, version)
	if err != nil {
		return nil, err
	}

	isEdited := resolved.SHA256 != r.Plan.SHA256
	hasOwnTimeline := !isEdited && isTrialOfCampaign(r.Plan, dir)
	// The load tool of a steered run requests the steps again, and another version may plan a scenario differently.
	if resolved.Load.IsSteered() || (r.Plan.Version != version && !isEdited && !hasOwnTimeline) {
		r.Plan = resolved
	}
	if r.Plan, err = restoreSecrets(r.Plan, resolved); err != nil {
		return nil, fmt.Errorf("repeat the run in %s: %w", dir, err)
	}
	restoreIntegerParams(r.Plan.Faults, resolved.Faults)
	r.Plan.Version = version
	r.Plan.Warnings = resolved.Warnings
	r.differences = planDifferences(r.Plan, resolved, hasOwnTimeline)
	r.planFollowsScenario = !hasOwnTimeline || (slices.Equal(r.Plan.Phases, resolved.Phases) &&
		len(r.Plan.Faults) == len(resolved.Faults) && len(r.Plan.Load.Entries) == len(resolved.Load.Entries))
	return r, nil
}

// Check returns an error if the stored plan is not what the stored scenario shows, as after an edit of either.
func (r *Recorded) Check() error {
	if r.differences == nil {
		return nil
	}

	const maxNamed = 5
	return fmt.Errorf("the run in %s cannot be repeated, because its %s and its %s differ in %s; "+
		"to run the scenario as it is now, add --seed %d", r.dir, run.PlanFile, run.ScenarioFile,
		quantity.List(r.differences[:min(len(r.differences), maxNamed)], "and"), r.Plan.Seed)
}

// Load is like [Load] for the run's scenario, with the run's seed as the default. Use it for a variation of the run.
func (r *Recorded) Load(set []string) (*Scenario, []byte, error) {
	if !r.planFollowsScenario {
		return nil, nil, fmt.Errorf("the run in %s can only be repeated unchanged, because its timeline is not that "+
			"of its scenario; to vary the scenario, run %s", r.dir, filepath.Join(r.dir, run.ScenarioFile))
	}
	return r.load(append([]string{fmt.Sprint("seed=", r.Plan.Seed)}, set...))
}

// readFiles reads the stored plan and scenario, and locates the scenario's original file.
func (r *Recorded) readFiles() (err error) {
	fsys := run.FS(r.dir)
	if err := run.ReadJSON(fsys, run.PlanFile, r.Plan); err != nil {
		return err
	}
	if r.Plan.Schema != plan.Schema {
		return fmt.Errorf("%s: schema %q, this program reads %q", run.PlanFile, r.Plan.Schema, plan.Schema)
	}
	if r.Source, err = fs.ReadFile(fsys, run.ScenarioFile); err != nil {
		return err
	}
	manifest, err := run.ReadManifest(fsys)
	if err != nil {
		return err
	}
	r.Plan.File = locateOriginalFile(r.Plan.File, manifest.WorkDir)
	// A secret on the command line may have replaced the one in the original file.
	if !slices.ContainsFunc(manifest.Argv, isMasked) {
		r.fallbackSecrets = secretsInFile(r.Plan.File)
	}
	return nil
}

// load parses the stored scenario as if it were in the place of the original file. Errors and warnings that have a
// position name the stored file.
func (r *Recorded) load(set []string) (sc *Scenario, source []byte, err error) {
	doc := &document{name: r.Plan.File, text: yamldoc.Normalize(r.Source), fallbackSecrets: r.fallbackSecrets}
	if _, errs := doc.parseAndExpand(); errs != nil {
		err = errs
	} else {
		sc, source, err = doc.load(r.Source, set)
	}
	errs, _ := errors.AsType[Errors](err)
	if err == nil {
		errs = sc.Warnings
	}
	for _, e := range errs {
		if e.File == r.Plan.File {
			e.File = filepath.Join(r.dir, run.ScenarioFile)
		}
	}
	return sc, source, err
}

// locateOriginalFile returns the path by which this process reaches file, which a run in workDir was given. It returns
// file itself if that directory is gone, as on another host.
func locateOriginalFile(file, workDir string) string {
	here, _ := os.Getwd() // after an error, the absolute path is still right
	if file == "" || strings.HasPrefix(file, "builtin:") || filepath.IsAbs(file) || workDir == "" || workDir == here {
		return file
	}
	absolute := filepath.Join(workDir, file)
	if _, err := os.Stat(filepath.Dir(absolute)); err != nil {
		return file
	}
	return absolute
}

// secretsInFile returns the secrets of a scenario file or sweep file, or nil if the file cannot be read.
func secretsInFile(name string) *secret.Set {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	src, err := readFile(name)
	if err != nil {
		return nil
	}
	doc, errs := openDocument(src, name)
	if errs != nil {
		return nil
	}
	return doc.findSecrets()
}

// restoreIntegerParams converts the parameters of stored faults that are integers in the resolved faults. JSON decodes
// every number as a float64, but a profile rounds a parameter only if it is an integer.
func restoreIntegerParams(stored, resolved []plan.Fault) {
	type parameter struct{ kind, key string }
	isInteger := map[parameter]bool{}
	for _, f := range resolved {
		for key, value := range f.Params {
			_, isInteger[parameter{f.Kind, key}] = value.(int64)
		}
	}
	for _, f := range stored {
		for key := range f.Params {
			if isInteger[parameter{f.Kind, key}] {
				f.Params[key] = int64(f.Params.Float(key))
			}
		}
	}
}

func isMasked(text string) bool { return strings.Contains(text, secret.Placeholder) }

// restoreSecrets returns the stored plan with each masked text replaced by the text at the same place in resolved.
func restoreSecrets(stored, resolved *plan.Plan) (*plan.Plan, error) {
	encoded, err := json.Marshal(unmaskJSON(jsonTree(stored), jsonTree(resolved)))
	if err != nil {
		return nil, err
	}
	restored := new(plan.Plan)
	return restored, json.Unmarshal(encoded, restored)
}

// unmaskJSON replaces each masked string in the decoded JSON value masked by the string at the same place in plain.
func unmaskJSON(masked, plain any) any {
	switch masked := masked.(type) {
	case string:
		if text, ok := plain.(string); ok && isMasked(masked) {
			return text
		}
	case []any:
		items, _ := plain.([]any)
		for i := range min(len(masked), len(items)) {
			masked[i] = unmaskJSON(masked[i], items[i])
		}
	case map[string]any:
		fields, _ := plain.(map[string]any)
		for key, value := range masked {
			masked[key] = unmaskJSON(value, fields[key])
		}
	}
	return masked
}
