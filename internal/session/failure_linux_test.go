package session

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
)

func TestStoreErrorsAreDistinguishedFromTestbedErrors(t *testing.T) {
	node := &cluster.NotReadyError{Node: "n1", Err: errors.New("n1 is not ready")}
	cache := &cluster.NotReadyError{Node: cluster.CacheName, Auxiliary: true, Err: errors.New("cache is not ready")}
	testbedErr := errors.New("mount failed")
	for err, want := range map[error]bool{
		nil: false, testbedErr: false, node: true, cache: false,
		fmt.Errorf("f1: heal: %w", errors.Join(node, node)):       true,
		fmt.Errorf("f1: heal: %w", errors.Join(node, testbedErr)): false,
	} {
		if got := isStoreError(err); got != want {
			t.Errorf("%v: by the store: %v", err, got)
		}
	}
}

func TestFailureExplainsWhyNodeIsNotReady(t *testing.T) {
	follows := func(node, leader string) cluster.Status {
		return cluster.Status{Node: node, Ready: true, Role: cluster.RoleFollower, Leader: leader}
	}
	leader := cluster.Status{Node: "n1", Ready: true, Role: cluster.RoleLeader, Leader: "n1"}
	for want, st := range map[string][]cluster.Status{
		"":                  {leader, follows("n2", "n1")},
		"n2 is not ready":   {follows("n1", "n1"), {Node: "n2"}},
		"n2 is not running": {follows("n1", "n1"), {Node: "n2", Err: cluster.ErrNotRunning}},
		"n2 claims to be the leader": {
			follows("n1", "n2"),
			{Node: "n2", Ready: true, Role: cluster.RoleLeader, Leader: "n2"},
			{Node: "n3", Ready: true, Role: cluster.RoleLeader, Leader: "n3"},
		},
		"n1 agrees on no leader with the others: n1 follows n1, n2 follows n2": {
			follows("n1", "n1"),
			follows("n2", "n2"),
		},
	} {
		got := ""
		if f := newNotReadyFailure(st); f != nil {
			got = f.Nodes[0].Node + " " + f.Nodes[0].State
		}
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestRecoveryTimeoutGrowsForSlowFailoversAndLongOutages(t *testing.T) {
	etcd := plan.Target{Kind: "etcd", StartTimeout: time.Hour}
	for want, p := range map[time.Duration]plan.Plan{
		minRecoveryTimeout: {Target: etcd, Faults: []plan.Fault{{Kind: "disk.delay", End: time.Hour}}},
		40 * time.Second:   {Target: plan.Target{Kind: "etcd", Config: map[string]string{"election": "10s"}}},
		time.Minute:        {Target: etcd, Faults: []plan.Fault{{Kind: "net.partition", End: time.Minute}}},
		maxCountedOutage:   {Target: etcd, Faults: []plan.Fault{{Kind: "net.partition", End: time.Hour}}},
	} {
		if got := recoveryTimeout(&p); got != want {
			t.Errorf("patience %v, want %v", got, want)
		}
	}
}
