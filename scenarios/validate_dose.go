package scenarios

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/sys/cgroup"
)

// validateAgainstTargetConfig rejects a fault that would have no effect, or could not be verified, on a target with the
// settings in config.
func (f *Fault) validateAgainstTargetConfig(config map[string]string) []problem {
	p := f.Params
	configured := cmp.Or(config["codec"], "binary")
	switch log := cmp.Or(config["log"], "wal"); {
	case f.Kind == "lock.hold" && config["lock"] == "lockfree-read" && p.String("which") != "" &&
		p.String("which") != "apply":
		return []problem{{
			path:      joinPath(f.Kind, "which"),
			msg:       "readers hold no lock where target.config.lock is lockfree-read",
			remedies:  newRemedies("which: apply"),
			dependsOn: []string{"target.config"},
		}}
	case f.Kind == "codec.switch" && log != "wal":
		return []problem{{
			path: f.Kind, msg: fmt.Sprintf("codec.switch can only be verified with log: wal, but "+
				"target.config.log is %s", log), hint: "write log: wal in target.config",
			dependsOn: []string{"target.config"},
		}}
	case f.Kind == "codec.switch" && p.String("codec") == configured && p.Float("bloat_bytes") == 0 &&
		p.Float("fields") == 0:
		return []problem{{
			path:     joinPath(f.Kind, "codec"),
			msg:      fmt.Sprintf("codec.switch would change nothing: the target's codec is %s already", configured),
			remedies: []remedy{switchCodecRemedy}, dependsOn: []string{"target.config"},
		}}
	}
	return nil
}

// switchCodecRemedy lists the corrections for a codec.switch fault that would change nothing.
var switchCodecRemedy = remedy{"codec: json", "codec: xml"}

// delayVerifyMargin is the minimum time by which a delay fault must outlast the delay that it adds. With less time, the
// delay cannot be measured.
const delayVerifyMargin = 200 * time.Millisecond

// validateFeasibility checks a fault's parameters against each other and against its length. It rejects a fault that no
// mechanism can inject or no probe can verify, so that the error does not occur in the middle of a run.
func (f *Fault) validateFeasibility() (out []problem) {
	p := f.Params
	d := quantity.Duration
	reject := func(name string, remedies []remedy, format string, args ...any) {
		out = append(out, problem{path: joinPath(f.Kind, name), msg: fmt.Sprintf(format, args...), remedies: remedies})
	}
	mustOutlast := func(name string, what string) {
		if v := p.Duration(name); f.For > 0 && v >= f.For {
			reject(name, []remedy{longerDurationRemedy(2 * v)}, "%s %s, but the fault ends after %s", what,
				d(v), d(f.For))
		}
	}
	out = append(out, f.validateDNS()...)
	out = append(out, f.validateRequestParams()...)
	switch f.Kind {
	case "cpu.steal":
		percent := p.Float("percent")
		burst := p.Duration("burst")
		if limit := time.Duration(percent / 100 * float64(cgroup.MaxPeriod)); limit >= cgroup.MinQuota &&
			burst > limit {
			reject("burst", newRemedies(formatDurationField("burst", limit.Truncate(time.Millisecond))),
				"a burst of %s at %s needs a period above the kernel's maximum of %s", d(burst),
				quantity.Percent(percent), d(cgroup.MaxPeriod))
		}
	case "disk.delay":
		out = append(out, f.validateJitter()...)
		mustOutlast("add", "an operation takes")
	case "net.delay":
		out = append(out, f.validateJitter()...)
		activeFor := f.For
		if f.Profile != nil && f.Profile.Flap > 0 {
			activeFor = min(activeFor, time.Duration(float64(f.Profile.Flap)*cmp.Or(f.Profile.Duty, defaultDutyCycle)))
		}
		// Packets that are in flight when the fault ends are released early, so they show less than the full delay.
		if add := p.Duration("add"); activeFor > 0 && add >= activeFor/2 && add+delayVerifyMargin > activeFor {
			reject("add", []remedy{
				{longerDurationRemedy(add + time.Second)[0], fmt.Sprintf("profile: {flap: %s}", d(4*add))},
				{formatDurationField("add", activeFor/4)},
			},
				"the fault is too short to verify: packets take %s and the fault ends after %s", d(add), d(activeFor))
		}
	case "disk.hang":
		if each := p.Duration("each"); f.For > 0 && each >= f.For {
			reject("each", []remedy{{"no each"}, longerDurationRemedy(2 * each)},
				"each operation would hang for %s, but the fault ends after %s", d(each), d(f.For))
		}
	case "process.pause", "process.kill", "process.term":
		switch {
		case !p.Has("process"):
		case p.String("process") == "":
			reject("process", newRemedies("no process"), "process needs a name")
		case p.StaysDown():
			reject("restart", newRemedies("restart: 1s", "no process"), "restart: never applies only to a whole node")
		}
	case "process.restart":
		switch older := p.String("data") == "older"; {
		case p.Has("age_ns") && !older:
			reject("age", newRemedies("data: older", "no age"), "age requires data: older")
		case older && !p.Has("age_ns"):
			kind, _ := plan.LookupKind(f.Kind)
			age, _ := kind.Param("age")
			if v, err := quantity.ParseDuration(age.Default); err == nil && f.For > 0 && v >= f.For {
				reject("data", []remedy{longerDurationRemedy(10 * time.Second)},
					"the first node restarts with data that is %s old, but the fault ends after %s", age.Default,
					d(f.For))
			}
		case older:
			mustOutlast("age", "the first node is restarted after")
		}
		mustOutlast("down", "a node is down for")
	case "clock.skew":
		if rate := p.Float("rate"); p.String("direction") == "back" && rate >= 100 {
			reject("rate", newRemedies("rate: 99%"), "a clock that loses %s would stop or run backwards",
				quantity.Percent(rate))
		}
	case "lock.convoy":
		period := 100 * time.Millisecond
		if p.Has("period_ns") {
			period = p.Duration("period")
		}
		tasks := 1 + time.Duration(p.Float("contenders"))
		// The target enforces the same limit: the lock may be held for at most 90% of the period.
		if limit := period * 9 / 10 / tasks; p.Duration("hold") > limit {
			reject("hold", []remedy{
				{formatDurationField("hold", limit.Truncate(time.Microsecond))},
				{formatDurationField("period", 2*tasks*p.Duration("hold")), "no contenders"},
			},
				"holding the lock %d times for %s takes more than 90%% of the %s period",
				int(tasks), d(p.Duration("hold")), d(period))
		}
		mustOutlast("period", "the tasks run every")
	case "codec.switch":
		if word := p.String("codec"); (word == "" || word == "same") && p.Float("bloat_bytes") == 0 &&
			p.Float("fields") == 0 {
			out = append(out, problem{
				path: f.Kind, msg: "codec.switch changes nothing",
				remedies: []remedy{switchCodecRemedy, {"bloat: 1KiB"}, {"fields: 10"}}, dependsOn: []string{f.Kind},
			})
		}
	}
	return out
}

// validateJitter rejects a jitter that would make some delays negative.
func (f *Fault) validateJitter() []problem {
	add := f.Params.Duration("add")
	jitter := f.Params.Duration("jitter")
	// jitterScale is how far a delay can fall below add, as a multiple of jitter.
	jitterScale := 1.0
	comparison := "more than"
	if f.Params.String("dist") == "pareto" {
		if f.Kind == "disk.delay" { // for disks, pareto jitter only lengthens the delay
			return nil
		}
		jitterScale = 1 / math.Sqrt(3)
		comparison = "more than 1.73 times"
	}
	if !f.Params.Has("add_ns") || jitterScale*float64(jitter) <= float64(add) {
		return nil
	}
	remedies := newRemedies(formatDurationField("jitter", add), formatDurationField("add", jitter), "dist: pareto")
	return []problem{{path: joinPath(f.Kind, "jitter"), remedies: remedies, msg: fmt.Sprintf(
		"jitter %s is %s add %s, which would mean negative delays", quantity.Duration(jitter), comparison,
		quantity.Duration(add))}}
}
