package run

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/quantity"
)

// StoreSettings holds what a reader needs to relate a store's results to the store as it is shipped.
type StoreSettings struct {
	Group string `json:"group,omitempty"` // the group of nodes, if the groups differ in their settings
	Kind  string `json:"kind"`
	// BuiltIn is false for a user's program. brownout then changes no setting, and does not know the failure detector.
	BuiltIn  bool             `json:"built_in"`
	Detector FailureDetector  `json:"failure_detector,omitzero"` // zero if it is unknown
	Changed  []ChangedSetting `json:"changed_settings,omitempty"`
	// Caveat says how the store differs from a system that a reader might take it for.
	Caveat string `json:"caveat,omitempty"`
}

// A FailureDetector describes how long a store waits for a silent leader before it starts a failover.
type FailureDetector struct {
	// Setting names the setting that determines Timeout, or a product such as "a × b". It is "" if Timeout is fixed.
	Setting string        `json:"setting,omitempty"`
	Timeout time.Duration `json:"timeout_ns"`
	// MaxTimeout exceeds Timeout if the store randomizes its timeout.
	MaxTimeout time.Duration `json:"max_timeout_ns"`
	Default    time.Duration `json:"default_timeout_ns"` // Timeout with the store's own defaults
}

// A ChangedSetting is a setting whose value differs from the store's own default.
type ChangedSetting struct {
	Name       string `json:"name"` // the name in target.config if it has one, and otherwise the store's own
	Value      string `json:"value"`
	Default    string `json:"default,omitempty"`     // the store's own default; "" if it has none
	ByScenario bool   `json:"by_scenario,omitempty"` // false if brownout chose the value
	// IsFailoverTimeout is set for a timeout that can lengthen a failover, apart from the failure detector's.
	IsFailoverTimeout bool `json:"failover_timeout,omitempty"`
}

// ChangedTimeouts names the timeouts of a failover that are not the stores' own, as in "down_after=1s (default 30s)",
// or returns "". Every view of a downtime prints this.
func ChangedTimeouts(stores []StoreSettings) string {
	var all []string
	add := func(name, value, shipped string) {
		if text := fmt.Sprintf("%s=%s (default %s)", name, value, shipped); !slices.Contains(all, text) {
			all = append(all, text)
		}
	}

	for _, store := range stores {
		if d := store.Detector; d.Timeout != d.Default {
			add(d.Setting, quantity.Duration(d.Timeout), quantity.Duration(d.Default))
		}
		for _, c := range store.Changed {
			if c.IsFailoverTimeout {
				add(c.Name, c.Value, c.Default)
			}
		}
	}
	return strings.Join(all, ", ")
}

// WithTimeouts appends a result of [ChangedTimeouts] to the description of a downtime.
func WithTimeouts(downtime, timeouts string) string {
	if timeouts == "" {
		return downtime
	}
	return downtime + ", with " + timeouts
}

// UnrequestedTimeout returns the setting by which brownout, and not the scenario, changed the failure detector.
func (s StoreSettings) UnrequestedTimeout() (ChangedSetting, bool) {
	factors := strings.Split(s.Detector.Setting, " × ")
	for _, c := range s.Changed {
		if !c.ByScenario && slices.Contains(factors, c.Name) && s.Detector.Timeout != s.Detector.Default {
			return c, true
		}
	}
	return ChangedSetting{}, false
}
