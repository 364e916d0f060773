package run

// A LoadEntry records the requested and the offered load of one entry of timeline.load. Retries do not count.
type LoadEntry struct {
	ID        string `json:"id"`
	Name      string `json:"name,omitempty"`
	Requested string `json:"requested"` // as in "rate 10x, put 100%"
	Start     int64  `json:"start_ns"`
	End       int64  `json:"end_ns"`
	Verified  Bit    `json:"verified"`
	Why       string `json:"why"` // the measurement, or why the entry is not verified

	LoadRates              // means over the entry
	Deviation float64      `json:"deviation"` // largest relative difference of offered and requested in one second
	Seconds   []LoadSecond `json:"seconds"`
	Shares    []LoadShare  `json:"shares,omitempty"`
	Recovery  int64        `json:"recovery_ns"` // time from the entry's end back to baseline; -1 if never
}

// LoadRates are operations per second. An operation is offered when the load generator has it ready for a client, and
// sent when a client is free for it.
type LoadRates struct {
	RequestedPerS float64 `json:"requested_per_s"`
	OfferedPerS   float64 `json:"offered_per_s"`
	SentPerS      float64 `json:"sent_per_s"`
}

// A LoadSecond is one second of a load entry. The last one also holds the remainder.
type LoadSecond struct {
	Start int64 `json:"start_ns"`
	LoadRates
}

// A LoadShare is the share of a load entry's operations that have a property, 0..1.
type LoadShare struct {
	Name      string  `json:"name"` // a kind of operation, or "hot key"
	Requested float64 `json:"requested"`
	Offered   float64 `json:"offered"`
}

// Label is the entry's id and its name, or "load".
func (e LoadEntry) Label() string {
	if e.Name == "" {
		return e.ID + " load"
	}
	return e.ID + " " + e.Name
}
