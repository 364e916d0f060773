package net

import (
	"fmt"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/wire"
)

const (
	arrivalTimeout = 100 * time.Millisecond // longer than a packet takes on a healthy link on a busy host
	minProbes      = 3                      // smallest number of probes on a link that allows a conclusion
	// medianErrorFactor is the standard error of a median, as a multiple of the standard error of a mean.
	medianErrorFactor = 1.25
)

// A linkImpairments holds the impairments of one link at the baseline and during the measurement of a fault.
type linkImpairments struct {
	AtBaseline wire.Impairment // the fault-free impairment combined with the other faults at the baseline
	Others     wire.Impairment // the fault-free impairment combined with the other faults during the measurement
	Combined   wire.Impairment // Others combined with the meter's own fault
}

// A probedLink is a link with its baseline and its impairments, from which a meter predicts the results of its probes.
type probedLink struct {
	Link fault.Link
	linkImpairments
	BaselineDelays []time.Duration
	BaselineLoss   proportion

	delayDists distributionCache
}

// noteIfAllMasked records an inconclusive finding if other faults partition all of a fault's links. unmasked is the
// number of links that they do not partition.
func noteIfAllMasked(f *fault.Findings, unmasked int) {
	if unmasked == 0 {
		f.Unknown(run.CauseOtherFault, "another fault partitions all of its links and masks it")
	}
}

// describeProbed formats a count of n links. If only a sample of the fault's links was probed, it adds their total, as
// in "50 of 600 links".
func describeProbed(n, probed, total int, noun string) string {
	if probed < total {
		return fmt.Sprintf("%d of %s", n, quantity.Plural(total, noun))
	}
	return quantity.Plural(n, noun)
}

// A tcpSummary holds the kernel's statistics of the target's connections. A meter reports them, but they do not affect
// its verdict.
type tcpSummary struct {
	Conns            int
	RTT, BaselineRTT time.Duration // medians
	Retransmits      int           // since the baseline
}

// report adds the statistics to values, and returns them as a suffix for a message.
func (s tcpSummary) report(values map[string]any) string {
	if s.Conns == 0 {
		return ""
	}
	values["tcp_rtt_ns"] = int64(s.RTT)
	values["tcp_conns"] = s.Conns
	values["tcp_retrans"] = s.Retransmits
	return fmt.Sprintf("; %d TCP connections of the target: RTT %s (baseline %s), %d retransmits", s.Conns,
		fault.FormatDuration(s.RTT), fault.FormatDuration(s.BaselineRTT), s.Retransmits)
}

// A passedCheck is the result of a meter whose verdict was yes. A meter that wraps it adds further checks.
type passedCheck struct {
	Values  map[string]any
	Why     string
	Samples any
}

func newPassedCheck(r fault.Reading, answer fault.Answer) passedCheck {
	return passedCheck{Values: r.Values, Why: answer.Why, Samples: r.Samples}
}
