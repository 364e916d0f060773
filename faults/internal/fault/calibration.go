package fault

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"
)

// A Row reports whether this host supports a kind of fault, or how accurately it injected it. `brownout doctor` and
// `brownout calibrate` print rows.
type Row struct {
	Kind        string  `json:"kind"`
	Provider    string  `json:"provider"`
	Requested   string  `json:"requested"`
	MeasuredP50 string  `json:"measured_p50"`
	MeasuredP99 string  `json:"measured_p99"`
	Sigma       string  `json:"sigma"` // standard deviation; for a share, its standard error
	N           int     `json:"n"`
	ErrorPct    float64 `json:"error_pct"`
	SigmaPct    float64 `json:"sigma_pct"` // standard error of ErrorPct, for a share
	ErrorNS     int64   `json:"error_ns"`  // absolute error, for a duration
	InjectNS    int64   `json:"inject_ns"` // time to inject, including InjectUpNS
	HealNS      int64   `json:"heal_ns"`   // time to heal, including HealUpNS
	InjectUpNS  int64   `json:"inject_up_ns"`
	HealUpNS    int64   `json:"heal_up_ns"`
	StolenPct   float64 `json:"stolen_pct"` // hypervisor steal, in percent of the CPU demand
	Verdict     string  `json:"verdict"`    // ok, off, unavailable
	Why         string  `json:"why"`
	Cure        string  `json:"cure"`
	Others      Names   `json:"other_providers"` // other providers that work on this host
}

// Names are a list that is never null in JSON.
type Names []string

// MarshalJSON writes a list.
func (n Names) MarshalJSON() ([]byte, error) {
	if n == nil {
		n = Names{}
	}
	return json.Marshal([]string(n))
}

// Accuracy goals of calibration: the relative error and, for durations, an absolute one (pauses have their own); and
// the time to inject or heal, not counting the target's own startup.
const (
	GoalPct       = 5.0
	GoalTime      = 200 * time.Microsecond
	GoalPausePct  = 3.0
	GoalPauseTime = 5 * time.Millisecond
	GoalChange    = 50 * time.Millisecond
)

// CalmPct is the hypervisor steal, in percent of the CPU demand, above which calibration repeats a row.
const CalmPct = 10.0

// goal is what the dose of a row may be off by.
func (r Row) goal() (pct float64, least time.Duration) {
	switch r.Kind {
	case "process.pause", "gc.pause", "memory.stall":
		return GoalPausePct, GoalPauseTime
	}
	return GoalPct, GoalTime
}

// chance is what chance alone may add to the error of a share, in 95 of 100
// samples of this size.
func (r Row) chance() float64 { return 2 * r.SigmaPct }

// hit reports whether the dose was as exact as it is to be.
func (r Row) hit() bool {
	pct, least := r.goal()
	return math.Abs(r.ErrorPct) <= pct || r.ErrorNS != 0 && time.Duration(r.ErrorNS).Abs() <= least
}

// Unshown returns why a row has too few samples to decide whether it meets the accuracy goal, or "".
func (r Row) Unshown() string {
	pct, _ := r.goal()
	if r.Verdict == RowUnavailable || r.chance() == 0 || !r.hit() && math.Abs(r.ErrorPct)-r.chance() > pct {
		return ""
	}
	if r.hit() && r.chance() <= pct*1.02 { // the sample is as large as it was asked for, give or take
		return ""
	}
	return fmt.Sprintf("error %+.1f%%, with a 95%% confidence interval of ±%.1f%% (n=%d)", r.ErrorPct, r.chance(), r.N)
}

// Missed describes the goals that a row misses, or returns "".
func (r Row) Missed() string {
	var out []string
	late := func(what string, ns int64) {
		if d := time.Duration(ns); d > GoalChange {
			out = append(out, fmt.Sprintf("%s took %s", what, Short(d)))
		}
	}
	switch {
	case r.Verdict == RowUnavailable:
		return ""
	case !r.hit() && r.Unshown() == "":
		out = append(out, fmt.Sprintf("error %+.1f%%", r.ErrorPct))
	case r.Verdict == RowOff:
		out = append(out, "not verified")
	}
	late("injection", r.InjectNS-r.InjectUpNS)
	late("heal", r.HealNS-r.HealUpNS)
	return strings.Join(out, ", ")
}

// Verdicts of a Row.
const (
	RowOK          = "ok"
	RowOff         = "off"         // measured outside the meter's tolerance
	RowUnavailable = "unavailable" // no provider works here
)

// Off returns the relative error of got, in percent.
func Off(got, want float64) float64 { return 100 * (got - want) / want }

// Time fills in a row for a fault whose dose is a duration.
func (r *Row) Time(d, v Dose) {
	want := cmp.Or(d.Duration("add"), d.Duration("length"))
	r.Requested = Short(want)
	r.MeasuredP50 = Short(v.Duration("p50"))
	r.MeasuredP99 = Short(cmp.Or(v.Duration("p99"), v.Duration("max")))
	r.ErrorPct = Off(v.Float("p50_ns"), float64(want))
	r.ErrorNS = int64(v.Duration("p50") - want)
}

// Compare fills in a row that compares one measured number with the requested one.
func (r *Row) Compare(requested, measured float64, format func(float64) string) {
	r.Requested, r.MeasuredP50, r.ErrorPct = format(requested), format(measured), Off(measured, requested)
}

// Prints returns a [Trial.Print] that compares a parameter of the dose with a measured value.
func Prints(param, value string, format func(float64) string) func(r *Row, d, v Dose) {
	return func(r *Row, d, v Dose) { r.Compare(d.Float(param), v.Float(value), format) }
}

// Unit returns a format for multiples of a unit, with four digits.
func Unit(name string, size float64) func(float64) string {
	return func(x float64) string {
		x /= size
		if x >= 1000 { // no exponent
			return fmt.Sprintf("%.0f%s", x, name)
		}
		return fmt.Sprintf("%.4g%s", x, name)
	}
}

// Nanos formats nanoseconds as [Short] does.
func Nanos(ns float64) string { return Short(time.Duration(ns)) }

// Values of [Trial.Print] that several families use.
var (
	PrintDowntime = Prints("restart_ns", "down_ns", Nanos)
	PrintPercent  = Prints("percent", "percent", Unit("%", 1))
)

// Times returns a dose for each value of a duration parameter, in milliseconds.
func Times(name string, millis ...int64) (out []Dose) {
	for _, ms := range millis {
		d := Dose{name + "_ns": ms * int64(time.Millisecond)}
		if name == "length" {
			d["every_ns"] = int64(600 * time.Millisecond)
		}
		out = append(out, d)
	}
	return out
}

// Percents returns a dose for each percentage.
func Percents(ps ...float64) (out []Dose) {
	for _, p := range ps {
		out = append(out, Dose{"percent": p})
	}
	return out
}
