package cluster

import (
	"os"
	"path/filepath"
	"testing"
)

// The test checks that other users can enter the directories that lead to a node's notes directory. It repeats, because
// makeDirs creates the directories in a random order.
func TestNodeDirectoriesAreWorldReadableExceptTheDataDirectory(t *testing.T) {
	for range 20 {
		run := t.TempDir()
		n := &Node{dir: filepath.Join(run, "nodes", "n1")}
		for range 2 { // a cluster may be started again in the same directory
			if err := n.makeDirs(os.Getuid()); err != nil {
				t.Fatal(err)
			}
		}
		for name, want := range map[string]os.FileMode{"nodes": 0o755, "nodes/n1": 0o755, "nodes/n1/notes": 0o755, "nodes/n1/data": 0o700} {
			if st, err := os.Stat(filepath.Join(run, name)); err != nil || st.Mode().Perm() != want {
				t.Fatalf("%s: %v, %v; want %v", name, st.Mode(), err, want)
			}
		}
	}
}
