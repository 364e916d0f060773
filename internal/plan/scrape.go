package plan

import (
	"slices"
	"strconv"
	"time"
)

// A Scrape describes the Prometheus endpoint that brownout scrapes on each node.
type Scrape struct {
	Port  int           `json:"port"`
	Path  string        `json:"path"`               // the URL path, including any query string
	Every time.Duration `json:"every_ns,omitempty"` // the interval between scrapes; 0 for [DefaultScrapeInterval]
	// names of the metrics to record, with * as a wildcard; nil records all
	Keep []string `json:"keep,omitempty"`
}

// DefaultScrapeInterval is the default interval between two scrapes of a node.
const DefaultScrapeInterval = time.Second

// ScrapeOf returns the Prometheus endpoint of a group's nodes, or nil if they have none. A group that serves clients
// and has no endpoint of its own uses the target's.
func (t Target) ScrapeOf(g Group) *Scrape {
	if g.Metrics == nil && g.Serves {
		return t.Metrics
	}
	return g.Metrics
}

// Scrapes reports whether any node has a Prometheus endpoint.
func (t Target) Scrapes() bool {
	return slices.ContainsFunc(t.NodeGroups(), func(g Group) bool { return t.ScrapeOf(g) != nil })
}

// Endpoint returns the endpoint as a scenario writes it.
func (s Scrape) Endpoint() string { return ":" + strconv.Itoa(s.Port) + s.Path }
