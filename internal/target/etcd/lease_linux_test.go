package etcd

import (
	"testing"

	"brownout/internal/target/targettest"
)

func TestExternalLeaseCanBeAcquiredRenewedAndReleased(t *testing.T) {
	t.Parallel()
	members := startMembers(t, 1)
	targettest.CheckLeases(t, newClient(t, "leader", nil, members...), newClient(t, "leader", nil, members...))
}
