package tool

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sort"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/history"
)

// maxLogs limits the number of logs in a spool, and thereby the spool's memory use.
const maxLogs = 10_000

// A spool is a file of recorded requests, which may be added in any order. It consists of several [history.Log]s, each
// of which needs ascending call times. A request goes to the log whose last call time is closest before its own. That
// takes about as many logs as there are concurrent requests.
type spool struct {
	file *os.File
	rec  *history.Recorder
	logs []spoolLog // sorted by lastCall
	ops  int64
}

type spoolLog struct {
	*history.Log
	lastCall int64
}

// createSpool creates an empty spool file at path, and replaces any earlier file.
func createSpool(path string) (*spool, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, fmt.Errorf("open spool: %w", err)
	}
	s := &spool{file: f, rec: history.NewRecorder(f)}
	return s, s.rec.Flush()
}

func (s *spool) add(r request) {
	s.ops++
	op := history.Op{
		ID: s.ops, Client: r.client, Kind: history.ToolRequest, Outcome: r.outcome, Node: r.node,
		Error: secret.Mask(r.err),
		Due:   int64(r.due), Call: max(int64(r.call), 0), Data: history.Payload(history.ToolRequest, "", ""),
	}
	if r.fromSummary {
		op.Kind = history.IntervalMean
	}
	if r.supplementary {
		op.Phase = history.Background
	}
	i := sort.Search(len(s.logs), func(i int) bool { return s.logs[i].lastCall > op.Call }) - 1
	if i < 0 && len(s.logs) < maxLogs {
		s.logs = slices.Insert(s.logs, 0, spoolLog{Log: s.rec.Log()})
	}
	log := &s.logs[max(i, 0)]
	// If maxLogs is reached, this may move the call time later. That changes the recorded service time, but not the
	// latency from the due time.
	log.lastCall = max(log.lastCall, op.Call)
	op.Call = log.lastCall
	op.Return = max(int64(r.done), log.lastCall)
	log.Add(&op)
}

// copyAsSupplementary copies the requests of s to another spool, and marks them as supplementary. They then only supply
// latencies, and are not counted a second time next to the tool's summaries.
func (s *spool) copyAsSupplementary(to *spool) error {
	if err := s.rec.End(); err != nil {
		return err
	}
	info, err := s.file.Stat()
	if err != nil {
		return err
	}
	for op, err := range history.ReadSpool(s.file, info.Size()) {
		if err != nil {
			return err
		}
		to.add(request{
			due: time.Duration(op.Due), call: time.Duration(op.Call), done: time.Duration(op.Return),
			outcome: op.Outcome, err: op.Error, node: op.Node, client: op.Client, supplementary: true,
		})
	}
	return nil
}

func (s *spool) close() error { return errors.Join(s.rec.End(), s.file.Sync(), s.file.Close()) }
