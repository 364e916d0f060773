package etcd

import (
	"strings"
	"time"

	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// detector implements [kind.Kind.Detector]. Each election timeout is random, up to twice the setting.
func detector(config map[string]string) run.FailureDetector {
	timeout := kind.DurationSetting(config, "election")
	return run.FailureDetector{Setting: "election", Timeout: timeout, MaxTimeout: 2 * timeout, Default: time.Second}
}

// overrides implements [kind.Kind.Overrides].
func overrides(config map[string]string, nodes int) []run.ChangedSetting {
	snapshotCount := "10000"
	if isVersion35(config) {
		snapshotCount = "100000"
	}
	return []run.ChangedSetting{
		{Name: "snapshot_count", Value: config["snapshot_count"], Default: snapshotCount},
		{Name: "--strict-reconfig-check", Value: "false", Default: "true"},
		kind.ProcsOverride(config, nodes),
	}
}

func isVersion35(config map[string]string) bool {
	return strings.HasPrefix(config["version"]+".", "3.5.")
}
