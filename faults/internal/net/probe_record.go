package net

import "time"

const (
	// frameHeadersLen is the total size in bytes of a probe's Ethernet, IPv4 and UDP headers.
	frameHeadersLen = etherHeaderLen + ipUDPHeadersLen
	etherHeaderLen  = 14
	ipUDPHeadersLen = 20 + 8
	minProbeSize    = 60 - frameHeadersLen // payload of the shortest Ethernet frame
	probeSize       = 64                   // default payload size in bytes
	mtu             = 1500
)

// A probeRecord records one UDP probe: when it was sent, and whether and when it arrived.
type probeRecord struct {
	sentAt      time.Time     // send time on the monotonic clock
	sentWall    time.Duration // send time on CLOCK_REALTIME
	arrivedWall time.Duration // arrival time of the first copy on CLOCK_REALTIME; 0 until a copy arrives
	copies      int
	corrupted   bool // true if the probe arrived with a changed payload
}

func (p *probeRecord) lost() bool { return p.arrivedWall == 0 }

func (p *probeRecord) arrived() bool { return !p.lost() }

func (p *probeRecord) delay() time.Duration { return p.arrivedWall - p.sentWall }

// probeDelays returns the one-way delays of the probes that arrived.
func probeDelays(ps []probeRecord) (ds []time.Duration) {
	for _, p := range ps {
		if !p.lost() {
			ds = append(ds, p.delay())
		}
	}
	return ds
}

// subtractDelay returns a copy of ds with base subtracted from each element.
func subtractDelay(ds []time.Duration, base time.Duration) []time.Duration {
	out := make([]time.Duration, len(ds))
	for i, d := range ds {
		out[i] = d - base
	}
	return out
}

// An arrivals value summarizes a series of probes.
type arrivals struct {
	Sent   int
	Delays []time.Duration // one-way delays of the probes that arrived, in the order of sending
}

func arrivalsOf(ps []probeRecord) arrivals { return arrivals{Sent: len(ps), Delays: probeDelays(ps)} }

func (a arrivals) lost() proportion { return proportion{a.Sent - len(a.Delays), a.Sent} }

// A proportion is the number of probes or connections with some property (K) out of all that were counted (N).
type proportion struct{ K, N int }

func countProbes(ps []probeRecord, match func(*probeRecord) bool) (s proportion) {
	for i := range ps {
		s.N++
		if match(&ps[i]) {
			s.K++
		}
	}
	return s
}

func (p proportion) fraction() float64 { return float64(p.K) / float64(max(p.N, 1)) }

func (p *proportion) add(more proportion) {
	p.K += more.K
	p.N += more.N
}
