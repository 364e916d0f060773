package plan

import (
	"maps"
	"slices"
	"time"

	"brownout/internal/quantity"
)

// Params are a fault's parameters, keyed by name and unit: "add_ns", "percent", "limit_bits_per_s", "op". Values are
// numbers, strings or booleans, so that plans, events and results store them identically.
type Params map[string]any

// Duration returns the parameter name+"_ns", or 0.
func (p Params) Duration(name string) time.Duration { return time.Duration(p.Float(name + "_ns")) }

// Interval returns the interval of a periodic fault, from the parameters "every" and "spread". Its mean is 0 if the
// fault does not recur.
func (p Params) Interval() quantity.Spread {
	return quantity.Spread{Mean: p.Duration("every"), Dev: p.Duration("spread")}
}

// Float returns the numeric parameter name, or 0 if it is not set.
func (p Params) Float(name string) float64 {
	switch v := p[name].(type) {
	case float64:
		return v
	case int64:
		return float64(v)
	case int:
		return float64(v)
	case time.Duration:
		return float64(v)
	}
	return 0
}

// String returns the string parameter name, or "" if it is not set.
func (p Params) String(name string) string { s, _ := p[name].(string); return s }

// Bool returns the boolean parameter name, or false if it is not set.
func (p Params) Bool(name string) bool { b, _ := p[name].(bool); return b }

// Has reports whether the parameter was given or defaulted. A measured value that is null counts as missing.
func (p Params) Has(name string) bool { return p[name] != nil }

// Clone returns a copy that can be changed.
func (p Params) Clone() Params { return maps.Clone(p) }

// Names returns the parameters' names in order.
func (p Params) Names() []string { return slices.Sorted(maps.Keys(p)) }
