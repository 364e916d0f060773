package plan

import "time"

// A Position describes how to read how much of the replicated log a node has applied.
type Position struct {
	Question
	// Metric names the Prometheus series that holds the position. HTTP is then the node's metrics endpoint by default.
	Metric string `json:"metric,omitempty"`
	Unit   string `json:"unit,omitempty"` // what the position counts; "" for entries
	// Hash names the JSON field of the response that holds a hash of the state at that position.
	Hash string `json:"hash,omitempty"`
	// None is set for a node that does not follow the log, such as an arbiter.
	None bool `json:"none,omitempty"`

	Delay    time.Duration `json:"delay_ns,omitempty"`     // how long the node waits before it applies an entry
	MaxPause time.Duration `json:"max_pause_ns,omitempty"` // how long a working node may make no progress
}

// HasProbe reports whether p says where the position is.
func (p Position) HasProbe() bool { return p.Asked() || p.Metric != "" }

// IsZero reports whether the scenario sets nothing of p.
func (p Position) IsZero() bool {
	describesValue := p.Field+p.Match+p.Unit+p.Hash != ""
	return !p.HasProbe() && !describesValue && !p.None && p.Delay+p.MaxPause == 0
}

// ReportsPositions reports whether brownout can ask any replica of the target for its position.
func (t Target) ReportsPositions() bool {
	for _, g := range t.NodeGroups() {
		if g.Serves && t.Of(g).Program.reportsPosition() {
			return true
		}
	}
	return false
}

// reportsPosition is true for a nil program, which stands for a built-in store. Each protocol that has roles also has
// positions.
func (p *Program) reportsPosition() bool {
	return p == nil || p.Position.HasProbe() || (ProtocolOf(p.Client...).Roles && !p.Position.None)
}

// withPositionEndpoint returns the program with the endpoint of its position's metric filled in, if it lacks one.
func (p *Program) withPositionEndpoint(metrics *Scrape) *Program {
	needsEndpoint := p != nil && p.Position.Metric != "" && !p.Position.Asked()
	if !needsEndpoint || metrics == nil {
		return p
	}
	completed := *p
	completed.Position.HTTP = metrics.Endpoint()
	return &completed
}
