package net

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

const (
	usageInterval     = 100 * time.Millisecond // over which the peak load of a limited link is averaged
	maxTalliesPerLink = 64

	// A backlog shows a link's rate once it has lasted minBacklogTime. A stall of the host distorts that rate.
	minBacklogTime       = 500 * time.Millisecond
	backlogRateTolerance = 0.3
	rateTolerance        = 0.05
	// minHeldFraction is the share of a link's packets that a limit must hold back to count as reached.
	minHeldFraction = 0.02

	// maxLeakedFraction allows for the packets that the switch has seen, but not yet dropped, when it is read.
	maxLeakedFraction = 0.25
	minPacketsForLeak = 20
)

// packetEvidence is what the enforcers of a fault on packets report.
type packetEvidence struct {
	Effect       packetEffect
	Requested    wire.Impairment // for a bandwidth trace, its peak
	FollowsTrace bool
	Links        []linkEvidence
	TotalLinks   int    // including those that were not read
	Stray        string // describes another link that has a fault by mistake
	Target       targetTraffic
	TCP          tcpSummary

	// These are only reported.
	OtherLinks     switchCounts // of a partition: the sum of the links that no fault cuts
	ChecksumErrors *int         // of a corruption: the packets that the receivers discarded; nil if unknown
}

// linkEvidence holds the readings of one link.
type linkEvidence struct {
	Link         fault.Link
	WasRequested bool   // whether the provider has asked for the requested fault on this link
	Mismatch     string // how the link's setting differed from what was asked for
	// Tallies has one element for each setting that the link had with the fault. It is empty if it was always cut.
	Tallies []linkTally

	SinceInjection switchCounts
	WhileInPlace   switchCounts // between readings that both found the fault
	Offered        wire.Transfer
	PeakBitsPerSec float64
	Delivered      wire.Transfer // what the link emulator sent between readings that found the same setting

	lastCounters *switchCounts
	tallyBytes   int64 // the bytes of all tallies, even of those that were discarded
}

// A linkTally is a tally, with the part of its impairment that other faults and the network's settings cause.
type linkTally struct {
	wire.Tally
	Others wire.Impairment
	ReadAt time.Time
}

// switchCounts are numbers of packets at the sender's port.
type switchCounts struct{ Seen, Dropped int }

func (e *linkEvidence) addTally(t linkTally) {
	if last := len(e.Tallies) - 1; last >= 0 && e.Tallies[last].Since == t.Since {
		before := e.Tallies[last]
		e.Delivered.Add(wire.Transfer{Bytes: t.Queued.Bytes - before.Queued.Bytes, Time: t.ReadAt.Sub(before.ReadAt)})
		e.tallyBytes -= before.Bytes
		e.Tallies = e.Tallies[:last]
	}
	e.tallyBytes += t.Bytes
	e.Tallies = append(e.Tallies[max(len(e.Tallies)-maxTalliesPerLink, 0):], t)
}

func (e *linkEvidence) addCounts(sinceInjection switchCounts) {
	if before := e.lastCounters; before != nil {
		e.WhileInPlace.Seen += sinceInjection.Seen - before.Seen
		e.WhileInPlace.Dropped += sinceInjection.Dropped - before.Dropped
	}
	e.SinceInjection, e.lastCounters = sinceInjection, &sinceInjection
}

func (e *linkEvidence) setOffered(total wire.Transfer) {
	step := wire.Transfer{Bytes: total.Bytes - e.Offered.Bytes, Time: max(total.Time-e.Offered.Time, usageInterval)}
	e.PeakBitsPerSec = max(e.PeakBitsPerSec, step.BitsPerSec())
	e.Offered = total
}

// isEmulated reports whether the link emulator enforces the fault, and not the kernel.
func (e *linkEvidence) isEmulated() bool { return e.Tallies != nil && e.Tallies[0].Since > 0 }

// judgePackets checks that each link has the fault's setting, and that what happened to its packets agrees with it.
func judgePackets(s packetEvidence, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	s.checkSettings(&f)
	if !f.IsEmpty() {
		return f.Answer(map[string]any{}, "")
	}

	values := map[string]any{"links": s.TotalLinks}
	var summary string
	switch s.Effect {
	case effectDelayed:
		summary = s.checkDelays(&f, values)
	case effectLimited:
		summary = s.checkRates(&f, values)
	case effectDropped:
		summary = s.checkDrops(&f, values)
	default:
		summary = s.checkShares(&f, values)
	}

	if filter := s.Target.Filter; filter != (wire.Filter{}) {
		values["matched_packets"] = s.Target.Matched
		if f.IsEmpty() && s.Target.isMissed() {
			return s.Target.answerMissed(values, "sent no "+describeFilter(filter, "packets"))
		}
		summary += fmt.Sprintf("; the target sent %d %s", s.Target.Matched, describeFilter(filter, "packets"))
	}
	return f.Answer(values, summary+s.TCP.report(values))
}

func (s packetEvidence) checkSettings(f *fault.Findings) {
	for _, l := range s.Links {
		if l.Mismatch != "" {
			f.Mismatch("%s: %s", l.Link, l.Mismatch)
		} else if !l.WasRequested {
			f.Mismatch("%s never had the requested setting", l.Link)
		}
	}
	if s.Stray != "" {
		f.Mismatch("%s", s.Stray)
	}

	if f.IsEmpty() && !slices.ContainsFunc(s.Links, func(l linkEvidence) bool { return l.Tallies != nil }) {
		f.Unknown(run.CauseOtherFault, "another fault partitions all of its links, so no packet reached it")
	}
}

func (s packetEvidence) checkDelays(f *fault.Findings, values map[string]any) string {
	var added []time.Duration
	sent, lost := 0, 0
	for _, l := range s.Links {
		for _, t := range l.Tallies {
			held := fault.HeldDelays{
				Sample:      t.Delays,
				Finished:    proportion{t.Sent, t.Admitted}.fraction(),
				Correlation: t.Impairment.Corr,
				MayQueue:    t.Impairment.Ordered,
			}
			if t.Impairment.Trace != "" {
				held.Correlation = 1
			}
			if why := held.Deviation(delayDistribution(t.Impairment)); why != "" {
				f.Mismatch("%s: %s", l.Link, why)
			}
			added = append(added, subtractDelay(t.Delays, delayDistribution(t.Others)(0.5))...)
			sent += t.Sent
			lost += t.Packets + t.Duplicated - t.Admitted
		}
	}
	if lost > 0 {
		values["lost"] = lost
	}

	requested := delayDistribution(s.Requested)
	if added == nil {
		values["p50_ns"], values["p99_ns"] = int64(requested(0.5)), int64(requested(0.99))
		return s.describeReadBack(values, "one-way latency "+fault.FormatSigned(requested(0.5)))
	}
	return describeDelays(values, added, sent, requested(0.5)) + " on " + s.describeLinks()
}

// describeDelays describes a sample of the delays that a fault added to n packets, and adds it to values.
func describeDelays(values map[string]any, added []time.Duration, n int, requested time.Duration) string {
	p50, p99, stdDev := stats.Quantile(added, 0.5), stats.Quantile(added, 0.99), fault.StdDev(added)
	values["p50_ns"], values["p99_ns"] = int64(p50), int64(p99)
	values["max_ns"], values["sd_ns"] = int64(stats.Quantile(added, 1)), int64(stdDev)
	values["n"] = n
	return fmt.Sprintf("one-way latency %s (requested %s); p99 %s, sd %s, %s", fault.FormatSigned(p50),
		fault.FormatSigned(requested), fault.FormatSigned(p99), fault.FormatDuration(stdDev), quantity.Plural(n, "packet"))
}

func (s packetEvidence) checkRates(f *fault.Findings, values map[string]any) string {
	limit := float64(s.Requested.RateBitsPerSec)
	var atLimit wire.Transfer // the backlogs behind this fault's limit
	dropped := 0
	for _, l := range s.Links {
		var backlog wire.Transfer
		var held proportion
		droppedHere := 0
		for _, t := range l.Tallies {
			if why := t.rateDeviation(); why != "" {
				f.Mismatch("%s: %s", l.Link, why)
			}
			if isLowestLimit := t.Impairment.RateBitsPerSec != t.Others.RateBitsPerSec; isLowestLimit {
				backlog.Add(t.Backlogged)
				held.add(l.heldPackets(t))
				droppedHere += t.QueueDropped
			}
		}
		if droppedHere > 0 && l.fitsIntoQueue(s.Requested) {
			f.NoEffect(run.CauseNetemQueue, "%s: netem dropped %s below the limit", l.Link, quantity.Plural(droppedHere, "packet"))
		}
		dropped += droppedHere

		atLimit.Add(backlog)
		f.RecordUsage(fault.Usage{
			Place:     l.Link.String(),
			Used:      l.Offered.BitsPerSec(),
			Limit:     limit,
			Format:    fault.FormatBitRate,
			IsReached: droppedHere > 0 || held.fraction() >= minHeldFraction || backlog.Time >= minBacklogTime,
		})
	}

	values["queue_dropped_n"] = dropped
	values["bits_per_s"], values["asked_bits_per_s"] = limit, limit
	if s.FollowsTrace {
		values["steps"], values["steps_off"] = s.countTraceSteps()
		return s.describeReadBack(values, "the bandwidth follows the trace")
	}
	if busiest := s.busiestDeliveryRate(); busiest > 0 && s.Target.Filter.Protocol != wire.UDP {
		values["tcp_bits_per_s"] = busiest
	}
	drops := ""
	if dropped > 0 {
		drops = "; its queue dropped " + quantity.Plural(dropped, "packet")
	}
	if atLimit.Time < minBacklogTime {
		return s.describeReadBack(values, "bandwidth "+fault.FormatBitRate(limit)) + drops
	}
	values["bits_per_s"], values["n"] = atLimit.BitsPerSec(), s.countPackets()
	return fmt.Sprintf("bandwidth %s (requested %s); %s of backlog on %s", fault.FormatBitRate(atLimit.BitsPerSec()),
		fault.FormatBitRate(limit), fault.FormatDuration(atLimit.Time), s.describeLinks()) + drops
}

// countTraceSteps counts the steps of a bandwidth trace in which a link sent packets, and those with a wrong rate.
func (s packetEvidence) countTraceSteps() (steps, wrong int) {
	for _, l := range s.Links {
		for _, t := range l.Tallies {
			if t.Sent > 0 {
				steps++
			}
			if t.rateDeviation() != "" {
				wrong++
			}
		}
	}
	return steps, wrong
}

// busiestDeliveryRate returns the highest mean rate at which the link emulator sent on a link, or 0.
func (s packetEvidence) busiestDeliveryRate() (bitsPerSec float64) {
	for _, l := range s.Links {
		if l.Delivered.Time >= usageInterval {
			bitsPerSec = max(bitsPerSec, l.Delivered.BitsPerSec())
		}
	}
	return bitsPerSec
}

// heldPackets returns how many packets a limit held back. netem does not count that, so all of them are if the load was
// at the limit, or if the average packet takes that long to send.
func (e *linkEvidence) heldPackets(t linkTally) proportion {
	if e.isEmulated() {
		return proportion{t.Held, t.Admitted}
	}

	limit := float64(t.Impairment.RateBitsPerSec)
	packets := e.SinceInjection.Seen
	sendingTime := float64(8*e.Offered.Bytes) / limit
	if e.PeakBitsPerSec >= limit*(1-rateTolerance) || sendingTime >= float64(packets)*wire.MinHold.Seconds() {
		return proportion{packets, packets}
	}
	return proportion{0, packets}
}

// fitsIntoQueue reports whether netem's load was too light to fill a queue of the requested size, even in one burst.
func (e *linkEvidence) fitsIntoQueue(requested wire.Impairment) bool {
	largestBurst := e.PeakBitsPerSec / 8 * 2 * usageInterval.Seconds() // it may lie in two intervals
	return !e.isEmulated() && largestBurst < float64(requested.QueueCapacity())
}

// rateDeviation describes how the packets contradict the tally's limit, or returns "".
func (t linkTally) rateDeviation() string {
	limit := float64(t.Impairment.RateBitsPerSec)
	describe := func(got wire.Transfer) string {
		return fmt.Sprintf("packets passed at %s, not %s", fault.FormatBitRate(got.BitsPerSec()), fault.FormatBitRate(limit))
	}

	if t.Queued.BitsPerSec() > limit*(1+rateTolerance) {
		return describe(t.Queued)
	}
	leavesInOrder := !jitterReorders(t.Impairment) && t.Impairment.Reorder == 0
	showsRate := leavesInOrder && t.Backlogged.Time >= minBacklogTime
	if showsRate && rateDeviates(t.Backlogged.BitsPerSec(), limit, backlogRateTolerance) {
		return describe(t.Backlogged)
	}
	return ""
}

func (s packetEvidence) checkDrops(f *fault.Findings, values map[string]any) string {
	var dropped proportion
	for _, l := range s.Links {
		if l.isEmulated() {
			for _, t := range l.Tallies {
				dropped.add(proportion{t.Lost, t.Packets})
			}
			continue
		}

		leaked := proportion{l.WhileInPlace.Seen - l.WhileInPlace.Dropped, l.WhileInPlace.Seen}
		selectsAll := s.Requested == wire.Impairment{Partition: true}
		if selectsAll && leaked.N >= minPacketsForLeak && leaked.fraction() > maxLeakedFraction {
			f.Mismatch("%s: %d of %d packets passed", l.Link, leaked.K, leaked.N)
			dropped.N += leaked.K
		}
		dropped.add(proportion{l.SinceInjection.Dropped, l.SinceInjection.Dropped})
	}

	values["lost_percent"], values["n"] = 100*dropped.fraction(), dropped.N
	values["passed"], values["passed_n"] = s.OtherLinks.Seen-s.OtherLinks.Dropped, s.OtherLinks.Seen
	outcome := "rejected"
	if s.Requested.IsBlackHole() {
		outcome = "dropped"
	}
	return fmt.Sprintf("%s %s; on %s", quantity.Plural(dropped.K, "packet"), outcome, s.describeLinks())
}

func (s packetEvidence) checkShares(f *fault.Findings, values map[string]any) string {
	var all proportion
	var expectedHits float64
	var delays []time.Duration
	for _, l := range s.Links {
		for _, t := range l.Tallies {
			got, want := s.Effect.countIn(t.Tally), s.Effect.enforcedRate(t.Impairment)
			if shareDeviates(got, want, t.Impairment) {
				f.Mismatch("%s: %d of %d packets %s, expected %.3g%%", l.Link, got.K, got.N, s.Effect, 100*want)
			}
			all.add(got)
			expectedHits += want * float64(got.N)
			delays = append(delays, t.Delays...)
		}
	}
	if len(delays) > 0 {
		values["p50_ns"] = int64(stats.Quantile(delays, 0.5))
	}
	if s.ChecksumErrors != nil {
		values["checksum_errors"] = *s.ChecksumErrors
	}

	requested := 100 * s.Effect.enforcedRate(s.Requested)
	if all.N == 0 && s.Requested.LossFirst == 0 {
		values["percent"] = requested
		return s.describeReadBack(values, fmt.Sprintf("%.4g%% of packets %s", requested, s.Effect))
	}
	expected := expectedHits / float64(max(all.N, 1))
	return describeShare(values, all, expected, s.Effect, s.Requested) + " on " + s.describeLinks()
}

// shareDeviates reports whether chance cannot explain that the impairment imp affected got instead of the fraction want.
func shareDeviates(got proportion, want float64, imp wire.Impairment) bool {
	hasSteadyRate := imp.LossFirst == 0 && (imp.GE == wire.GE{} || imp.GE.ToGood > 0)
	independent := float64(got.N) / burstErrorFactor(imp) / burstErrorFactor(imp)
	return hasSteadyRate && fault.ShareDeviates(got.fraction(), want, independent)
}

// describeShare describes the affected packets, and adds them to values. expected includes other faults.
func describeShare(
	values map[string]any, got proportion, expected float64, effect packetEffect, requested wire.Impairment,
) string {
	values["hits"], values["n"] = got.K, got.N
	if requested.LossFirst > 0 {
		return fmt.Sprintf("%d packets lost (requested the first %d); of %d", got.K, requested.LossFirst, got.N)
	}

	values["percent"], values["expected_percent"] = 100*got.fraction(), 100*expected
	stdErr := lossStdErr(requested, expected, got.N)
	values["sigma_percent"] = 100 * stdErr
	if deviation := got.fraction() - expected; stdErr > 0 || deviation == 0 {
		values["off_sigmas"] = deviation / cmp.Or(stdErr, 1)
	}
	return fmt.Sprintf("%.3g%% of packets %s (requested %.4g%%); %d of %d",
		100*got.fraction(), effect, 100*effect.enforcedRate(requested), got.K, got.N)
}

// describeReadBack describes a setting whose effect no packet has shown, and marks values accordingly.
func (s packetEvidence) describeReadBack(values map[string]any, setting string) string {
	values[run.ReadBackKey], values["n"] = true, s.countPackets()
	return fmt.Sprintf("%s (read back); %s on %s", setting, quantity.Plural(s.countPackets(), "packet"), s.describeLinks())
}

func (s packetEvidence) countPackets() (n int) {
	for _, l := range s.Links {
		n += l.SinceInjection.Seen
	}
	return n
}

func (s packetEvidence) describeLinks() string { return describeSampled(len(s.Links), s.TotalLinks) }

func describeImpairment(imp wire.Impairment) string {
	if imp == (wire.Impairment{}) {
		return "no fault"
	}
	encoded, _ := json.Marshal(imp) // it has only valid numbers and strings
	return fmt.Sprintf("%.200s", encoded)
}
