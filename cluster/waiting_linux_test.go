package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The hint of a HintError must appear only in the timeout error, and not in the progress message.
func TestProgressMessageQuotesLastLogLine(t *testing.T) {
	n := &Node{name: "n1", dir: t.TempDir()}
	c := &Cluster{allNodes: []*Node{n}, nodes: []*Node{n}}
	for i, log := range [][2]string{{"stderr.log", "a warning\n"}, {"stdout.log", "booting\nloading plugins\n"}} {
		path := filepath.Join(n.dir, log[0])
		at := time.Unix(int64(1000+i), 0)
		if err := errors.Join(os.WriteFile(path, []byte(log[1]), 0o644), os.Chtimes(path, at, at)); err != nil {
			t.Fatal(err)
		}
	}
	st := Status{Node: "n1", Err: &HintError{Err: errors.New("refused"), Hint: "set target.port"}}
	if got, want := c.describeWait([]Status{st}), "n1 to be ready: refused; n1 last logged: loading plugins"; got != want {
		t.Errorf("the waiting line is %q, want %q", got, want)
	}
	if err := n.notReadyTimeoutError(t.Context(), st); !strings.Contains(err.Error(), "set target.port") {
		t.Errorf("the final error lacks the hint: %v", err)
	}
}
