package trace

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/quantity"
)

var stageLabelReplacer = strings.NewReplacer(
	"waits in the client", "client queue", "hand over", "dispatch", "raft takes it", "raft queue",
	"to the senders", "replication queue", "answer queue", "response queue", "answer", "acknowledge", "wake", "wake-up",
	"network there", "network out", StageNotRecorded, "not recorded", StageRunQueueWait, "run-queue wait",
	StageThrottled, "CPU throttled",
	StageGCPause, "GC pause", StageGoSchedulerWait, "Go scheduler wait",
)

// StageLabel returns the name under which a stage is shown in text output. JSON, OTLP, Perfetto and exported tables use
// the unchanged name.
func StageLabel(stage string) string { return stageLabelReplacer.Replace(stage) }

// Widths in characters: of tables and waterfalls, and of the time axis of a waterfall.
const (
	screenWidth = 80
	minBarWidth = 10
	maxBarWidth = 40
)

// Text prints the trace of a request as a description in sentences, followed by a waterfall chart. The caller
// wraps long sentences.
func (n *Records) Text(w io.Writer, s *RequestTrace) error {
	var b bytes.Buffer
	op := &s.Op
	if n.isLive {
		fmt.Fprintf(&b, "%s %s  took %s%s\n\n", op.Kind, formatCommand(op), quantity.Time(s.latency()),
			n.duringClause(op.Due))
	} else {
		fmt.Fprintf(&b, "op %d  %s %s  %s in %s, due at %.3fs%s\n\n", op.ID, op.Kind, formatCommand(op), op.Outcome,
			quantity.Time(s.latency()), float64(op.Due)/1e9, n.duringClause(op.Due))
	}
	for _, sentence := range n.describeRequest(s) {
		fmt.Fprintf(&b, "  %s\n", sentence)
	}
	b.WriteString("\n")
	drawWaterfall(&b, s.Stages, op.Due, op.Return)
	if len(s.Replications) > 0 {
		fmt.Fprintf(&b, "\n  Replication of entry %d%s (quorum: %d of %d)\n",
			s.Index, n.shardClause(s), s.QuorumSize, len(s.Replications)+1)
		end := op.Return
		for _, c := range s.Replications {
			if k := len(c.Stages); k > 0 {
				end = max(end, c.Stages[k-1].End)
			}
		}
		rows := []Stage{}
		if k := len(s.Log); k > 0 {
			rows = append(rows, Stage{Name: "local log", Node: s.Node, Start: s.Log[0].Start, End: s.Log[k-1].End})
		}
		for _, c := range s.Replications {
			k := len(c.Stages)
			switch {
			case k == 0:
				rows = append(rows, Stage{Name: "no ack recorded", Node: c.Node, Start: op.Return, End: op.Return})
			case c.InQuorum:
				rows = append(rows, Stage{
					Name: "round trip", Node: c.Node, Start: c.Stages[0].Start,
					End: c.Stages[k-1].End,
				})
			default:
				rows = append(rows, Stage{
					Name: "not in quorum", Node: c.Node, Start: c.Stages[0].Start,
					End: c.Stages[k-1].End,
				})
			}
		}
		drawWaterfall(&b, rows, op.Due, end)
	}
	_, err := w.Write(b.Bytes())
	return err
}

// formatCommand formats an operation's key, expected value and new value.
func formatCommand(op *history.Op) string {
	text := op.Key
	if op.Expect != nil {
		text += " " + quoteTruncated(*op.Expect) + " →"
	}
	if op.Value != nil {
		text += " " + quoteTruncated(*op.Value)
	}
	return text
}

// quoteTruncated quotes s. A long string is truncated and followed by its length.
func quoteTruncated(s string) string {
	if len(s) <= 24 {
		return fmt.Sprintf("%q", s)
	}
	return fmt.Sprintf("%.20q… (%d B)", s, len(s))
}

// duringClause returns a clause that names the phase and the faults active at time t, or "" if there are none.
func (n *Records) duringClause(t int64) string {
	var out []string
	for _, p := range n.periods {
		if p.Start <= t && t < p.End {
			out = append(out, strings.TrimPrefix(p.Name, "fault "))
		}
	}
	if out == nil {
		return ""
	}
	if len(out) > 1 && out[0] == "fault" { // the active faults imply the phase
		out = out[1:]
	}
	return ", during " + strings.Join(slices.Compact(out), ", ")
}

// describeRequest describes a request in sentences.
func (n *Records) describeRequest(s *RequestTrace) (out []string) {
	addSentence := func(format string, a ...any) { out = append(out, fmt.Sprintf(format, a...)) }
	took := func(name string) int64 {
		for _, st := range s.Stages {
			if st.Name == name {
				return st.Length()
			}
		}
		return 0
	}
	d := quantity.Time
	first := ""
	if late := took("waits in the client"); late > 0 {
		first = fmt.Sprintf("The client sent the request %s after it was due. ", d(late))
	}
	addSentence("%sIt reached %s after %s.", first, s.Node, d(took("network to "+s.Node)))
	if s.Index == 0 {
		addSentence("%s confirmed its leadership in %s and waited %s for the lock before reading.",
			s.Node, d(took("confirm leadership")), d(took("lock wait")))
	} else {
		n.describeLogEntry(s, addSentence, took)
	}
	if down := took("downstream"); down > 0 {
		addSentence("The write-through to the cache queued for %s and took %s.", d(took("downstream queue")), d(down))
	}
	addSentence("The response was sent after %s and reached the client %s later.",
		d(took("answer queue")+took("encode and send")), d(took("network to the client")))
	longest := slices.MaxFunc(s.Stages, func(a, b Stage) int { return int(a.Length() - b.Length()) })
	addSentence("Longest stage: %s (%.0f %%) in %s on %s.",
		d(longest.Length()), 100*float64(longest.Length())/float64(max(s.latency(), 1)), StageLabel(longest.Name),
		longest.Node)
	if u := s.UnrecordedTime(); u > 0 {
		addSentence("%s is not covered by any trace record.", d(u))
	}
	return out
}

// termClause returns " in term N", or "" if the entry's term is unknown.
func (t *RequestTrace) termClause() string {
	if t.Term == 0 {
		return ""
	}
	return fmt.Sprintf(" in term %d", t.Term)
}

// shardClause returns " of shard N", or "" if there is only one shard.
func (n *Records) shardClause(s *RequestTrace) string {
	if !n.isSharded {
		return ""
	}
	return fmt.Sprintf(" of shard %d", s.Shard)
}

// describeLogEntry describes how a write's log entry was proposed, replicated and applied.
func (n *Records) describeLogEntry(s *RequestTrace, addSentence func(string, ...any), took func(string) int64) {
	d := quantity.Time
	others := ""
	if s.OtherCommandsInEntry > 0 {
		others = fmt.Sprintf(" with %d others", s.OtherCommandsInEntry)
	}
	encoding := ""
	if t := took("encode commands"); t > 0 {
		encoding = "encoded it in " + d(t) + " and "
	}
	addSentence("It queued for %s behind the previous log entry; then %s %sproposed it as entry %d%s%s%s.",
		d(took("proposal queue")), s.Node, encoding, s.Index, s.termClause(), n.shardClause(s), others)
	if k := len(s.Log); k > 0 {
		fsync := ""
		for _, st := range s.Log {
			if st.Name == "fsync" {
				fsync = fmt.Sprintf(", including %s of fsync", d(st.Length()))
			}
		}
		addSentence("%s wrote it to its log in %s%s.", s.Node, d(s.Log[k-1].End-s.Log[0].Start), fsync)
	}
	voters := []string{s.Node}
	for _, c := range s.Replications {
		k := len(c.Stages)
		if k == 0 {
			addSentence("No acknowledgement from %s was recorded.", c.Node)
			continue
		}
		total := c.Stages[k-1].End - c.Stages[0].Start
		longest := slices.MaxFunc(c.Stages, func(a, b Stage) int { return int(a.Length() - b.Length()) })
		sentence := fmt.Sprintf("%s stored and acknowledged it within %s (%s in %s)",
			c.Node, d(total), d(longest.Length()), StageLabel(longest.Name))
		if c.InQuorum {
			voters = append(voters, c.Node)
			addSentence("%s.", sentence)
		} else {
			addSentence("%s; the commit did not wait for this replica.", sentence)
		}
	}
	if len(s.Replications) > 0 {
		if len(voters) >= s.QuorumSize {
			addSentence("With %s, %d of %d nodes had the entry, which is a quorum: it was committed.",
				strings.Join(voters, " and "), len(voters), len(s.Replications)+1)
		} else {
			addSentence("The records do not show which other nodes formed the quorum of %d.", s.QuorumSize)
		}
	}
	decode := took("decode commands")
	wait := took("lock wait")
	addSentence("It was applied %s later, including %s of decoding and %s of lock wait.",
		d(took("apply queue")+decode+wait+took("apply")), d(decode), d(wait))
}

// drawWaterfall draws one bar for each stage, on a time axis that covers the interval [from, to].
func drawWaterfall(b *bytes.Buffer, stages []Stage, from, to int64) {
	nodeWidth, nameWidth := len("client"), 0
	for _, s := range stages {
		nodeWidth = max(nodeWidth, len(s.Node))
		nameWidth = max(nameWidth, len(StageLabel(s.Name)))
	}
	const row = "  %-*s  %-*s  %7s  |%s|\n"
	labelsWidth := len(fmt.Sprintf(row, nodeWidth, "", nameWidth, "", "", "")) - len("\n")
	barWidth := min(max(screenWidth-labelsWidth, minBarWidth), maxBarWidth)
	scale := float64(barWidth) / float64(max(to-from, 1))
	for _, s := range stages {
		begin := min(int(float64(s.Start-from)*scale), barWidth-1)
		length := max(int(float64(s.End-from)*scale+0.5)-begin, 1)
		bar := strings.Repeat(" ", begin) + strings.Repeat("#", min(length, barWidth-begin))
		fmt.Fprintf(b, row, nodeWidth, s.Node, nameWidth, StageLabel(s.Name), quantity.Time(s.Length()),
			fmt.Sprintf("%-*s", barWidth, bar))
	}
}
