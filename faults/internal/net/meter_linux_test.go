package net

import (
	"fmt"
	"testing"

	"brownout/faults/internal/fault"
)

func TestSampledLinksIncludeEveryNodeAsSenderAndReceiver(t *testing.T) {
	for _, tt := range []struct {
		name     string
		nodes    int
		has      func(from, to int) bool
		maxLinks int
	}{
		{"all pairs of 10", 10, func(from, to int) bool { return from != to }, 90},
		{"all pairs of 25", 25, func(from, to int) bool { return from != to }, 51},
		{"links between 3 nodes and 22 nodes", 25, func(from, to int) bool { return from < 3 != (to < 3) }, 50},
	} {
		var links []fault.Link
		for i := range tt.nodes * tt.nodes {
			if from, to := i/tt.nodes, i%tt.nodes; tt.has(from, to) {
				links = append(links, fault.Link{From: fmt.Sprint(from), To: fmt.Sprint(to)})
			}
		}
		some := sampleLinks(links)
		senders, receivers, distinct := map[string]bool{}, map[string]bool{}, map[fault.Link]bool{}
		for _, l := range some {
			senders[l.From], receivers[l.To], distinct[l] = true, true, true
		}
		if len(some) > tt.maxLinks || len(distinct) != len(some) || len(senders) != tt.nodes ||
			len(receivers) != tt.nodes ||
			(len(links) <= maxFullyProbedLinks && len(some) != len(links)) {
			t.Errorf("%s: %d of %d links, from %d to %d nodes", tt.name, len(some), len(links), len(senders),
				len(receivers))
		}
	}
}
