package net

import (
	"fmt"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
)

const (
	arrivalTimeout = 100 * time.Millisecond // longer than a packet takes on a healthy link on a busy host
	minProbes      = 3                      // smallest number of probes on a link that allows a conclusion
)

// describeSampled formats a number of links, as in "2 links" or "50 of 600 links".
func describeSampled(sampled, total int) string {
	if sampled < total {
		return fmt.Sprintf("%d of %s", sampled, quantity.Plural(total, "link"))
	}
	return quantity.Plural(total, "link")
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
