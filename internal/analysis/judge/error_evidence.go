package judge

import (
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// maxReactionTime is how long after an error of a system call a program may still fail because of it. A program that
// works for longer has tolerated the error.
const maxReactionTime = int64(2 * time.Second)

// doubtErrors returns a doubt for each time and place at which a program reported a matching error.
func (j *judgement) doubtErrors(cause findings.Finding, matches func(text string) bool) (all doubts) {
	times := j.rec.History.Errors.TimesOf(matches)
	marks := nodelog.ReadMarks(j.rec.Fsys)
	for _, n := range j.rec.Nodes {
		times[n.Name] = append(times[n.Name], j.timesInLog(n.Name, marks[n.Name], matches)...)
	}
	for node, spans := range times {
		for _, when := range spans {
			when.End = min(when.End, record.AllTime.End-maxReactionTime) + maxReactionTime
			// A load tool's output may name no node.
			all = append(all, doubt{Finding: cause, explains: brokenNode, span: when, nodes: strings.Fields(node)})
		}
	}

	// These texts explain only the failure that reports them.
	add := func(explains symptom) {
		all = append(all, doubt{Finding: cause, explains: explains, span: record.AllTime})
	}
	reports := func(texts ...string) bool { return matches(strings.Join(texts, "\n")) }
	failureEvents := []run.EventType{run.TestbedFailed, run.StepFailed, run.ToolFailed, run.RunEnded}
	for _, e := range j.rec.Events {
		if slices.Contains(failureEvents, e.Type) && (reports(e.Text) || reports(e.Tail...)) {
			add(brokenTestbed)
		}
	}
	for _, exit := range j.rec.Testbed.ToolExits {
		if reports(exit.Output) {
			add(brokenTestbed)
		}
	}
	for _, c := range j.commandChecks {
		if c.Verdict != run.Pass && reports(c.Output...) {
			add(failedCommand)
		}
	}
	if f := j.rec.Testbed.StoreFailure; f != nil && reports(f.RequestError) {
		add(noRecovery)
	}
	return all
}

// timesInLog returns when a node logged a matching line since the start of the load. The node became ready after what
// it logged earlier, so that explains nothing.
func (j *judgement) timesInLog(node string, marks []nodelog.Mark, matches func(string) bool) []run.Span {
	log := nodelog.NewLog(j.rec.Fsys, node)
	if marks != nil {
		return slices.DeleteFunc(log.TimesOf(marks, matches), func(s run.Span) bool { return s.End < 0 })
	}

	// No line has a time, so only the node's last words count.
	const lastLines = 3
	saidLast := func(n run.FailedNode) bool {
		lastWords := slices.Concat(n.LogTail[max(len(n.LogTail)-lastLines, 0):], []string{n.State, n.FirstError})
		return n.Node == node && slices.ContainsFunc(lastWords, matches)
	}
	if saidLast(log.DescribeExitedNode(node, "", "")) || slices.ContainsFunc(j.rec.FailedNodes, saidLast) {
		return []run.Span{record.AllTime}
	}
	return nil
}
