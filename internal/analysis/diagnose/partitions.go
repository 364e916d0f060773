package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Conditions under which lost probe packets show a partition, and not random or bursty loss.
const (
	minCutProbes    = 10  // the number of probes in a row that must be lost
	minCutLossShare = 0.8 // the fraction of all lost probes that must belong to such gaps
)

// cutDuration returns the time in s during which no probe arrived, in ns. lost is the number of probes that were lost
// in s. The result is 0 if the probes were only delayed, or if many were also lost one by one.
func (p probePath) cutDuration(s run.Span, lost float64) (total int64) {
	lostInGaps := 0.0
	for _, gap := range p.arrived.spansWithoutGrowth(s) {
		sent, _ := p.sent.growth(gap.Start, gap.End)
		nextDelays := p.delay.valuesIn(gap.End, gap.End+maxSampleGap)
		wereDelayed := len(nextDelays) > 0 && nextDelays[0] > float64(gap.Length())/2
		if sent >= minCutProbes && !wereDelayed {
			lostInGaps += sent
			total += gap.Length()
		}
	}
	if lostInGaps < minCutLossShare*lost {
		return 0
	}
	return total
}

// The remedy for a partition, and the command that shows one on a production host.
const (
	partitionRemedy  = "end the partition: check the firewall rules, routes and interfaces between the two sides"
	partitionCommand = "ping -c 3 PEER; ip route get PEER; nft list ruleset"
)

// isAtPartition reports whether a link of the suspect's node is partitioned. If the suspect names a peer, only the link
// to that peer counts.
func (p *period) isAtPartition(s run.Suspect) bool {
	for ends, l := range p.links {
		if peer, ok := ends.otherEnd(s.Node); ok && l.isPartitioned() && (s.Peer == "" || s.Peer == peer) {
			return true
		}
	}
	return false
}

// withPartitionEvidence returns s with the partition as its evidence. It drops the loss rates and the times, which
// depend only on how long the partition lasted.
func (p *period) withPartitionEvidence(s run.Suspect) run.Suspect {
	var longest int64
	cutLinks := 0
	for ends, l := range p.links {
		longest = max(longest, l.cutFor[0], l.cutFor[1])
		_, ok := ends.otherEnd(s.Node)
		cutLinks += btoi(ok && l.isPartitioned())
	}
	if cutLinks > 1 {
		s.Peer = ""
	}
	signal := run.Signal{
		Name: "time in which no packet passed", Node: s.Node, Unit: "ns", Now: float64(longest),
		Why: "all probe packets were lost, although no node on these links was down",
	}
	s.Signals = []run.Signal{signal}
	s.Evidence = []string{fmt.Sprintf("partition %s: no packet passed for %s; %s",
		p.partitionSides(), quantity.Time(longest), signal.Why)}
	s.Partition = true
	s.Grew = ""
	s.Remedy = partitionRemedy
	s.Command = partitionCommand
	return s
}

// maxPartitionSides bounds the number of groups of links that the description of a partition lists.
const maxPartitionSides = 3

// partitionSides describes the links that were cut, as in "between n1 and {n2, n3}" or "from n1 to n2 (one way)".
func (p *period) partitionSides() string {
	texts := slices.Concat(p.describeCuts(true, "between %s and %s"), p.describeCuts(false, "from %s to %s (one way)"))
	if len(texts) > maxPartitionSides {
		texts = append(texts[:maxPartitionSides], "and on more links")
	}
	return strings.Join(texts, ", ")
}

// describeCuts formats each group of senders that could not reach the same receivers, and those receivers.
func (p *period) describeCuts(bothWays bool, format string) (texts []string) {
	receivers := map[string][]string{}
	for ends, l := range p.links {
		for i, from := range ends {
			if l.cutFor[i] > 0 && (l.cutFor[1-i] > 0) == bothWays {
				receivers[from] = append(receivers[from], ends[1-i])
			}
		}
	}
	senders := map[string][]string{}
	for from, to := range receivers {
		senders[formatSide(to)] = append(senders[formatSide(to)], from)
	}

	for to, group := range senders {
		from := formatSide(group)
		isMirrorImage := from > to && formatSide(senders[from]) == to
		if !isMirrorImage {
			texts = append(texts, fmt.Sprintf(format, from, to))
		}
	}
	slices.Sort(texts)
	return texts
}

func formatSide(ends []string) string {
	if len(ends) == 1 {
		return ends[0]
	}
	return "{" + strings.Join(slices.Sorted(slices.Values(ends)), ", ") + "}"
}
