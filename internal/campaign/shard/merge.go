package shard

import (
	"fmt"
	"os"
	"path/filepath"

	"brownout/internal/run"
)

// campaignMismatch returns why id does not belong to the same campaign as o, or "" if it does. Unlike
// [Identity.Mismatch], it ignores the shard's index.
func (id Identity) campaignMismatch(o Identity) string {
	of := max(1, o.Shard.Count)
	o.Shard = id.Shard
	if why := id.Mismatch(o); why != "" || max(1, id.Shard.Count) == of {
		return why
	}
	return fmt.Sprintf("it is shard %s, but the others belong to a split into %d", id.Shard, of)
}

// FindDirs returns the directories, among dirs and their direct subdirectories, that contain the named file. unmatched
// lists the elements of dirs in which no such directory was found.
func FindDirs(dirs []string, file string) (found, unmatched []string, err error) {
	has := func(dir string) bool {
		_, err := os.Lstat(filepath.Join(dir, file))
		return err == nil
	}
	for _, dir := range dirs {
		if has(dir) {
			found = append(found, dir)
			continue
		}
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, nil, err
		}
		before := len(found)
		for _, e := range entries {
			if below := filepath.Join(dir, e.Name()); run.CheckInsideDir(dir, e.Name()) == nil && has(below) {
				found = append(found, below)
			}
		}
		if len(found) == before {
			unmatched = append(unmatched, dir)
		}
	}
	return found, unmatched, nil
}

// A Part is the stored state of one shard.
type Part[T any] struct {
	Dir   string
	State T
}

// A Set holds the shards of one campaign.
type Set[T any] struct {
	Parts   []Part[T]
	Missing []string // a message for each shard that was not found
}

// Gather reads the shards of one campaign from dirs. It refuses a directory that repeats a shard, or that belongs to
// another campaign than most, since leaving it out could drop a finding.
func Gather[T any](dirs []string, read func(dir string) (T, Identity, error)) (set Set[T], err error) {
	states := make([]T, len(dirs))
	ids := make([]Identity, len(dirs))
	for i, dir := range dirs {
		if states[i], ids[i], err = read(dir); err != nil {
			return set, err
		}
	}
	wanted := majorityCampaign(ids)
	taken := map[Shard]string{}
	for i, dir := range dirs {
		why := ids[i].campaignMismatch(wanted)
		if other, twice := taken[ids[i].Shard]; why == "" && twice {
			if filepath.Clean(other) == filepath.Clean(dir) {
				continue
			}
			why = fmt.Sprintf("shard %s was already read from %s", ids[i].Shard, other)
		}
		if why != "" {
			return set, fmt.Errorf("%s cannot be merged: %s; name only the shards of one campaign", dir, why)
		}
		taken[ids[i].Shard] = dir
		set.Parts = append(set.Parts, Part[T]{dir, states[i]})
	}
	for i := range wanted.Shard.Count {
		if _, ok := taken[Shard{i + 1, wanted.Shard.Count}]; !ok {
			set.Missing = append(set.Missing, fmt.Sprintf("shard %d of %d is missing", i+1, wanted.Shard.Count))
		}
	}
	return set, nil
}

// majorityCampaign returns the first identity of the campaign with the most distinct shards.
func majorityCampaign(ids []Identity) (best Identity) {
	maxShards := 0
	for _, id := range ids {
		shards := map[Shard]bool{}
		for _, other := range ids {
			if other.campaignMismatch(id) == "" {
				shards[other.Shard] = true
			}
		}
		if len(shards) > maxShards {
			best = id
			maxShards = len(shards)
		}
	}
	return best
}
