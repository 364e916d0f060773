package program

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/escape/secret"
)

// minScanInterval limits how often the logs are read. All nodes and all clients ask for the leader at about one time.
const minScanInterval = 10 * time.Millisecond

// A leaderLogs follows the logs of one replica set, for the probe leader.log.
type leaderLogs struct {
	mu        sync.Mutex
	logs      map[string]*leaderLog // by node
	leader    loggedLeader
	hasLed    bool // whether any node has ever led
	scannedAt time.Time
}

// A leaderLog follows the log of one process.
type leaderLog struct {
	logScan
	process processID
	pattern *regexp.Regexp
	problem error // why the latest matching line could not be interpreted
}

// logStatus returns n's role according to the logs of its replica set, and the node's latest matching line.
func (t *Target) logStatus(n *cluster.Node, a *ProbeReport) (st cluster.Status, line []byte) {
	a.Request = "search the log for " + t.spec.Leader.Log
	set := &firstProgramOf(n).leaderLogs
	set.mu.Lock()
	defer set.mu.Unlock()

	if time.Since(set.scannedAt) >= minScanInterval || set.logs[n.Name()] == nil {
		if a.Err = set.scan(n.Replicas()); a.Err != nil {
			return st, nil
		}
	}

	st = statusUnder(set.leader.node, n)
	st.ClaimCount += set.leader.reelections
	if st.Leader != "" {
		st.Term = set.leader.term
	}
	if !set.hasLed { // The expression may be wrong.
		st.Unmatched = set.explainMismatch(n.Replicas(), t.spec.Leader.Log).Error()
	}
	return st, set.logs[n.Name()].matchedLine
}

// explainMismatch returns why no line of any replica has shown a leader.
func (set *leaderLogs) explainMismatch(replicas []*cluster.Node, expr string) error {
	var all logScan
	for _, n := range replicas {
		log := cmp.Or(set.logs[n.Name()], new(leaderLog))
		if log.problem != nil {
			return log.problem
		}
		all.noteMismatch([]byte(log.nearestLine), expr)
	}
	return all.mismatchError("target.leader.log", expr)
}

// scan applies the new lines of all replicas. Only terms can order the lines that two nodes have logged meanwhile.
func (set *leaderLogs) scan(replicas []*cluster.Node) error {
	var lines []leaderLine
	for _, n := range replicas {
		own, err := set.newLines(n)
		if err != nil {
			return fmt.Errorf("read the log of %s: %w", n.Name(), err)
		}
		lines = mergeByTerm(lines, own)
	}

	for _, line := range lines {
		set.leader.observe(line, time.Now())
	}
	for _, n := range replicas {
		if !n.Running() {
			set.leader.forget(n.Name())
		}
	}

	set.hasLed = set.hasLed || set.leader.node != ""
	set.scannedAt = time.Now()
	return nil
}

// newLines returns the matching lines that n's current process has logged since the last call.
func (set *leaderLogs) newLines(n *cluster.Node) (lines []leaderLine, err error) {
	t := programOf(n)
	if t == nil || t.spec.Leader.Log == "" {
		return nil, nil
	}
	log, err := set.logOf(n, t.spec.Leader.Log)
	if err != nil || n.Lives() == 0 {
		return nil, err
	}

	err = log.readNewLines(n.Dir(), func(line []byte, isComplete bool) {
		if !isComplete || !log.pattern.Match(line) {
			if !set.hasLed {
				log.noteMismatch(line, t.spec.Leader.Log)
			}
			return
		}

		log.matchedLine = slices.Clone(line)
		parsed, problem := parseLeaderLine(line, log.pattern, t.spec.Leader, slices.Index(n.All(), n), NodeInfos(n))
		log.problem = problem
		// Once the probe is known to work, an unknown role or a missing term no longer points to a mistake.
		if problem == nil || set.hasLed {
			lines = append(lines, parsed)
		}
	})
	return lines, err
}

// logOf returns the log of n's current process.
func (set *leaderLogs) logOf(n *cluster.Node, expr string) (*leaderLog, error) {
	process := currentProcess(n)
	if log := set.logs[n.Name()]; log != nil && log.process == process {
		return log, nil
	}

	pattern, err := regexp.Compile(secret.MatchMaskedToo(expr))
	if err != nil {
		return nil, err
	}
	if set.logs == nil {
		set.logs = map[string]*leaderLog{}
	}
	set.logs[n.Name()] = &leaderLog{logScan: newLogScan(process), process: process, pattern: pattern}
	set.leader.forget(n.Name())
	return set.logs[n.Name()], nil
}

// confirmLeaderLine returns an error if every replica has logged that it leads. Before any fault, such a line is one
// that followers print too. Two nodes may have led in turn.
func (t *Target) confirmLeaderLine(n *cluster.Node) error {
	const minReplicas = 3
	set := &firstProgramOf(n).leaderLogs
	set.mu.Lock()
	defer set.mu.Unlock()

	if err := set.scan(n.Replicas()); err != nil {
		return err
	}
	if claims := len(set.leader.claimedTerms); claims < minReplicas || claims < len(n.Peers()) {
		return nil
	}

	line := strings.TrimSpace(secret.MaskAndTruncate(string(set.logs[n.Name()].matchedLine), 200))
	return &UnknownLeaderError{
		Why:    fmt.Sprintf("every replica has logged a line that matches target.leader.log, such as %q", line),
		Remedy: "match a line that only the new leader prints",
	}
}
