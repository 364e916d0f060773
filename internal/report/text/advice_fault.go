package text

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/traffic"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// adviseOnFault returns a remedy for the fault that made a run inconclusive. It chooses the remedy from the cause that
// the fault's probe recorded, or else from the probe's measurement. It returns "" if neither suggests a remedy.
func adviseOnFault(r run.Result) string {
	i := slices.IndexFunc(r.Faults, func(f run.Fault) bool {
		switch r.Reason {
		case run.FaultNotFired:
			return wasNeverTriggered(f) || (f.Remedy != "" && !WasInjected(f))
		case run.FaultHadNoEffect:
			return f.Bit == run.EffectAbsent
		case run.FaultUnmeasured:
			return f.Bit != run.EffectVerified && f.Bit != run.EffectAbsent
		case run.FaultNotHealed:
			return f.Bit == run.EffectVerified && f.Healed != run.HealedYes
		}
		return false
	})
	if i < 0 {
		return ""
	}
	f, cause := r.Faults[i], run.CauseOf(r.Faults[i].Measured)
	if r.Reason == run.FaultNotFired && wasNeverTriggered(f) {
		return adviseOnTrigger(f.ID)
	}
	if f.Remedy != "" && r.Reason != run.FaultNotHealed { // a refusal that takes long is recorded as an injection
		return fmt.Sprintf("change %s: %s", idWithPosition(f), f.Remedy)
	}

	switch cause {
	case run.CauseTooShort:
		return adviseLongerFault(f)
	case run.CauseNoAffectedCall:
		return fmt.Sprintf("the store did nothing that %s affects, at any intensity; %s", idWithPosition(f),
			adviseUsingAffectedOperations(f, r.Target))
	case run.CauseNoCluster:
		return traffic.Remedy
	case run.CauseNetemQueue:
		return fmt.Sprintf("use provider: wire for %s and the other faults on its link; netem's queue counts packets, "+
			"even small or delayed ones", idWithPosition(f))
	case run.CauseEncrypted:
		return fmt.Sprintf("turn off TLS between the caller and the callee of %s, or use a net fault with port", f.ID)
	case run.CauseLimitNotReached:
		return fmt.Sprintf("the store stays below the limit of %s; %s", f.ID, adviseReachingLimit(f))
	case run.CauseFilesOutsideDisk:
		return "keep those files below {data}, or for a compose service name their directory in " +
			"target.services.NAME.data; a file that the store does not need after a crash belongs in /run"
	case run.CauseRemovedExternally:
		return fmt.Sprintf("something outside the run removed %s; find out what, and run it again without that", f.ID)
	}
	other := overlappingFaultID(r.Faults, f)
	switch {
	case cause == run.CauseOtherFault || (cause == "" && other != "" && r.Reason == run.FaultUnmeasured):
		return adviseSeparatingFaults(f, other)
	case cause == run.CauseProbeStarved || interference.MayDistortProbes(r.Host):
		return fmt.Sprintf("the host was too busy to measure %s; run it again on a quieter host "+
			"(brownout doctor shows the current noise)", f.ID)
	case r.Reason != run.FaultHadNoEffect:
		return ""
	case other != "":
		return adviseSeparatingFaults(f, other)
	}
	family, _, _ := strings.Cut(f.Kind, ".")
	calibrate := fmt.Sprintf("brownout calibrate %s shows which values this host injects accurately", family)
	switch direction := compareIntensity(f); {
	case direction > 0:
		return fmt.Sprintf("%s was stronger than requested, so something else adds to it: reduce the load; %s", f.ID,
			calibrate)
	case direction < 0:
		return fmt.Sprintf("%s was weaker than requested, so this host did not inject all of it; %s", f.ID, calibrate)
	}
	return ""
}

func idWithPosition(f run.Fault) string { return f.ID + withLabel(" at ", f.Position) }

// wasNeverTriggered reports whether a fault waited for a triggering event that never occurred.
func wasNeverTriggered(f run.Fault) bool { return neverFired(f.Trigger) }

// neverFired reports whether the event of a trigger never occurred. It returns false if t is nil.
func neverFired(t *run.Trigger) bool { return t != nil && t.At == 0 }

// adviseOnTrigger returns the remedy for the fault or action with the given id, whose trigger never fired.
func adviseOnTrigger(id string) string {
	return fmt.Sprintf("change the when of %s to one of the similar events, add load or an action that causes "+
		"the event, or raise when.within", id)
}

// maxFaultDuration is the longest fault duration (the field `for`) that a scenario accepts.
const maxFaultDuration = 24 * time.Hour

// adviseLongerFault returns advice on how long a fault must last so that its probe gets enough samples.
func adviseLongerFault(f run.Fault) string {
	needed := f.NeedsFor()
	lasted := time.Duration(f.End - f.Start)
	if needed <= lasted { // the fault lasted as long as its probe asked for, so that estimate was too low
		needed = (2*lasted + time.Second).Truncate(time.Second)
	}
	k, _ := plan.LookupKind(f.Kind)
	head := fmt.Sprintf("the measurement of %s had too few samples: ", f.ID)
	switch {
	case needed > maxFaultDuration:
		return head + "the fault is too rare to be verified in any run; raise its percentage"
	case f.Requested["profile"] != nil:
		return head + fmt.Sprintf("use a profile and a duration (for) that hold the full intensity for %s at a time",
			quantity.Duration(needed))
	case k.Advice.TooShort != "":
		return head + fmt.Sprintf("set for: %s. %s", quantity.Duration(needed), k.Advice.TooShort)
	}
	return head + "set for: " + quantity.Duration(needed)
}

// adviseUsingAffectedOperations returns advice on how to make the store perform the operations that fault f affects.
func adviseUsingAffectedOperations(f run.Fault, t run.Target) string {
	for _, setting := range []string{"sync_interval", "appendfsync"} { // NATS and Redis sync on a timer by default
		if current := t.Config[setting]; current != "" && current != "always" && f.Requested["op"] == "fsync" {
			return "set target.config." + setting + ": always"
		}
	}
	k, _ := plan.LookupKind(f.Kind)
	return cmp.Or(k.Advice.NoAffectedCall, "increase the share of writes or the fault's duration (for)")
}

// adviseReachingLimit returns advice on how to make the store reach the resource limit that fault f sets.
func adviseReachingLimit(f run.Fault) string {
	k, _ := plan.LookupKind(f.Kind)
	if k.Advice.LimitNotReached != "" {
		return k.Advice.LimitNotReached
	}

	for _, p := range k.Params {
		if v, ok := f.Requested[p.Key()]; ok && p.Worse == plan.LowerIsWorse {
			if current := plan.Params(f.Requested).Float(p.Key()); current > minParamValue(p) {
				return fmt.Sprintf("lower it (currently %s, minimum %s), or increase the load",
					quantity.FormatParameterIn(p.Key(), v, declaredUnit(f.Kind, p.Key())),
					p.Min)
			}
		}
	}
	return "increase the load"
}

// minParamValue returns the lowest allowed value of a limit parameter, in the unit in which a plan stores it.
func minParamValue(p plan.Param) float64 {
	parse := map[plan.Type]func(string) (int64, error){
		plan.BitRate: quantity.ParseBitRate, plan.ByteRate: quantity.ParseByteRate,
		plan.ByteSize: quantity.ParseSize, plan.Count: quantity.ParseCount,
	}[p.Type]
	if parse == nil {
		v, _ := quantity.ParsePercent(p.Min) // a scenario test checks that every bound parses
		return v
	}
	v, _ := parse(p.Min)
	return float64(v)
}

// overlappingFaultID returns the id of another fault that was active at the same time as f on one of f's nodes or
// links, or "" if there is none.
func overlappingFaultID(all []run.Fault, f run.Fault) string {
	site := f.Site()
	for _, o := range all {
		shared := slices.ContainsFunc(o.Site().Endpoints(), site.Touches)
		if o.ID != f.ID && shared && o.Start < f.End && f.Start < o.End {
			return o.ID
		}
	}
	return ""
}

// adviseSeparatingFaults returns the advice to schedule f and an overlapping fault at different times. other is that
// fault's id, or "" if it is unknown.
func adviseSeparatingFaults(f run.Fault, other string) string {
	if other == "" {
		other = "another fault"
	}
	return fmt.Sprintf("the measurement cannot distinguish %s from %s; move one of them (at) to leave a few "+
		"seconds between them",
		f.ID, other)
}

// compareIntensity returns 1 if the probe measured a stronger fault than was requested, and -1 if it measured a weaker
// one. It returns 0 if the two are within 5 % of each other, or if no measurement is comparable with the request.
func compareIntensity(f run.Fault) int {
	const tolerance = 0.05
	requested := plan.Params(f.Requested)
	measured := plan.Params(f.Measured)
	if measured.Has("n") && measured.Float("n") == 0 {
		return 0
	}

	k, _ := plan.LookupKind(f.Kind)
	percent, _ := k.Param("percent")
	for _, pair := range []struct {
		requested, measured string
		limit               bool // whether the value is a limit, so that a lower value is a stronger fault
	}{
		{"asked_percent", "percent", percent.Worse == plan.LowerIsWorse},
		{"percent", "percent", false},
		{"add_ns", "p50_ns", false},
		{"each_ns", "p50_ns", false},
		{"length_ns", "p50_ns", false},
		{"asked_ns", "p50_ns", false},
		{"heap_bytes", "heap_bytes", false},
		{"rate", "per_s", false},
		{"limit_bits_per_s", "bits_per_s", true},
		{"limit_bytes_per_s", "bytes_per_s", true},
		{"limit_bytes", "bytes", true},
		{"limit", "ops_per_s", true},
	} {
		want := requested.Float(pair.requested)
		got := measured.Float(pair.measured)
		// For the keys that start with "asked_", the probe computed the requested value and stored it with its
		// measurements.
		if strings.HasPrefix(pair.requested, "asked_") {
			want = measured.Float(pair.requested)
		}

		stronger := got > want
		if pair.limit {
			stronger = got < want
		}
		switch {
		case want <= 0 || !measured.Has(pair.measured):
			continue
		case got >= (1-tolerance)*want && got <= (1+tolerance)*want:
			return 0
		case stronger:
			return 1
		}
		return -1
	}
	return 0
}
