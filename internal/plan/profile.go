package plan

import (
	"fmt"
	"math"
	"time"
)

// A Profile is a fault's severity over time. Severity 1 is the fault as written in the scenario, and 0 is no fault.
// Exactly one of Ramp, Step, Sine, Flap and Trace is set.
type Profile struct {
	Ramp  time.Duration `json:"ramp_ns,omitempty"`  // time to rise from 0 to 1; severity then stays at 1
	Step  int           `json:"step,omitempty"`     // number of equal steps up to 1
	Every time.Duration `json:"every_ns,omitempty"` // length of each step
	Sine  time.Duration `json:"sine_ns,omitempty"`  // period of a wave from 0 to 1 and back
	Flap  time.Duration `json:"flap_ns,omitempty"`  // period of alternating between 1 and 0
	Duty  float64       `json:"duty,omitempty"`     // fraction of the Flap period with severity 1, 0..1
	Trace []Point       `json:"trace,omitempty"`    // recorded severities; the last one lasts until the fault ends
}

// DefaultDuty is the default value of [Profile.Duty].
const DefaultDuty = 0.5

// A Point is one entry of [Profile.Trace]. It sets the severity from the time At onwards, relative to the fault's
// start.
type Point struct {
	At       time.Duration `json:"at_ns"`
	Severity float64       `json:"severity"`
}

// String formats a profile in scenario syntax, without braces.
func (p *Profile) String() string {
	switch {
	case p.Ramp > 0:
		return fmt.Sprintf("ramp: %s", p.Ramp)
	case p.Step > 0:
		return fmt.Sprintf("step: %d, every: %s", p.Step, p.Every)
	case p.Sine > 0:
		return fmt.Sprintf("sine: %s", p.Sine)
	case p.Flap > 0:
		return fmt.Sprintf("flap: %s, duty: %g%%", p.Flap, p.Duty*100)
	}
	return fmt.Sprintf("trace of %d points", len(p.Trace))
}

// profileLevels is the number of discrete steps that approximate a ramp, or half a period of a sine wave.
const profileLevels = 20

// At returns the severity at a time since the fault's start, and the time of the next change, or 0 if there is none.
func (p *Profile) At(t time.Duration) (severity float64, until time.Duration) {
	switch {
	case p == nil:
		return 1, 0
	case p.Ramp > 0:
		return stepSeverity(t, p.Ramp/profileLevels, profileLevels)
	case p.Step > 0:
		return stepSeverity(t, p.Every, p.Step)
	case p.Sine > 0:
		cell := max(p.Sine/(2*profileLevels), 1)
		i := t / cell
		mid := float64(i*cell+cell/2) / float64(p.Sine)
		level := (1 - math.Cos(2*math.Pi*mid)) / 2
		return math.Round(level*profileLevels) / profileLevels, (i + 1) * cell
	case p.Flap > 0:
		periodStart := t / p.Flap * p.Flap
		on := time.Duration(p.Duty * float64(p.Flap))
		if t < periodStart+on {
			return 1, periodStart + on
		}
		return 0, periodStart + p.Flap
	}
	for _, point := range p.Trace {
		if point.At > t {
			return severity, point.At
		}
		severity = point.Severity
	}
	return severity, 0
}

// Steady returns the first time after t at which the severity changes, or limit if the severity stays the same until
// then.
func (p *Profile) Steady(t, limit time.Duration) time.Duration {
	severity, until := p.At(t)
	for until > 0 && until < limit {
		nextSeverity, nextChange := p.At(until)
		if nextSeverity != severity {
			return until
		}
		until = nextChange
	}
	return limit
}

// stepSeverity returns the severity at t of a profile that rises to 1 in equal steps, and the time of the next step, or
// 0 after the last.
func stepSeverity(t, stepLength time.Duration, levels int) (float64, time.Duration) {
	i := int(t/max(stepLength, 1)) + 1
	if i >= levels {
		return 1, 0
	}
	return float64(i) / float64(levels), time.Duration(i) * stepLength
}

// Peak returns the highest severity of the profile. The fault's effect is measured at this severity.
func (p *Profile) Peak() float64 {
	if p == nil || p.Trace == nil {
		return 1
	}
	peak := 0.0
	for _, point := range p.Trace {
		peak = max(peak, point.Severity)
	}
	return peak
}

// OnOff reports whether the profile uses only severities 0 and 1, which every kind of fault supports.
func (p *Profile) OnOff() bool {
	for _, point := range p.Trace {
		if point.Severity != 0 && point.Severity != 1 {
			return false
		}
	}
	return p.Flap > 0 || p.Trace != nil
}

// HasScalableParam reports whether a profile can scale a parameter of this kind.
func (k Kind) HasScalableParam() bool {
	for _, p := range k.Params {
		if p.Worse != "" {
			return true
		}
	}
	return false
}

// At returns a copy of the parameters d that is scaled to the given severity, which must be above 0. At severity 1 it
// returns d itself.
func (k Kind) At(d Params, severity float64) Params {
	if severity == 1 {
		return d
	}
	out := d.Clone()
	for _, p := range k.Params {
		key := p.Key()
		if !d.Has(key) || p.Worse == "" {
			continue
		}
		v := d.Float(key) * severity
		if p.Worse == LowerIsWorse {
			v = d.Float(key) / severity
		}
		if _, fraction := d[key].(float64); !fraction {
			out[key] = int64(math.Round(v))
		} else {
			out[key] = v
		}
	}
	return out
}

// Key returns the parameter's key in [Params]: its name and its unit.
func (p Param) Key() string {
	switch p.Type {
	case Duration:
		return p.Name + "_ns"
	case BitRate:
		return p.Name + "_bits_per_s"
	case ByteSize:
		return p.Name + "_bytes"
	case ByteRate:
		return p.Name + "_bytes_per_s"
	}
	return p.Name
}
