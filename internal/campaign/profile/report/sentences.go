package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/campaign/profile"
	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// maxWeaknesses is the number of weaknesses that a summary names.
const maxWeaknesses = 3

// Weaknesses describes the worst cells: first those that made the store violate a guarantee or fail, and then those
// with the widest danger zones.
func Weaknesses(r profile.Results) (sentences []string) {
	cells := slices.DeleteFunc(slices.Clone(r.Cells), func(c profile.Cell) bool {
		return c.Finding == nil && !showsHarm(c.Tolerated) && !showsHarm(c.Collapse)
	})
	slices.SortStableFunc(cells, func(a, b profile.Cell) int {
		return cmp.Or(cmp.Compare(findingRank(b), findingRank(a)), cmp.Compare(dangerRatio(b), dangerRatio(a)))
	})
	for _, cell := range cells[:min(len(cells), maxWeaknesses)] {
		sentences = append(sentences, describeCell(r, cell))
	}
	return sentences
}

// showsHarm reports whether some trials had the threshold's effect, whatever its cause.
func showsHarm(t profile.Threshold) bool { return t.HasEffect() || t.IsWithheld() }

func findingRank(cell profile.Cell) int {
	switch {
	case cell.Finding == nil:
		return 0
	case cell.Finding.Verdict == run.Violation:
		return 2
	}
	return 1
}

// dangerRatio returns the width of a cell's danger zone. A zone that grows with the load counts as the narrowest.
func dangerRatio(cell profile.Cell) float64 {
	switch {
	case cell.DangerZone == nil:
		return 0
	case cell.Tolerated.Follows == profile.FollowsLoad:
		return 1
	}
	return cell.DangerZone.Ratio
}

// Headline returns the profile's main result in one or two sentences.
func Headline(r profile.Results) string {
	switch weaknesses := Weaknesses(r); {
	case len(weaknesses) > 0:
		return weaknesses[0]
	case r.ValidTrials == 0:
		return "The profile has no valid trial."
	}
	return "The clients stayed within the limit under every fault that was measured."
}

// cellTitle returns a cell's name, such as "Link delay on the leader".
func cellTitle(id profile.CellID) string {
	return sweep.Capitalize(faultOf(id).Title) + " on " + nodeName(id.Role)
}

func nodeName(role string) string {
	if role == profile.Leader {
		return "the leader"
	}
	return "a " + role
}

// describeFault returns the subject of a sentence, such as "Link delay of 21ms on the leader".
func describeFault(cell profile.Cell, intensity string) string {
	return fmt.Sprintf("%s of %s on %s", sweep.Capitalize(faultOf(cell.CellID).Title), intensity, nodeName(cell.Role))
}

// rescueClauses says who rescues the clients, by [profile.Cell.RescuedBy].
var rescueClauses = map[string]string{
	profile.ByFailover:      "The store fails over",
	profile.ByLeavingBehind: "The store leaves the node behind",
	profile.ByAvoiding:      "The clients themselves avoid the node",
}

// describeCell returns a cell's result in one or two sentences.
func describeCell(r profile.Results, cell profile.Cell) string {
	switch {
	case cell.Finding != nil:
		return cellTitle(cell.CellID) + ": " + describeFinding(*cell.Finding) + "."
	case cell.NotMeasured != "":
		return cellTitle(cell.CellID) + " was not measured: " + cell.NotMeasured + "."
	case !showsHarm(cell.Tolerated) && cell.Collapse.HasEffect():
		return describeFault(cell, intensityOf(cell, cell.Collapse)) + " halves goodput, although the limit is met."
	case !showsHarm(cell.Tolerated):
		return describeFault(cell, intensityOf(cell, cell.Tolerated)) + " still leaves the clients within the limit."
	}

	harm := describeHarm(cell)
	rescue := rescueClauses[cell.RescuedBy]
	switch {
	case !cell.Rescue.HasEffect():
		return harm + ". The store does not rescue itself within " + quantity.Duration(r.Hold) + "."
	case cell.DangerZone == nil:
		return fmt.Sprintf("%s. %s from %s on.", harm, rescue, intensityOf(cell, cell.Rescue))
	}
	return fmt.Sprintf("%s. %s only at %s.", harm, rescue, intensityOf(cell, cell.Rescue))
}

// describeHarm returns a sentence, without its full stop, on a cell in which the clients missed the limit.
func describeHarm(cell profile.Cell) string {
	if cell.Tolerated.State == profile.LeftOut {
		return cellTitle(cell.CellID) + " stalls the clients"
	}

	harm := describeFault(cell, intensityOf(cell, cell.Tolerated))
	if cell.Tolerated.State == profile.Bounded {
		return harm + " is as far as brownout's clients could test the limit"
	}
	harm += " breaks the limit"
	if cell.Tolerated.Follows == profile.FollowsLoad {
		harm += " at this load"
	}
	if cell.Collapse.HasEffect() {
		harm += ", and " + intensityOf(cell, cell.Collapse) + " halves goodput"
	}
	return harm
}

// intensityOf formats one of a cell's thresholds for a sentence.
func intensityOf(cell profile.Cell, t profile.Threshold) string {
	intensity := formatThreshold(faultOf(cell.CellID), t)
	if t.Open != "" && t.State == profile.Found && t.Basis != profile.BasisBracket {
		return "roughly " + intensity
	}
	return intensity
}

// DescribeExample returns a sentence on what to expect from the scenario that repeats a cell.
func DescribeExample(r profile.Results, cell profile.Cell) string {
	outcome := "stays within"
	if showsHarm(cell.Tolerated) {
		outcome = "breaks"
	}
	fault := describeFault(cell, faultOf(cell.CellID).Format(cell.Example))
	return fmt.Sprintf("%s %s the limit of the profile %s.", fault, outcome, r.Name)
}

// findingClauses says what the store did, by the reason of a run's verdict.
var findingClauses = map[run.Reason]string{
	run.NotLinearizable: "the history was not linearizable",
	run.WriteLost:       "acknowledged writes were lost",
	run.ReplicasDiffer:  "the replicas diverged",
	run.CheckFailed:     "a check of the data failed",
	run.Hang:            "the store hung after the heal",
	run.NotRecovered:    "the store did not recover after the heal",
	run.DataRace:        "a node reported a data race",
	run.NodeEnded:       "a node crashed",
}

func describeFinding(f profile.Finding) string {
	clause := cmp.Or(findingClauses[f.Reason], f.Why)
	if f.Guarantee != nil && f.Guarantee.Verdict == run.GuaranteeNotPromised {
		clause += ", which the store's documentation allows"
	}
	return clause
}

// describeConditions returns the load, the limit, the timeout and the hold, on which all thresholds depend.
func describeConditions(r profile.Results) string {
	return fmt.Sprintf("Load %s, limit %s, timeout %s, faults of %s", describeLoad(r), r.Limit,
		quantity.Duration(r.Timeout), quantity.Duration(r.Hold))
}

// describeLoad returns the offered rate and its share of the capacity. They are ranges if the shards differ.
func describeLoad(r profile.Results) string {
	var rates, percents []float64
	for _, cell := range r.Cells {
		if cell.Rate == 0 {
			continue
		}
		rates = append(rates, cell.Rate)
		if r.LoadPercent == 0 && cell.Capacity == 0 {
			continue
		}

		percent := quantity.RoundToDigits(100*cell.Rate/cell.Capacity, 2)
		wasLowered := r.MaxRate > 0 && percent < 0.9*r.LoadPercent // by more than the rate's rounding
		if r.LoadPercent > 0 && !wasLowered {
			percent = r.LoadPercent
		}
		percents = append(percents, percent)
	}

	formatRange := func(values []float64) string {
		ends := []string{quantity.ThreeDigits(slices.Min(values)), quantity.ThreeDigits(slices.Max(values))}
		return strings.Join(slices.Compact(ends), " to ")
	}
	switch {
	case rates == nil:
		return "not measured"
	case r.LoadPercent == 0 && r.FixedRate == 0:
		return formatRange(rates) + "/s (the load tool's own pace)"
	case percents == nil:
		return formatRange(rates) + "/s"
	case slices.ContainsFunc(r.Cells, func(c profile.Cell) bool { return c.CapacityBound != "" }):
		return formatRange(rates) + "/s (≤" + formatRange(percents) + "% of capacity)"
	}
	return formatRange(rates) + "/s (" + formatRange(percents) + "% of capacity)"
}

// comparisonHeadline returns how well two profiles agree, or the number of profiles if there are more.
func comparisonHeadline(c profile.Comparison) string {
	if len(c.Profiles) != 2 {
		return fmt.Sprintf("%d degradation profiles side by side.", len(c.Profiles))
	}
	agreeing := 0
	for _, pair := range c.Pairs {
		if pair.Agree {
			agreeing++
		}
	}
	return fmt.Sprintf("%d of %s agree within a factor of %v.", agreeing, quantity.Plural(len(c.Pairs), "threshold"),
		profile.AgreementFactor)
}

// comparisonNotes lists the thresholds in which two profiles differ, and the conditions that are not the same.
func comparisonNotes(c profile.Comparison) (notes []string) {
	for _, pair := range c.Pairs {
		if pair.Agree {
			continue
		}
		fault := faultOf(pair.CellID)
		note := fmt.Sprintf("%s, %s: %s in %s, %s in %s", cellTitle(pair.CellID), pair.Threshold,
			describeThreshold(fault, pair.A), c.Profiles[0].Name, describeThreshold(fault, pair.B), c.Profiles[1].Name)
		if !pair.IsClearDifference() {
			note += " (may be chance)"
		}
		notes = append(notes, note+".")
	}
	first := c.Profiles[0]
	if slices.ContainsFunc(c.Profiles, func(r profile.Results) bool {
		return r.Limit != first.Limit || r.Hold != first.Hold
	}) {
		notes = append(notes, "The profiles differ in --limit or --hold, which also moves thresholds.")
	}
	if slices.ContainsFunc(c.Profiles, func(r profile.Results) bool { return r.Method != first.Method }) {
		notes = append(notes, "The profiles were measured with different methods, which also moves thresholds.")
	}
	const maxLoadRatio = 1.2
	if len(c.Profiles) == 2 {
		a, b := highestRate(first), highestRate(c.Profiles[1])
		if min(a, b) > 0 && max(a/b, b/a) > maxLoadRatio {
			notes = append(notes, fmt.Sprintf("The loads differ, which also moves thresholds. For equal loads, give "+
				"both profiles --load %s.", quantity.PerSecond(math.Round(min(a, b)))))
		}
	}
	if slices.ContainsFunc(c.Profiles, func(r profile.Results) bool { return !slices.Equal(r.Hosts, first.Hosts) }) {
		notes = append(notes, "The profiles were measured on different hardware.")
	}
	return notes
}

func highestRate(r profile.Results) (rate float64) {
	for _, cell := range r.Cells {
		rate = max(rate, cell.Rate)
	}
	return rate
}

func describeThreshold(fault profile.Fault, t profile.Threshold) string {
	switch t.State {
	case profile.NotReached:
		return "not reached"
	case profile.BelowTested:
		return beforeSign(fault) + formatIntensity(fault, t.Value)
	}
	return formatThreshold(fault, t)
}

// methods returns the paragraphs of a paper's methods section: the setup, the trials and the statistics.
func methods(r profile.Results) []string {
	setup := slices.Concat([]string{
		fmt.Sprintf("We profiled %s with brownout %s on %s.", r.Target, r.Version, strings.Join(r.Hosts, " and on ")),
		r.Setup,
	}, capacitySentences(r), storeSentences(r))

	trials := slices.Concat([]string{
		trialDefinition(r),
		fmt.Sprintf("The fault lasted %s, and counted as tolerated if the clients met the limit %s.",
			quantity.Duration(r.Hold), r.Limit),
		goodputDefinition(r),
	}, failoverNotes(r))

	statistics := []string{
		"A point of a curve is the mean of its trials, geometric for latency, with Student's 95 % interval.",
		"A threshold is the intensity from which most trials show an effect, and was bracketed by bisection. Where " +
			"the latency rose smoothly, the tolerated intensity comes from a line through the nearby latencies, with " +
			"Fieller's 95 % interval if it rests on four trials or more.",
		fmt.Sprintf("%d of %d trials were valid.", r.ValidTrials, r.Trials),
	}
	for _, exclusion := range r.Exclusions {
		statistics = append(statistics, fmt.Sprintf("We excluded %d for the reason “%s”.", exclusion.N, exclusion.Why))
	}
	return []string{strings.Join(setup, " "), strings.Join(trials, " "), strings.Join(statistics, " ")}
}

// trialDefinition returns a sentence on how the trials ran.
func trialDefinition(r profile.Results) string {
	cluster := "of a fresh cluster"
	if !r.HasFreshClusters() {
		cluster = "of a cluster that had recovered from earlier trials"
	}
	return "Each trial injected one fault into one node " + cluster + ", and its intensity was verified."
}

// goodputDefinition returns sentences on what counts as goodput, and as its collapse.
func goodputDefinition(r profile.Results) string {
	definition := "Goodput counts the requests that succeeded within " + quantity.Duration(r.Timeout) +
		" of their due time."
	if r.Method == 0 {
		return definition
	}

	if isOwnLoad := r.MaxClients > 0; isOwnLoad {
		definition += " A collapse is judged on the reads or on the writes, whichever fell more."
	}
	return definition + " A trial with a failover did not count as a collapse."
}

// capacitySentences defines the capacity, and states that of each shard. It returns nil if none was searched for.
func capacitySentences(r profile.Results) []string {
	capacities := describeCapacities(r)
	if capacities == nil {
		return nil
	}
	return []string{"The store's capacity was " + strings.Join(capacities, ", and in another shard ") +
		". That is the throughput of a closed loop at which more clients no longer raised it."}
}
