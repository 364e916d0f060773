package cluster

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/escape/secret"
	"brownout/internal/run/nodelog"
)

func (n *Node) log() nodelog.Log { return nodelog.Log{FS: os.DirFS(n.dir), Dir: "."} }

func (n *Node) logSizes() nodelog.Position { return n.log().End() }

// flushLogs has each sandbox copy its target's pending output to the log files. Killing the sandbox would lose it.
func (c *Cluster) flushLogs(ctx context.Context) {
	const timeout = time.Second // a sandbox that hangs must not hold up the teardown
	ctx, done := context.WithTimeout(ctx, timeout)

	go func() {
		defer done()
		for _, n := range c.allNodes {
			if n.Running() {
				// the sandbox may be gone
				_ = n.sendRequest(ctx, "flush the logs", sandbox.Request{Verb: sandbox.VerbFlushLogs})
			}
		}
	}()
	<-ctx.Done()
}

// exitReasonFromLog returns the log line that explains why the process exited, or "" if no line seems to explain it.
func (n *Node) exitReasonFromLog(t *targetProcess) string {
	return n.log().ExitReason(t.logOffsets, t.exit.Signal == 0 && t.exit.Code != 0)
}

// LogTail returns the last lines of the target's stderr, or of its stdout if stderr is empty.
func (n *Node) LogTail(lines int) string {
	if t := readLastLines(filepath.Join(n.dir, "stderr.log"), lines); t != "" {
		return t
	}
	return readLastLines(filepath.Join(n.dir, "stdout.log"), lines)
}

// lastLogLine returns the last line of the target's stderr or stdout, whichever it wrote to last; "" if both are empty.
func (n *Node) lastLogLine() (line string) {
	var newest time.Time
	for _, name := range []string{"stderr.log", "stdout.log"} {
		path := filepath.Join(n.dir, name)
		if st, err := os.Stat(path); err == nil && st.Size() > 0 && st.ModTime().After(newest) {
			newest = st.ModTime()
			line = strings.TrimSpace(readLastLines(path, 1))
		}
	}
	return secret.Mask(line) // mask secrets before a caller truncates the line
}

// readLastLines returns the last lines of a file. It reads at most the last 16 KiB.
func readLastLines(path string, lines int) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	const maxBytes = 16 << 10
	if st, err := f.Stat(); err == nil && st.Size() > maxBytes {
		_, _ = f.Seek(-maxBytes, io.SeekEnd)
	}
	b, _ := io.ReadAll(io.LimitReader(f, maxBytes))
	return sandbox.LastLines(string(b), lines)
}
