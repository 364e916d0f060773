package suite

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"brownout/internal/campaign/shard"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// StateFile is the name of the file that holds the [State] in a suite's output directory.
const StateFile = "test.json"

// A State lists the runs of one shard of a suite, for brownout merge.
type State struct {
	Campaign   shard.Identity `json:"campaign"`
	Runs       []Run          `json:"runs"`
	NotStarted int            `json:"not_started"` // the number of runs that have not ended
	// Unfinished lists the runs that NotStarted counts. Older versions stored only the count.
	Unfinished []Run `json:"unfinished,omitempty"`
}

// A Run is the stored form of a [text.Outcome]. The run's full result is stored separately, in the run's directory.
type Run struct {
	Scenario string        `json:"scenario"`
	File     string        `json:"file,omitempty"`
	Seed     uint64        `json:"seed"`
	Dir      string        `json:"dir"` // name of the run's directory inside the suite's directory
	Code     int           `json:"exit_code"`
	Error    string        `json:"error,omitempty"` // why the run has no result
	Duration time.Duration `json:"took_ns"`
	Retried  bool          `json:"retried,omitempty"`
}

// Save writes a suite's [State] into dir.
func Save(dir string, id shard.Identity, done, unfinished []text.Outcome) error {
	s := State{Campaign: id, Runs: storedRuns(done), NotStarted: len(unfinished), Unfinished: storedRuns(unfinished)}
	return run.WriteDocument(filepath.Join(dir, StateFile), s)
}

func storedRuns(outcomes []text.Outcome) []Run {
	runs := []Run{}
	for _, o := range outcomes {
		r := Run{o.Scenario, o.File, o.Seed, filepath.Base(o.Dir), o.ExitCode, "", o.WallTime, o.Again}
		if o.Result.Schema == "" {
			r.Error = o.Reason()
		}
		runs = append(runs, r)
	}
	return runs
}

// Read returns the state in a suite's directory.
func Read(dir string) (s State, _ shard.Identity, err error) {
	if err := run.ReadJSON(run.FS(dir), StateFile, &s); err != nil {
		return s, s.Campaign, fmt.Errorf("%s: %w", dir, err)
	}
	return s, s.Campaign, nil
}

// Merge returns the runs of all shards. An unfinished run and a missing shard count as inconclusive runs, so that JUnit
// shows them. A run whose result is missing is also inconclusive, unless it had failed.
func Merge(set shard.Set[State]) (all []text.Outcome) {
	inconclusive := run.Inconclusive.ExitCode()
	numbers := map[string]int{}
	add := func(o text.Outcome) {
		numbers[o.Scenario]++ // JUnit needs distinct names, but each shard numbers its runs from 1.
		o.Number = numbers[o.Scenario]
		o.Result.Number = numbers[o.Scenario]
		all = append(all, o)
	}
	for _, p := range set.Parts {
		for _, r := range p.State.Runs {
			o := text.Outcome{
				Scenario: r.Scenario, File: r.File, Seed: r.Seed, Dir: filepath.Join(p.Dir, filepath.Base(r.Dir)),
				ExitCode: r.Code, WallTime: r.Duration, Again: r.Retried,
			}
			if r.Error != "" {
				o.Err = errors.New(r.Error)
			} else if err := run.CheckInsideDir(p.Dir, filepath.Base(r.Dir)); err != nil {
				o.Err = err
				o.Dir = ""
			} else if o.Result, o.Err = run.ReadResult(run.FS(o.Dir)); o.Err != nil {
				o.Result = run.Result{}
				o.Err = fmt.Errorf("%s: %w", o.Dir, o.Err)
			}
			if o.ExitCode == runner.ExitInterrupted || (o.ExitCode == 0 && o.Err != nil) {
				o.ExitCode = inconclusive
			}
			add(o)
		}

		for _, r := range p.State.Unfinished {
			add(text.Outcome{
				Scenario: r.Scenario,
				File:     r.File,
				Seed:     r.Seed,
				Dir:      filepath.Join(p.Dir, filepath.Base(r.Dir)),
				ExitCode: inconclusive,
				Err:      text.ErrUnfinished,
			})
		}
		if n := p.State.NotStarted - len(p.State.Unfinished); n > 0 {
			add(text.Outcome{Scenario: "shard", Dir: p.Dir, ExitCode: inconclusive, Err: fmt.Errorf(
				"shard %s in %s is incomplete; runs not started: %d", p.State.Campaign.Shard, p.Dir, n)})
		}
	}
	for _, why := range set.Missing {
		add(text.Outcome{Scenario: "shard", ExitCode: inconclusive, Err: errors.New(why)})
	}
	return all
}
