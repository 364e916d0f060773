package hunt

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
)

// timeBySearch runs one job at a time for an hour, and returns the minutes that each search has had.
func timeBySearch(searchTime time.Duration, runLengths []time.Duration, shares ...*share) []int {
	s := scheduler{shares: shares}
	used := make([]time.Duration, len(shares))
	chosen := 0
	for i, sh := range shares {
		sh.next = func(int) *search.Job {
			if runLengths[i] == 0 {
				return nil
			}
			chosen = i
			return &search.Job{RecordResult: func(search.RunResult) (bool, error) { return true, nil }}
		}
	}

	for began := time.Now(); time.Since(began) < time.Hour; {
		job := s.next(searchTime)
		time.Sleep(runLengths[chosen])
		used[chosen] += runLengths[chosen]
		_, _ = job.RecordResult(search.RunResult{})
	}

	var minutes []int
	for _, d := range used {
		minutes = append(minutes, int(d.Round(5*time.Minute).Minutes()))
	}
	return minutes
}

func TestSearchesShareTheTimeByTheirWeights(t *testing.T) {
	const short, long = 10 * time.Second, time.Minute

	for _, tt := range []struct {
		name       string
		searchTime time.Duration
		runLengths []time.Duration // 0 for a search without runs
		want       []int
	}{
		{"in the opening", 0, []time.Duration{short, short, short}, []int{45, 15, 0}},
		{"with runs of different lengths", 0, []time.Duration{short, long, short}, []int{45, 15, 0}},
		{"when only the weight 0 has runs", 0, []time.Duration{0, 0, short}, []int{0, 0, 60}},
		{"after the opening", openingTime, []time.Duration{long, short, short}, []int{15, 15, 30}},
	} {
		synctest.Test(t, func(t *testing.T) {
			got := timeBySearch(tt.searchTime, tt.runLengths,
				&share{weightInOpening: 3, weightLater: 1},
				&share{weightInOpening: 1, weightLater: 1},
				&share{weightInOpening: 0, weightLater: 2})
			if !slices.Equal(got, tt.want) {
				t.Errorf("%s: got %v minutes, want %v", tt.name, got, tt.want)
			}
		})
	}
}
