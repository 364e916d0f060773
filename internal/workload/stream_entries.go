package workload

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// An arrivalShaper chooses the due times for a load that changes over time (one with [plan.Load.Entries]). The schedule
// divides the load into short periods of constant rate. Each period gets exactly its requested number of operations, at
// uniformly random times. A Poisson process would instead vary that number, by 6 % per second at 300 operations per
// second.
type arrivalShaper struct {
	schedule  *plan.Schedule
	period    plan.Slot
	carry     float64         // fraction of an operation that is carried over from earlier periods
	dueTimes  []time.Duration // sorted due times of the current period's operations
	nextIndex int
	// changeRand decides which operations a partial load change applies to.
	changeRand *rand.Rand
	workDone   int64 // the number of periods and load changes visited so far, as a measure of the computation done
}

// advance moves on to the next period that has an operation left, unless the current period has one. It returns false
// if s.workDone exceeds limit first.
func (s *arrivalShaper) advance(arrivals *rand.Rand, limit int64) bool {
	for s.nextIndex == len(s.dueTimes) && s.workDone <= limit {
		s.period = s.schedule.Next()
		s.workDone += 1 + int64(len(s.period.Layers))
		length := s.period.End - s.period.Start
		s.carry += s.period.Rate * float64(length) / 1e9
		s.dueTimes = s.dueTimes[:0]
		s.nextIndex = 0
		for ; s.carry >= 0.5; s.carry-- {
			s.dueTimes = append(s.dueTimes, s.period.Start+time.Duration(arrivals.Uint64()%uint64(length)))
		}
		slices.Sort(s.dueTimes)
	}
	return s.nextIndex < len(s.dueTimes)
}

// next returns the due time of the next operation, and sets s.period to the period that contains it.
func (s *arrivalShaper) next(arrivals *rand.Rand) time.Duration {
	s.advance(arrivals, math.MaxInt64)
	s.workDone += int64(len(s.period.Layers))
	s.nextIndex++
	return s.dueTimes[s.nextIndex-1]
}

// nextAt is [Stream.Next] for a closed loop. It applies the load changes that are active at the time now, which must
// not decrease between calls.
func (s *Stream) nextAt(now time.Duration) plan.Row {
	for s.shaper != nil && s.shaper.period.End <= now {
		s.shaper.period = s.shaper.schedule.Next()
	}
	return s.Next()
}

// nextShaped is [Stream.Next] for a load that changes over time.
func (s *Stream) nextShaped() plan.Row {
	var due time.Duration
	if !s.load.Closed {
		due = s.shaper.next(s.arrivalRand)
	}
	s.lastOpID++
	mix := s.load.Mix
	keys := s.space
	size := s.load.ValueSize
	for _, l := range s.shaper.period.Layers {
		if l.Severity < 1 && randUnit(s.shaper.changeRand) > l.Severity {
			continue
		}
		if l.Mix != nil {
			mix = l.Mix
		}
		if l.Keys > 0 {
			keys.count = l.Keys
		}
		if l.Dist != "" {
			keys.dist = l.Dist
			keys.zipfExponent = l.Zipf
			keys.hotKeyShare = l.Hot
		}
		if l.ValueSize > 0 {
			size = l.ValueSize
		}
	}
	row := s.drawRow(mix, keys)
	row.Due = float64(due)
	if size != s.load.ValueSize {
		row.Value = history.WithSizeSuffix(history.Kind(row.Kind), row.Value, size)
	}
	return row
}

// retryRow returns the operation that retries row under the given id. Its value is different but has the same size.
func (s *Stream) retryRow(row plan.Row, id int64) plan.Row {
	if s.buildMultiKeyRequest != nil {
		req := history.Request{Kind: history.Kind(row.Kind), Key: row.Key, Data: history.Data(row.Data)}
		return plan.Row{Op: id, Kind: row.Kind, Key: row.Key, Data: string(s.workload.RetryRequest(req, id).Data)}
	}
	// An application can recognize a retry only if it equals the first attempt, and the read-back expects one value.
	if r := s.load.HTTP.Request(row.Kind); r != nil && r.Verify != nil {
		return plan.Row{Op: id, Kind: row.Kind, Key: row.Key, Value: row.Value}
	}
	again := s.buildRow(id, row.Kind, row.Key)
	if size, ok := history.ParseSizeSuffix(row.Value); ok {
		again.Value = history.WithSizeSuffix(history.Kind(row.Kind), again.Value, size)
	}
	return again
}
