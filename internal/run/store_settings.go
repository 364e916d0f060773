package run

import "time"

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
	Setting string        `json:"setting,omitempty"` // the setting that determines Timeout; "" if it is fixed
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
}
