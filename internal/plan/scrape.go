package plan

import (
	"slices"
	"strconv"
	"time"
)

// A Scrape names a Prometheus endpoint of each node.
type Scrape struct {
	Port  int           `json:"port"`
	Path  string        `json:"path"`               // the URL path, including any query string
	Every time.Duration `json:"every_ns,omitempty"` // the interval between scrapes; 0 for [ScrapeEvery]
	Keep  []string      `json:"keep,omitempty"`     // metric names, in which * matches any text; nil keeps all
}

// ScrapeEvery is the default interval between two scrapes of a node.
const ScrapeEvery = time.Second

// ScrapeOf returns the endpoint of a group's nodes, or nil. The target's endpoint applies to the serving groups.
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
