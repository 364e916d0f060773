package story

import (
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

const (
	// burstLength is the time within which a node's lines on one topic count as one. The last of them has the outcome.
	burstLength = int64(time.Second)
	// maxLinesPerNode limits the lines that one story keeps of a log file. It keeps the last ones.
	maxLinesPerNode = 1000
)

// A logExcerpt has the lines about the consensus protocol that the nodes logged during one story.
type logExcerpt struct {
	lines     map[string][]logLine     // by node
	firstLine map[string]*run.LogPlace // by node, whatever its topic
}

type logLine struct {
	nodelog.DatedEntry
	topic   nodelog.Topic
	message string
}

// readLogs returns an excerpt for each span.
func readLogs(c *cluster, spans []run.Span) []logExcerpt {
	excerpts := make([]logExcerpt, len(spans))
	all := spans[0]
	for i, span := range spans {
		excerpts[i] = logExcerpt{lines: map[string][]logLine{}, firstLine: map[string]*run.LogPlace{}}
		all = run.Span{Start: min(all.Start, span.Start), End: max(all.End, span.End)}
	}

	marks := nodelog.ReadMarks(c.rec.Fsys)
	clock := nodelog.NewClock(c.rec.Events, c.end)
	for _, node := range c.rec.Nodes.Names() {
		nodelog.NewLog(c.rec.Fsys, node).ScanSpan(marks[node], clock, all, func(e nodelog.DatedEntry) {
			topic, message := e.Topic()
			for i, span := range spans {
				if span.Touches(e.Time) {
					excerpts[i].add(node, logLine{e, topic, message})
				}
			}
		})
	}
	return excerpts
}

func (x logExcerpt) add(node string, line logLine) {
	place := new(line.Place())
	if x.firstLine[node] == nil {
		x.firstLine[node] = place
	}
	if line.topic == nodelog.NoTopic {
		return
	}

	lines := x.lines[node]
	if len(lines) == 0 || x.firstLine[node].File != lines[0].File { // The reader needs the file that has the protocol.
		x.firstLine[node] = place
	}

	isOfBurst := func(l logLine) bool {
		return l.topic == line.topic && l.File == line.File && line.Time.End-l.Time.End < burstLength
	}
	if i := lastIndex(lines, isOfBurst); i >= 0 {
		if line.topic == nodelog.TopicFailure { // The first line of a crash has its reason.
			return
		}
		lines = slices.Delete(lines, i, i+1)
	}
	x.lines[node] = append(lines[max(len(lines)-maxLinesPerNode, 0):], line)
}

// protocolOrder is the order in which an election proceeds. It orders the lines that reached their files together.
var protocolOrder = []nodelog.Topic{
	nodelog.TopicStepDown, nodelog.TopicVote, nodelog.TopicElected, nodelog.TopicTruncation, nodelog.TopicRestore,
}

// steps returns a step for each line.
func (x logExcerpt) steps(c *cluster, s *subject) (steps []run.StoryStep) {
	for _, node := range c.rec.Nodes.Names() {
		for _, line := range x.lines[node] {
			if line.topic == nodelog.TopicSnapshot && c.hasOutage(s.span) { // A node takes snapshots all the time.
				continue
			}

			log := &run.StoryLog{
				LogPlace:    line.Place(),
				Text:        line.message,
				IsTimeRough: line.IsRough(),
			}
			at := line.Time.Start
			if log.IsTimeRough {
				middle := min(at+line.Time.Length()/2, s.end()-int64(len(protocolOrder)))
				at = middle + int64(slices.Index(protocolOrder, line.topic))
			}
			steps = append(steps, run.StoryStep{At: at, Node: node, Log: log, Rank: c.rankLog(s, node, line)})
		}
	}
	return steps
}

// rankLog ranks a line by whether it can have changed the data of a node that gave evidence.
func (c *cluster) rankLog(s *subject, node string, line logLine) int {
	isLaterWitness := slices.ContainsFunc(s.witnesses(), func(step run.StoryStep) bool {
		mayHaveForwarded := step.State != nil && step.State.Leader == node
		return (step.Node == node || mayHaveForwarded) && step.At >= line.Time.Start
	})
	isAfterBegin := line.Time.End >= s.begin || !s.hasRequests
	changesData := line.topic == nodelog.TopicTruncation || line.topic == nodelog.TopicRestore
	restarted := c.lastRestart(node, line.Time.End+probeLag)
	isRoutineRestore := line.topic == nodelog.TopicRestore && restarted > 0 && line.Time.Start < restarted+probeLag

	switch {
	case line.topic == nodelog.TopicFailure && len(c.res.FailedNodes) == 0: // Otherwise the evidence quotes it.
		return rankRelated
	case !isAfterBegin, line.topic == nodelog.TopicMembers, line.topic == nodelog.TopicFailure:
		return rankRoutine
	case changesData && line.Time.End < s.missed.Start: // The write came later, so this did not remove it.
		return rankRoutine
	case changesData && isLaterWitness && !isRoutineRestore:
		return rankDirect
	case line.topic == nodelog.TopicTruncation, changesData && isLaterWitness:
		return rankRelated
	case line.topic == nodelog.TopicVote, line.topic == nodelog.TopicStepDown:
		return rankBetween
	case line.topic == nodelog.TopicElected:
		return c.rankElectionLine(s, node, line)
	case isLaterWitness:
		return rankMinor
	}
	return rankRoutine
}

// rankElectionLine ranks the line with which a node becomes the leader by what it adds to the leader probe's result.
func (c *cluster) rankElectionLine(s *subject, node string, line logLine) int {
	seen := slices.IndexFunc(c.reigns[s.shard], func(r reign) bool {
		return r.node == node && s.span.Contains(r.Start) && line.Time.Widen(burstLength).Contains(r.Start)
	})

	switch {
	case seen < 0:
		return rankRelated
	case c.reigns[s.shard][seen].term == 0:
		return rankMinor
	}
	return rankRoutine
}
