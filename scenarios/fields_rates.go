package scenarios

import (
	"errors"
	"fmt"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/plan/delaytrace"
)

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
		return &hintedError{e.Error(), e.Hint}
	}
	if err := checkBounds(p, t.String()); err != nil {
		return &hintedError{fmt.Sprintf("%s: %v", name, err), "check the unit and the column"}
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
