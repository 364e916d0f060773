package run

// A ClientLimit is the reason why the load generator could not raise its concurrency. The empty string means none.
type ClientLimit string

// The limits on the load generator's concurrency.
const (
	LimitFixedPool   ClientLimit = "fixed_pool"  // the scenario sets workload.load.clients
	LimitConnections ClientLimit = "connections" // the store did not accept more connections
	LimitHost        ClientLimit = "host"        // the load generator lacked CPU time or had its maximum of clients
	LimitSteal       ClientLimit = "steal"       // the hypervisor took CPU time; only for a [Capacity]
	LimitBusyHost    ClientLimit = "busy_host"   // other programs took CPU time; only for a [Capacity]
)

// Describe returns a noun phrase that completes "limited by", or "" if there is no limit.
func (l ClientLimit) Describe() string {
	switch l {
	case LimitFixedPool:
		return "the fixed pool of workload.load.clients"
	case LimitConnections:
		return "the store's connection limit"
	case LimitHost:
		return "the load generator on this host"
	case LimitBusyHost:
		return "other programs on this host"
	case LimitSteal:
		return "CPU steal on this host"
	}
	return string(l)
}

// A FixedPoolMiss describes a latency limit that the store met, and that was missed in the queue of a fixed pool.
type FixedPoolMiss struct {
	Clients      int   `json:"clients"`
	ServiceNanos int64 `json:"service_ns"` // the limit's statistic, from each request's call to its return
}

// A Capacity is the throughput at which more concurrency stops raising a store's throughput.
type Capacity struct {
	PerS    float64 `json:"per_s"`
	Clients int     `json:"clients"` // the number of concurrent clients that reached PerS
	// Bound is set if the search was limited by something other than the store's speed. PerS is then a lower bound.
	Bound ClientLimit `json:"bound,omitempty"`
}

// PoolData records the utilization of the load generator's pool of clients. A client is busy from an operation's first
// attempt to the end of its last attempt, backoff included. Each slice has one value per interval of length
// [PoolData.IntervalNS], starting at time 0.
type PoolData struct {
	Retries       int64 `json:"retries"`        // number of retries sent
	RetriesDenied int64 `json:"retries_denied"` // number of retries that the retry budget denied
	AllBusyNS     int64 `json:"full_ns"`        // total time in which every client was busy

	IntervalNS               int64   `json:"step_ns"`
	Busy                     []int64 `json:"busy"`        // peak number of busy clients in each interval
	Queued                   []int64 `json:"queued"`      // peak number of operations waiting for a client in each interval
	AllBusyNSPerInterval     []int64 `json:"full_for_ns"` // for each interval, the time in which every client was busy
	RetriesDeniedPerInterval []int64 `json:"denied"`      // for each interval, the retries that the retry budget denied

	// Bound is set if the pool could not grow while operations waited. Clients is its size at that time.
	Bound   ClientLimit `json:"bound,omitempty"`
	Clients int         `json:"clients,omitempty"`
}

// AllBusyFraction returns the fraction of the time from start to end in which every client was busy, or 0 if p is nil.
func (p *PoolData) AllBusyFraction(start, end int64) float64 {
	if p == nil || p.IntervalNS <= 0 || end <= start {
		return 0
	}
	var full float64
	for i := max(start, 0) / p.IntervalNS; i < int64(len(p.AllBusyNSPerInterval)) && i*p.IntervalNS < end; i++ {
		overlap := min(end, (i+1)*p.IntervalNS) - max(start, i*p.IntervalNS)
		full += float64(p.AllBusyNSPerInterval[i]) * float64(overlap) / float64(p.IntervalNS)
	}
	return full / float64(end-start)
}
