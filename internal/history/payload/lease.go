package payload

import "time"

// A LeaseRequest identifies a lease by its holder. Each acquire uses a new holder name.
type LeaseRequest struct {
	Holder string `json:"holder"`
	TTLMS  int64  `json:"ttl_ms"`
}

// An Acquisition is the reply to an acquire.
type Acquisition struct {
	Acquired bool  `json:"acquired"`
	Token    int64 `json:"token,omitempty"`  // the fencing token
	TTLMS    int64 `json:"ttl_ms,omitempty"` // the granted TTL, if it may differ from the requested one
	// SlackMS is the tolerance of the store's timers, in ms. The store may end a lease this much later, and a deposed
	// leader may acknowledge renewals for twice as long.
	SlackMS int64 `json:"slack_ms,omitempty"`
}

// A Renewal is the reply to a renew.
type Renewal struct {
	Held bool `json:"held"`
}

// An Inspection is the reply to an inspect.
type Inspection struct {
	Holder *string `json:"holder"` // nil if the lock is free
}

// GrantedTTL returns the TTL in the payload of an acquire.
func GrantedTTL(data Raw) time.Duration {
	ms := data.Field("reply").Field("ttl_ms").Number(0)
	if ms <= 0 {
		ms = data.Field("request").Field("ttl_ms").Number(0)
	}
	return time.Duration(ms) * time.Millisecond
}

// HolderOf returns the holder in a request or reply, or "" for none.
func HolderOf(r Raw) string {
	if name := r.Field("holder"); name != "null" {
		return name.Text()
	}
	return ""
}
