package shard

import (
	"slices"
	"strings"
	"testing"
)

func TestShardIsParsedFromFlagOrSchedulerEnvironment(t *testing.T) {
	for _, tt := range []struct {
		flag string
		env  map[string]string
		want Shard
		err  string
	}{
		{"", nil, Shard{}, ""},
		{"2/4", map[string]string{"CI_NODE_INDEX": "1", "CI_NODE_TOTAL": "9"}, Shard{2, 4}, ""},
		{"1/1", nil, Shard{}, ""},
		{"0/4", nil, Shard{}, "want a shard from 1"},
		{"5/4", nil, Shard{}, "want a shard from 1"},
		{"2", nil, Shard{}, "want a shard from 1"},
		{"", map[string]string{"JOB_COMPLETION_INDEX": "0", "BROWNOUT_SHARDS": "4"}, Shard{1, 4}, ""},
		{"", map[string]string{"JOB_COMPLETION_INDEX": "0"}, Shard{}, "BROWNOUT_SHARDS is not set"},
		{"", map[string]string{"SLURM_ARRAY_TASK_ID": "13", "SLURM_ARRAY_TASK_COUNT": "4", "SLURM_ARRAY_TASK_MIN": "10"}, Shard{4, 4}, ""},
		{"", map[string]string{"CI_NODE_INDEX": "2", "CI_NODE_TOTAL": "2"}, Shard{2, 2}, ""},
		{"", map[string]string{"CI_NODE_INDEX": "2", "CI_NODE_TOTAL": "2", "CI_JOB_NAME": "test 2/2"}, Shard{2, 2}, ""},
		{"", map[string]string{"CI_NODE_INDEX": "2", "CI_NODE_TOTAL": "2", "CI_JOB_NAME": "test: [a]"}, Shard{}, ""},
		{"", map[string]string{"BROWNOUT_SHARD_INDEX": "2", "BROWNOUT_SHARDS": "3"}, Shard{3, 3}, ""},
	} {
		got, err := FromFlagOrEnv(tt.flag, func(name string) string { return tt.env[name] })
		if got != tt.want || (err == nil) != (tt.err == "") || (err != nil && !strings.Contains(err.Error(), tt.err)) {
			t.Errorf("%q, %v: %v, %v; want %v, %q", tt.flag, tt.env, got, err, tt.want, tt.err)
		}
	}
}

func TestEachItemBelongsToExactlyOneShard(t *testing.T) {
	var items []int
	for i := 1; i <= 3; i++ {
		s := Shard{i, 3}
		for n := range 4 {
			item := s.GlobalIndex(n)
			if items = append(items, item); !s.Has(item) || s.Has(item+1) || !(Shard{}).Has(item) {
				t.Errorf("shard %s and item %d", s, item)
			}
		}
	}
	if slices.Sort(items); len(slices.Compact(items)) != 12 || items[11] != 11 {
		t.Errorf("items %v, want 0 to 11", items)
	}
}
