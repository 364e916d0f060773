package sweep

import (
	"fmt"
	"strconv"
	"strings"
)

// A Shard is the part of a sweep that one machine runs; the zero value is the whole sweep. It has whole blocks (in a
// search, whole curves), since only trials on one host are comparable.
type Shard struct {
	I  int `json:"i,omitempty"` // index, from 1
	Of int `json:"of,omitempty"`
}

func (s Shard) String() string { return fmt.Sprintf("%d/%d", max(1, s.I), max(1, s.Of)) }

// share is how many of so many runs are this part's.
func (s Shard) share(runs int) int { return (runs + max(1, s.Of) - 1) / max(1, s.Of) }

// engines say in their environment which part a job is, and of how many. Kubernetes does not
// tell a job's pods their number, and GitHub tells only the workflow's file.
var engines = []struct {
	index, count string
	least        string // the variable that has the first index
	first        int    // the first index, where it is always the same
}{
	{index: "JOB_COMPLETION_INDEX", count: "BROWNOUT_SHARDS"},                                      // Kubernetes
	{index: "SLURM_ARRAY_TASK_ID", count: "SLURM_ARRAY_TASK_COUNT", least: "SLURM_ARRAY_TASK_MIN"}, // Slurm
	{index: "CI_NODE_INDEX", count: "CI_NODE_TOTAL", first: 1},                                     // GitLab
	{index: "BROWNOUT_SHARD_INDEX", count: "BROWNOUT_SHARDS"},                                      // any other
}

// ShardOf parses "2/4" or, if text is empty, reads the job scheduler's environment.
func ShardOf(text string, env func(string) string) (Shard, error) {
	if text != "" {
		i, of, _ := strings.Cut(text, "/")
		return shardOf("--shard "+text, i, of, 1)
	}
	for _, e := range engines {
		i, of := env(e.index), env(e.count)
		if i == "" {
			continue
		}
		if of == "" {
			return Shard{}, fmt.Errorf("%s=%s, but %s is not set: set it to the number of shards, "+
				"or use --shard 1/1 to run the whole sweep", e.index, i, e.count)
		}
		first := e.first
		if e.least != "" {
			first, _ = strconv.Atoi(env(e.least))
		}
		return shardOf(fmt.Sprintf("%s=%s, %s=%s", e.index, i, e.count, of), i, of, first)
	}
	return Shard{}, nil
}

func shardOf(said, index, count string, first int) (Shard, error) {
	i, e1 := strconv.Atoi(index)
	of, e2 := strconv.Atoi(count)
	i += 1 - first
	if e1 != nil || e2 != nil || i < 1 || i > of {
		return Shard{}, fmt.Errorf("%s: want a shard from 1 to the number of shards, such as 2/4", said)
	}
	if of == 1 {
		return Shard{}, nil
	}
	return Shard{i, of}, nil
}
