package kvserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// shardsDirPrefix starts the name of the directory that holds the shards. With N > 1 shards, shard i is stored in
// shards-N/i below the data directory. A single shard uses the data directory itself.
const shardsDirPrefix = "shards-"

// groupDir returns the directory in which a shard's Raft group stores its data.
func (c Config) groupDir(shard int) string {
	if c.Shards == 1 || c.Dir == "" {
		return c.Dir
	}
	return filepath.Join(c.Dir, shardsDirPrefix+strconv.Itoa(c.Shards), strconv.Itoa(shard))
}

// dataDir returns the node's data directory, given the directory of one of its shards.
func dataDir(group string) string {
	if above := filepath.Dir(group); strings.HasPrefix(filepath.Base(above), shardsDirPrefix) {
		return filepath.Dir(above)
	}
	return group
}

// checkLayout returns an error if the data directory was created with a different number of shards, because keys would
// then map to the wrong shards.
func (c Config) checkLayout() error {
	if c.Log == "memory" {
		return nil
	}
	found, err := os.ReadDir(c.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("read data directory: %w", err)
	}
	for _, e := range found {
		was := strings.TrimPrefix(e.Name(), shardsDirPrefix)
		switch {
		case e.Name() == "wal" || e.Name() == "bolt":
			was = "1"
		case was == e.Name():
			continue
		}
		if was != strconv.Itoa(c.Shards) {
			return fmt.Errorf("shards: configured as %d, but %s was created with %s", c.Shards, c.Dir, was)
		}
	}
	return nil
}
