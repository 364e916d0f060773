package blindtest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// These are the stores that the scenario generator handles specially. postgres is PostgreSQL as an exec target, with a
// synchronous standby.
const (
	kvserver = "kvserver"
	etcd     = "etcd"
	postgres = "postgresql"
)

// DefaultTargets are the stores on which the blind test runs by default.
var DefaultTargets = []string{kvserver, etcd, postgres}

// ExampleDir is the directory that holds the client program for PostgreSQL. Scenarios are parsed as if they were in
// this directory.
const ExampleDir = "docs/examples/postgresql"

const postgresTarget = `  kind: exec
  port: 5432
  client: python3 ./client.py
  leader: primary
  start_timeout: 2m
  env: {PATH: /usr/lib/postgresql/15/bin, PGDATA: "{data}/pg", PGUSER: postgres}
  files:
    run/postgresql.conf: |
      listen_addresses = '*'
      hba_file = '/run/hba.conf'
      recovery_init_sync_method = syncfs
      wal_keep_size = 1GB
    run/hba.conf: |
      local all all trust
      host all,replication all all trust
  command: postgres -c config_file=/run/postgresql.conf %s
  ready: {command: pg_isready}
  setup:
    - {on: primary, command: "psql -c 'create table kv (k text primary key, v text)' -c checkpoint"}
  groups:
    primary: {nodes: 1, init: initdb -U postgres --no-sync}
%s`

const postgresStandbys = `    standby: {nodes: %d, after: primary, init: "pg_basebackup -h {primary.ip} -D {data}/pg -R -c fast --no-sync"}
`

// A scenarioDraft is a scenario that is being generated. Its string fields hold YAML fragments.
type scenarioDraft struct {
	name, target       string
	seed               uint64
	nodes              int
	config             map[string]string
	hasCache           bool
	resources, network string
	env                string

	keyCount, valueBytes, readPercent int // number of keys, value size in bytes, and share of reads in percent
	keyDistribution                   string
	preload                           bool
	rate, clients                     int // the rate is 0 for a closed loop

	warmup, baseline, recovery time.Duration
	faults                     []string
	load, action               string
}

// toYAML returns the scenario file.
func (s *scenarioDraft) toYAML() []byte {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("version: 1\nname: %s\nseed: %d\ntarget:", s.name, s.seed)
	switch {
	case s.target != postgres:
		line("  kind: %s\n  nodes: %d", s.target, s.nodes)
	case s.nodes == 1:
		fmt.Fprintf(&b, postgresTarget, "", "")
	default:
		fmt.Fprintf(&b, postgresTarget, "-c synchronous_standby_names=walreceiver",
			fmt.Sprintf(postgresStandbys, s.nodes-1))
	}
	if len(s.config) > 0 {
		line("  config:")
	}
	for _, k := range slices.Sorted(maps.Keys(s.config)) {
		line("    %s: %q", k, s.config[k])
	}
	if s.hasCache {
		line("  downstream: {timeout: 500ms, retries: 1}")
	}
	if s.resources != "" {
		line("  resources: %s", s.resources)
	}
	if s.env != "" {
		line("  env: %s", s.env)
	}
	if s.network != "" {
		line("network: %s", s.network)
	}
	line("workload:\n  keys: {count: %d, dist: %s, preload: %t}", s.keyCount,
		cmp.Or(s.keyDistribution, "uniform"), s.preload)
	line("  value: %dB\n  mix: {get: %d%%, put: %d%%}", s.valueBytes, s.readPercent, 100-s.readPercent)
	if s.rate == 0 {
		line("  load: {closed: true, clients: %d}", s.clients)
	} else {
		line("  load: {rate: %d/s, clients: %d}", s.rate, s.clients)
	}
	line("  timeout: 2s")
	line("timeline:\n  warmup: %v\n  baseline: %v\n  recovery: %v", s.warmup, s.baseline, s.recovery)
	if len(s.faults) > 0 {
		line("  faults:\n    - %s", strings.Join(s.faults, "\n    - "))
	}
	if s.load != "" {
		line("  load: [%s]", s.load)
	}
	if s.action != "" {
		line("  actions: [{at: 0s, for: 2s, %s}]", s.action)
	}
	return []byte(b.String())
}
