package run

// A LoadEntry compares the requested with the offered load for one entry of the scenario's timeline.load, which changes
// the load for a period. Retries are not counted.
type LoadEntry struct {
	ID        string `json:"id"`
	Name      string `json:"name,omitempty"`
	Requested string `json:"requested"` // the requested load, for example "rate 10x, put 100%"
	Start     int64  `json:"start_ns"`
	End       int64  `json:"end_ns"`
	Verified  Bit    `json:"verified"`
	Why       string `json:"why"` // a description of the measurement, or the reason why the entry is not verified

	LoadRates // mean rates over the whole entry
	// Deviation is the largest relative difference between the offered and the requested rate in any one second.
	Deviation float64      `json:"deviation"`
	Seconds   []LoadSecond `json:"seconds"`
	Shares    []LoadShare  `json:"shares,omitempty"`
	// Recovery is the time from the entry's end until performance was back at the baseline's level, or -1 if
	// performance never recovered.
	Recovery int64 `json:"recovery_ns"`
}

// LoadRates holds rates in operations per second. An operation counts as offered when the load generator has it ready
// for a client, and as sent when a client is free to send it.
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
