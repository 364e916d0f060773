package profile

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// Read computes the results of the profile in dir. If that is one of several shards, they have only its own cells.
func Read(dir string) (Results, error) {
	state, err := DirFormat.ReadState(dir)
	if err != nil {
		return Results{}, err
	}
	r, _, err := Merge(dir, []string{dir})
	if err != nil || state.Shard.Count <= 1 {
		return r, err
	}
	r.Shard = state.Shard
	all := r.Cells
	r.Cells = nil
	for i, cell := range all {
		if state.Shard.Has(i) {
			r.Cells = append(r.Cells, cell)
		}
	}
	return r, nil
}

// Merge computes the results of the profile whose shards are in shardDirs. dir is where the results belong. notes lists
// the missing shards.
func Merge(dir string, shardDirs []string) (r Results, notes []string, err error) {
	set, err := shard.Gather(shardDirs, func(dir string) (sweep.State, shard.Identity, error) {
		state, err := DirFormat.ReadState(dir)
		return state, state.Identity(), err
	})
	if err != nil {
		return r, nil, err
	}
	r = Results{Schema: Schema, Dir: dir, Hosts: []string{}, Findings: []Finding{}}
	for _, part := range set.Parts {
		trials, err := sweep.ReadTrials(part.Dir)
		if err != nil {
			return r, nil, err
		}
		if err := r.addShard(part.Dir, part.State, trials); err != nil {
			return r, nil, fmt.Errorf("%s: %w", part.Dir, err)
		}
	}
	r.Exclusions = sweep.CountExclusions(r.faultTrials)
	return r, set.Missing, nil
}

// addShard adds the cells and the trials of one shard.
func (r *Results) addShard(dir string, state sweep.State, trials []sweep.Trial) error {
	var settings storedSettings
	if err := json.Unmarshal(state.Settings, &settings); err != nil {
		return fmt.Errorf("%s: settings: %w", StateFile, err)
	}
	if settings.Hold < minHold || settings.Hold > maxHold || len(settings.Cells) == 0 {
		return fmt.Errorf("%s: settings: hold_ns or cells is missing or out of range", StateFile)
	}
	p, err := newProgress(settings, state.Shard, trials)
	if err != nil {
		return err
	}
	if r.Cells == nil {
		r.Name = state.Name
		r.Version = state.Version
		r.Settings = settings.Settings
		for _, id := range settings.Cells {
			r.Cells = append(r.Cells, newUnmeasuredCell(id, "its shard is missing"))
		}
	}
	for _, cell := range p.cells {
		i := slices.IndexFunc(r.Cells, func(c Cell) bool { return c.CellID == cell.CellID })
		if i < 0 {
			return fmt.Errorf("%s: its cells differ from those of the other shards", StateFile)
		}
		r.Cells[i] = p.summarize(cell)
		if source, err := fs.ReadFile(run.FS(dir), cell.ScenarioFile()); err == nil {
			r.Cells[i].Scenario = filepath.Join(dir, cell.ScenarioFile())
			r.Cells[i].ScenarioText = string(source)
		}
		r.ValidTrials += len(cell.validTrials())
		for _, t := range cell.trials {
			r.faultTrials = append(r.faultTrials, t.Trial)
			r.EmulatesGC = r.EmulatesGC || t.Provider == "emulated"
		}
		r.Cells[i].Plotted = r.placePoints(r.Cells[i], r.faultTrials)
		r.trialRows = append(r.trialRows, newTrialRows(cell)...)
	}
	r.Unfinished = r.Unfinished || (settings.Method >= methodWithValues && p.isUnfinished(settings.Settings))
	r.Trials += p.faultTrials
	r.Duration += p.timeSpent
	r.Findings = append(r.Findings, p.findings...)
	for _, t := range trials {
		if t.StoreVerdict == run.Inconclusive {
			r.Suspected = append(r.Suspected, Finding{Run: t.Dir(), Verdict: t.StoreVerdict, Why: t.StoreFailure})
		}
	}
	r.describeSetup(trials)
	return nil
}

// describeSetup describes the host, the target and the load from the last readable run among the trials.
func (r *Results) describeSetup(trials []sweep.Trial) {
	// A late search for the capacity had another load than the trials.
	if n := len(trials); n > 1 && trials[n-1].Control && !trials[n-2].Control {
		trials = trials[:n-1]
	}
	for _, trial := range slices.Backward(trials) {
		files := run.FS(trial.Dir())
		var p plan.Plan
		manifest, err := run.ReadManifest(files)
		if err != nil || run.ReadJSON(files, run.PlanFile, &p) != nil {
			continue
		}
		manifest.Target.Disk.Filter = false // only some trials have it
		r.Target = text.DescribeCluster(manifest.Target)
		if stores := manifest.Target.Stores; stores != nil { // Only a run knows the installed version's defaults.
			r.Stores = stores
		}
		r.Setup = text.ClusterSentences(&p) + " "
		if !manifest.Target.Disk.SlowFS && slices.ContainsFunc(r.Cells, func(c Cell) bool { return c.Fault == "fsync" }) {
			r.Setup += "In the trials that delayed fsyncs, a seccomp filter intercepted them. "
		}
		r.Setup += text.LoadSentences(&p)
		if host := text.DescribeHardware(manifest.Host); !slices.Contains(r.Hosts, host) {
			r.Hosts = append(r.Hosts, host)
		}
		return
	}
}
