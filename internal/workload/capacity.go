package workload

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// Rules of the capacity search.
const (
	// minGain is the factor by which more clients must raise the throughput. A smaller gain counts as noise.
	minGain = 1.1
	// minLinearScaling is the fraction of a proportional gain above which the store is still far from its capacity.
	minLinearScaling = 0.85
	// samplesAtCapacity is how often the best level is measured. The highest single sample would overstate it.
	samplesAtCapacity = 3
	// maxGeneratorUtilization is the fraction of its CPUs above which the load generator is the bottleneck.
	maxGeneratorUtilization = 0.85
)

// A capacitySearch decides, without I/O, which number of clients to measure next. It raises that number until the
// throughput flattens, and then repeats the best level. If the repetitions change the picture, the search goes on.
type capacitySearch struct {
	minClients, maxClients int
	limit                  run.ClientLimit // the reason for maxClients
	timeout                time.Duration   // of one operation
	levels                 []level         // in ascending order of clients
}

// A level holds the measurements of a closed loop with one number of clients.
type level struct {
	clients int
	samples []throughputSample
}

// A throughputSample is one measurement of a closed loop.
type throughputSample struct {
	perS                 float64 // successful operations per second
	latency              time.Duration
	generatorUtilization float64 // the fraction of its CPUs that the load generator used
}

func (l level) median(of func(throughputSample) float64) float64 {
	var values []float64
	for _, s := range l.samples {
		values = append(values, of(s))
	}
	return stats.Median(values)
}

func (l level) perS() float64 { return l.median(func(s throughputSample) float64 { return s.perS }) }

func (l level) latency() time.Duration {
	return time.Duration(l.median(func(s throughputSample) float64 { return float64(s.latency) }))
}

// add records a sample for the number of clients that [capacitySearch.next] returned.
func (s *capacitySearch) add(clients int, sample throughputSample) {
	i := slices.IndexFunc(s.levels, func(l level) bool { return l.clients == clients })
	if i < 0 {
		i = len(s.levels)
		s.levels = append(s.levels, level{clients: clients})
	}
	s.levels[i].samples = append(s.levels[i].samples, sample)
}

// restrict lowers the maximum number of clients, and forgets the levels above it.
func (s *capacitySearch) restrict(clients int, limit run.ClientLimit) {
	s.maxClients = max(clients, s.minClients)
	s.limit = limit
	s.levels = slices.DeleteFunc(s.levels, func(l level) bool { return l.clients > s.maxClients })
}

// next returns the number of clients to measure, or 0 if the search is complete.
func (s *capacitySearch) next() int {
	if len(s.levels) == 0 {
		return s.minClients
	}
	if top := s.top(); top.clients < s.maxClients && !s.hasFlattened() {
		return min(top.clients*s.growthFactor(), s.maxClients)
	}
	if best := s.best(); len(best.samples) < samplesAtCapacity {
		return best.clients
	}
	return 0
}

// result returns the capacity that the samples so far show. There must be at least one.
func (s *capacitySearch) result() run.Capacity {
	best := s.best()
	c := run.Capacity{PerS: best.perS(), Clients: best.clients}

	utilization := best.median(func(s throughputSample) float64 { return s.generatorUtilization })
	if utilization > maxGeneratorUtilization {
		c.Bound = run.LimitHost
	} else if !s.hasFlattened() {
		c.Bound = s.limit
	}
	return c
}

func (s *capacitySearch) top() level { return s.levels[len(s.levels)-1] }

// growthFactor returns 4 while the throughput is proportional to the clients, as it is over a slow link, and else 2.
func (s *capacitySearch) growthFactor() int {
	top := s.top()
	if len(s.levels) < 2 || 4*top.latency() > s.timeout {
		return 2
	}
	previous := s.levels[len(s.levels)-2]
	if top.perS()/float64(top.clients) < minLinearScaling*previous.perS()/float64(previous.clients) {
		return 2
	}
	return 4
}

// hasFlattened reports whether the last two levels brought no gain. One level could be noise, so a single doubling
// suffices only if there can be no further level, or if its requests would time out.
func (s *capacitySearch) hasFlattened() bool {
	top := s.top()
	if fastest(s.levels).perS() == 0 {
		return true
	}

	// Compare with the levels that have at most half as many clients.
	split := slices.IndexFunc(s.levels, func(l level) bool { return 2*l.clients > top.clients })
	if canDouble := top.clients < s.maxClients && 2*top.latency() < s.timeout; canDouble {
		split = min(split, len(s.levels)-2)
	}
	return split > 0 && fastest(s.levels[split:]).perS() < minGain*fastest(s.levels[:split]).perS()
}

// best returns the fastest level, unless a level with more samples is within the noise of it.
func (s *capacitySearch) best() level {
	peak := fastest(s.levels)
	best := peak
	for _, l := range s.levels {
		if len(l.samples) > len(best.samples) && minGain*l.perS() > peak.perS() {
			best = l
		}
	}
	return best
}

func fastest(levels []level) level {
	return slices.MaxFunc(levels, func(a, b level) int { return cmp.Compare(a.perS(), b.perS()) })
}
