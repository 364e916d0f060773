// Package livecluster implements long-running clusters: the server process that runs a cluster (brownout up), and the
// client that other commands use to inspect the cluster, enter its nodes and inject faults.
package livecluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// This file defines the protocol with which commands and tests control a cluster: one JSON request gets one JSON reply.
// On the host, they travel over an abstract Unix socket, which leaves no file behind. In the clients' network namespace,
// they travel as an HTTP POST to the control URL.

// ControlVariable is the environment variable that holds the control URL.
const ControlVariable = "BROWNOUT_CONTROL"

// A request is a message to a cluster's server.
type request struct {
	// Verb is the kind of request: one of controlVerbs, or on the Unix socket also enter, diagnose or down.
	Verb string `json:"verb"`
	// Fault and Action each hold an entry of a timeline, as an object or as YAML text. On the Unix socket, Fault is a
	// [plan.Fault] instead.
	Fault  json.RawMessage `json:"fault,omitempty"`
	Action json.RawMessage `json:"action,omitempty"`
	// Refusal replaces Fault if the client has refused the fault itself. The run must know that it did not happen.
	Refusal string `json:"refusal,omitempty"`
	// ID is the id or name of a fault, or the name of the node to enter.
	ID string `json:"id,omitempty"`
	// Wait makes an add request also wait for the fault's verification.
	Wait bool `json:"wait,omitempty"`
	// Timeout limits the wait for a verification, as in "30s".
	Timeout string `json:"timeout,omitempty"`
	// BlackBox makes a diagnosis ignore the target's own metrics and traces.
	BlackBox bool `json:"blackbox,omitempty"`
}

// A reply is the server's response to a request, or its report during startup.
type reply struct {
	Error       string       `json:"error,omitempty"`
	Unsupported bool         `json:"unsupported,omitempty"`
	Info        *Info        `json:"info,omitempty"`
	Faults      []FaultState `json:"faults,omitzero"`
	ID          string       `json:"id,omitempty"`
	Now         *Now         `json:"now,omitempty"`
	Note        string       `json:"note,omitempty"` // a progress message during startup; more replies follow

	// State describes the fault or action that the request added or waited for.
	State *FaultState `json:"state,omitempty"`
	// Unverified is set if Error only says that the fault or action was not verified.
	Unverified bool `json:"unverified,omitempty"`
	// Control is the control URL, in the reply to info and enter on the Unix socket.
	Control string `json:"control,omitempty"`
}

// withError returns r with the fields that describe err, which may be nil.
func (r reply) withError(err error) reply {
	if err != nil {
		r.Error = err.Error()
		r.Unsupported = errors.Is(err, errors.ErrUnsupported)
		_, r.Unverified = errors.AsType[UnverifiedError](err)
	}
	return r
}

// err is the inverse of withError.
func (r reply) err() error {
	switch {
	case r.Unsupported:
		return unsupportedError(r.Error)
	case r.Unverified:
		return UnverifiedError(r.Error)
	case r.Error != "":
		return errors.New(r.Error)
	}
	return nil
}

// An UnverifiedError reports a fault or action that began, but whose effect was not verified.
type UnverifiedError string

func (e UnverifiedError) Error() string { return string(e) }

// An EntryParser validates one entry of a timeline for the cluster of a plan. It reads no file and no environment
// variable, and accepts no command.
type EntryParser interface {
	ParseFault(entry string, p *plan.Plan) (plan.Fault, error)
	ParseAction(entry string, p *plan.Plan) (plan.Action, error)
}

// Now is the diagnosis of a running cluster at the present moment. Its times are relative to the cluster's start.
type Now struct {
	// Up is the cluster's uptime.
	Up time.Duration `json:"up_ns"`
	// Known is true if there is enough data to compare the cluster's current state with a baseline.
	Known     bool          `json:"known"`
	Diagnosis run.Diagnosis `json:"diagnosis"`
	// Passive is true if brownout has no client for the target. Latency is then measured by observing the user's own
	// requests on the clients' network link.
	Passive bool `json:"passive,omitempty"`
}

// An unsupportedError is an error from the server that matches [errors.ErrUnsupported].
type unsupportedError string

func (e unsupportedError) Error() string        { return string(e) }
func (e unsupportedError) Is(target error) bool { return target == errors.ErrUnsupported }

// Info describes a running cluster.
type Info struct {
	ID     string     `json:"id"`
	PID    int        `json:"pid"` // pid of the cluster's server process
	Dir    string     `json:"dir"`
	Client string     `json:"client_netns"` // path of the clients' network namespace
	Hosts  string     `json:"hosts"`        // path of a hosts(5) file with the nodes' names
	Target string     `json:"target"`       // kind of the target, such as kvserver
	Shards int        `json:"shards"`       // number of shards
	Nodes  []NodeInfo `json:"nodes"`
	Cache  *NodeInfo  `json:"cache,omitempty"` // the downstream cache, if any

	Leader string `json:"leader"` // the leader of shard 0, or "" if none is known

	ControlURL string `json:"-"` // set only by [FindClusterToEnter]
}

// allNodes returns the nodes of all groups.
func (i Info) allNodes() []NodeInfo {
	if i.Cache == nil {
		return i.Nodes
	}
	return append(slices.Clip(i.Nodes), *i.Cache)
}

// findNode returns the node called name, or a [NoPlaceError].
func (i Info) findNode(name string) (NodeInfo, error) {
	var names []string
	for _, n := range i.allNodes() {
		if n.Name == name {
			return n, nil
		}
		names = append(names, n.Name)
	}
	msg := fmt.Sprintf("cluster %s has no node %q; it has %s and client", i.ID, name, strings.Join(names, ", "))
	return NodeInfo{}, &NoPlaceError{msg}
}

// Pair splits text of the form "n1-n2" into two node names. Names may contain dashes themselves, as in "db-1-db-2". If
// no split gives two known nodes, it splits at the first dash.
func (i Info) Pair(text string) (a, b string) {
	known := func(name string) bool { _, err := i.findNode(name); return err == nil || name == "client" }
	for at, c := range text {
		if c == '-' && known(text[:at]) && known(text[at+1:]) {
			return text[:at], text[at+1:]
		}
	}
	a, b, _ = strings.Cut(text, "-")
	return a, b
}

// A NoPlaceError is the error for a node name that does not exist in a running cluster.
type NoPlaceError struct{ msg string }

func (e *NoPlaceError) Error() string { return e.msg }

// NodeInfo describes one node of a running cluster.
type NodeInfo struct {
	Name  string `json:"name"`
	Group string `json:"group,omitempty"` // name of the node's group; set only if the cluster has several groups
	IP4   string `json:"ip4"`
	IP6   string `json:"ip6"`
	// Client is the address at which the node accepts client connections.
	Client string `json:"client_addr"`
	Init   int    `json:"init_pid"`        // pid of the node's init process, which is in all of the node's namespaces
	Role   string `json:"role"`            // the node's role in shard 0, such as leader or follower
	Term   uint64 `json:"term"`            // the node's election term in shard 0
	Leads  []int  `json:"leads,omitempty"` // shards that the node leads; set only if the cluster has several shards

	SwitchPort int `json:"switch_port"`

	// Position is how much of the replicated log the node has applied, summed over its shards. It is nil if unknown.
	Position *uint64 `json:"position,omitempty"`
}

// FaultState is an active fault of a running cluster.
type FaultState struct {
	ID    string   `json:"id"`
	Kind  string   `json:"kind"`
	Nodes []string `json:"nodes"`
	// Provider names the mechanism that injects the fault.
	Provider  string         `json:"provider"`
	Requested map[string]any `json:"requested"`
	Measured  map[string]any `json:"measured,omitempty"`
	// Bit is the result of verifying that the fault took effect: "yes", "no" or "unmeasured". See [run.Bit].
	Bit string `json:"bit"`
	// Why is the evidence for the value of Bit.
	Why string `json:"why,omitempty"`
	// AwaitsLoad is set if the fault is proved to be in place, but the nodes have done nothing yet that it affects.
	AwaitsLoad bool `json:"awaits_load,omitempty"`

	Name string `json:"name,omitempty"` // the user's name for the fault
}
