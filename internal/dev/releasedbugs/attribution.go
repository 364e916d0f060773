package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// An attribution says which release has fixed a finding.
type attribution struct {
	lastFailing, firstPassing string // two neighbours in versionsByStore; "" if there is none
	bug                       string // the known bug that was fixed between them, or ""
}

// attribute bisects the releases from the hunted one on. kind is that of the finding.
func attribute(hunted release, kind string, failsOn func(release) (bool, error)) (a attribution, err error) {
	versions := versionsByStore[hunted.store]
	versions = versions[slices.Index(versions, hunted.version):]

	for len(versions) > 0 {
		middle := len(versions) / 2
		fails, err := failsOn(release{hunted.store, versions[middle]})
		if err != nil {
			return a, err
		}

		if fails {
			a.lastFailing = versions[middle]
			versions = versions[middle+1:]
		} else {
			a.firstPassing = versions[middle]
			versions = versions[:middle]
		}
	}

	if a.lastFailing != "" {
		a.bug = bugFixedIn(release{hunted.store, a.firstPassing}, kind)
	}
	return a, nil
}

const (
	parallelRuns = 3
	// runsForAPass shows a failure that one run of three has with a probability of 97 %.
	runsForAPass = 9
)

// failsOn reports whether a finding's scenario fails on a release in the same way.
func (bn bench) failsOn(r release, f search.Finding) (bool, error) {
	if err := bn.build(r); err != nil {
		return false, err
	}

	judged := 0
	for first := 0; judged < runsForAPass; first += parallelRuns {
		if first >= 3*runsForAPass {
			return false, fmt.Errorf("only %d of %d runs on %s had a verdict", judged, first, r)
		}

		results := make([]search.RunResult, parallelRuns)
		var group errgroup.Group
		for i := range results {
			group.Go(func() (err error) {
				results[i], err = bn.runScenario(f.File, r, first+i+1)
				return err
			})
		}
		if err := group.Wait(); err != nil || slices.ContainsFunc(results, f.IsReproducedBy) {
			return err == nil, err
		}

		for _, result := range results {
			if result.HasVerdict() {
				judged++
			}
		}
	}
	return false, nil
}

// runScenario returns the result of a scenario on a release. It runs the scenario unless an earlier scoring has.
func (bn bench) runScenario(file string, r release, seed int) (search.RunResult, error) {
	dir := fmt.Sprintf("%s-on-%s-%d", strings.TrimSuffix(file, ".yaml"), r.version, seed)
	if _, err := os.Stat(filepath.Join(dir, run.ResultFile)); err != nil {
		args := []string{"run", file, "--set", r.override(), "--seed", fmt.Sprint(seed), "--no-stacks", "--out", dir}
		if err := bn.runLogged(dir+".log", args...); err != nil {
			return search.RunResult{}, err
		}
	}

	res, err := run.ReadResult(run.FS(dir))
	if err != nil {
		return search.RunResult{}, fmt.Errorf("%w; see %s.log", err, dir)
	}
	events, err := run.ReadEvents(run.FS(dir))
	outcome := search.Case{}.OutcomeOf(res, events)
	return search.RunResult{Outcome: outcome, Symptoms: search.SymptomsOf(outcome, res)}, err
}
