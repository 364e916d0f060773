package blindtest

import (
	"fmt"
	"time"

	"brownout/internal/run"
)

// A Cause is the ground truth of a run that has one cause of slowness and injects no fault to degrade the store.
type Cause struct {
	Name string `json:"name"`
	// Culprit is the type of cause that the diagnosis should name, such as disk or network.
	Culprit string `json:"culprit"`
	// After is a type of cause that occurs before the true one, as a node is down before it recovers. The diagnosis may
	// name it first.
	After string `json:"after,omitempty"`
	// SlowFromStart is true if the store is slow from the start. There is then no slowdown to explain, so the diagnosed
	// bottleneck is scored instead.
	SlowFromStart bool `json:"throughout,omitempty"`
}

// CauseFile is the file that holds a run's [Cause]. It is hidden from the diagnosis.
const CauseFile = "cause.json"

// A causeSetup describes how to generate a scenario with one cause of slowness.
type causeSetup struct {
	Cause
	targets []string // the targets to which the cause applies; nil for all
	apply   func(d paramSource, s *scenarioDraft)
}

// causeSetups lists the causes of slowness other than injected faults, including configurations that are slow from the
// start.
var causeSetups = []causeSetup{
	{Cause{Name: "burst", Culprit: run.CulpritOverload}, DefaultTargets, func(d paramSource, s *scenarioDraft) {
		s.load = fmt.Sprintf("{at: 0s, for: 3s, rate: %d/s}", overloadRate(d, s))
	}},
	{Cause{Name: "hot row", Culprit: run.CulpritHotKey}, []string{postgres}, func(d paramSource, s *scenarioDraft) {
		s.resources = "{disk: {latency: 3ms}}"
		s.rate = 250
		s.readPercent = 20
		s.clients = 16
		s.load = fmt.Sprintf("{at: 0s, for: %v, keys: {hot: %d%%}}", drawFaultLength(d.Rand), d.interpolateInt(70, 99))
	}},
	{Cause{Name: "larger values", Culprit: run.CulpritLargeValues}, nil, func(d paramSource, s *scenarioDraft) {
		s.rate = 150
		s.load = fmt.Sprintf("{at: 0s, for: 4s, value: %dKiB}", d.interpolateInt(64, 512))
	}},
	{
		Cause{Name: "tight heap", Culprit: run.CulpritGC},
		[]string{kvserver, etcd, "nats"},
		func(d paramSource, s *scenarioDraft) {
			s.rate = 100
			s.valueBytes = 64
			s.env = fmt.Sprintf("{GOMEMLIMIT: %dMiB}", d.interpolateInt(48, 24))
			s.load = fmt.Sprintf("{at: 0s, for: %v, value: 32KiB}", 6*time.Second+drawFaultLength(d.Rand)/4)
		},
	},
	{Cause{Name: "maintenance", Culprit: run.CulpritBackground}, DefaultTargets, func(d paramSource, s *scenarioDraft) {
		s.keyCount = d.interpolateInt(1500, 3000)
		s.valueBytes = 32 << 10
		s.preload = true
		s.rate = 80
		s.action = map[string]string{
			kvserver: "store.snapshot: {on: all}",
			etcd:     d.pick("store.defragment: {on: all}", "store.defragment: {on: leader}", "store.snapshot: {}"),
			postgres: `exec: {command: "psql -c 'vacuum full verbose kv' -c checkpoint"}`,
		}[s.target]
	}},
	{
		Cause{Name: "frequent snapshots", Culprit: run.CulpritBackground, SlowFromStart: true},
		[]string{kvserver},
		func(d paramSource, s *scenarioDraft) {
			s.keyCount = d.interpolateInt(2000, 4000)
			s.valueBytes = 32 << 10
			s.preload = true
			s.rate = 200
			s.readPercent = 20
			s.config["snapshot_threshold"] = "600"
			s.config["snapshot_interval"] = "1s"
			s.baseline = 10 * time.Second
		},
	},
	{
		Cause{Name: "leader moves", Culprit: run.CulpritElection},
		[]string{kvserver, etcd},
		func(d paramSource, s *scenarioDraft) {
			s.rate = 400
			s.action = "leader.move: {}"
			s.resources = "{disk: {latency: " + d.millis(1, 10) + "}}" // an election writes the new term to disk
		},
	},
	{
		Cause{Name: "log replay", Culprit: run.CulpritRecovery, After: run.CulpritDown},
		DefaultTargets,
		func(d paramSource, s *scenarioDraft) {
			s.nodes = 1
			s.keyCount = d.interpolateInt(2000, 4000)
			s.valueBytes = 32 << 10
			s.preload = true
			s.rate = 80
			s.faults = []string{"{at: 0s, for: 3s, process.kill: {on: leader, restart: 1ms}}"}
		},
	},
	{
		Cause{Name: "quota", Culprit: run.CulpritRefused, SlowFromStart: true},
		[]string{etcd},
		func(d paramSource, s *scenarioDraft) {
			s.config["quota"] = fmt.Sprintf("%dMiB", d.interpolateInt(6, 2))
			s.valueBytes = 16 << 10
			s.readPercent = 30
			s.rate = 200
		},
	},
	{Cause{Name: "read-only", Culprit: run.CulpritRefused}, []string{postgres}, func(_ paramSource, s *scenarioDraft) {
		s.action = `exec: {command: "psql -c 'alter system set default_transaction_read_only = on' -c 'select pg_reload_conf()'"}`
	}},

	{
		Cause{Name: "distant nodes", Culprit: run.CulpritNetwork, SlowFromStart: true},
		nil,
		func(d paramSource, s *scenarioDraft) {
			s.network = "{delays: [{between: all, delay: " + d.millis(3, 50) + "}]}"
		},
	},
	{
		Cause{Name: "distant clients", Culprit: run.CulpritNetwork, SlowFromStart: true},
		nil,
		func(d paramSource, s *scenarioDraft) {
			s.network = "{delays: [{between: [client, all], delay: " + d.millis(3, 30) + "}]}"
		},
	},
	{
		Cause{Name: "slow volume", Culprit: run.CulpritDisk, SlowFromStart: true},
		nil,
		func(d paramSource, s *scenarioDraft) {
			s.resources = "{disk: {latency: " + d.millis(4, 30) + "}}"
		},
	},
	{
		Cause{Name: "few IOPS", Culprit: run.CulpritDisk, SlowFromStart: true},
		[]string{kvserver, etcd},
		func(d paramSource, s *scenarioDraft) {
			s.resources = fmt.Sprintf("{disk: {iops: %d}}", d.interpolateInt(200, 60))
		},
	},
	{
		Cause{Name: "CPU limit", Culprit: run.CulpritThrottling, SlowFromStart: true},
		[]string{kvserver, etcd},
		func(d paramSource, s *scenarioDraft) {
			s.rate = 500
			s.resources = fmt.Sprintf("{cpu: %dm}", d.interpolateInt(120, 60))
		},
	},
	{
		Cause{Name: "too much load", Culprit: run.CulpritOverload, SlowFromStart: true},
		DefaultTargets,
		func(d paramSource, s *scenarioDraft) { s.rate = overloadRate(d, s) },
	},
	{
		Cause{Name: "large values", Culprit: run.CulpritLargeValues, SlowFromStart: true},
		nil,
		func(d paramSource, s *scenarioDraft) {
			s.keyCount = 100
			s.rate = 100
			s.valueBytes = d.interpolateInt(256, 768) << 10
		},
	},
	{
		Cause{Name: "verbose codec", Culprit: run.CulpritSerialization, SlowFromStart: true},
		[]string{kvserver},
		func(d paramSource, s *scenarioDraft) {
			s.rate = 300
			s.config["codec"] = "xml"
			s.config["codec_fields"] = fmt.Sprint(d.interpolateInt(80, 200))
		},
	},
}

// overloadRate returns a request rate above what the target serves on two CPUs, and caps the value size. On a faster
// host this rate does not slow down clients.
func overloadRate(d paramSource, s *scenarioDraft) int {
	s.valueBytes = min(s.valueBytes, 512)
	return int(d.interpolate(1, 1.5) * map[string]float64{kvserver: 35000, etcd: 7000, postgres: 5000}[s.target])
}
