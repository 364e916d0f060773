package cluster

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// logNames are a target's logs, below its node's directory.
var logNames = [2]string{"stderr.log", "stdout.log"}

func (n *Node) logSizes() (sizes [2]int64) {
	for i, name := range logNames {
		if st, err := os.Stat(filepath.Join(n.dir, name)); err == nil {
			sizes[i] = st.Size()
		}
	}
	return sizes
}

// deathWords begin or mark the line in which programs say why they end.
var deathWords = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(panic: |fatal error: |Exception in thread|Traceback|Segmentation fault)|(?i)\b(fatal|panic|emerg)\b|OutOfMemoryError`)
})

// errorWords mark a line that tells of an error, which a program may survive.
var errorWords = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)\b(error|cannot|can't|could not|unable|failed|denied|invalid|unknown|not found|no such|not a tty|in use|read-only)\b`)
})

// lastError is the line in which a program said why it ended, "" if none looks like it.
func (n *Node) lastError(t *life) string {
	const most = 1 << 20
	var logs [2]string
	for i, name := range logNames {
		if f, err := os.Open(filepath.Join(n.dir, name)); err == nil {
			b, _ := io.ReadAll(io.NewSectionReader(f, t.logs[i], most))
			f.Close()
			logs[i] = string(b)
		}
	}
	line := strings.TrimSpace(reasonIn(logs[0], logs[1], t.exit.Signal == 0 && t.exit.Code != 0))
	return strings.ToValidUTF8(line[:min(len(line), 300)], "")
}

// reasonIn finds why a program ended in its logs, which may go on for long with stacks. Of one that gave up with an exit
// code after few lines, it is the first error, or else the last thing that it complained of.
func reasonIn(stderr, stdout string, gaveUp bool) string {
	const few = 100 // in a longer log the first error is likely one that was survived
	lines := strings.Split(stderr+"\n"+stdout, "\n")
	if i := slices.IndexFunc(lines, func(l string) bool { return deathWords().MatchString(strings.TrimSpace(l)) }); i >= 0 {
		return lines[i]
	}
	if !gaveUp || len(lines) > few {
		return ""
	}
	if i := slices.IndexFunc(lines, errorWords().MatchString); i >= 0 {
		return lines[i]
	}
	stderr = strings.TrimSpace(stderr)
	return stderr[strings.LastIndexByte(stderr, '\n')+1:]
}
