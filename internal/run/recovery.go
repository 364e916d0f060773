package run

// A RecoveryClass describes the state of the service after the last trigger (a fault, load entry or action) ended.
type RecoveryClass string

// Values of [RecoveryClass].
const (
	Recovered       RecoveryClass = "recovered"   // goodput and backlog are back at the baseline's level
	Draining        RecoveryClass = "draining"    // not yet back at the baseline's level, but improving
	Metastable      RecoveryClass = "metastable"  // degraded and not improving, under a load that the baseline served
	Unavailable     RecoveryClass = "unavailable" // served nothing for too long, without overload
	Stuck           RecoveryClass = "stuck"       // still degraded after the load had ended
	Overloaded      RecoveryClass = "overloaded"  // the store could not keep up with the load even in the baseline
	RecoveryUnknown RecoveryClass = "unknown"
)

// Values of [Recovery.SustainedBy]: the mechanisms that keep a metastable failure going.
const (
	ByRetries      = "retries"
	ByLostCapacity = "lost_capacity" // the store serves less than before, without more load
)

// Recovery classifies the time from the end of the last trigger to the end of the load. Goodput is the rate of requests
// that succeeded within the timeout, counted from their due time. Rates and backlog are those of the last seconds.
type Recovery struct {
	Class RecoveryClass `json:"class"`
	Why   string        `json:"why"`
	Start int64         `json:"start_ns"`
	End   int64         `json:"end_ns"`

	// Time is the time from Start to recovery. It is measured for [Recovered] and extrapolated for [Draining]. For
	// [Unavailable], it is the time to the end of the outage or of the phase.
	Time        int64  `json:"time_ns,omitempty"`
	SustainedBy string `json:"sustained_by,omitempty"` // [ByRetries] or [ByLostCapacity], if metastable

	OfferedPerS   float64 `json:"offered_per_s"`
	GoodputPerS   float64 `json:"goodput_per_s"`
	Amplification float64 `json:"amplification"`    // attempts sent for each first attempt
	Backlog       int64   `json:"backlog"`          // requests that were due and not finished
	PoolFull      bool    `json:"client_pool_full"` // most requests waited for one of brownout's own clients

	// Abandoned is the number of timed-out requests that the store may still be working on. It is set only if those
	// requests are the reason why the class is unknown.
	Abandoned int64 `json:"abandoned,omitempty"`

	// BeforeFix classifies the time up to the first fix that came after the trigger. If it is set, Start is the time of
	// that fix.
	BeforeFix *Recovery `json:"before_fix,omitempty"`
}
