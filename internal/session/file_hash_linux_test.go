package session

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestFileHashIsRecomputedWhenTheFileChanges(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store")
	for _, content := range []string{"one build", "the next build"} {
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
		if got, err := fileHash(path); got != want {
			t.Errorf("hash of %q = %s, %v; want %s", content, got, err, want)
		}
	}
}
