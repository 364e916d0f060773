package plan

import "time"

// A Scrape names a Prometheus endpoint of each node.
type Scrape struct {
	Port  int           `json:"port"`
	Path  string        `json:"path"`               // with its query, if any
	Every time.Duration `json:"every_ns,omitempty"` // 0 for [ScrapeEvery]
	Keep  []string      `json:"keep,omitempty"`     // metric names, in which * matches any text; nil keeps all
}

// ScrapeEvery is the default interval between two scrapes of a node.
const ScrapeEvery = time.Second
