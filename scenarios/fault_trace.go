package scenarios

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/plan/delaytrace"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/spec"
)

// maxTraceBytes is the maximum size of a trace file. It is large enough for the maximum number of delays,
// [plan.MaxTraceEntries], even if each row has many columns.
const maxTraceBytes = 16 << 20

// readDelayTrace replaces the value of the fault's parameter p with an explicit list of delays, if the value is @FILE
// or the fault has options such as unit or column. The plan then needs neither the file nor the options.
func (f *Fault) readDelayTrace(p plan.Param) error {
	text := f.Params.String(p.Name)
	o := f.traceOptions()
	name, isFile := strings.CutPrefix(text, "@")
	data := []byte(text)
	switch {
	case !f.Params.Has(p.Name):
		return nil
	case isFile:
		var err error
		if data, err = readTraceFile(name); err != nil {
			return err
		}
	case o == delaytrace.Options{}:
		f.Params[p.Name] = spec.NormalizeDurations(text)
		return checkBounds(p, f.Params[p.Name])
	default:
		name = p.Name
	}
	t, err := delaytrace.Read(name, data, o)
	if e, ok := errors.AsType[*delaytrace.Error](err); ok {
		return &spec.HintedError{Msg: e.Error(), Hint: e.Hint}
	}
	t = f.replayByTime(t)
	if len(t.Delays) > plan.MaxTraceEntries {
		msg := fmt.Sprintf("%s:%d: the trace has %d delays; at most %d",
			name, t.Lines[plan.MaxTraceEntries], len(t.Delays), plan.MaxTraceEntries)
		return &spec.HintedError{
			Msg:  msg,
			Hint: fmt.Sprintf("truncate it, for example with head -n %d", t.Lines[plan.MaxTraceEntries]-1),
		}
	}
	words := make([]string, len(t.Delays))
	for i, d := range t.Delays {
		words[i] = strings.Replace(d.String(), "µ", "u", 1)
	}
	list := strings.Join(words, ", ")
	if err := checkBounds(p, list); err != nil {
		longest := slices.Max(t.Delays)
		msg := fmt.Sprintf("%s:%d: the longest delay of the trace: %v", name, t.Lines[slices.Index(t.Delays, longest)],
			err)
		return &spec.HintedError{Msg: msg, Hint: "check the unit and the column, which give " +
			quantity.Duration(longest)}
	}
	f.setTrace(p, list, t.Source)
	return nil
}

// replayByTime returns a recording whose delays each last for its interval, if it has one and the fault can do that.
func (f *Fault) replayByTime(t delaytrace.Trace) delaytrace.Trace {
	kind, _ := plan.LookupKind(f.Kind)
	interval, canReplay := kind.Param("interval")
	if t.Interval == 0 || !canReplay {
		return t
	}

	if !f.Params.Has(interval.Key()) {
		f.Params[interval.Key()] = int64(t.Interval)
	}
	return t.ByTime(plan.MaxTraceEntries + 1)
}

// traceOptions returns the fault's parameters that control how a trace is read.
func (f *Fault) traceOptions() delaytrace.Options {
	return delaytrace.Options{
		Unit: f.Params.String("unit"), Column: f.Params.String("column"), Decimal: f.Params.String("decimal"),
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

// readBandwidthTrace is like [Fault.readDelayTrace], but for a trace of bandwidth limits over time.
func (f *Fault) readBandwidthTrace(p plan.Param) error {
	text := f.Params.String(p.Name)
	name, isFile := strings.CutPrefix(text, "@")
	data := []byte(strings.ReplaceAll(text, ",", "\n"))
	switch {
	case !f.Params.Has(p.Name):
		return nil
	case isFile:
		var err error
		if data, err = readTraceFile(name); err != nil {
			return err
		}
	case f.traceOptions() == delaytrace.Options{}:
		return checkBounds(p, text)
	default:
		name = p.Name
	}
	t, source, err := delaytrace.ReadRates(name, data, f.traceOptions())
	if e, ok := errors.AsType[*delaytrace.Error](err); ok {
		return &spec.HintedError{Msg: e.Error(), Hint: e.Hint}
	}
	if err := checkBounds(p, t.String()); err != nil {
		return &spec.HintedError{Msg: fmt.Sprintf("%s: %v", name, err), Hint: "check the unit and the column"}
	}
	f.setTrace(p, t.String(), source)
	return nil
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
