package expect

import (
	"fmt"
	"math"
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Reading is the value of a [Series] statistic, in its unit; a rate is per second.
type Reading struct {
	Value     float64 // an estimate, unless Low and High are equal
	Low, High float64 // the true value lies between them; High may be infinite
	N         int64   // observations
	Of        string  // node and labels of the value; "" for a sum
	What      string  // what the observations are, such as "fsyncs" or "samples"
	Problem   string  // why there is no value
}

// units returns the factor from a reading to the unit of its limit, and that unit as a result names it.
func (s Series) units() (scale float64, unit string) {
	switch form, _ := s.form(); {
	case form == Percent && s.Unit == run.Nanoseconds:
		return 1e-7, "%"
	case form == Percent:
		return 100, "%"
	default:
		units := map[Form]string{Time: "ns", Size: "bytes", ByteRate: "bytes_per_s", Rate: "per_s", Number: "count"}
		return 1, units[form]
	}
}

// Show prints a value in a unit of [run.Expectation].
func Show(v float64, unit string) string {
	switch unit {
	case "ns":
		return quantity.Time(int64(v))
	case "bytes", "bytes_per_s":
		power := 0
		for ; math.Abs(v) >= 1024 && power < 4; power++ {
			v /= 1024
		}
		return quantity.Digits(v) + []string{"B", "KiB", "MiB", "GiB", "TiB"}[power] +
			map[string]string{"bytes_per_s": "/s"}[unit]
	}
	return quantity.Digits(v) + map[string]string{"%": " %", "x": "x", "per_s": "/s"}[unit]
}

func (e *evaluation) telemetry() {
	s := e.s.Series
	l := e.s.Limit
	if r, why := e.unproven(); why != "" {
		e.unclear(r, "%s", why)
		return
	}
	r, show := e.reading()
	scale, unit := s.units()
	limit := l.Value
	switch {
	case r.Problem != "":
		e.unclear(run.TooLittle, "%s", r.Problem)
		return
	case l.Form == Time:
		limit = float64(l.Time)
	case l.Form == Number:
		limit *= s.Scale * scale
	case l.Form == Ratio:
		sp, _ := e.phase(e.reference())
		base, shown := e.read([]Span{sp}, "in "+e.reference())
		if base.Problem == "" && base.Value <= 0 {
			base.Problem = fmt.Sprintf("%s was %s: nothing to compare with", s, shown)
		}
		if base.Problem != "" {
			e.unclear(run.TooLittle, "%s", base.Problem)
			return
		}
		show = show + " vs " + shown
		limit = l.Ratio.Value
		scale = 1
		unit = "x"
		r.Value, r.Low, r.High = r.Value/base.Value, r.Low/base.High, r.High/max(base.Low, math.SmallestNonzeroFloat64)
		if l.Ratio.Percent {
			scale = 100
			unit = "%"
		}
	}
	e.judge(r.Value*scale, limit, unit, s.String()+" "+show)
	// A histogram's bucket excludes its lower bound.
	low, high := math.Nextafter(r.Low*scale, r.High*scale), r.High*scale
	if e.holds(low, limit) != e.holds(high, limit) || e.s.Cmp == "=" && low < limit && limit < high {
		known := "between " + Show(low, unit) + " and " + Show(high, unit)
		if math.IsInf(high, 1) {
			known = "more than " + Show(low, unit)
		}
		if s.Name == Fsync && r.High >= 2*r.Low {
			known += "; target.disk: slowfs has finer buckets"
		}
		e.unclear(run.TooLittle, "%s; but the data show only that it is %s", e.out.Why, known)
	}
}

// reading measures the sentence's own period, and describes the result.
func (e *evaluation) reading() (Reading, string) {
	if e.n.Series == nil {
		return Reading{Problem: "the run's telemetry was not read"}, ""
	}
	if e.s.Series.Stat != CatchUp {
		return e.read(e.spans())
	}
	r := e.n.CatchUp(e.s.Series, slices.DeleteFunc(e.faults(), func(f Fault) bool { return f.End <= 0 }))
	if math.IsInf(r.High, 1) {
		return r, fmt.Sprintf("unknown: %s was still behind the leader %s after the heal", r.Of, Show(r.Value, "ns"))
	}
	return r, fmt.Sprintf("%s on %s", Show(r.Value, "ns"), r.Of)
}

func (e *evaluation) read(spans []Span, words string) (Reading, string) {
	s := e.s.Series
	if total(spans) == 0 {
		return Reading{Problem: fmt.Sprintf("the run has no such period (%s)", words)}, ""
	}
	r := e.n.Series(s, spans)
	if r.Problem != "" {
		r.Problem = fmt.Sprintf("no data for %s %s: %s", s, words, r.Problem)
	}
	scale, unit := s.units()
	value := Show(r.Value*scale, unit)
	if r.Of != "" {
		value += " on " + r.Of
	}
	return r, fmt.Sprintf("%s %s (%d %s)", value, words, r.N, r.What)
}
