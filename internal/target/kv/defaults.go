package kv

import (
	"time"

	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// libraryCaveat keeps a reader from taking kvserver's curves for those of its Raft library.
const libraryCaveat = "kvserver is not plain hashicorp/raft: its leader replicates during its own fsync, pipelines on " +
	"long links, and confirms reads without its disk. " +
	"The settings leader_write: first, max_in_flight: 2 and log: bolt come closest."

// detector implements [kind.Kind.Detector]. A follower checks its last contact with the leader at random intervals of
// up to twice the setting, so it may notice the silence only after three times the setting.
func detector(config map[string]string) run.FailureDetector {
	timeout := kind.DurationSetting(config, "heartbeat")
	return run.FailureDetector{Setting: "heartbeat", Timeout: timeout, MaxTimeout: 3 * timeout, Default: time.Second}
}
