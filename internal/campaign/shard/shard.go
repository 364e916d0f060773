// Package shard splits a campaign (sweep, hunt, crashtest or test) among machines, and finds the shards to merge.
package shard

import (
	"fmt"
	"strconv"
	"strings"
)

// A Shard is the part of a campaign that one machine runs; the zero value is the whole campaign.
type Shard struct {
	Index int `json:"i,omitempty"` // index of the shard, counted from 1
	// total number of shards
	Count int `json:"of,omitempty"`
}

func (s Shard) String() string { return fmt.Sprintf("%d/%d", max(1, s.Index), max(1, s.Count)) }

// MaxItems returns the number of items in the largest shard when the given number of items is split.
func (s Shard) MaxItems(items int) int { return (items + max(1, s.Count) - 1) / max(1, s.Count) }

// Has reports whether an item, counted from 0, belongs to the shard.
func (s Shard) Has(item int) bool { return s.Count <= 1 || item%s.Count == s.Index-1 }

// GlobalIndex returns the index in the whole campaign of the shard's nth item. Both count from 0.
func (s Shard) GlobalIndex(n int) int { return n*max(1, s.Count) + max(0, s.Index-1) }

// Dir returns the shard's output directory, given the default directory of the whole campaign.
func (s Shard) Dir(campaignDir string) string {
	if s.Count <= 1 {
		return campaignDir
	}
	return fmt.Sprintf("%s-%dof%d", campaignDir, s.Index, s.Count)
}

// schedulerEnvVars lists the environment variables in which job schedulers give a job's shard index and the number of
// shards. Kubernetes does not pass the number to a job's pods, and GitHub exposes these values only to the workflow
// file, so they need brownout's own variables.
var schedulerEnvVars = []struct {
	index, count string
	firstVar     string // the variable that holds the first index, if there is one
	first        int    // the first index, if it is constant
}{
	// Kubernetes indexed jobs
	{index: "JOB_COMPLETION_INDEX", count: "BROWNOUT_SHARDS"},
	// Slurm job arrays
	{index: "SLURM_ARRAY_TASK_ID", count: "SLURM_ARRAY_TASK_COUNT", firstVar: "SLURM_ARRAY_TASK_MIN"},
	// GitLab parallel jobs
	{index: gitLabIndex, count: "CI_NODE_TOTAL", first: 1},
	// Any other scheduler can set brownout's own variables.
	{index: "BROWNOUT_SHARD_INDEX", count: "BROWNOUT_SHARDS"},
}

const gitLabIndex = "CI_NODE_INDEX"

// isGitLabMatrixJob reports whether the job has a name such as "test: [etcd, slow]". GitLab numbers the jobs of a
// matrix as it does shards, but each has its own work.
func isGitLabMatrixJob(env func(string) string) bool {
	return strings.HasSuffix(env("CI_JOB_NAME"), "]")
}

// FromFlagOrEnv returns the shard that text, such as "2/4", names. If text is empty, it reads the shard from the job
// scheduler's environment variables.
func FromFlagOrEnv(text string, env func(string) string) (Shard, error) {
	if text != "" {
		i, of, _ := strings.Cut(text, "/")
		return parse("--shard "+text, i, of, 1)
	}
	for _, e := range schedulerEnvVars {
		i := env(e.index)
		of := env(e.count)
		if i == "" || (e.index == gitLabIndex && isGitLabMatrixJob(env)) {
			continue
		}
		if of == "" {
			return Shard{}, fmt.Errorf("%s=%s, but %s is not set: set it to the number of shards, "+
				"or use --shard 1/1 to run all of it", e.index, i, e.count)
		}
		first := e.first
		if e.firstVar != "" {
			first, _ = strconv.Atoi(env(e.firstVar))
		}
		return parse(fmt.Sprintf("%s=%s, %s=%s", e.index, i, e.count, of), i, of, first)
	}
	return Shard{}, nil
}

// parse returns the shard with the given index and count. first is the index of the first shard, and source names the
// input in errors.
func parse(source, index, count string, first int) (Shard, error) {
	i, e1 := strconv.Atoi(index)
	of, e2 := strconv.Atoi(count)
	i += 1 - first
	if e1 != nil || e2 != nil || i < 1 || i > of {
		return Shard{}, fmt.Errorf("%s: want a shard from 1 to the number of shards, such as 2/4", source)
	}
	if of == 1 {
		return Shard{}, nil
	}
	return Shard{i, of}, nil
}
