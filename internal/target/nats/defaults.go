package nats

import (
	"strconv"
	"time"

	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// detector implements [kind.Kind.Detector]. The range of the election timeout is a constant of NATS.
func detector(map[string]string) run.FailureDetector {
	return run.FailureDetector{Timeout: 4 * time.Second, MaxTimeout: 9 * time.Second, Default: 4 * time.Second}
}

// overrides implements [kind.Kind.Overrides]. The defaults are those of a bucket in NATS' own clients.
func overrides(config map[string]string, nodes int) []run.ChangedSetting {
	return []run.ChangedSetting{
		{Name: settingReads, Value: config[settingReads], Default: readsFromAnyReplica},
		{Name: "num_replicas", Value: strconv.Itoa(nodes), Default: "1"},
		kind.ProcsOverride(config, nodes),
	}
}
