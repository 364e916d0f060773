package plan

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/quantity"
)

// LoadKind is the name by which an expectation selects all load entries, just as a fault kind selects all faults of
// that kind.
const LoadKind = "load"

// HotDist is the name of the key distribution that sends a fraction of the operations to the key [HotKey], and the rest
// uniformly to the other keys.
const HotDist, HotKey = "hot", "k0"

// A LoadEntry is one entry of timeline.load. It changes an open-loop load for a period. A zero field leaves that
// property of the load unchanged. Where entries overlap, the entry that started later applies on top of the earlier
// one.
type LoadEntry struct {
	ID    string        `json:"id"` // l1, l2, ... in the order of the scenario file
	Name  string        `json:"name,omitempty"`
	Start time.Duration `json:"start_ns"`
	End   time.Duration `json:"end_ns"`
	LoadChange
	// Profile varies the entry's intensity over time: 0 is the load without the entry, and 1 is the full change.
	Profile *Profile `json:"profile,omitempty"`
	Line    int      `json:"line"`
}

// A LoadChange holds the properties of the load that a [LoadEntry] changes. At most one of Factor, Rate, OfMax and Idle
// is set.
type LoadChange struct {
	// Factor multiplies the load's rate.
	Factor float64 `json:"rate_factor,omitempty"`
	Rate   float64 `json:"rate_per_s,omitempty"`
	// rate as a fraction of the calibrated maximum throughput; may exceed 1
	OfMax     float64 `json:"rate_of_max,omitempty"`
	Idle      bool    `json:"idle,omitempty"` // sets the rate to 0
	Mix       []Share `json:"mix,omitempty"`
	ValueSize int     `json:"value_bytes,omitempty"`
	Keys      int     `json:"keys,omitempty"` // if set, the load uses only the first Keys keys
	Dist      string  `json:"dist,omitempty"`
	// Zipf is the exponent of the zipf key distribution.
	Zipf float64 `json:"zipf,omitempty"`
	Hot  float64 `json:"hot,omitempty"` // the fraction of operations that go to [HotKey], 0..1
}

// String describes the change, as in "rate 10x, put 100%".
func (c LoadChange) String() string {
	var parts []string
	add := func(set bool, format string, a ...any) {
		if set {
			parts = append(parts, fmt.Sprintf(format, a...))
		}
	}
	percent := func(share float64) string { return quantity.Percent(math.Round(share*1e6) / 1e4) }
	add(c.Factor > 0, "rate %gx", c.Factor)
	add(c.Rate > 0 || c.Idle, "rate %s", quantity.PerSecond(c.Rate))
	add(c.OfMax > 0, "rate %s of max", percent(c.OfMax))
	for _, m := range c.Mix {
		add(true, "%s %s", m.Kind, percent(m.P))
	}
	add(c.ValueSize > 0, "value %s", quantity.Size(int64(c.ValueSize)))
	add(c.Keys > 0, "keys %d", c.Keys)
	add(c.Dist == "zipf", "zipf %g", c.Zipf)
	add(c.Dist == HotDist, "hot key %s", percent(c.Hot))
	add(c.Dist == "uniform" || c.Dist == "sequential", "%s keys", c.Dist)
	return strings.Join(parts, ", ")
}

// Text describes the entry's change and its profile.
func (e LoadEntry) Text() string {
	if e.Profile == nil {
		return e.LoadChange.String()
	}
	return e.LoadChange.String() + ", " + e.Profile.String()
}

// NeedsMax reports whether any rate of the load is given as a fraction of the maximum throughput, which must then be
// measured first.
func (l Load) NeedsMax() bool {
	return l.OfMax > 0 || slices.ContainsFunc(l.Entries, func(e LoadEntry) bool { return e.OfMax > 0 })
}

// Calibrated returns the load with every rate that is a fraction of the maximum throughput, maxPerS, converted to an
// absolute rate. A load without entries is returned unchanged.
func (l Load) Calibrated(maxPerS float64) Load {
	if l.Entries == nil || maxPerS <= 0 {
		return l
	}
	l.Rate = cmp.Or(l.Rate, l.OfMax*maxPerS)
	l.OfMax = 0
	l.Entries = slices.Clone(l.Entries)
	for i := range l.Entries {
		e := &l.Entries[i]
		e.Rate = cmp.Or(e.Rate, e.OfMax*maxPerS)
		e.OfMax = 0
	}
	return l
}

// Kinds returns the kinds of operations that the load or one of its entries sends.
func (l Load) Kinds() (kinds []string) {
	add := func(mix []Share) {
		for _, m := range mix {
			if !slices.Contains(kinds, m.Kind) {
				kinds = append(kinds, m.Kind)
			}
		}
	}
	add(l.Mix)
	for _, e := range l.Entries {
		add(e.Mix)
	}
	return kinds
}

// Requested returns the number of operations that an open-loop load requests between two times. The load must have been
// converted with [Load.Calibrated].
func (l Load) Requested(from, to time.Duration) float64 { return l.RequestedOf("", from, to) }

// RequestedOf is like [Load.Requested] for one kind of operation, or for all if kind is "".
func (l Load) RequestedOf(kind string, from, to time.Duration) (ops float64) {
	for s := l.Schedule(from); ; {
		slot := s.Next()
		if slot.Start >= to {
			return ops
		}
		ops += slot.Rate * (min(slot.End, to) - slot.Start).Seconds() * l.ShareOf(kind, slot)
	}
}

// ShareOf returns the fraction of a slot's operations that are of a kind. It is 1 if kind is "".
func (l Load) ShareOf(kind string, slot Slot) (share float64) {
	if kind == "" {
		return 1
	}

	shareIn := func(mix []Share) float64 {
		if i := slices.IndexFunc(mix, func(s Share) bool { return s.Kind == kind }); i >= 0 {
			return mix[i].P
		}
		return 0
	}
	share = shareIn(l.Mix)
	for _, layer := range slot.Layers {
		if layer.Mix != nil {
			share += layer.Severity * (shareIn(layer.Mix) - share)
		}
	}
	return share
}

// slotLength is the longest time for which a [Slot] holds the requested load constant.
const slotLength = 20 * time.Millisecond

// A Slot is a short period in which the requested load is constant.
type Slot struct {
	Start, End time.Duration
	Rate       float64 // operations per second, with load entries, load.thin and time slices applied
	Layers     []Layer // the active load entries, the latest last; valid until the next slot
}

// A Layer is a load entry that is active in a [Slot]. The entry's mix, keys and value size apply to the fraction
// Severity of the slot's operations.
type Layer struct {
	*LoadEntry
	Severity float64
}

// A Schedule divides a calibrated open-loop load into consecutive slots of constant load. The load generator sends
// operations according to the slots, and the verification of load entries compares the history with the same slots.
type Schedule struct {
	load           Load
	nextSlotStart  time.Duration
	pendingEntries []LoadEntry
	activeLayers   []Layer
}

// Schedule returns the slots of the load, starting at the time from.
func (l Load) Schedule(from time.Duration) *Schedule {
	return &Schedule{load: l, nextSlotStart: from, pendingEntries: l.Entries}
}

// Next returns the next slot. The multiplications in Next have explicit float64 conversions, which prevent fused
// multiply-add, so that a plan is the same on every processor.
func (s *Schedule) Next() Slot {
	for ; len(s.pendingEntries) > 0 && s.pendingEntries[0].Start <= s.nextSlotStart; s.pendingEntries = s.pendingEntries[1:] {
		s.activeLayers = append(s.activeLayers, Layer{LoadEntry: &s.pendingEntries[0]})
	}
	s.activeLayers = slices.DeleteFunc(s.activeLayers, func(l Layer) bool { return l.End <= s.nextSlotStart })
	slot := Slot{Start: s.nextSlotStart, End: (s.nextSlotStart/slotLength + 1) * slotLength, Rate: s.load.Rate, Layers: s.activeLayers}
	if len(s.pendingEntries) > 0 {
		slot.End = min(slot.End, s.pendingEntries[0].Start)
	}
	for i := range s.activeLayers {
		l := &s.activeLayers[i]
		var until time.Duration
		l.Severity, until = l.severityAt(s.nextSlotStart)
		slot.End = min(slot.End, until)
		if full := cmp.Or(l.Rate, float64(l.Factor*slot.Rate)); full > 0 || l.Idle {
			slot.Rate += float64(l.Severity * (full - slot.Rate))
		}
	}
	share := 1.0
	for _, t := range s.load.Thin {
		if t.At > s.nextSlotStart {
			slot.End = min(slot.End, t.At)
			break
		}
		share = t.To
	}
	if t := s.load.Turns; t != nil {
		slot.End = min(slot.End, (s.nextSlotStart/t.Slice+1)*t.Slice)
		if !t.Has(s.nextSlotStart) {
			share = 0
		}
	}
	slot.Rate *= share
	s.nextSlotStart = slot.End
	return slot
}

// severityAt returns the entry's severity in the [Slot] that starts at the given time, and the time at which the
// severity next jumps. A ramp or a sine wave changes smoothly, from each Slot to the next; a fault with the same
// profile changes in coarser steps.
func (e *LoadEntry) severityAt(at time.Duration) (severity float64, until time.Duration) {
	p := e.Profile
	mid := float64(at - e.Start + slotLength/2)
	switch {
	case p != nil && p.Ramp > 0:
		return min(mid/float64(p.Ramp), 1), e.End
	case p != nil && p.Sine > 0:
		return math.Round(500*(1-math.Cos(2*math.Pi*mid/float64(p.Sine)))) / 1000, e.End
	}
	severity, until = p.At(at - e.Start)
	if until == 0 {
		return severity, e.End
	}
	return severity, min(e.Start+until, e.End)
}
