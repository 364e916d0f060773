package html

import (
	"fmt"

	"brownout/internal/history"
	"brownout/internal/quantity"
)

// An outageDetector finds the periods in which operations of one class (reads or writes) were due but none succeeded.
type outageDetector struct {
	opClass                  string
	succeededTicks, dueTicks tickSet
	count                    int64
}

const (
	tickNS      = int64(10e6)  // resolution of a tickSet, in ns
	minOutageNS = int64(250e6) // shortest outage that is reported, in ns
	maxTicks    = int64(1e8)   // capacity of a tickSet: about 11 days
)

func (d *outageDetector) add(op *history.Op) {
	d.count++
	d.dueTicks.set(op.Due)
	if op.Outcome == history.OK {
		d.succeededTicks.set(op.Return)
	}
}

// A tickSet is a bit set with one bit for each 10 ms tick of the run.
type tickSet struct {
	bits []uint64
	n    int // index of the last set bit, plus one
}

func (s *tickSet) set(ns int64) {
	i := max(ns, 0) / tickNS
	if i >= maxTicks {
		return
	}
	for int64(len(s.bits)) <= i/64 {
		s.bits = append(s.bits, 0)
	}
	s.bits[i/64] |= 1 << (i % 64)
	s.n = max(s.n, int(i)+1)
}

func (s *tickSet) has(i int) bool { return i < s.n && s.bits[i/64]&(1<<(i%64)) != 0 }

// An Outage is an interval in which no read, or no write, succeeded.
type Outage struct {
	Start, End int64
	Text       string
}

// outages returns the intervals in which operations were due but none succeeded, including one that lasts until the end
// of the load. An outage must last at least minOutageNS, and ten times the mean interval between operations.
func (d *outageDetector) outages() (out []Outage) {
	if d.count == 0 {
		return nil
	}
	minLength := max(minOutageNS, 10*int64(d.dueTicks.n)*tickNS/d.count)
	last := -1
	anyDue := false
	for i := range d.succeededTicks.n {
		if d.succeededTicks.has(i) {
			if start, end := int64(last+1)*tickNS, int64(i)*tickNS; last >= 0 && anyDue && end-start >= minLength {
				out = append(out, Outage{start, end, fmt.Sprintf("No %s succeeded for %s, starting at %s",
					d.opClass, quantity.Time(end-start), quantity.TimeOffset(start))})
			}
			last = i
			anyDue = false
		}
		anyDue = anyDue || d.dueTicks.has(i)
	}
	first := last + 1
	for first < d.dueTicks.n && !d.dueTicks.has(first) {
		first++
	}
	if start, end := int64(first)*tickNS, int64(d.dueTicks.n)*tickNS; end-start >= minLength {
		text := fmt.Sprintf("No %s succeeded from %s to the end of the load", d.opClass, quantity.TimeOffset(start))
		out = append(out, Outage{start, end, text})
	}
	return out
}
