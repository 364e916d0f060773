package html

import (
	"fmt"
	"slices"

	"brownout/internal/history"
	"brownout/internal/quantity"
)

// An availability tracks the periods in which operations of one class were due but none succeeded.
type availability struct {
	what  string
	done  []bool // in each hundredth of a second
	due   []bool
	count int64
}

const (
	moment = int64(10e6)  // ns
	gap    = int64(250e6) // the shortest that is told
	longGo = int64(1e6)   // moments: a run of longer than three hours is not watched to its end
)

func (s *availability) add(op *history.Op) {
	s.count++
	set(&s.due, op.Due)
	if op.Outcome == history.OK {
		set(&s.done, op.Return)
	}
}

func set(at *[]bool, ns int64) {
	i := max(ns, 0) / moment
	if i >= longGo {
		return
	}
	for int64(len(*at)) <= i {
		*at = append(*at, false)
	}
	(*at)[i] = true
}

// An Outage is an interval in which no operation of a class succeeded.
type Outage struct {
	Start, End int64
	Text       string
}

// outages returns the silent times, also one that lasts to the end of the load. Where operations come
// seldom, a pause must be ten times as long as is usual between them.
func (s *availability) outages() (out []Outage) {
	if s.count == 0 {
		return nil
	}
	least := max(gap, 10*int64(len(s.due))*moment/s.count)
	last, asked := -1, false
	for i, done := range s.done {
		if done {
			if start, end := int64(last+1)*moment, int64(i)*moment; last >= 0 && asked && end-start >= least {
				out = append(out, Outage{start, end, fmt.Sprintf("No %s succeeded for %s, starting at %s",
					s.what, quantity.Time(end-start), quantity.At(start))})
			}
			last, asked = i, false
		}
		asked = asked || i < len(s.due) && s.due[i]
	}
	if first := slices.Index(s.due[min(last+1, len(s.due)):], true); first >= 0 {
		if start, end := int64(last+1+first)*moment, int64(len(s.due))*moment; end-start >= least {
			text := fmt.Sprintf("No %s succeeded from %s to the end of the load", s.what, quantity.At(start))
			out = append(out, Outage{start, end, text})
		}
	}
	return out
}
