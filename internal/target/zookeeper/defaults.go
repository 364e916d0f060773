package zookeeper

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// detector implements [kind.Kind.Detector].
func detector(config map[string]string) run.FailureDetector {
	timeout := time.Duration(settingInt(config, "sync_limit")) * kind.DurationSetting(config, "tick_time")
	return run.FailureDetector{
		Setting: "tick_time × sync_limit", Timeout: timeout, MaxTimeout: timeout, Default: 10 * time.Second,
	}
}

// overrides implements [kind.Kind.Overrides]. The defaults are those of a release's zoo_sample.cfg and start script.
func overrides(config map[string]string, _ int) []run.ChangedSetting {
	heap := settingInt(config, "heap")
	named := []run.ChangedSetting{
		{Name: "tick_time", Value: config["tick_time"], Default: "2s"},
		{Name: "reads", Value: config["reads"], Default: readsLocal},
		{Name: "heap", Value: quantity.Size(heap), Default: "1000MiB"},
	}
	jvm := []run.ChangedSetting{
		{Name: "-Xms", Value: quantity.Size(heap / 4), Default: "1/64 of the memory"},
		{Name: "-XX:TieredStopAtLevel", Value: "1", Default: "4"},
		{Name: "-XX:UsePerfData", Value: "false", Default: "true"},
		{Name: "-Dsun.net.inetaddr.ttl", Value: "1", Default: "30"},
		collectorOptions[config["gc"]],
	}
	return slices.Concat(named, fixedFields(config), jvm)
}

// collectorOptions describes the JVM option that comes with each value of the setting "gc".
var collectorOptions = map[string]run.ChangedSetting{
	"serial": {Name: "-XX:ShrinkHeapInSteps", Value: "false", Default: "true"},
	"g1":     {Name: "-XX:ExplicitGCInvokesConcurrent", Value: "true", Default: "false"},
	"zgc":    {Name: "-XX:ZUncommitDelay", Value: "1", Default: "300"},
}

// fixedFields returns the fields of zoo.cfg that have no setting of their own.
func fixedFields(config map[string]string) []run.ChangedSetting {
	tick, _ := quantity.ParseDuration(settingValue(config, "tick_time")) // The canonical form always parses.
	return []run.ChangedSetting{
		{Name: "initLimit", Value: fmt.Sprint(max(2, int64(joinTimeout/tick))), Default: "10"},
		// Set no limit, because all clients connect from one address.
		{Name: "maxClientCnxns", Value: "0", Default: "60"},
		{Name: "maxSessionTimeout", Value: fmt.Sprint(sessionTimeout.Milliseconds()), Default: "20 ticks"},
		{Name: "admin.enableServer", Value: "false", Default: "true"},
		{Name: "4lw.commands.whitelist", Value: "srvr,mntr,ruok,conf", Default: "srvr"},
	}
}
