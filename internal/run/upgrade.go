package run

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// This file fills in the fields that runs recorded by older versions lack, by parsing the messages that those runs
// stored. Only the upgrade files parse brownout's own messages. The strings here match the stored runs, so they must
// never change.

// upgradeEvent fills in the fields that an event of an older run lacks.
func upgradeEvent(e *Event) {
	switch e.Type {
	case NodeExited:
		upgradeExit(e)
	case TestbedFailed, RunEnded, StepFailed, ToolFailed, FaultFailed:
		upgradeTail(e)
	case StoreFailed:
		upgradeFailure(e)
	case Note:
		if e.Kind == "" && strings.HasPrefix(e.Text, "cluster ") {
			e.Kind = ClusterNote
		}
	}
	if e.Type == FaultFailed && e.Remedy == "" {
		e.Remedy = extractRemedy(e.Text)
	}
	if e.Type == TestbedFailed && e.Kind == LegacyUnsettledKind {
		upgradeUnsettled(e)
	}
}

// upgradeTail moves a quoted log or command output from the event's Text to its Tail.
func upgradeTail(e *Event) {
	for _, clause := range []string{"; the end of its output:\n", "; the end of its log:\n"} {
		if summary, tail, ok := strings.Cut(e.Text, clause); ok && e.Tail == nil {
			e.Text = summary
			e.Tail = Lines(tail)
		}
	}
}

// upgradeExit fills the tail and the [ExitData] of an older [NodeExited] event from its text.
func upgradeExit(e *Event) {
	d, err := Unpack[ExitData](*e)
	if err != nil || d.Cause != "" || e.Text == "" {
		return
	}
	text, tail, _ := strings.Cut(e.Text, "\n")
	e.Text = text
	if tail != "" {
		e.Tail = strings.Split(tail, "\n")
	}
	d.Cause, d.LogError, _ = strings.Cut(text, ": ")
	d.OutOfMemory = strings.Contains(d.Cause, "(out of memory)")
	e.Data = Pack(d)
}

// upgradeFailure fills [FailureData.RequestError] of an older [StoreFailed] event from the state of its first node.
func upgradeFailure(e *Event) {
	d, err := Unpack[FailureData](*e)
	if err != nil || d.RequestError != "" || len(d.Nodes) == 0 || !strings.HasPrefix(d.Nodes[0].State, "serves no ") {
		return
	}
	_, d.RequestError, _ = strings.Cut(d.Nodes[0].State, ": ")
	e.Data = Pack(d)
}

// nodeAndIndexPattern matches a node name and the log index that may follow it.
var nodeAndIndexPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\b(n\d+) (\d*)`) })

// upgradeUnsettled rewrites an older event about nodes that did not catch up after the run. It sets Node to the node
// that was furthest behind, and Text to that node's state.
func upgradeUnsettled(e *Event) {
	text := strings.TrimPrefix(FirstLine(e.Text), "the nodes did not settle after the run: ")
	matches := nodeAndIndexPattern().FindAllStringSubmatch(text, -1)
	if len(matches) == 0 {
		return
	}
	// Pick the first node that has no log index, or else the node with the lowest index.
	e.Node = slices.MinFunc(matches, func(a, b []string) int {
		x, _ := strconv.Atoi(a[2])
		y, _ := strconv.Atoi(b[2])
		return cmp.Compare(x, y)
	})[1]
	state, ok := strings.CutPrefix(strings.TrimSuffix(text, ": not within 15s"), e.Node+" ")
	if !ok {
		state = "did not rejoin: " + text
	}
	e.Text = state
}

// remedyPattern matches a clause of advice, such as ": use 1MiB or more", and captures the advice.
var remedyPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:[;:]|, so) ((?:use|set|write|raise|lower|select|add) [^;]+)`)
})

// extractRemedy returns the advice contained in why, the message with which an injection mechanism refused a fault. It
// returns "" if the message has no advice.
func extractRemedy(why string) string {
	if m := remedyPattern().FindStringSubmatch(why); m != nil {
		return m[1]
	}
	return ""
}

// Upgrade fills the fields that a result of an older version lacks. [ReadResult] calls it.
func (r *Result) Upgrade() {
	r.Reason = cmp.Or(r.Reason, inferReasonOfOldResult(r))
	if r.Reason == SetupFailed && strings.HasPrefix(r.Why, "a probe did not match: ") {
		r.FailedStep = ProbeStep
	}
	if r.Reason == LoadNotSent && strings.Contains(strings.ToLower(r.Why+r.Load.Why), "more clients") {
		r.Load.MoreClients = true
	}
	if reads := r.Consistency.FollowerReads; r.Unclaimed == nil && reads.CountStale() > 0 {
		r.Unclaimed = []Unclaimed{{Check: LinearizableCheck, Count: reads.CountStale(), Text: reads.Note()}}
	}
	for _, p := range r.Phases {
		for kind, ops := range p.Ops {
			ops.IsTooShort = ops.IsTooShort || RatePeriod{Length: p.End - p.Start}.IsTooShort()
			p.Ops[kind] = ops
		}
	}
	for i := range r.Faults {
		if f := &r.Faults[i]; f.Provider == "" && f.Remedy == "" {
			f.Remedy = extractRemedy(f.Why)
		}
	}
	for i := range r.Expectations {
		if e := &r.Expectations[i]; e.Caveat == "" && e.Verdict == Inconclusive {
			_, e.Caveat, _ = strings.Cut(e.Why, "; but ")
		}
	}
	for i := range r.Checks {
		if c := &r.Checks[i]; c.Brief == "" && c.Output != nil {
			if summary, _, quotes := strings.Cut(c.Why, "; its output ends: "); quotes {
				c.Brief = strings.TrimPrefix(summary, "check "+c.Name+" ")
			}
		} else if brief, ok := strings.CutPrefix(c.Why, "check "+c.Name+" "); ok && c.Brief == "" {
			c.Brief = brief
		}
	}
	r.Consistency.upgrade()
	r.Durability.upgrade()
	r.upgradeParts()
}

// inferReasonOfOldResult derives the reason of an older result that has no reason code. It recognizes only the reasons
// on which advice depends, and returns "" for the others.
func inferReasonOfOldResult(r *Result) Reason {
	switch {
	case r.Verdict != Inconclusive:
		return ""
	case r.Interrupted:
		return WasInterrupted
	case strings.HasPrefix(r.Why, "testbed starved"):
		return TestbedLate
	case strings.HasPrefix(r.Why, "host too noisy"):
		return HostBusy
	case strings.HasPrefix(r.Why, "linearizability undecided"):
		return Undecided
	}
	return ""
}

// opDescriptionPattern matches an operation in the checker's explanation. It captures the operation's kind, id, node,
// call time and return time.
var opDescriptionPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`client \d+'s (\w+) \(op (\d+)(?:, ([^,()]+))?, (-?[\d.]+) to (-?[\d.]+ s|unknown)\)`)
})

// shortenOpDescriptions returns an explanation with short names for its operations, or "" if it names no operation.
func shortenOpDescriptions(text string) string {
	brief := opDescriptionPattern().ReplaceAllStringFunc(text, func(found string) string {
		m := opDescriptionPattern().FindStringSubmatch(found)
		return fmt.Sprintf("%s %s (%s)", m[1], m[2], strings.TrimPrefix(m[3]+", "+m[4]+"s", ", "))
	})
	if brief == text {
		return ""
	}
	return brief
}

func (c *Consistency) upgrade() {
	if keys, _, ok := strings.Cut(c.Why, " of "); ok && c.Verdict == "illegal" && c.IllegalKeys == 0 {
		c.IllegalKeys, _ = strconv.Atoi(keys) // stays 0 if Why has another wording
	}
	for i := range c.Violations {
		v := &c.Violations[i]
		if v.Brief != "" {
			continue
		}
		v.Brief = shortenOpDescriptions(v.Text)
		matches := opDescriptionPattern().FindAllStringSubmatch(v.Text, 2)
		if len(matches) == 2 && strings.Contains(v.Text, " had been acknowledged; ") {
			v.Overtaken = new(Overtaken)
			v.Overtaken.Op, _ = strconv.ParseInt(matches[0][2], 10, 64) // the pattern allows only digits
			v.Overtaken.Write, _ = strconv.ParseInt(matches[1][2], 10, 64)
		}
	}
}

func (d *Durability) upgrade() {
	if d.Verdict == "ok" && d.Brief == "" {
		d.Brief, _, _ = strings.Cut(d.Why, " (")
		if _, caveat, ok := strings.Cut(d.Why, "only at the end, so "); ok {
			d.Caveat = strings.TrimSuffix(caveat, ")")
		}
	}
	if len(d.Lost) > 0 && d.Lost[0].Brief == "" {
		d.Lost[0].Brief = shortenOpDescriptions(d.Lost[0].Text)
	}
}
