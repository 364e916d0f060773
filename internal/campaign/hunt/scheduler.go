package hunt

import (
	"cmp"
	"math"
	"slices"
	"time"

	"brownout/internal/campaign/search"
)

// openingTime is the first part of a hunt, in which it tries the plans that find the most common bugs.
const openingTime = 2 * time.Minute

// typicalRunLength is what the scheduler charges for a run until that has ended.
const typicalRunLength = 30 * time.Second

// A share is one of a hunt's searches, with its weight in the division of the clusters' time.
type share struct {
	// next returns the search's next run, or nil if it has none for now. running counts its own runs in progress.
	next func(running int) *search.Job
	// A search with the weight 0 gets only the clusters that no other search wants.
	weightInOpening, weightLater int

	running  int
	timeUsed time.Duration // by the runs that have ended in the current part of the hunt
}

// newShares returns the table of all searches. Of two with an equal claim, the earlier one goes first.
func (h *Hunter) newShares() []*share {
	return []*share{
		{next: h.code.next, weightInOpening: 8, weightLater: 8},
		{next: h.calls.next, weightInOpening: 6, weightLater: 2},
		{next: h.failovers.next, weightInOpening: 6, weightLater: 2},
		{next: h.races.next, weightInOpening: 0, weightLater: 3},
		{next: h.nextRandomRun, weightInOpening: 2, weightLater: h.weightOfRandomPlansLater()},
		{next: h.graphSearch.next, weightInOpening: h.weightOfGraphsInOpening(), weightLater: 1},
	}
}

// weightOfRandomPlansLater is higher if the workload's features vary, because only the random plans explore them.
func (h *Hunter) weightOfRandomPlansLater() int {
	if h.Variation.Features {
		return 12
	}
	return 2
}

// weightOfGraphsInOpening lets the link graphs wait for the failover plans, if there are any.
func (h *Hunter) weightOfGraphsInOpening() int {
	if h.failovers != nil {
		return 0
	}
	return 2
}

// A scheduler gives each free cluster to the search that has had the least time for its weight.
type scheduler struct {
	shares        []*share
	isPastOpening bool
}

// next returns the next run of any search, or nil if none has one.
func (s *scheduler) next(searchTime time.Duration) *search.Job {
	if !s.isPastOpening && searchTime >= openingTime {
		s.isPastOpening = true
		for _, sh := range s.shares {
			sh.timeUsed = 0
		}
	}

	byClaim := func(a, b *share) int { return cmp.Compare(s.weightedTime(a), s.weightedTime(b)) }
	for _, sh := range slices.SortedStableFunc(slices.Values(s.shares), byClaim) {
		if job := sh.next(sh.running); job != nil {
			sh.charge(job)
			return job
		}
	}
	return nil
}

// weightedTime returns the time that a search will have used after one more run, divided by its weight.
func (s *scheduler) weightedTime(sh *share) time.Duration {
	weight := sh.weightInOpening
	if s.isPastOpening {
		weight = sh.weightLater
	}
	if weight == 0 {
		return math.MaxInt64
	}

	return (sh.timeUsed + time.Duration(sh.running+1)*typicalRunLength) / time.Duration(weight)
}

// charge counts a job as running, and adds its time once it has ended.
func (sh *share) charge(job *search.Job) {
	sh.running++
	startedAt := time.Now()

	record := job.RecordResult
	job.RecordResult = func(o search.RunResult) (bool, error) {
		sh.running--
		sh.timeUsed += time.Since(startedAt)
		return record(o)
	}
}
