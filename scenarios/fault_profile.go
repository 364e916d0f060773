package scenarios

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/spec"
)

// Limits of a profile, which describes how a fault's intensity varies over time. A change of intensity that lasts less
// than minChangePeriod cannot be measured.
const (
	minChangePeriod  = 100 * time.Millisecond
	maxProfileSteps  = 100
	maxProfilePoints = 10_000
)

// profileSpec returns a spec that decodes a profile, which describes a fault's intensity over time.
func profileSpec(profile **plan.Profile) *spec.Spec {
	p := &plan.Profile{}
	sp := &spec.Spec{
		Doc: "how the fault's intensity changes over time. By default, the fault has its full intensity from " +
			"start to end", OneOfNoun: "profile",
		OneOf: []string{"ramp", "step", "sine", "flap", "trace"},
	}
	spec.DecodeCopy(sp, p, profile)
	period := func(doc, example string, v *time.Duration) *spec.Spec {
		return spec.Parsed(doc, example, spec.DurationPattern, v, func(t string) (time.Duration, error) {
			d, err := quantity.ParseDuration(t)
			if err == nil && d < minChangePeriod {
				err = fmt.Errorf("%s is less than %s", t, quantity.Duration(minChangePeriod))
			}
			return d, err
		})
	}
	sp.Fields = []spec.Field{
		spec.Optional("ramp", period("the time in which the intensity rises to its full value, where it then stays. A "+
			"fault's intensity rises in 20 equal steps", "5s", &p.Ramp)),
		spec.Optional("step", spec.Int("the number of equal steps in which the intensity rises to full. Give the "+
			"length of a step in `every`", "5",
			"%d steps", 2, maxProfileSteps, func(v int) { p.Step = v })),
		spec.Optional("every", period("how long each step of a `step` profile lasts", "1s", &p.Every)),
		spec.Optional("sine", period("makes the intensity rise and fall between zero and full, as a sine wave. The "+
			"value is the length of one cycle", "4s", &p.Sine)),
		spec.Optional("flap", period("switches the fault on and off repeatedly. The value is the length of one cycle",
			"1s", &p.Flap)),
		spec.Optional("duty", spec.Parsed("the percentage of each `flap` cycle during which the fault is on (default "+
			"50%)", "50%",
			spec.PercentPattern, &p.Duty, func(t string) (float64, error) {
				v, err := quantity.ParsePercent(t)
				if err == nil && !(v > 0 && v < 100) {
					err = fmt.Errorf("duty %s must be above 0%% and below 100%%", t)
				}
				return v / 100, err
			})),
		spec.Optional("trace", spec.Parsed("your own list of times and intensities, such as `0s 10%, 2s 100%`. The "+
			"times count from the fault's start, and the last intensity holds until its end",
			"0s 10%, 2s 100%, 4s 0%", "", &p.Trace, parseIntensityTrace)),
	}
	sp.FindField("trace").Spec.Scalar.Separators = []string{", ", " "}
	return sp
}

// tracePointRegexp matches one point of an intensity curve, such as "2s 50%", and captures its time and its intensity.
// It splits the text before the last number, because both parts may contain spaces.
var tracePointRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*(\S.*)\s([-+0-9.].*)$`) })

// parseIntensityTrace parses an intensity curve such as "0s 10%, 2s 100%". The times must increase.
func parseIntensityTrace(text string) ([]plan.Point, error) {
	var out []plan.Point
	for i, item := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == '\n' }) {
		m := tracePointRegexp().FindStringSubmatch(item)
		if m == nil {
			return nil, fmt.Errorf("point %d: %q is not TIME SEVERITY, such as 2s 50%%", i+1, strings.TrimSpace(item))
		}
		t, err := quantity.ParseDuration(m[1])
		if err != nil {
			return nil, fmt.Errorf("point %d: %w", i+1, err)
		}
		v, err := quantity.ParsePercent(m[2])
		switch {
		case err != nil:
			return nil, fmt.Errorf("point %d: %w", i+1, err)
		case v > 100:
			return nil, fmt.Errorf("point %d: severity %s is out of range (0%% to 100%%)", i+1, quantity.Percent(v))
		case i > 0 && t <= out[i-1].At:
			return nil, fmt.Errorf("point %d: %s is not after %s", i+1, quantity.Duration(t),
				quantity.Duration(out[i-1].At))
		case i == maxProfilePoints:
			return nil, fmt.Errorf("more than %d points", maxProfilePoints)
		}
		out = append(out, plan.Point{At: t, Severity: v / 100})
	}
	if (&plan.Profile{Trace: out}).Peak() == 0 {
		return nil, errors.New("the trace is 0% throughout")
	}
	return out, nil
}

// validateProfile checks that the fault's kind supports an intensity profile, and that the profile is valid.
func (f *Fault) validateProfile(k plan.Kind) (out []spec.Problem) {
	p := f.Profile
	if p == nil {
		return nil
	}
	reject := func(field, msg string, remedies ...spec.Remedy) {
		out = append(out, newProfileProblem(field, msg, remedies))
	}
	switch {
	case f.Params.Has("idle_ns"):
		reject("", "a fault with idle cannot have a profile", spec.Remedy{"no profile"})
	case k.FollowsRateTrace(f.Params):
		reject("", "the trace already sets the rate over time", spec.Remedy{"no profile"})
	case k.Instant:
		reject("", fmt.Sprintf("%s is instantaneous and cannot have a profile", k.Name), spec.Remedy{"no profile"})
	case !p.OnOff() && !k.HasScalableParam():
		reject("", fmt.Sprintf("%s is either on or off, so its intensity cannot vary", k.Name),
			spec.Remedy{"profile: {flap: 2s}"})
	}
	return append(out, validateProfileSettings(p, f.For)...)
}

// newProfileProblem returns a problem at the given field of an intensity profile.
func newProfileProblem(field, msg string, remedies []spec.Remedy) spec.Problem {
	return spec.Problem{
		Path: spec.JoinPath("profile", field), Msg: msg, Remedies: remedies,
		DependsOn: []string{"profile"},
	}
}

// validateProfileSettings validates the intensity profile of a fault or a load entry that lasts for length. Each
// returned problem has at least one suggested correction in its remedies.
func validateProfileSettings(p *plan.Profile, length time.Duration) (out []spec.Problem) {
	if p == nil {
		return nil
	}
	reject := func(field, msg string, remedies ...spec.Remedy) {
		out = append(out, newProfileProblem(field, msg, remedies))
	}
	if (p.Step > 0) != (p.Every > 0) {
		reject("", "step and every must be set together", spec.Remedy{"profile: {step: 5, every: 2s}"})
	}
	if p.Duty != 0 && p.Flap == 0 {
		reject("duty", "duty requires flap", spec.Remedy{"profile: {flap: 2s, duty: 50%}"})
	}
	if length > 0 {
		if longest := max(p.Ramp, p.Sine, p.Flap, time.Duration(p.Step)*p.Every); longest > length {
			reject("", fmt.Sprintf("for %s is shorter than the profile's %s, so full intensity could not be verified",
				quantity.Duration(length), quantity.Duration(longest)), plan.LongerDuration(longest))
		}
		if n := len(p.Trace); n > 0 && p.Trace[n-1].At >= length {
			reject("trace", fmt.Sprintf("for %s ends before the trace's last point at %s", quantity.Duration(length),
				quantity.Duration(p.Trace[n-1].At)), plan.LongerDuration(p.Trace[n-1].At+time.Second))
		}
	}
	return out
}

// withDefaultDutyCycle returns a copy of the intensity profile p. If p is an on/off cycle without a duty cycle, the
// copy has the default duty cycle.
func withDefaultDutyCycle(p *plan.Profile) *plan.Profile {
	if p == nil {
		return nil
	}
	profile := *p
	if profile.Flap > 0 && profile.Duty == 0 {
		profile.Duty = plan.DefaultDuty
	}
	return &profile
}
