package plan

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"time"

	"brownout/internal/quantity"
)

// This file holds the functions that the rows of [Kinds] name in [Kind.Check].

// A delay can be measured only if the fault outlasts it by a margin.
const (
	delayVerifyMargin   = 200 * time.Millisecond
	requestVerifyMargin = 400 * time.Millisecond // the meter needs this time to send its test requests
)

// The kernel's bounds for a CPU quota.
const minQuota, maxPeriod = time.Millisecond, time.Second

const defaultQuotaPeriod = 100 * time.Millisecond

func checkCPUQuota(f Fault) []Problem {
	percent := f.Params.Float("percent")
	period := cmp.Or(f.Params.Duration("period"), defaultQuotaPeriod)
	if percent <= 0 || period < minQuota || period > maxPeriod {
		return nil // The quota is not known yet, or the parameters' bounds reject it.
	}

	quota := time.Duration(float64(period) * percent / 100).Round(time.Microsecond)
	if quota < minQuota {
		minPercent := 100 * float64(minQuota) / float64(period)
		minPeriod := time.Duration(math.Ceil(float64(minQuota.Microseconds())*100/percent)) * time.Microsecond
		return reject("percent", fmt.Sprintf("cpu quota of %v%% of %v is %v: the kernel takes %v or more; "+
			"with this period %.4g%% or more, or with %v%% a period of %v or more",
			percent, period, quota, minQuota, minPercent, percent, minPeriod))
	}
	if burst := f.Params.Duration("burst"); burst > quota {
		why := fmt.Sprintf("burst %v exceeds the kernel's maximum of %v, the quota of one period", burst, quota)
		return reject("burst", why)
	}
	return nil
}

func checkCPUSteal(f Fault) []Problem {
	percent := f.Params.Float("percent")
	burst := f.Params.Duration("burst")
	limit := time.Duration(percent / 100 * float64(maxPeriod))
	if limit < minQuota || burst <= limit {
		return nil
	}

	why := fmt.Sprintf("a burst of %s at %s needs a period above the kernel's maximum of %s",
		quantity.Duration(burst), quantity.Percent(percent), quantity.Duration(maxPeriod))
	return reject("burst", why, Remedy{DurationField("burst", limit.Truncate(time.Millisecond))})
}

func checkDiskDelay(f Fault) (out []Problem) {
	if f.Params.String("dist") != "pareto" { // for disks, pareto jitter only lengthens the delay
		out = checkJitter(f.Params)
	}
	return append(out, checkOutlasts(f, "add", "an operation takes")...)
}

func checkDiskHang(f Fault) []Problem {
	return checkOutlasts(f, "each", "each operation would hang for", Remedy{"no each"})
}

func checkDiskDamage(f Fault) (out []Problem) {
	for _, p := range []struct{ name, key, how string }{
		{"bits", "bits", "flip"}, {"size", "size_bytes", "truncate"}, {"age", "age_ns", "stale"},
	} {
		if f.Params.Has(p.key) && cmp.Or(f.Params.String("how"), "flip") != p.how {
			why := p.name + " applies only to how: " + p.how
			out = append(out, reject(p.name, why, Remedy{"how: " + p.how}, Remedy{"no " + p.name})...)
		}
	}
	return out
}

func checkProcessName(f Fault) []Problem {
	switch p := f.Params; {
	case !p.Has("process"):
		return nil
	case p.String("process") == "":
		return reject("process", "process needs a name", Remedy{"no process"})
	case p.StaysDown():
		const why = "restart: never applies only to a whole node"
		return reject("restart", why, Remedy{"restart: 1s"}, Remedy{"no process"})
	}
	return nil
}

// defaultDataAge is the default age of the copy that `data: older` restores.
const defaultDataAge = 2 * time.Second

func checkRestart(f Fault) (out []Problem) {
	older := f.Params.String("data") == "older"
	hasAge := f.Params.Has("age_ns")
	switch {
	case hasAge && !older:
		out = reject("age", "age requires data: older", Remedy{"data: older"}, Remedy{"no age"})
	case hasAge:
		out = checkOutlasts(f, "age", "the first node is restarted after")
	case older && f.endsWithin(defaultDataAge):
		why := fmt.Sprintf("the first node restarts with data that is %s old, but the fault ends after %s",
			quantity.Duration(defaultDataAge), quantity.Duration(f.length()))
		out = reject("data", why, LongerDuration(10*time.Second))
	}
	return append(out, checkOutlasts(f, "down", "a node is down for")...)
}

func checkClockSkew(f Fault) []Problem {
	if rate := f.Params.Float("rate"); f.Params.String("direction") == "back" && rate >= 100 {
		why := fmt.Sprintf("a clock that loses %s would stop or run backwards", quantity.Percent(rate))
		return reject("rate", why, Remedy{"rate: 99%"})
	}
	return nil
}

func checkReadersHoldLock(f Fault, setup Setup) []Problem {
	slowsReaders := cmp.Or(f.Params.String("which"), "apply") != "apply"
	if slowsReaders && setup.Config["lock"] == "lockfree-read" {
		return reject("which", "readers hold no lock where target.config.lock is lockfree-read", Remedy{"which: apply"})
	}
	return nil
}

const defaultConvoyPeriod = 100 * time.Millisecond

func checkLockConvoy(f Fault) (out []Problem) {
	period := defaultConvoyPeriod
	if f.Params.Has("period_ns") {
		period = f.Params.Duration("period")
	}
	hold := f.Params.Duration("hold")
	tasks := 1 + time.Duration(f.Params.Float("contenders"))

	// The target enforces the same limit: the lock may be held for at most 90% of the period.
	if limit := period * 9 / 10 / tasks; hold > limit {
		why := fmt.Sprintf("holding the lock %d times for %s takes more than 90%% of the %s period",
			int(tasks), quantity.Duration(hold), quantity.Duration(period))
		out = reject("hold", why,
			Remedy{DurationField("hold", limit.Truncate(time.Microsecond))},
			Remedy{DurationField("period", 2*tasks*hold), "no contenders"})
	}
	return append(out, checkOutlasts(f, "period", "the tasks run every")...)
}

// otherCodec lists the corrections for a codec.switch fault that would change nothing.
var otherCodec = Remedy{"codec: json", "codec: xml"}

func checkCodecSwitch(f Fault) []Problem {
	keepsCodec := cmp.Or(f.Params.String("codec"), "same") == "same"
	if keepsCodec && f.Params.Float("bloat_bytes") == 0 && f.Params.Float("fields") == 0 {
		return reject("", "codec.switch changes nothing", otherCodec, Remedy{"bloat: 1KiB"}, Remedy{"fields: 10"})
	}
	return nil
}

func checkCodecSettings(f Fault, setup Setup) []Problem {
	if log := cmp.Or(setup.Config["log"], "wal"); log != "wal" {
		why := "codec.switch can only be verified with log: wal, but target.config.log is " + log
		return []Problem{{Why: why, Hint: "write log: wal in target.config"}}
	}

	codec := cmp.Or(setup.Config["codec"], "binary")
	if f.Params.String("codec") == codec && f.Params.Float("bloat_bytes") == 0 && f.Params.Float("fields") == 0 {
		return reject("codec", "codec.switch would change nothing: the target's codec is "+codec+" already", otherCodec)
	}
	return nil
}

func checkDNSDelay(f Fault) []Problem {
	return append(checkHostName(f), checkDelayMargin(f, "an answer takes", delayVerifyMargin)...)
}

func checkHostName(f Fault) []Problem {
	if name := f.Params.String("name"); f.Params.Has("name") && !isValidHostPattern(name) {
		return reject("name", fmt.Sprintf(`%q is not one host name, such as n1 or "db-*"`, name), Remedy{"no name"})
	}
	return nil
}

// isValidHostPattern reports whether name is a DNS host name, in which * may stand for any text.
func isValidHostPattern(name string) bool {
	return len(name) <= 253 && regexp.MustCompile(`^([\w*-]{1,63}(\.|$))+$`).MatchString(name)
}

func checkHTTPRequests(f Fault) []Problem {
	return slices.Concat(
		checkRequestFilter(f.Params, "method", `^(?i:[-A-Z]{3,20}|[-A-Z*]{0,5}\*[-A-Z]{0,5})$`, "POST"),
		checkRequestFilter(f.Params, "path", `^[/*][^\x00- #\x7f]*$`, `"/orders/*"`),
		checkRequestDelay(f))
}

func checkGRPCCalls(f Fault) []Problem {
	return slices.Concat(
		checkRequestFilter(f.Params, "method", `^[\w.*/]+$`, "/package.Service/Method"),
		checkRequestDelay(f))
}

// checkRequestFilter rejects a parameter that does not match a regular expression.
func checkRequestFilter(p Params, name, pattern, example string) []Problem {
	if !p.Has(name) || regexp.MustCompile(pattern).MatchString(p.String(name)) {
		return nil
	}
	return []Problem{{
		Param: name,
		Why:   fmt.Sprintf("%q is not one %s", p.String(name), name),
		Hint:  fmt.Sprintf("write %s: %s, in which * stands for any text", name, example),
	}}
}

func checkRequestDelay(f Fault) []Problem {
	if f.Params.Duration("add") <= 0 {
		return nil
	}
	return checkDelayMargin(f, "a request takes", requestVerifyMargin)
}

// checkJitter rejects a jitter that would make some delays negative.
func checkJitter(p Params) []Problem {
	add := p.Duration("add")
	jitter := p.Duration("jitter")

	// jitterScale is how far a delay can fall below add, as a multiple of jitter.
	jitterScale := 1.0
	comparison := "more than"
	if p.String("dist") == "pareto" {
		jitterScale = 1 / math.Sqrt(3)
		comparison = "more than 1.73 times"
	}
	if !p.Has("add_ns") || jitterScale*float64(jitter) <= float64(add) {
		return nil
	}

	why := fmt.Sprintf("jitter %s is %s add %s, which would mean negative delays",
		quantity.Duration(jitter), comparison, quantity.Duration(add))
	return reject("jitter", why,
		Remedy{DurationField("jitter", add)}, Remedy{DurationField("add", jitter)}, Remedy{"dist: pareto"})
}

// checkOutlasts rejects a fault that is not longer than its duration parameter name. The message begins with subject.
func checkOutlasts(f Fault, name, subject string, preferred ...Remedy) []Problem {
	d := f.Params.Duration(name)
	if !f.endsWithin(d) {
		return nil
	}
	why := fmt.Sprintf("%s %s, but the fault ends after %s",
		subject, quantity.Duration(d), quantity.Duration(f.length()))
	return reject(name, why, append(preferred, LongerDuration(2*d))...)
}

// checkDelayMargin rejects a fault that outlasts the delay that it adds by less than margin.
func checkDelayMargin(f Fault, subject string, margin time.Duration) []Problem {
	if add := f.Params.Duration("add"); f.length() > 0 && add+margin > f.length() {
		return reject("add", tooShortText(subject, add, f.length()), LongerDuration(add+time.Second))
	}
	return nil
}

func tooShortText(subject string, delay, length time.Duration) string {
	return fmt.Sprintf("the fault is too short to verify: %s %s and the fault ends after %s",
		subject, quantity.Duration(delay), quantity.Duration(length))
}

func (f Fault) length() time.Duration { return f.End - f.Start }

// endsWithin reports whether the fault has a length, and that is at most d.
func (f Fault) endsWithin(d time.Duration) bool { return f.length() > 0 && f.length() <= d }
