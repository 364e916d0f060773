package campaigns

import (
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/scenarios"
)

// If a change to raft-minute fails this test, the searches of every file that extends it can no longer resume.
func TestSearchOfAnEarlierVersionResumesIfItExtendsRaftMinute(t *testing.T) {
	file := filepath.Join(t.TempDir(), "mine.yaml")
	if err := os.WriteFile(file, []byte("extends: raft-minute\nname: mine\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	base, source, err := scenarios.LoadForSearch(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := shard.Identity{Name: "mine", Hash: campaignHash(base, file, source)}
	earlierHash := campaignHash(base, file, sourceOfEarlierVersions(source))

	for storedHash, resumes := range map[string]bool{
		"8d321ebdbf1413d5": true, // as of 229471382
		"ee4a537b2c6d1890": true, // with needs_failover
		"0000000000000000": false,
	} {
		read := func(string) (struct{}, shard.Identity, error) {
			return struct{}{}, shard.Identity{Name: "mine", Hash: storedHash}, nil
		}
		if _, err := search.ReadForResume("hunt", want, read, earlierHash); (err == nil) != resumes {
			t.Errorf("stored hash %s: %v", storedHash, err)
		}
	}
}
