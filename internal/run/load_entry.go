package run

// A LoadEntry records the requested and the offered load of one entry of timeline.load. Retries do not count.
type LoadEntry struct {
	ID        string `json:"id"`
	Name      string `json:"name,omitempty"`
	Requested string `json:"requested"` // the requested load, for example "rate 10x, put 100%"
	Start     int64  `json:"start_ns"`
	End       int64  `json:"end_ns"`
	Verified  Bit    `json:"verified"`
	Why       string `json:"why"` // the measurement, or why the entry is not verified

	LoadRates // mean rates over the whole entry
	// Deviation is the largest relative difference between the offered and the requested rate in any one second.
	Deviation float64      `json:"deviation"`
	Seconds   []LoadSecond `json:"seconds"`
	Shares    []LoadShare  `json:"shares,omitempty"`
	// time from the entry's end until performance was back at baseline; -1 if it never was
	Recovery int64 `json:"recovery_ns"`
}

// LoadRates are operations per second. An operation is offered when the load generator has it ready for a client, and
// sent when a client is free for it.
type LoadRates struct {
	RequestedPerS float64 `json:"requested_per_s"`
	OfferedPerS   float64 `json:"offered_per_s"`
	SentPerS      float64 `json:"sent_per_s"`
}

// A LoadSecond holds the rates in one second of a load entry. The last LoadSecond of an entry also covers the remaining
// fraction of a second.
type LoadSecond struct {
	Start int64 `json:"start_ns"`
	LoadRates
}

// A LoadShare is the requested and the offered fraction, 0..1, of a load entry's operations that have some property.
type LoadShare struct {
	Name      string  `json:"name"` // the property: a kind of operation, or "hot key"
	Requested float64 `json:"requested"`
	Offered   float64 `json:"offered"`
}

// Label returns the entry's id followed by its name, or by "load" if it has no name.
func (e LoadEntry) Label() string {
	if e.Name == "" {
		return e.ID + " load"
	}
	return e.ID + " " + e.Name
}
