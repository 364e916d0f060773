package net

import (
	"testing"
	"time"

	"brownout/internal/wire"
)

func TestPartitionDropsAllProbesOnItsLinksOnly(t *testing.T) {
	leaking := func(arrived, sent int) partitionSamples {
		link := quietLink(wire.Impairment{Partition: true}, wire.Impairment{})
		links := []partitionLink{{link, proportion{arrived, sent}, 5 * ms}}
		return partitionSamples{Links: links, TotalLinks: 1, Duration: time.Second}
	}
	control := func(arrived, sent int) partitionSamples {
		s := leaking(0, 100)
		s.Controls = []partitionLink{{probedLink: quietControl(), Arrived: proportion{arrived, sent}}}
		return s
	}
	graph := func(arrived, sent int) partitionSamples {
		return changed(control(arrived, sent), func(s *partitionSamples) { s.IsLinkGraph = true })
	}
	cutNow := func(s *partitionSamples) { s.Links[0].Others.Partition = true }
	cutBefore := func(s *partitionSamples) { s.Links[0].AtBaseline.Partition = true }
	noBaseline := func(s *partitionSamples) { s.Links[0].BaselineDelays = nil }
	controlCutBefore := func(s *partitionSamples) { s.Controls[0].BaselineDelays = nil }

	checkRows(t, judgePartition, nil, []row[partitionSamples]{
		{"no effect", leaking(100, 100), no("0 of 100 probes lost on 1 partitioned link: n1>n2: 100 of 100")},
		{"one leak", leaking(1, 100), no("1 of 100 probes arrived").with(map[string]any{"lost_percent": 99.0})},
		{"fewest probes", leaking(0, 3), yes("").with(map[string]any{"lost_percent": 100.0, "n": 3, "links": 1})},
		{"too few probes", leaking(0, 2), tooShort(3, "only 2 probes in 1s")},
		{"stalled probe", leaking(0, 0), tooShort(5, "only 0 probes")},
		{"another partition", changed(leaking(0, 100), cutNow), masked("partitions all of its links")},
		{"a leak through two partitions", changed(leaking(1, 100), cutNow), no("1 of 100 probes arrived")},
		{"a partition at the baseline", changed(leaking(0, 100), cutBefore), masked("partitions all of its links")},
		{"no baseline", changed(leaking(0, 100), noBaseline), no("no probe arrived at baseline either")},

		{"most loss elsewhere", control(90, 100), yes("; 90 of 100 arrived on the others").
			with(map[string]any{"passed": 90, "passed_n": 100})},
		{"too much loss elsewhere", control(89, 100), no("n2>n1 should be unaffected, but lost 11 of 100")},
		{"most lost probes elsewhere", control(0, 3), yes("")},
		{"too many lost probes elsewhere", control(0, 4), no("lost 4 of 4")},
		{"another link was cut before", changed(control(0, 100), controlCutBefore), yes("0 of 0 arrived")},
		{"dead link in a graph", graph(0, 3), no("lost 3 of 3")},
		{"live link in a graph", graph(1, 3), yes("")},
		{"barely probed link in a graph", graph(0, 2), yes("")},
		{"a graph's link was cut before", changed(graph(0, 100), controlCutBefore), no("lost 100 of 100")},
		{
			"filter",
			changed(leaking(0, 100), func(s *partitionSamples) {
				s.Filter = wire.Filter{Protocol: wire.TCP, Above: 576, Ports: [16]uint16{80, 443}}
				s.TCP.Conns = 2
			}),
			yes("100 of 100 TCP probes above 576B on port 80, 443 lost on 1 link; 2 TCP connections"),
		},
	})
}

func TestEverySenderMustLearnTheMTU(t *testing.T) {
	got := func(first, second int64) icmpSamples {
		return icmpSamples{somePassedCheck(), []icmpLink{{n1n2, first}, {n2n1, second}}}
	}
	checkRows(t, judgeICMP, nil, []row[icmpSamples]{
		{"all senders", got(1, 1), yes("verified; the senders got ICMP").with(map[string]any{"percent": 5.0})},
		{"one sender", got(1, 0), no("verified: n2>n1: the sender got no ICMP message")},
	})
}
