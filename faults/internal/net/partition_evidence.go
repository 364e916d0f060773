package net

import (
	"fmt"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// minPassRate is the fraction of the probes that must arrive on a link without a partition.
const minPassRate = 0.9

// partitionSamples are the samples of a fault that drops all packets that its filter selects.
type partitionSamples struct {
	Links, Controls []partitionLink
	TotalLinks      int // number of the fault's links, including those that were not probed
	// IsLinkGraph is set if a single wrong link may connect a majority or disconnect it.
	IsLinkGraph bool
	Filter      wire.Filter
	Duration    time.Duration // length of the measurement
	TCP         tcpSummary
}

type partitionLink struct {
	probedLink
	Arrived proportion
	Timeout time.Duration // how long each probe had to arrive
}

// judgePartition checks that no probe passed the fault's links, and that probes passed all other links.
func judgePartition(s partitionSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	leaked := s.checkLinks(&f)
	passed := s.checkControls(&f)

	lost := leaked.N - leaked.K
	values := map[string]any{
		"lost_percent": 100 * float64(lost) / float64(max(leaked.N, 1)), "n": leaked.N, "links": s.TotalLinks,
		"passed": passed.K, "passed_n": passed.N,
	}

	noun := "partitioned link"
	if s.Filter != (wire.Filter{}) {
		noun = "link"
	}
	why := fmt.Sprintf("%d of %d %s lost on %s", lost, leaked.N, describeFilter(s.Filter, "probes"),
		describeProbed(len(s.Links), len(s.Links), s.TotalLinks, noun))
	if len(s.Controls) > 0 {
		why += fmt.Sprintf("; %d of %d arrived on the others", passed.K, passed.N)
	}
	why += s.TCP.report(values)
	return f.Answer(values, why)
}

func (s partitionSamples) checkLinks(f *fault.Findings) (leaked proportion) {
	masked := 0
	for _, l := range s.Links {
		leaked.add(l.Arrived)
		switch sent := l.Arrived.N; {
		case l.Arrived.K > 0:
			f.Mismatch("%s: %d of %d probes arrived", l.Link, l.Arrived.K, sent)
		case l.Others.Partition || l.AtBaseline.Partition:
			masked++
		case len(l.BaselineDelays) == 0:
			f.Mismatch("%s: no probe arrived at baseline either", l.Link)
		case sent < minProbes:
			needed := fault.EstimateSamplingTime(s.Duration, float64(sent), minProbes) + l.Timeout
			f.TooFewSamples(needed, "%s: only %d probes in %s", l.Link, sent, fault.FormatDuration(max(s.Duration, 0)))
		}
	}
	noteIfAllMasked(f, len(s.Links)-masked)
	return leaked
}

func (s partitionSamples) checkControls(f *fault.Findings) (passed proportion) {
	for _, l := range s.Controls {
		if len(l.BaselineDelays) == 0 && !s.IsLinkGraph { // another fault cut it during the baseline
			continue
		}
		passed.add(l.Arrived)

		arrived, sent := l.Arrived.K, l.Arrived.N
		isDead := s.IsLinkGraph && arrived == 0 && sent >= minProbes
		isLossy := sent-arrived > minProbes && float64(arrived) < minPassRate*float64(sent)
		if isDead || isLossy {
			f.Mismatch("%s should be unaffected, but lost %d of %d probes", l.Link, sent-arrived, sent)
		}
	}
	return passed
}

// icmpSamples are the samples of net.mtu with ICMP, once the loss of its large packets is verified.
type icmpSamples struct {
	Drops passedCheck
	Links []icmpLink
}

type icmpLink struct {
	Link     fault.Link
	Messages int64 // number of "fragmentation needed" messages that the sender got
}

// judgeICMP checks that every sender was told the MTU.
func judgeICMP(s icmpSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	for _, l := range s.Links {
		if l.Messages == 0 {
			f.Mismatch("%s: the sender got no ICMP message", l.Link)
		}
	}

	why := s.Drops.Why
	if f.IsEmpty() {
		why += `; the senders got ICMP "fragmentation needed"`
	}
	return f.Answer(s.Drops.Values, why)
}
