package run

// A RecoveryClass describes the state of the service after the last disturbance (a fault, a load change or an operator
// action) had ended.
type RecoveryClass string

// Values of [RecoveryClass].
const (
	Recovered       RecoveryClass = "recovered"   // goodput and backlog are back at the baseline's level
	Draining        RecoveryClass = "draining"    // not yet back at the baseline's level, but improving
	Metastable      RecoveryClass = "metastable"  // degraded and not improving, under a load that the baseline served
	Unavailable     RecoveryClass = "unavailable" // served no request for too long, without being overloaded
	Stuck           RecoveryClass = "stuck"       // still degraded after the load had ended
	Overloaded      RecoveryClass = "overloaded"  // the store could not keep up with the load even in the baseline
	RecoveryUnknown RecoveryClass = "unknown"
)

// Values of [Recovery.SustainedBy]: the mechanisms that keep a metastable failure going.
const (
	SustainedByRetries      = "retries"
	SustainedByLostCapacity = "lost_capacity" // the store's capacity is lower than before, at the same load
)

// Recovery describes the state of the service from the end of the last disturbance (a fault, a load change or an
// operator action) to the end of the load. Goodput is the rate of requests that succeeded within the timeout, counted
// from their scheduled send time. The rates and the backlog are measured over the last seconds of the period.
type Recovery struct {
	Class RecoveryClass `json:"class"`
	Why   string        `json:"why"`
	Start int64         `json:"start_ns"`
	End   int64         `json:"end_ns"`

	// Time is the time from Start to recovery. It is measured for [Recovered] and extrapolated for [Draining]. For
	// [Unavailable], it is the time to the end of the outage or of the phase.
	Time        int64  `json:"time_ns,omitempty"`
	SustainedBy string `json:"sustained_by,omitempty"` // [SustainedByRetries] or [SustainedByLostCapacity], if metastable

	OfferedPerS   float64 `json:"offered_per_s"`
	GoodputPerS   float64 `json:"goodput_per_s"`
	Amplification float64 `json:"amplification"`    // mean number of attempts per request, retries included
	Backlog       int64   `json:"backlog"`          // number of requests that were due and had not finished
	PoolFull      bool    `json:"client_pool_full"` // whether most requests waited for one of brownout's own clients

	// Abandoned is the number of timed-out requests that the store may still be working on. It is set only if those
	// requests are the reason why the class is unknown.
	Abandoned int64 `json:"abandoned,omitempty"`

	// BeforeFix describes the time up to the first fix that was applied after the disturbance. If BeforeFix is set,
	// Start is the time of that fix.
	BeforeFix *Recovery `json:"before_fix,omitempty"`
}
