package sweep

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/campaign/inputs"
	"brownout/internal/campaign/shard"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/scenarios"
)

// File names in a sweep's directory. TrialsFile, in a run's directory, marks the run as finished.
const (
	StateFile  = "sweep.json"
	SourceFile = "sweep.yaml"
	RunsDir    = "runs"
	TrialsFile = run.TrialsFile
)

// Schema is the format version of sweep.json and of visits.json.
const Schema = "brownout.sweep/1"

// A Shard is the part of a sweep that one host runs. Only trials on one host are comparable, so a shard consists of
// whole repetitions of all settings or, in a search for a threshold, of whole curves.
type Shard = shard.Shard

// A DirFormat names the files of a command that stores its trials as a sweep does.
type DirFormat struct {
	Command               string
	Schema                string
	StateFile, SourceFile string
	Reports               []string // patterns for the names of the page, the figures and the tables
}

// Reports holds the patterns for the names of a sweep's page, figures and tables.
var Reports = []string{
	"sweep.html", "methods.md", "figures", "points.csv", "points.parquet", "runs.csv", "runs.parquet",
}

var sweepDirFormat = DirFormat{
	Command:    "sweep",
	Schema:     Schema,
	StateFile:  StateFile,
	SourceFile: SourceFile,
	Reports:    Reports,
}

// A State identifies the sweep that a directory belongs to.
type State struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
	Hash   string `json:"sweep_hash"` // hash of the file and its overrides
	// Set holds the user's PATH=VALUE overrides from --set.
	Set     []string `json:"set,omitempty"`
	Version string   `json:"version"` // brownout's version
	Shard   Shard    `json:"shard,omitzero"`

	Inputs inputs.Hashes `json:"inputs,omitempty"`
	// Settings belongs to the command that is built on sweep. A sweep has none.
	Settings json.RawMessage `json:"settings,omitempty"`
}

// A Store is a sweep's directory, locked for use by this process.
type Store struct {
	Dir   string
	State State
	// Inputs, if set, is checked after each run, so that no curve has the trials of two builds.
	Inputs *inputs.Set
	// Restart says why Open has set earlier results aside, and where they are. It is "" if there were none.
	Restart string

	format DirFormat
	lock   *os.File
}

// Open creates or resumes a sweep's directory and locks it. It refuses the directory of another sweep.
func Open(dir string, want State, source []byte) (*Store, error) {
	return sweepDirFormat.Open(dir, want, source)
}

// Open creates or resumes a directory of this format and locks it. It refuses the directory of another campaign. If an
// input has changed, it sets the earlier results aside.
func (f DirFormat) Open(dir string, want State, source []byte) (*Store, error) {
	want.Schema = f.Schema
	if err := run.CheckInsideDir(dir, RunsDir); err != nil {
		return nil, err
	}
	if err := owner.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	lock, err := shard.Lock(dir)
	if err != nil {
		return nil, err
	}
	s := &Store{Dir: dir, State: want, format: f, lock: lock}
	if err := s.prepare(source); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// prepare makes the locked directory one of s.State.
func (s *Store) prepare(source []byte) error {
	f := s.format
	have, err := f.ReadState(s.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return f.initialize(s.Dir, s.State, source)
	}
	if err != nil {
		return err
	}

	if changed := s.State.Identity().ChangesSince(have.Identity()); changed != nil {
		earlier := shard.NextEarlierDir(s.Dir)
		s.Restart = fmt.Sprintf("%s changed, so the %s starts again; the earlier results are in %s",
			quantity.List(changed, "and"), f.Command, filepath.Join(s.Dir, earlier))
		files := slices.Concat(f.Reports, []string{RunsDir, f.SourceFile, f.StateFile})
		if err := shard.SetAside(s.Dir, earlier, files...); err != nil {
			return err
		}
		return f.initialize(s.Dir, s.State, source)
	}

	if why := have.Identity().Mismatch(s.State.Identity()); why != "" {
		return fmt.Errorf("%s holds another %s: %s; choose another directory with --out, or remove this one", s.Dir,
			f.Command, why)
	}
	s.State = have // It also knows which files the runs write.
	return owner.MkdirAll(filepath.Join(s.Dir, RunsDir), 0o755)
}

// initialize writes the state and the source into a directory that has no state yet.
func (f DirFormat) initialize(dir string, state State, source []byte) error {
	if trials, _ := ReadTrials(dir); len(trials) > 0 {
		return fmt.Errorf("%s holds trials, but no %s; choose another directory with --out", dir, f.Command)
	}
	if err := owner.CheckUnused(dir, append([]string{f.SourceFile}, f.Reports...)...); err != nil {
		return err
	}
	return errors.Join(owner.MkdirAll(filepath.Join(dir, RunsDir), 0o755),
		run.WriteFile(filepath.Join(dir, f.SourceFile), source), writeJSON(filepath.Join(dir, f.StateFile), state))
}

// Close releases the directory's lock.
func (s *Store) Close() { _ = s.lock.Close() }

// Identity identifies the campaign and its shard.
func (s State) Identity() shard.Identity {
	return shard.Identity{Name: s.Name, Hash: s.Hash, Version: s.Version, Shard: s.Shard, Inputs: s.Inputs}
}

// ReadState reads the state of a directory of this format.
func (f DirFormat) ReadState(dir string) (s State, err error) {
	if err = run.ReadJSON(run.FS(dir), f.StateFile, &s); err == nil && s.Schema != f.Schema {
		err = fmt.Errorf("%s: schema %q, want %s", filepath.Join(dir, f.StateFile), s.Schema, f.Schema)
	}
	return s, err
}

// ReadTrials returns all trials stored in a sweep's directory. It skips runs that were killed before they stored their
// trials.
func ReadTrials(dir string) (all []Trial, err error) {
	entries, err := fs.ReadDir(run.FS(dir), RunsDir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	for _, e := range entries {
		if err := run.CheckInsideDir(dir, filepath.Join(RunsDir, e.Name())); err != nil {
			return nil, err
		}
		var some []Trial
		err := run.ReadJSON(run.FS(filepath.Join(dir, RunsDir, e.Name())), TrialsFile, &some)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.Name(), err)
		}
		for _, v := range some {
			v.dir = filepath.Join(dir, RunsDir, e.Name())
			all = append(all, v)
		}
	}
	slices.SortStableFunc(all, func(a, b Trial) int {
		return cmp.Or(cmp.Compare(a.Block, b.Block), cmp.Compare(a.Attempt, b.Attempt), strings.Compare(a.Run, b.Run))
	})
	return all, nil
}

// A Runner runs a job in a directory and measures it. An error ends the sweep.
type Runner func(ctx context.Context, j Job, dir string) ([]Trial, error)

// A Planner chooses a campaign's next run from its finished trials. ok is false if the campaign is complete.
type Planner interface {
	NextJob(done []Trial, version string) (_ Job, ok bool, err error)
}

// Run executes the missing runs in sequence. A run is complete once its trials are written.
func (s *Store) Run(ctx context.Context, planner Planner, runner Runner, version string) ([]Trial, error) {
	for {
		done, err := ReadTrials(s.Dir)
		if err != nil {
			return nil, err
		}
		job, ok, err := planner.NextJob(done, version)
		if err != nil || !ok {
			return done, err
		}
		if err := context.Cause(ctx); err != nil {
			return done, err
		}
		dir := filepath.Join(s.Dir, RunsDir, job.Name)
		if err := os.RemoveAll(dir); err != nil { // Remove anything that a killed run left behind.
			return done, err
		}
		trials, err := runner(ctx, job, dir)
		if err = cmp.Or(s.recheckInputs(), err); err != nil {
			return done, err
		}
		for i := range trials {
			trials[i].Host = hostID()
		}
		if err := errors.Join(owner.MkdirAll(dir, 0o755),
			writeJSON(filepath.Join(dir, TrialsFile), trials)); err != nil {
			return done, err
		}
	}
}

// recheckInputs returns an error if an input changed during the latest run.
func (s *Store) recheckInputs() error {
	if err := s.Inputs.CheckUnchanged(s.State.Inputs, s.format.Command); err != nil || s.Inputs == nil {
		return err
	}
	return writeJSON(filepath.Join(s.Dir, s.format.StateFile), s.State)
}

// hostID returns an identifier of this host that all containers on it share. It changes at each boot. Without a boot
// ID, it is the host name.
func hostID() string {
	if id, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err == nil && len(id) > 8 {
		return string(id[:8])
	}
	name, _ := os.Hostname()
	return name
}

func writeJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return err
	}
	return run.WriteFile(path, append(b, '\n'))
}

// Load reads the design of a stored sweep.
func Load(dir string) (*Design, State, error) {
	st, err := sweepDirFormat.ReadState(dir)
	if err != nil {
		return nil, st, err
	}
	if err := run.CheckInsideDir(dir, SourceFile); err != nil {
		return nil, st, err
	}
	sw, err := scenarios.LoadStoredSweep(filepath.Join(dir, SourceFile), st.Set)
	if err != nil {
		return nil, st, err
	}
	d, err := newDesign(sw, st.Shard, math.MaxInt, true)
	return d, st, err
}
