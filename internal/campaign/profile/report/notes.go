package report

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/campaign/profile"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// Notes explains the marks in a profile's table, and says what is missing and how to get it.
func Notes(r profile.Results) []string {
	notes := slices.Concat(openNotes(r), markNotes(r))
	if r.Unfinished {
		notes = append(notes, "This profile is unfinished. Repeat its command, if need be with a longer --for.")
	}
	if r.Shard.Count > 1 {
		notes = append(notes, "This is shard "+r.Shard.String()+"; brownout merge joins it with the others.")
	}
	if timeouts := run.ChangedTimeouts(r.Stores); timeouts != "" {
		notes = append(notes, "Failovers and downtime were measured with "+timeouts+".")
	}
	return slices.Concat(notes, unmeasuredNotes(r), findingNotes(r), leftBehindNotes(r), failoverNotes(r))
}

// leftBehindNotes says whether the nodes that the store left behind came back.
func leftBehindNotes(r profile.Results) (notes []string) {
	faultsByVerdict := map[string][]string{}
	for _, cell := range r.Cells {
		if cell.RescuedBy == profile.ByLeavingBehind {
			faultsByVerdict[cell.Replicas] = append(faultsByVerdict[cell.Replicas], cell.Fault)
		}
	}

	for _, outcome := range []struct{ verdict, text string }{
		{"stuck", "the node did not catch up after the heal"},
		{"unknown", "the node was not seen to catch up after the heal"},
		{run.NotChecked, "whether the node caught up was not checked; see target.position"},
		{"ok", "the node caught up after every heal"},
	} {
		faults := faultsByVerdict[outcome.verdict]
		if faults == nil {
			continue
		}
		subject := "left behind"
		if len(faultsByVerdict) > 1 {
			subject += " (" + strings.Join(faults, ", ") + ")"
		}
		notes = append(notes, subject+": "+outcome.text+".")
	}
	return notes
}

// setupSentences states the capacity, the routing, and the store's settings.
func setupSentences(r profile.Results) (sentences []string) {
	if r.Method == 0 {
		return storeSentences(r)
	}

	for _, capacity := range describeCapacities(r) {
		sentences = append(sentences, "Capacity: "+capacity+".")
	}
	if r.Endpoints != "" {
		sentences = append(sentences, "Routing (workload.endpoints): "+r.Endpoints+".")
	}
	return append(sentences, storeSentences(r)...)
}

// describeCapacities returns the distinct capacities, since each shard has its own.
func describeCapacities(r profile.Results) (capacities []string) {
	for _, cell := range r.Cells {
		capacity := profile.DescribeCapacity(cell.Capacity, cell.CapacityClients, cell.CapacityBound)
		if cell.CapacityClients > 0 && !slices.Contains(capacities, capacity) {
			capacities = append(capacities, capacity)
		}
	}
	return capacities
}

// storeSentences states the failure detector, and the settings that are not the store's defaults.
func storeSentences(r profile.Results) (sentences []string) {
	if r.Method == 0 {
		return []string{"An older brownout measured this profile. Its capacity is the throughput of a fixed pool, " +
			"by default of 16 clients, and it does not record the store's timeouts and settings."}
	}

	if r.EmulatesGC {
		sentences = append(sentences, "GC pauses were emulated by freezing the node.")
	}
	return append(sentences, text.StoreSentences(r.Stores)...)
}

func allThresholds(r profile.Results) (thresholds []profile.Threshold) {
	for _, cell := range r.Cells {
		thresholds = append(thresholds, cell.Thresholds()...)
	}
	return thresholds
}

// openNotes counts the open thresholds, by reason.
func openNotes(r profile.Results) []string {
	openBy := map[string]int{}
	for _, t := range allThresholds(r) {
		openBy[t.Open]++
	}

	// The trials do not show whether the time limit, an interrupt or an error ended the profile.
	unfinished := "for lack of trials"
	if r.Method == profile.CurrentMethod {
		unfinished += "; a longer --for continues"
	}
	var reasons []string
	for _, open := range []struct{ reason, text string }{
		{profile.OpenByNoise, "by noise"},
		{profile.OpenByBusyHost, "by a busy host"},
		{profile.OpenByVerification, "because the fault cannot be verified there"},
		{profile.OpenByTimeLimit, unfinished},
	} {
		if n := openBy[open.reason]; n > 0 {
			reasons = append(reasons, quantity.Plural(n, "threshold")+" "+open.text)
		}
	}
	if reasons == nil {
		return nil
	}
	return []string{openMark + " Left open: " + strings.Join(reasons, ", ") + "."}
}

// markNotes explains the thresholds that depend on brownout's clients, load or hold.
func markNotes(r profile.Results) (notes []string) {
	for _, t := range allThresholds(r) {
		if t.State == profile.Found && t.Basis != profile.BasisFit {
			notes = append(notes, "[ ] The tested intensities on both sides of the threshold.")
		}
		if t.ClientLimited {
			notes = append(notes, fmt.Sprintf("%s Set by the fixed pool of %s; workload.load.clients moves it.",
				clientLimitedMark, quantity.Plural(r.MaxClients, "client")))
		}
		if t.State == profile.Bounded {
			notes = append(notes, boundMark+" Only a bound: concurrency was limited by "+t.BoundedBy.Describe()+
				". A lower --load needs less.")
		}
		if t.State == profile.LeftOut {
			notes = append(notes, "stalls: no threshold, because a pause's harm follows from its share of --hold.")
		}
		if t.Follows == profile.FollowsLoad {
			notes = append(notes, loadMark+" Follows from what the node needs at this load, so it moves with --load.")
		}
	}
	if slices.ContainsFunc(r.Cells, func(c profile.Cell) bool { return c.RecoveryIncludesBacklog }) {
		notes = append(notes, backlogMark+" Includes the time to send the requests that had waited for a client.")
	}

	slices.Sort(notes)
	return slices.Compact(notes)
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

// findingNotes describes the findings that no cell has repeated in a run of its own, and the suspected failures.
func findingNotes(r profile.Results) (notes []string) {
	for _, suspected := range r.Suspected {
		notes = append(notes, fmt.Sprintf("The store may have failed in %s: %s.", suspected.Run, suspected.Why))
	}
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

// outlastsDetector reports whether the faults are known to have lasted long enough for the store's failure detector.
func outlastsDetector(r profile.Results) bool {
	if minHold := r.MinHold(); minHold > 0 {
		return r.Hold >= minHold
	}
	return hasFailover(r)
}

func hasFailover(r profile.Results) bool {
	return slices.ContainsFunc(r.Cells, func(c profile.Cell) bool { return c.RescuedBy == profile.ByFailover })
}

// failoverNotes warns if the trials may be too short for the store's failover.
func failoverNotes(r profile.Results) []string {
	hasLeader := slices.ContainsFunc(r.Cells, func(c profile.Cell) bool { return c.Role == profile.Leader })
	if notes := shortHoldNotes(r.Settings); notes != nil && hasLeader {
		return notes
	}

	frozen, ok := r.Cell(profile.CellID{Fault: "pause", Role: profile.Leader})
	if !ok || frozen.Rescue.State != profile.NotReached || hasFailover(r) {
		return nil
	}
	return []string{fmt.Sprintf("No failover helped within %s, even with the leader frozen. If yours takes "+
		"longer, raise --hold.", quantity.Duration(r.Hold))}
}

// shortHoldNotes warns if the hold is known to be too short for the store's failure detector.
func shortHoldNotes(s profile.Settings) []string {
	if s.Hold >= s.MinHold() {
		return nil
	}
	return []string{fmt.Sprintf("Faults of %s are too short for the failure detector; use --hold %s or more.",
		quantity.Duration(s.Hold), quantity.Duration(s.MinHold()))}
}
