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
		return c.Finding == nil && !c.Tolerated.HasEffect() && !c.Collapse.HasEffect()
	})
	slices.SortStableFunc(cells, func(a, b profile.Cell) int {
		return cmp.Or(cmp.Compare(findingRank(b), findingRank(a)), cmp.Compare(dangerRatio(b), dangerRatio(a)))
	})
	for _, cell := range cells[:min(len(cells), maxWeaknesses)] {
		sentences = append(sentences, describeCell(r, cell))
	}
	return sentences
}

func findingRank(cell profile.Cell) int {
	switch {
	case cell.Finding == nil:
		return 0
	case cell.Finding.Verdict == run.Violation:
		return 2
	}
	return 1
}

func dangerRatio(cell profile.Cell) float64 {
	if cell.DangerZone == nil {
		return 0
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
	fault := faultOf(cell.CellID)
	intensity := func(t profile.Threshold) string {
		if t.Open != "" && t.State == profile.Found {
			return "roughly " + formatIntensity(fault, t.Value)
		}
		return formatIntensity(fault, t.Value)
	}
	switch {
	case cell.Finding != nil:
		return cellTitle(cell.CellID) + ": " + describeFinding(*cell.Finding) + "."
	case cell.NotMeasured != "":
		return cellTitle(cell.CellID) + " was not measured: " + cell.NotMeasured + "."
	case !cell.Tolerated.HasEffect() && cell.Collapse.HasEffect():
		return describeFault(cell, intensity(cell.Collapse)) + " halves goodput, although the limit is met."
	case !cell.Tolerated.HasEffect():
		return describeFault(cell, intensity(cell.Tolerated)) + " still leaves the clients within the limit."
	}
	harm := describeFault(cell, intensity(cell.Tolerated)) + " breaks the limit"
	if cell.Collapse.HasEffect() {
		harm += ", and " + intensity(cell.Collapse) + " halves goodput"
	}
	rescue := rescueClauses[cell.RescuedBy]
	switch {
	case !cell.Rescue.HasEffect():
		return harm + ". The store does not rescue itself within " + quantity.Duration(r.Hold) + "."
	case cell.DangerZone == nil:
		return fmt.Sprintf("%s. %s from %s on.", harm, rescue, intensity(cell.Rescue))
	}
	return fmt.Sprintf("%s. %s only at %s.", harm, rescue, intensity(cell.Rescue))
}

// DescribeExample returns a sentence on what to expect from the scenario that repeats a cell.
func DescribeExample(r profile.Results, cell profile.Cell) string {
	outcome := "stays within"
	if cell.Tolerated.HasEffect() {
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
	run.NodeEnded:       "a node crashed",
}

func describeFinding(f profile.Finding) string {
	clause := cmp.Or(findingClauses[f.Reason], f.Why)
	if f.Guarantee != nil && f.Guarantee.Verdict == run.GuaranteeNotPromised {
		clause += ", which the store's documentation allows"
	}
	return clause
}

// describeConditions returns the load, the limit and the length of a fault, on which all thresholds depend.
func describeConditions(r profile.Results) string {
	return fmt.Sprintf("Load %s, limit %s, faults of %s", describeLoad(r), r.Limit, quantity.Duration(r.Hold))
}

// describeLoad returns the offered rate and its share of the capacity. They are ranges if the shards differ.
func describeLoad(r profile.Results) string {
	var rates, percents []float64
	for _, cell := range r.Cells {
		if cell.Rate > 0 {
			rates = append(rates, cell.Rate)
			percents = append(percents, cmp.Or(r.LoadPercent, quantity.RoundToDigits(100*cell.Rate/cell.Capacity, 2)))
		}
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
	}
	return formatRange(rates) + "/s (" + formatRange(percents) + "% of capacity)"
}

// Notes explains the marks in a profile's table, and says what is missing and how to get it.
func Notes(r profile.Results) (notes []string) {
	openBy := map[string]int{}
	isClientLimited := false
	for _, cell := range r.Cells {
		for _, t := range cell.Thresholds() {
			openBy[t.Open]++
			isClientLimited = isClientLimited || t.ClientLimited
		}
	}
	var reasons []string
	for _, open := range []struct{ reason, text string }{
		{profile.OpenByNoise, "by noise"},
		{profile.OpenByVerification, "because the fault cannot be verified there"},
		{profile.OpenByTimeLimit, "by the time limit; a longer --for continues"},
	} {
		if n := openBy[open.reason]; n > 0 {
			reasons = append(reasons, fmt.Sprint(n, " ", open.text))
		}
	}
	if reasons != nil {
		notes = append(notes, openMark+" Left open: "+strings.Join(reasons, ", ")+".")
	}
	if isClientLimited {
		notes = append(notes, fmt.Sprintf("%s All %d clients were busy; a higher workload.load.clients may move it.",
			clientLimitedMark, r.MaxClients))
	}
	if r.Shard.Count > 1 {
		notes = append(notes, "This is shard "+r.Shard.String()+"; brownout merge joins it with the others.")
	}
	return slices.Concat(notes, unmeasuredNotes(r), findingNotes(r), failoverNotes(r))
}

// unmeasuredNotes lists the cells without a valid trial, by reason.
func unmeasuredNotes(r profile.Results) (notes []string) {
	const maxListedCells = 4
	var reasons []string
	cellsByReason := map[string][]string{}
	for _, cell := range r.Cells {
		if why := cell.NotMeasured; why != "" {
			if cellsByReason[why] == nil {
				reasons = append(reasons, why)
			}
			cellsByReason[why] = append(cellsByReason[why], cell.Role+" "+cell.Fault)
		}
	}
	for _, why := range reasons {
		cells := strings.Join(cellsByReason[why], ", ")
		if n := len(cellsByReason[why]); n > maxListedCells {
			cells = quantity.Plural(n, "cell")
		}
		notes = append(notes, fmt.Sprintf("Not measured (%s): %s.", cells, why))
	}
	return notes
}

// findingNotes describes the findings that no cell has repeated in a run of its own.
func findingNotes(r profile.Results) (notes []string) {
	for _, finding := range r.Findings {
		note := "In a run that no single cell accounts for, " + describeFinding(finding) + "."
		isAttributed := slices.ContainsFunc(r.Cells, func(c profile.Cell) bool {
			return c.Finding != nil && c.Finding.Verdict == finding.Verdict
		})
		if !isAttributed && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	return notes
}

// failoverNotes warns if the trials may be too short for the store's failover.
func failoverNotes(r profile.Results) []string {
	frozen, ok := r.Cell(profile.CellID{Fault: "pause", Role: profile.Leader})
	hasFailover := slices.ContainsFunc(r.Cells, func(c profile.Cell) bool { return c.RescuedBy == profile.ByFailover })
	if !ok || frozen.Rescue.State != profile.NotReached || hasFailover {
		return nil
	}
	return []string{fmt.Sprintf("No failover helped within %s, even with the leader frozen. If yours takes "+
		"longer, raise --hold.", quantity.Duration(r.Hold))}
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
	return formatIntensity(fault, t.Value)
}

// methods returns a paragraph on how a profile was measured, for a paper.
func methods(r profile.Results) string {
	sentences := []string{
		fmt.Sprintf("We profiled %s with brownout %s on %s.", r.Target, r.Version, strings.Join(r.Hosts, " and on ")),
		r.Setup,
		describeConditions(r) + ".",
		"Capacity is the throughput of the same requests in a closed loop.",
		"Each trial injected one fault into one node, once the store had recovered from the previous trial, and a " +
			"probe verified its intensity.",
		"Goodput counts the requests that succeeded within " + quantity.Duration(r.Timeout) + " of their due time.",
		"A threshold is the intensity at which half of the trials show an effect. Its 95 % interval comes from the " +
			"posterior of a logistic dose-response curve of unknown steepness, which also chose the next intensity.",
		fmt.Sprintf("%d of %d trials were valid.", r.ValidTrials, r.Trials),
	}
	for _, exclusion := range r.Exclusions {
		sentences = append(sentences, fmt.Sprintf("We excluded %d for the reason “%s”.", exclusion.N, exclusion.Why))
	}
	return strings.Join(sentences, " ")
}
