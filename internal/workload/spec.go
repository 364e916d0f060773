package workload

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
)

// A Spec is the configuration that the supervisor sends to the load generator. Its times count from the start of the
// run's clock.
type Spec struct {
	ClockZero int64     `json:"zero"` // the CLOCK_MONOTONIC reading, in ns, at which the run's clock starts
	Load      plan.Load `json:"load"`
	Seed      uint64    `json:"seed"`
	// Rate is the number of operations per second, for a load whose rate is a fraction of the calibrated maximum.
	Rate        float64           `json:"rate_per_s"`
	Start       time.Duration     `json:"start_ns"`
	End         time.Duration     `json:"end_ns"`
	Target      string            `json:"target"`            // the client protocol; see [Dialers]
	Options     map[string]string `json:"options,omitempty"` // client options
	Endpoints   []Endpoint        `json:"endpoints"`
	Nodes       []Node            `json:"nodes,omitempty"`
	Shards      int               `json:"shards"`  // number of shards; 0 means 1
	SpoolPath   string            `json:"spool"`   // path of history.bin
	HistoryPath string            `json:"history"` // path of history.jsonl
	CheckOnline bool              `json:"watch"`   // run the online checker and stop at the first violation
	// SkipSomeOps makes the load skip some operations to save CPU time, for runs that do not measure latency; see
	// [load.shouldSkip].
	SkipSomeOps bool `json:"hurry,omitempty"`
	// Unpaced lets the untimed requests delay the load's, for runs that do not measure latency; see [pacer].
	Unpaced bool `json:"unpaced,omitempty"`
	// EnoughCapacity, in operations per second, ends a calibration that has reached it, and shortens any other.
	EnoughCapacity float64 `json:"enough_capacity,omitempty"`
	// HasCheckCommands is set if the user's commands inspect the store after the load, so that no canary may remain.
	HasCheckCommands bool `json:"has_check_commands,omitempty"`

	Audit  AuditSpec      `json:"audit,omitzero"`
	Access *access.Access `json:"access,omitempty"`

	// Replicas is set if the endpoints are proxies, and the replicas behind them speak the same protocol. The reads
	// that check durability then go directly to the replicas.
	Replicas *Route `json:"replicas,omitempty"`
	// ReplicaReads is nil unless the load is of keys and values, and has several replicas.
	ReplicaReads *ReplicaReadSpec `json:"replica_reads,omitempty"`
	// ReadBackRoutes has the other servers that the read-backs of an HTTP load ask, by [plan.HTTPVerify.Server].
	ReadBackRoutes map[string]Route `json:"read_back_routes,omitempty"`

	BaselineEnd time.Duration `json:"baseline_end_ns,omitempty"` // see [SharedState.InBaseline]

	AddressesMayChange bool `json:"new_addresses,omitempty"` // a node may restart with a different address

	leaderOf   LeaderOf       // see [Cluster.LeaderOf]; set in the load generator's process
	nodes      func() []Node  // see [Cluster.Nodes]; set in the load generator's process
	onTakeover func(Takeover) // set in the load generator's process
	shared     *SharedState   // set by the pool
}

// A Route describes how to reach nodes other than the endpoints of a load.
type Route struct {
	Endpoints []Endpoint        `json:"endpoints"`
	Options   map[string]string `json:"options,omitempty"`
	Access    *access.Access    `json:"access,omitempty"`
	Routing   string            `json:"routing,omitempty"` // see [Cluster.Routing]; set only for read-backs
}

// routedToReplicas returns the spec for the reads that check durability. If s.Replicas is set, they bypass the proxies.
func (s Spec) routedToReplicas() Spec {
	if r := s.Replicas; r != nil {
		s.Endpoints = r.Endpoints
		s.Options = r.Options
		s.Access = r.Access
		s.Replicas = nil
		s.Load.Endpoints = "leader"
	}
	return s
}

// leaderCluster returns the [Cluster] for clients outside the measured load. These clients send to the leader,
// regardless of the load's routing.
func (s Spec) leaderCluster() Cluster {
	to := s.cluster("leader")
	to.OutsideLoad = true
	return to
}

// cluster returns the [Cluster] for clients with the given routing preference.
func (s Spec) cluster(routing string) Cluster {
	if s.Load.Endpoints == RouteByClient {
		routing = RouteByClient // This overrides prefer even for the final reads.
	}
	c := Cluster{
		Endpoints: s.Endpoints, Shards: s.Shards, Routing: routing, Options: s.Options, LeaderOf: s.leaderOf,
		Nodes: s.nodes, Workload: s.Load.Kind, Settings: s.Load.Settings, Keys: s.Load.Keys, Access: s.Access,
		Shared: s.shared,
	}
	if s.Replicas != nil {
		c.LeaderOf = nil // LeaderOf can query only the replicas, not the proxies
	}
	if interval := s.Load.Keepalive; interval != 0 {
		keepalive := net.KeepAliveConfig{Enable: interval > 0, Idle: interval, Interval: interval}
		c.Connect = (&net.Dialer{KeepAlive: interval, KeepAliveConfig: keepalive}).DialContext
	}
	if s.AddressesMayChange {
		return c.FollowAddresses()
	}
	return c
}

// padding returns the settings for padding the load's values to their configured size.
func (s Spec) padding() history.Padding {
	return history.Padding{Size: s.Load.ValueSize, Compression: s.Load.Compression}
}

// maxClients limits the connections of a load. Each needs a file descriptor, and a goroutine while it is busy.
const maxClients = 10_000

// validate returns an error that lists all invalid fields of s.
func (s Spec) validate() error {
	errs := []error{ValidateLoad(s.Load)}
	if s.Load.Clients < 1 || s.Load.Clients > maxClients {
		errs = append(errs, fmt.Errorf("clients: %d is not in 1..%d", s.Load.Clients, maxClients))
	}
	if s.Load.Timeout <= 0 {
		errs = append(errs, fmt.Errorf("timeout: %v is not positive", s.Load.Timeout))
	}
	if len(s.Endpoints) == 0 {
		errs = append(errs, errors.New("endpoints: none"))
	}
	if s.SpoolPath == "" {
		errs = append(errs, errors.New("spool: no path"))
	}
	return errors.Join(errs...)
}

// validateForRun is like validate, but also requires the rate that an open loop needs.
func (s Spec) validateForRun() error {
	err := s.validate()
	if !s.Load.Closed && s.Load.Rate <= 0 && !(s.Rate > 0) {
		err = errors.Join(err, fmt.Errorf("rate: %v is not positive", s.Rate))
	}
	return err
}

// sleepUntil waits with the runtime's timers, which are late by up to a millisecond.
func sleepUntil(ctx context.Context, t time.Time) error {
	clock.Sleep(ctx, time.Until(t))
	return ctx.Err()
}
