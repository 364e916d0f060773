package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A subject is the violation or the failure that a story is about.
type subject struct {
	title, key string
	shard      int
	steps      []run.StoryStep // the evidence, and the requests around it
	notes      []string

	// begin is when the first write or the failure began. The story reaches further back only for an outage.
	begin int64
	// hasRequests is set if the evidence is what clients saw. Otherwise the faults before begin lead up to it.
	hasRequests bool
	span        run.Span
	// missed is the time from the acknowledgement of a write to the reply that lacks it. It is empty without those.
	missed run.Span
}

// evidence returns the steps that prove the violation or the failure, in the order of time. There is at least one.
func (s *subject) evidence() []run.StoryStep {
	steps := slices.DeleteFunc(slices.Clone(s.steps), func(step run.StoryStep) bool { return !step.IsEvidence })
	slices.SortStableFunc(steps, run.StoryStep.CompareTime)
	return steps
}

// end returns the time at which the evidence was complete.
func (s *subject) end() int64 {
	evidence := s.evidence()
	return evidence[len(evidence)-1].At
}

// suspectNode returns the node whose log a reader needs first: one that failed, or else the last witness.
func (s *subject) suspectNode() (node string) {
	for _, step := range s.witnesses() {
		if hasFailed := step.State == nil; hasFailed {
			return step.Node
		}
		node = step.Node
	}
	return node
}

// witnesses returns the steps of the evidence in which a node may have shown a wrong state: by a read, or by failing.
// If one read dissents from the others, those do not count.
func (s *subject) witnesses() []run.StoryStep {
	steps := slices.DeleteFunc(s.evidence(), func(step run.StoryStep) bool { return step.Node == "" || isWrite(step) })

	dissents := func(step run.StoryStep) bool { return step.Request != nil && step.Request.Finding == run.Dissents }
	if slices.ContainsFunc(steps, dissents) {
		return slices.DeleteFunc(steps, func(step run.StoryStep) bool { return step.Request != nil && !dissents(step) })
	}
	return steps
}

// isWrite reports whether a step is a request that returns no value.
func isWrite(step run.StoryStep) bool {
	return step.Request != nil && !isObservation(history.Kind(step.Request.Kind))
}

func isObservation(kind history.Kind) bool { return kind == history.Get || kind == history.CAS }

// periodOf returns the time from a request's call to its reply, or the instant of any other step.
func periodOf(step run.StoryStep) run.Span {
	if step.Request == nil {
		return run.Span{Start: step.At, End: step.At}
	}
	return run.Span{Start: step.Request.Call, End: step.At}
}

func textEvidence(at int64, node, text string) run.StoryStep {
	return run.StoryStep{At: at, Node: node, Text: text, IsEvidence: true}
}

// subjectsOfConflicts returns a subject for each conflict. It reads the history at most twice for all of them.
func subjectsOfConflicts(rec *record.Record, res *run.Result, conflicts []*run.Conflict) (subjects []*subject) {
	var ids []int64
	timeOfKey := map[string]int64{}
	for _, c := range conflicts {
		for _, step := range c.Steps {
			ids = append(ids, step.Op)
		}
		if c.Core != nil {
			timeOfKey[c.Key] = c.At
		}
	}
	opsByID := readOps(rec, ids)
	opsByKey := readKeys(rec, timeOfKey)

	for _, c := range conflicts {
		s := subjectOfSteps(c, opsByID)
		if ops := contradictingOps(c); ops != nil {
			s = subjectOfRequests(ops, record.ValueOrZero(c.Overtaken), opsByKey[c.Key])
			s.shard = record.ShardOf(&rec.Plan.Target, c.Key)
			if c.Holders != "" { // It also covers the reads that the scenario makes no claim about.
				s.notes = []string{"Replicas: " + c.Holders + "."}
			}
			s.notes = append(s.notes, describeLosses(res.Durability)...)
		}

		s.title = c.Title()
		s.key = c.Key
		subjects = append(subjects, s)
	}
	return subjects
}

// contradictingOps returns the operations of a conflict on a key, without the key's initial value.
func contradictingOps(c *run.Conflict) (ops []history.Op) {
	for _, raw := range c.Core {
		if o, err := history.DecodeEvidence(raw); err == nil && o.Client >= 0 && slices.Contains(c.Ops, o.ID) {
			ops = append(ops, o)
		}
	}
	return ops
}

// subjectOfSteps returns the subject of a conflict that a workload's own check has put into words.
func subjectOfSteps(c *run.Conflict, opsByID map[int64]history.Op) *subject {
	s := &subject{begin: c.At, hasRequests: true}
	for _, step := range c.Steps {
		node := opsByID[step.Op].Node
		evidence := textEvidence(step.At, node, strings.TrimPrefix(step.Text, node+": "))
		evidence.State = &run.NodeState{}
		s.steps = append(s.steps, evidence)
		s.begin = min(s.begin, step.At)
	}

	if s.steps == nil {
		s.steps = []run.StoryStep{textEvidence(c.At, "", cmp.Or(c.Brief, c.Text))}
	}
	return s
}

// subjectOfVerdict returns the subject of a verdict that quotes no conflict.
func subjectOfVerdict(rec *record.Record, res *run.Result) *subject {
	if res.Verdict == run.Violation && len(res.Durability.Lost) > 0 {
		return subjectOfLostWrite(rec, res.Durability)
	}

	s := &subject{title: strings.ReplaceAll(string(res.Reason), "_", " "), shard: res.Progress.Shard}
	s.steps = failureSteps(rec, res)
	if res.Reason == run.ReplicasDiffer {
		s.steps = append(s.steps, differingReplicas(rec, res.Replicas)...)
	}
	if s.steps == nil {
		s.steps = []run.StoryStep{textEvidence(timeOfVerdict(rec, res), "", res.Why)}
	}

	s.begin = s.evidence()[0].At
	if res.Reason == run.ReplicasDiffer {
		lastEqual, _ := rec.LastEvent(run.ReplicasEqual)
		s.begin = lastEqual.T
	}
	return s
}

// timeOfVerdict returns when the replicas were read or the expectation was missed, or else the end of the load.
func timeOfVerdict(rec *record.Record, res *run.Result) int64 {
	if read, wereRead := rec.LastEvent(run.ReplicasRead); wereRead && res.Reason == run.ReplicasDiffer {
		return read.T
	}
	if i := res.WhyParts.Expectation; i > 0 && res.Expectations[i-1].Since > 0 {
		return res.Expectations[i-1].Since
	}
	return rec.LoadEnd()
}

// subjectOfLostWrite returns the subject of the first lost write.
func subjectOfLostWrite(rec *record.Record, d run.Durability) *subject {
	lost := d.Lost[0]
	opsByID := readOps(rec, []int64{lost.Op, lost.Read})
	write, hasWrite := opsByID[lost.Op]
	read, hasRead := opsByID[lost.Read]

	s := &subject{begin: rec.LoadEnd(), hasRequests: true}
	if hasWrite && hasRead && lost.Read != 0 {
		ofKey := readKeys(rec, map[string]int64{lost.Key: read.Return})[lost.Key]
		s = subjectOfRequests([]history.Op{write, read}, run.Overtaken{Op: read.ID, Write: write.ID}, ofKey)
		s.shard = record.ShardOf(&rec.Plan.Target, lost.Key)
	} else { // An HTTP load reads its writes back outside the history.
		s.steps = []run.StoryStep{textEvidence(rec.LoadEnd(), "", "after the load: "+cmp.Or(lost.Brief, lost.Text))}
		if hasWrite {
			s.steps = append(s.steps, requestEvidence(&write))
			s.begin = write.Call
		}
	}

	s.title = "lost acknowledged write"
	if d.MayBeStale == len(d.Lost)+d.Unlisted {
		s.title = run.LostOrStaleWrite
	}
	s.key = lost.Key
	s.notes = append(s.notes, describeLosses(d)...)
	return s
}

// describeLosses says how many writes the whole run has lost.
func describeLosses(d run.Durability) (notes []string) {
	missing := len(d.Lost) + d.Unlisted
	if missing < 2 {
		return nil
	}

	note := fmt.Sprintf("In all, %d writes were %s", missing, history.DescribeLosses(missing, d.MayBeStale))
	if len(d.Losses) > 0 {
		most := d.Losses[0]
		note += fmt.Sprintf("; %s acknowledged %d from %s to %s", cmp.Or(most.Node, "the store"), most.Writes,
			quantity.TimeOffset(most.First), quantity.TimeOffset(most.Last))
	}
	return []string{note + "."}
}

// failureSteps returns the crashes and the outages of the store itself, whatever the verdict.
func failureSteps(rec *record.Record, res *run.Result) (steps []run.StoryStep) {
	givenUp, hasGivenUp := rec.LastEvent(run.StoreFailed)
	if !hasGivenUp {
		givenUp.T = rec.LoadEnd()
	}

	for _, n := range res.FailedNodes {
		text := n.State
		if n.Exited > 0 && n.FirstError != "" { // The error of a node that still runs is only a guess.
			text += ": " + n.FirstError
		}
		steps = append(steps, textEvidence(cmp.Or(n.Exited, givenUp.T), n.Node, text))
	}

	stall := res.Progress
	lastsToTheEnd := stall.End >= rec.LoadEnd() && stall.Tried >= progress.MinHangAttempts
	isFailedStall := stall.Verdict == "hang" ||
		((stall.Verdict == "stalled" || lastsToTheEnd) && res.Reason == run.NotRecovered)
	if isFailedStall {
		lack := "no write is acknowledged"
		if stall.OfReads {
			lack = "no read is answered"
		}
		text := fmt.Sprintf("%s for %s, of %d attempted", lack, quantity.Time(stall.End-stall.Start), stall.Tried)
		steps = append(steps, textEvidence(stall.Start, "", text))
	}
	return steps
}

// differingReplicas returns a step for each replica whose state is not that of most others at its position.
func differingReplicas(rec *record.Record, replicas run.Replicas) (steps []run.StoryStep) {
	compared, isCompared := rec.LastEvent(run.ReplicaState)
	if !isCompared {
		return nil
	}

	for _, r := range replicas.States {
		var same, different []string
		for _, other := range replicas.States {
			switch {
			case other.Shard != r.Shard || other.Applied != r.Applied:
			case other.SHA256 == r.SHA256:
				same = append(same, other.Node)
			default:
				different = append(different, other.Node)
			}
		}

		if len(different) >= len(same) {
			text := fmt.Sprintf("has another state than %s at position %d", strings.Join(different, ","), r.Applied)
			steps = append(steps, textEvidence(compared.T, r.Node, text))
		}
	}
	return steps
}
