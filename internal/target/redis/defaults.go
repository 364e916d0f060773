package redis

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// fixedDirectives are the lines of each server's configuration that no setting controls.
var fixedDirectives = []run.ChangedSetting{
	{Name: "appendonly", Value: "yes", Default: "no"},
	// Disable snapshots, because the append-only file has all data.
	{Name: "save", Value: `""`, Default: "3600 1 300 100 60 10000"},
	// Start a replica's sync at once, without waiting for more replicas.
	{Name: "repl-diskless-sync-delay", Value: "0", Default: "5"},
	{Name: "protected-mode", Value: "no", Default: "yes"},
}

// detector implements [kind.Kind.Detector].
func detector(config map[string]string) run.FailureDetector {
	d := run.FailureDetector{
		Setting: settingDownAfter, Timeout: kind.DurationSetting(config, settingDownAfter), Default: 30 * time.Second,
	}
	if isClustered(config) {
		d.Default = 15 * time.Second
		if timeout := nodeTimeoutIn(config[settingConf]); timeout > 0 {
			d.Setting = "cluster-node-timeout"
			d.Timeout = timeout
		}
	}
	d.MaxTimeout = d.Timeout
	return d
}

// nodeTimeoutIn returns the last cluster-node-timeout in the lines of a configuration file, or 0 if there is none.
func nodeTimeoutIn(conf string) (timeout time.Duration) {
	for line := range strings.Lines(conf) {
		if words := strings.Fields(line); len(words) == 2 && strings.EqualFold(words[0], "cluster-node-timeout") {
			timeout, _ = time.ParseDuration(words[1] + "ms") // The server refuses an invalid number.
		}
	}
	return timeout
}

// overrides implements [kind.Kind.Overrides].
func overrides(config map[string]string, nodes int) []run.ChangedSetting {
	var failover []run.ChangedSetting
	if d := detector(config); d.Setting == settingDownAfter {
		failover = append(failover, run.ChangedSetting{
			Name: settingDownAfter, Value: config[settingDownAfter], Default: quantity.Duration(d.Default),
		})
	}
	if !isClustered(config) {
		failover = append(failover,
			run.ChangedSetting{
				Name: settingFailoverTimeout, Value: config[settingFailoverTimeout], Default: "3m",
				IsFailoverTimeout: true,
			},
			run.ChangedSetting{Name: "parallel-syncs", Value: strconv.Itoa(nodes), Default: "1"})
	}
	return slices.Concat(failover, fixedDirectives)
}
