package fault

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"
)

// A Row is one line in the table that `brownout doctor` or `brownout calibrate` prints. It reports whether this host
// supports a kind of fault, or how accurately the fault was injected.
type Row struct {
	Kind        string `json:"kind"`
	Provider    string `json:"provider"`
	Requested   string `json:"requested"`
	MeasuredP50 string `json:"measured_p50"`
	MeasuredP99 string `json:"measured_p99"`
	// the standard deviation of the measurement, or its standard error if it is a proportion
	Sigma string `json:"sigma"`
	// N is the number of samples.
	N int `json:"n"`
	// ErrorPct is the difference between the measured and the requested value, in percent of the requested value.
	ErrorPct float64 `json:"error_pct"`
	SigmaPct float64 `json:"sigma_pct"` // the standard error of ErrorPct, if a proportion was measured
	ErrorNS  int64   `json:"error_ns"`  // the measured minus the requested value, if a duration was measured
	InjectNS int64   `json:"inject_ns"` // the time that the injection took, including InjectUpNS
	HealNS   int64   `json:"heal_ns"`   // the time that the heal took, including HealUpNS
	// InjectUpNS and HealUpNS are the parts of InjectNS and HealNS that were spent waiting for restarted nodes.
	InjectUpNS int64 `json:"inject_up_ns"`
	HealUpNS   int64 `json:"heal_up_ns"`
	// the CPU time that the hypervisor stole during the measurement, in percent of the CPU demand
	StolenPct float64 `json:"stolen_pct"`
	Verdict   string  `json:"verdict"` // RowOK, RowOff or RowUnavailable
	// Why explains a verdict other than RowOK, or why some providers do not work. Cure is the suggested remedy.
	Why    string `json:"why"`
	Cure   string `json:"cure"`
	Others Names  `json:"other_providers"` // the other providers of this kind of fault that work on this host
}

// Names is a list of names that is encoded in JSON as [] instead of null when it is nil.
type Names []string

// MarshalJSON encodes n as a JSON array, even if n is nil.
func (n Names) MarshalJSON() ([]byte, error) {
	if n == nil {
		n = Names{}
	}
	return json.Marshal([]string(n))
}

// CalmPct is the most CPU time, in percent of the CPU demand, that the hypervisor may steal during a calibration
// measurement. Above it, the measurement is repeated.
const CalmPct = 10.0

// These are the values of Row.Verdict.
const (
	RowOK          = "ok"
	RowOff         = "off"         // the measured value was outside the meter's tolerance
	RowUnavailable = "unavailable" // no provider of this kind of fault works on this host
)

// RelativeErrorPct returns the error of got relative to want, in percent.
func RelativeErrorPct(got, want float64) float64 { return 100 * (got - want) / want }

// Time fills in the row for a fault whose intensity is a duration, from the requested and the measured values.
func (r *Row) Time(requested, measured Dose) {
	want := cmp.Or(requested.Duration("add"), requested.Duration("length"))
	r.Requested = FormatDuration(want)
	r.MeasuredP50 = FormatDuration(measured.Duration("p50"))
	r.MeasuredP99 = FormatDuration(cmp.Or(measured.Duration("p99"), measured.Duration("max")))
	r.ErrorPct = RelativeErrorPct(measured.Float("p50_ns"), float64(want))
	r.ErrorNS = int64(measured.Duration("p50") - want)
}

// Compare fills in a row that compares one measured number with the requested one.
func (r *Row) Compare(requested, measured float64, format func(float64) string) {
	r.Requested, r.MeasuredP50, r.ErrorPct = format(requested), format(measured), RelativeErrorPct(measured, requested)
}

// NewRowPrinter returns a function that fills in a [Row] by comparing the requested parameter named param with the
// measured value named value.
func NewRowPrinter(param, value string, format func(float64) string) func(r *Row, d, v Dose) {
	return func(r *Row, d, v Dose) { r.Compare(d.Float(param), v.Float(value), format) }
}

// UnitFormatter returns a function that formats a number as a multiple of the unit with this name and size, with four
// significant digits.
func UnitFormatter(name string, size float64) func(float64) string {
	return func(x float64) string {
		x /= size
		if x >= 1000 { // %.4g would switch to an exponent for large numbers
			return fmt.Sprintf("%.0f%s", x, name)
		}
		return fmt.Sprintf("%.4g%s", x, name)
	}
}

// FormatNanos formats nanoseconds as [FormatDuration] does.
func FormatNanos(ns float64) string { return FormatDuration(time.Duration(ns)) }

// These functions fill in the calibration rows of faults whose intensity is a downtime or a percentage. Several fault
// families share them.
var (
	PrintDowntime = NewRowPrinter("restart_ns", "down_ns", FormatNanos)
	PrintPercent  = NewRowPrinter("percent", "percent", UnitFormatter("%", 1))
)

// DurationParamSets returns one set of fault parameters for each value in millis. In each set, the duration parameter
// called name has that many milliseconds. A fault with a "length" is also set to repeat every 600 ms.
func DurationParamSets(name string, millis ...int64) (out []Dose) {
	for _, ms := range millis {
		d := Dose{name + "_ns": ms * int64(time.Millisecond)}
		if name == "length" {
			d["every_ns"] = int64(600 * time.Millisecond)
		}
		out = append(out, d)
	}
	return out
}

// PercentParamSets returns one set of fault parameters for each percentage, with only the parameter "percent" set.
func PercentParamSets(ps ...float64) (out []Dose) {
	for _, p := range ps {
		out = append(out, Dose{"percent": p})
	}
	return out
}
