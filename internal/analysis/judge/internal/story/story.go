// Package story collects what happened before a violation or a failure, so that a reader need not merge the history,
// the events and the logs by hand.
//
// A subject (subjects.go) has the evidence: the requests that contradict each other, or the failure. The steps around
// the evidence come from the cluster's events (cluster.go, context.go) and from the nodes' logs (logs.go). Each step
// gets a rank by its relation to the evidence, and the story keeps the best ones. No rule names a store or a cause.
package story

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// Limits on the length of a story.
const (
	maxSteps    = 12
	maxLogSteps = 4 // among maxSteps
	maxMoreLogs = 8

	maxPeriodsPerLane = 50
)

// Values of [run.StoryStep.Rank].
const (
	rankEvidence = iota
	rankDirect   // the situation of a node at the time of the evidence
	rankRelated  // a change on a node that gave evidence
	rankBetween  // any other outage or election in between
	rankMinor
	rankRoutine
)

// Add gives a story to the first conflicts of a result, and to the result itself if its verdict calls for one. It
// tells what it can of a run whose logs or telemetry are missing.
func Add(rec *record.Record, res *run.Result) {
	conflicts := conflictsOf(res)
	if !needsStory(rec, res) && len(conflicts) == 0 {
		return
	}

	subjects := subjectsOfConflicts(rec, res, conflicts)
	verdicts := slices.Index(conflicts, conflictOfVerdict(res))
	if verdicts < 0 && needsStory(rec, res) {
		verdicts = len(subjects)
		subjects = append(subjects, subjectOfVerdict(rec, res))
	}

	for i, story := range tellAll(newCluster(rec, res), subjects) {
		if i < len(conflicts) {
			conflicts[i].Story = story
		}
		if i == verdicts {
			res.Story = story
		}
	}
}

// needsStory reports whether the verdict is about something that happened at a time, and not about a metric.
func needsStory(rec *record.Record, res *run.Result) bool {
	if res.Verdict != run.Fail {
		return res.Verdict == run.Violation
	}

	isFindingOfSearch := rec.Plan.Search != nil && res.Reason != run.NeverReady
	isOutage := slices.Contains([]run.Reason{run.NodeEnded, run.MemoryExceeded, run.Hang, run.NotRecovered}, res.Reason)
	return (isOutage || isFindingOfSearch) && rec.Testbed.LoadStart != nil
}

// conflictsOf returns the conflicts that the reports draw, in their order.
func conflictsOf(res *run.Result) (all []*run.Conflict) {
	lists := [][]run.Conflict{res.Consistency.Violations}
	for _, check := range res.Checks {
		lists = append(lists, check.Violations)
	}

	for _, list := range lists {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	return all[:min(len(all), run.MaxDrawnConflicts)]
}

// conflictOfVerdict returns the conflict that the reason of a violation quotes, or nil.
func conflictOfVerdict(res *run.Result) *run.Conflict {
	linearizable := run.Check{Name: run.LinearizableCheck, Violations: res.Consistency.Violations}
	for _, check := range append([]run.Check{linearizable}, res.Checks...) {
		isQuoted := check.Name == cmp.Or(res.WhyParts.Check, check.Name) // Older results do not name the check.
		if res.Verdict == run.Violation && isQuoted && len(check.Violations) > 0 {
			return &check.Violations[0]
		}
	}
	return nil
}

// tellAll returns a story for each subject. It reads the logs once for all of them.
func tellAll(c *cluster, subjects []*subject) (stories []*run.Story) {
	var spans []run.Span
	for _, s := range subjects {
		c.addEarlierFailure(s)
		s.span = c.spanOf(s)
		spans = append(spans, s.span)
	}

	logs := readLogs(c, spans)
	for i, s := range subjects {
		stories = append(stories, tell(c, s, logs[i]))
	}
	return stories
}

func tell(c *cluster, s *subject, logs logExcerpt) *run.Story {
	story := &run.Story{Span: s.span, Title: s.title, Key: s.key}
	story.Notes = append(c.describeStableLeader(s), s.notes...)
	story.Lanes = c.lanes(s)
	story.FirstLog = logs.firstLine[s.suspectNode()]

	c.addNodeStates(s)
	candidates := slices.Concat(
		s.steps, c.faultSteps(s), c.restartSteps(s), c.electionSteps(s), c.positionSteps(s), logs.steps(c, s))
	slices.SortStableFunc(candidates, func(a, b run.StoryStep) int {
		return cmp.Or(a.Rank-b.Rank, cmp.Compare(s.distanceToEvidence(a.At), s.distanceToEvidence(b.At)))
	})

	logSteps := 0
	for _, step := range candidates {
		hasRoom := len(story.Steps) < maxSteps || step.Rank == rankEvidence
		isLog := step.Log != nil

		switch {
		case isLog && (!hasRoom || logSteps == maxLogSteps || step.Rank == rankRoutine):
			story.MoreLogs = append(story.MoreLogs, step)
		case hasRoom:
			story.Steps = append(story.Steps, step)
			if isLog {
				logSteps++
			}
		case step.Fault != nil || step.Election != nil:
			story.Omitted++
		}
	}

	story.MoreLogs = story.MoreLogs[:min(len(story.MoreLogs), maxMoreLogs)]
	slices.SortStableFunc(story.Steps, run.StoryStep.CompareTime)
	slices.SortStableFunc(story.MoreLogs, run.StoryStep.CompareTime)
	return story
}

// distanceToEvidence returns how far a time is from the nearest step of the evidence.
func (s *subject) distanceToEvidence(at int64) int64 {
	nearest := int64(math.MaxInt64)
	for _, step := range s.evidence() {
		nearest = min(nearest, max(step.At-at, at-step.At))
	}
	return nearest
}

// nearestPeriods returns the maxPeriodsPerLane periods that begin or end nearest to the evidence, in their order.
func (s *subject) nearestPeriods(periods []run.StoryPeriod) []run.StoryPeriod {
	distance := func(p run.StoryPeriod) int64 { return min(s.distanceToEvidence(p.Start), s.distanceToEvidence(p.End)) }
	byDistance := func(a, b run.StoryPeriod) int { return cmp.Compare(distance(a), distance(b)) }

	limit := distance(slices.SortedFunc(slices.Values(periods), byDistance)[maxPeriodsPerLane-1])
	return slices.DeleteFunc(periods, func(p run.StoryPeriod) bool { return distance(p) > limit })
}
