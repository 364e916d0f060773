package hunt

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

const (
	maxStackSamplingTime = 20 * time.Second
	// maxFunctions limits the functions of one node pool. Finding each takes a pass over all symbols.
	maxFunctions = 200
)

var (
	errNoStacks    = errors.New("the fault-free run recorded no stacks; run brownout doctor to see what the host lacks")
	errNoFunctions = errors.New("the stacks show no function that code.delay can hold: Java, JavaScript and Python " +
		"functions have no fixed address, and a stripped C, C++ or Rust program lacks the names; use --fault process, " +
		"a build with symbols or, if the nodes were nearly idle, a higher load")
)

// newLearningJob returns the fault-free run whose stacks supply the functions.
func (c *codeSearch) newLearningJob() *search.Job {
	var programs nodePrograms
	job := c.newFaultFreeJob(c.faultFreeCase(maxStackSamplingTime), func(r search.Round, o search.RunResult) (bool, error) {
		if !o.HasVerdict() {
			return false, c.recordRun(Session{Case: c.Like}, r, o)
		}

		err := c.learn(r, o.Events, programs.holdableName)
		return true, errors.Join(err, c.recordRun(Session{Case: c.Like}, r, o))
	})
	job.RecordStacks = true
	job.InspectProcesses = programs.add
	return job
}

// learn stores the holds for the functions on a run's stacks.
func (c *codeSearch) learn(r search.Round, events []run.Event, holdableName func(node, function string) string) error {
	samples, err := readStackSamples(r.Dir)
	if err != nil {
		return err
	}

	coverage := c.Report.Code
	coverage.choose(samples, events, c.pools, holdableName)
	_, functions := coverage.count()
	if functions == 0 {
		return errNoFunctions
	}
	c.Logf("%s: learned %s; %d more cannot be held", r.Label, quantity.Plural(functions, "function"),
		len(coverage.Unholdable))
	return nil
}

// readStackSamples returns the stacks of a run. Each error matches errNoStacks.
func readStackSamples(runDir string) (samples []run.StackSample, _ error) {
	for sample, err := range run.Stacks(run.FS(runDir)) {
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errNoStacks, err)
		}
		samples = append(samples, sample)
	}

	if samples == nil {
		return nil, errNoStacks
	}
	return samples, nil
}

// nodesIn returns the nodes that had one of the pool's roles at the end of a run.
func (p nodePool) nodesIn(role string, events []run.Event) []string {
	if len(p.roles) == 1 {
		return p.nodes
	}
	return slices.DeleteFunc(slices.Clone(p.nodes), func(node string) bool {
		return run.LeadershipOf(events).LeadsAnyShard(node, search.AtEnd) != (role == roleLeader)
	})
}

// choose lists a hold for each function and role. The pools take turns, each in the order of its ranking.
func (c *CodeCoverage) choose(
	samples []run.StackSample, events []run.Event, pools []nodePool, holdableName func(node, function string) string,
) {
	c.Unholdable, c.SkippedNodes = nil, nil
	byRank := make([][]Hold, maxFunctions)
	for _, pool := range pools {
		inRole := map[string]candidates{}
		for _, role := range pool.roles {
			inRole[role] = findCandidates(samples, pool.nodesIn(role, events))
		}

		var names []string
		for f := range findCandidates(samples, pool.nodes).ranked() {
			name := holdableName(f.node, f.name)
			if name == "" {
				c.Unholdable = append(c.Unholdable, typeArguments.ReplaceAllString(f.name, ""))
				continue
			}
			if slices.Contains(names, name) { // another version of a generic function
				continue
			}

			for _, role := range pool.roles {
				loop := cmp.Or(inRole[role][f.name], f).usualLoop()
				byRank[len(names)] = append(byRank[len(names)], Hold{Function: name, Role: role, Loop: loop})
			}
			names = append(names, name)
			if len(names) == maxFunctions {
				break
			}
		}
		if names == nil {
			c.SkippedNodes = append(c.SkippedNodes, pool.nodes...)
		}
	}
	c.Holds = append(c.Holds, slices.Concat(byRank...)...)
}
