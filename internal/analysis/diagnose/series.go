package diagnose

import (
	"sort"

	"brownout/internal/stats"
)

// A series is one number of one node over time. Counters are kept as what was added since
// the first sample, so that a program's restart takes nothing back.
type series struct {
	counter    bool
	way        bool    // how long packets were under way, told when they arrive
	last       float64 // as sampled
	resolution int64   // a sample that follows another one sooner replaces it; 0 keeps all
	t          []int64
	v          []float64
}

// wayEvery is how often a packet is sent to find out how long it is under way, in ns.
const wayEvery = int64(100e6)

func (s *series) add(t int64, v float64) {
	if n := len(s.t); n > 0 && t <= s.t[n-1] {
		return // two samples of one instant
	}
	if s.counter {
		grown := 0.0
		if len(s.v) > 0 {
			grown = v - s.last
			if grown < 0 {
				grown = v // it began anew
			}
			grown += s.v[len(s.v)-1]
		}
		s.last = v
		v = grown
	}
	if n := len(s.t); n > 1 && s.t[n-1]-s.t[n-2] < s.resolution {
		s.t = s.t[:n-1]
		s.v = s.v[:n-1]
	}
	// No packet arrived since the last sample, but this one was under way.
	if n := len(s.t); s.way && n > 0 && s.resolution == 0 {
		for at := max(s.t[n-1]+wayEvery, t-int64(v)); at+wayEvery/2 < t; at += wayEvery {
			s.t = append(s.t, at)
			s.v = append(s.v, v)
		}
	}
	s.t = append(s.t, t)
	s.v = append(s.v, v)
}

// longestGap is how far two samples may be apart for what is between them to be known.
const longestGap = 3e9

// at is a counter's value at t, between two samples by the line through them.
func (s *series) at(t int64) (float64, bool) {
	i := sort.Search(len(s.t), func(i int) bool { return s.t[i] >= t })
	switch {
	case i == len(s.t):
		return 0, false
	case s.t[i] == t:
		return s.v[i], true
	case i == 0 || s.t[i]-s.t[i-1] > longestGap+s.resolution:
		return 0, false
	}
	share := float64(t-s.t[i-1]) / float64(s.t[i]-s.t[i-1])
	return s.v[i-1] + share*(s.v[i]-s.v[i-1]), true
}

// grown is by how much a counter grew between two times; the last sample counts for the
// end if it is less than a gap before it.
func (s *series) grown(from, to int64) (float64, bool) {
	if s == nil || len(s.t) == 0 {
		return 0, false
	}
	end := s.t[len(s.t)-1]
	if to > end && to-end < longestGap && end > from {
		to = end
	}
	from = max(from, s.t[0])
	a, ok := s.at(from)
	b, ok2 := s.at(to)
	return b - a, ok && ok2 && to > from
}

// burst is the typical growth of a counter of time without a pause, weighted by that growth: the length of the stall
// that a random instant of a stall lies in. Stalls within one interval of the samples count as one.
func (s *series) burst(from, to int64) float64 {
	if s == nil {
		return 0
	}
	var sum, squares, burst float64
	i := max(sort.Search(len(s.t), func(i int) bool { return s.t[i] > from }), 1)
	for ; i < len(s.t) && s.t[i-1] < to; i++ {
		grown := s.v[i] - s.v[i-1]
		squares += grown * (2*burst + grown)
		sum += grown
		burst += grown
		if grown < 0.9*float64(s.t[i]-s.t[i-1]) {
			burst = 0
		}
	}
	return min(squares/max(sum, 1), longestGap)
}

// rate is how fast a counter grew, per ns.
func (s *series) rate(from, to int64) (float64, bool) {
	if s == nil || len(s.t) == 0 {
		return 0, false
	}
	from, to = max(from, s.t[0]), min(to, s.t[len(s.t)-1])
	g, ok := s.grown(from, to)
	return g / float64(max(to-from, 1)), ok
}

// within returns the samples of a gauge from one time until before another.
func (s *series) within(from, to int64) []float64 {
	if s == nil {
		return nil
	}
	i := sort.Search(len(s.t), func(i int) bool { return s.t[i] >= from })
	j := sort.Search(len(s.t), func(i int) bool { return s.t[i] >= to })
	return s.v[i:max(i, j)]
}

func (s *series) mean(from, to int64) (float64, bool) {
	v := s.within(from, to)
	if len(v) == 0 {
		return 0, false
	}
	return total(v) / float64(len(v)), true
}

func total(v []float64) (sum float64) {
	for _, x := range v {
		sum += x
	}
	return sum
}

// median is 0 without values.
func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	return stats.UpperQuantile(v, 0.5)
}

func average(v []float64) float64 { return total(v) / float64(max(len(v), 1)) }
