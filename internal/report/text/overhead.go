package text

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// DescribeOverhead returns a phrase that compares brownout's own CPU use with that of the nodes.
func DescribeOverhead(o run.Overhead) string {
	words := fmt.Sprintf("testbed %s CPUs", formatCPUs(o, o.Testbed))
	if o.Ratio > 0 {
		words += fmt.Sprintf(", nodes %s CPUs, ratio %.2f", formatCPUs(o, o.Nodes), o.Ratio)
	}
	if o.Faults*1000 >= o.For {
		words += fmt.Sprintf("; faults injected %s CPUs", formatCPUs(o, o.Faults))
	}
	return words
}

// DescribeOverheadParts lists the CPU use of each of brownout's own components, largest first.
func DescribeOverheadParts(o run.Overhead) string {
	parts := o.Parts.All()
	slices.SortStableFunc(parts, func(a, b run.OverheadPart) int { return cmp.Compare(*b.CPU, *a.CPU) })
	var words []string
	for _, p := range parts {
		if *p.CPU > 0 {
			words = append(words, p.Label+" "+formatCPUs(o, *p.CPU)+" CPUs")
		}
	}
	return strings.Join(words, ", ")
}

// formatCPUs formats ns of CPU time as the mean number of CPUs that were busy during the period that o covers.
func formatCPUs(o run.Overhead, ns int64) string {
	return fmt.Sprintf("%.3f", float64(ns)/float64(max(o.For, 1)))
}

// describeScrape describes how a plan scrapes a Prometheus endpoint. It returns "" if s is nil.
func describeScrape(s *plan.Scrape) string {
	if s == nil {
		return ""
	}
	return joinNonEmpty(", ",
		"metrics: "+s.Endpoint()+" every "+quantity.Duration(cmp.Or(s.Every, plan.DefaultScrapeInterval)),
		withLabel("keep ", strings.Join(s.Keep, " ")))
}
