package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/plan/delaytrace"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/spec"
)

// maxTraceBytes is the maximum size of a trace file. It is large enough for the maximum number of delays,
// [plan.MaxTraceEntries], even if each row has many columns.
const maxTraceBytes = 16 << 20

// readTrace replaces the value of the fault's parameter p with an explicit list of delays or rates, if the value is
// @FILE or the fault has options such as unit or column. The plan then needs neither the file nor the options.
func (f *Fault) readTrace(p plan.Param) error {
	text := f.Params.String(p.Name)
	o := f.traceOptions()
	name, isFile := strings.CutPrefix(text, "@")
	data := []byte(text)

	var err error
	switch {
	case !f.Params.Has(p.Name):
		return nil
	case isFile:
		if data, err = readTraceFile(name); err != nil {
			return err
		}
	case o == delaytrace.Options{Interval: o.Interval}:
		if p.Type == plan.Durations {
			f.Params[p.Name] = spec.NormalizeDurations(text)
		}
		return checkBounds(p, f.Params[p.Name])
	case p.Type == plan.Rates:
		name = p.Name
		data = []byte(strings.ReplaceAll(text, ",", "\n"))
	default:
		name = p.Name
	}

	if p.Type == plan.Rates {
		err = f.readRates(p, name, data)
	} else {
		err = f.readDelays(p, name, data)
	}
	if e, ok := errors.AsType[*delaytrace.Error](err); ok {
		return &spec.HintedError{Msg: e.Error(), Hint: e.Hint}
	}
	return err
}

func (f *Fault) readDelays(p plan.Param, name string, data []byte) error {
	r, err := delaytrace.Read(name, data, delaytrace.Delay, f.traceOptions())
	if err != nil {
		return err
	}
	t, err := r.Delays()
	if err != nil {
		return err
	}

	words := make([]string, len(t.Delays))
	for i, d := range t.Delays {
		words[i] = strings.Replace(d.String(), "µ", "u", 1)
	}
	list := strings.Join(words, ", ")
	if err := checkBounds(p, list); err != nil {
		longest := slices.MaxFunc(r.Samples, func(a, b delaytrace.Sample) int { return cmp.Compare(a.Value, b.Value) })
		return &spec.HintedError{
			Msg:  fmt.Sprintf("%s:%d: the longest delay of the trace: %v", name, longest.Line, err),
			Hint: "check the unit and the column, which give " + quantity.Duration(time.Duration(longest.Value)),
		}
	}

	if t.Interval > 0 {
		f.Params["interval_ns"] = int64(t.Interval)
	}
	f.setTrace(p, list, t.Source)
	return nil
}

func (f *Fault) readRates(p plan.Param, name string, data []byte) error {
	r, err := delaytrace.Read(name, data, delaytrace.Rate, f.traceOptions())
	if err != nil {
		return err
	}
	t, err := r.Rates()
	if err != nil {
		return err
	}

	if err := checkBounds(p, t.String()); err != nil {
		return &spec.HintedError{Msg: fmt.Sprintf("%s: %v", name, err), Hint: "check the unit and the column"}
	}
	f.setTrace(p, t.String(), r.Source)
	return nil
}

// traceOptions returns the fault's parameters that control how a trace is read.
func (f *Fault) traceOptions() delaytrace.Options {
	return delaytrace.Options{
		Unit:     f.Params.String("unit"),
		Column:   f.Params.String("column"),
		Decimal:  f.Params.String("decimal"),
		Interval: f.Params.Duration("interval"),
	}
}

// setTrace stores the parsed trace list in the parameter p, and removes the parameters that only control how the trace
// is read. For a trace from a file, the default trace_name is the file's name plus source.
func (f *Fault) setTrace(p plan.Param, list, source string) {
	name, isFile := strings.CutPrefix(f.Params.String(p.Name), "@")
	f.Params[p.Name] = list
	for _, option := range []string{"unit", "column", "decimal"} {
		delete(f.Params, option)
	}
	if isFile && !f.Params.Has("trace_name") {
		f.Params["trace_name"] = strings.TrimSuffix(filepath.Base(name)+": "+source, ": ")
	}
}

func readTraceFile(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxTraceBytes+1))
	if err == nil && len(data) > maxTraceBytes {
		msg := fmt.Sprintf("%s is larger than %s", name, quantity.Size(maxTraceBytes))
		return nil, &spec.HintedError{
			Msg:  msg,
			Hint: fmt.Sprintf("truncate it, for example with head -n %d", plan.MaxTraceEntries),
		}
	}
	return data, err
}

// checkRateBounds is [checkBounds] for a bandwidth trace. The bounds apply to the highest rate.
func checkRateBounds(p plan.Param, list string) error {
	t, err := plan.ParseRates(list)
	if err != nil {
		return err
	}
	p.Type = plan.BitRate
	if err := checkBounds(p, t.Peak()); err != nil {
		return fmt.Errorf("the highest rate of the trace: %w", err)
	}
	return nil
}
