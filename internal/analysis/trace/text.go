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

// barWidth is the width of a waterfall's bars, in characters.
const barWidth = 40

// Text prints the trace of a request as a description in sentences, followed by a waterfall chart.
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
	nameWidth := 0
	for _, s := range stages {
		nameWidth = max(nameWidth, len(StageLabel(s.Name)))
	}
	scale := float64(barWidth) / float64(max(to-from, 1))
	for _, s := range stages {
		begin := min(int(float64(s.Start-from)*scale), barWidth-1)
		length := max(int(float64(s.End-from)*scale+0.5)-begin, 1)
		fmt.Fprintf(b, "  %-6s  %-*s  %9s  |%s%s%s|\n", s.Node, nameWidth, StageLabel(s.Name),
			quantity.Time(s.Length()),
			strings.Repeat(" ", begin), strings.Repeat("#", min(length, barWidth-begin)), strings.Repeat(" ",
				max(barWidth-begin-length, 0)))
	}
}

// WriteSummaryText prints the latency breakdown as a table with a column for each phase.
func WriteSummaryText(w io.Writer, all []Summary) error {
	var b bytes.Buffer
	for _, c := range []Class{Writes, Reads} {
		var cols []Summary
		var names []string
		for _, s := range all {
			if s.Class == c {
				cols = append(cols, s)
			}
		}
		if cols == nil {
			continue
		}
		for _, s := range cols {
			for _, m := range s.Stages {
				if !slices.Contains(names, m.Stage) {
					names = append(names, m.Stage)
				}
			}
		}
		slices.SortStableFunc(names, func(a, b string) int { return stageRank(a) - stageRank(b) })
		fmt.Fprintf(&b, "%-28s", "typical "+string(c))
		for _, s := range cols {
			fmt.Fprintf(&b, "  %20s", strings.TrimPrefix(s.Phase, "fault "))
		}
		b.WriteString("\n")
		for _, name := range names {
			fmt.Fprintf(&b, "%-28s", StageLabel(name))
			for _, s := range cols {
				text := "-"
				if i := slices.IndexFunc(s.Stages, func(m StageMean) bool { return m.Stage == name }); i >= 0 {
					text = quantity.Time(int64(s.Stages[i].NS))
				}
				fmt.Fprintf(&b, "  %20s", text)
			}
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "%-28s", "latency (median)")
		for _, s := range cols {
			fmt.Fprintf(&b, "  %20s", quantity.Time(int64(s.Response)))
		}
		fmt.Fprintf(&b, "\n%-28s", "explained")
		for _, s := range cols {
			fmt.Fprintf(&b, "  %20s", fmt.Sprintf("%.1f %%", 100*s.ExplainedShare))
		}
		fmt.Fprintf(&b, "\n%-28s", "traced of successful")
		for _, s := range cols {
			fmt.Fprintf(&b, "  %20s", fmt.Sprintf("%d of %d", s.N, s.NumSuccessful))
		}
		b.WriteString("\n")
		for _, s := range cols {
			if s.SampleSize > 0 {
				fmt.Fprintf(&b, "%s: based on a random sample of %d operations\n",
					strings.TrimPrefix(s.Phase, "fault "), s.SampleSize)
			}
		}
		for _, s := range cols {
			if s.Increase != nil {
				fmt.Fprintf(&b, "%s\n", s.describeIncrease(cols))
				if s.Increase.SharedDiskMessage != "" {
					fmt.Fprintf(&b, "  %s\n", s.Increase.SharedDiskMessage)
				}
			}
		}
		b.WriteString("\n")
	}
	if len(all) > 0 {
		b.WriteString("A stage counts only on the critical path, so its mean can be shorter than one call.\n\n")
	}
	_, err := w.Write(b.Bytes())
	return err
}

// describeIncrease lists the stages that make up most of the increase over the baseline, whose summary it finds in all.
// It separates a stage's own increase, which the table shows, from the time that requests queued behind that stage.
func (s Summary) describeIncrease(all []Summary) string {
	const maxStages, targetShare, minQueuedShare = 3, 0.9, 0.05
	inc := s.Increase
	var before Summary
	if i := slices.IndexFunc(all, func(s Summary) bool { return s.Phase == baselinePhase }); i >= 0 {
		before = all[i]
	}
	var parts []string
	sum := 0.0
	for _, m := range inc.Stages {
		if len(parts) == maxStages || sum >= targetShare*inc.NS || m.NS <= 0 {
			break
		}
		sum += m.NS
		own := min(max(s.stageMean(m.Stage)-before.stageMean(m.Stage), 0), m.NS)
		if queued := m.NS - own; queued > minQueuedShare*m.NS {
			parts = append(parts, fmt.Sprintf("%s +%s and +%s queueing behind it",
				StageLabel(m.Stage), quantity.Time(int64(own)), quantity.Time(int64(queued))))
		} else {
			parts = append(parts, fmt.Sprintf("%s +%s", StageLabel(m.Stage), quantity.Time(int64(m.NS))))
		}
	}
	return fmt.Sprintf("%s: +%s over the baseline, %.1f %% explained: %s", strings.TrimPrefix(s.Phase, "fault "),
		quantity.Time(int64(inc.NS)), 100*inc.ExplainedShare, strings.Join(parts, ", "))
}

// stageMean returns a stage's mean duration in ns, or 0 if no request passed through the stage.
func (s Summary) stageMean(stage string) float64 {
	if i := slices.IndexFunc(s.Stages, func(m StageMean) bool { return m.Stage == stage }); i >= 0 {
		return s.Stages[i].NS
	}
	return 0
}
