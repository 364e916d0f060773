package run

// A RecoveryClass says what became of the service after the last trigger (fault, load entry or action) ended.
type RecoveryClass string

// Recovery classes.
const (
	Recovered       RecoveryClass = "recovered"   // goodput and backlog are back at the baseline's level
	Draining        RecoveryClass = "draining"    // not back yet, but improving
	Metastable      RecoveryClass = "metastable"  // down and not improving, under a load that the baseline served
	Unavailable     RecoveryClass = "unavailable" // served nothing for too long, without overload
	Stuck           RecoveryClass = "stuck"       // down, also after the load had ended
	Overloaded      RecoveryClass = "overloaded"  // the baseline already did not keep up with the load
	RecoveryUnknown RecoveryClass = "unknown"
)

// What sustains a metastable failure.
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

	// Time is the time from Start to recovery: measured if recovered, extrapolated if draining. If unavailable, it is
	// the time to the end of the outage or of the phase.
	Time        int64  `json:"time_ns,omitempty"`
	SustainedBy string `json:"sustained_by,omitempty"` // [ByRetries] or [ByLostCapacity], if metastable

	OfferedPerS   float64 `json:"offered_per_s"`
	GoodputPerS   float64 `json:"goodput_per_s"`
	Amplification float64 `json:"amplification"`    // attempts sent for each first attempt
	Backlog       int64   `json:"backlog"`          // requests that were due and not finished
	PoolFull      bool    `json:"client_pool_full"` // most requests waited for one of brownout's own clients

	// Abandoned is set if the class is unknown because the store may still work on so many requests that timed out.
	Abandoned int64 `json:"abandoned,omitempty"`

	// BeforeFix classifies the time up to the first fix that came after the trigger. Start is then that fix's time.
	BeforeFix *Recovery `json:"before_fix,omitempty"`
}
