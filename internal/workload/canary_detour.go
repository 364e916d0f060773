package workload

import (
	"sync"

	"brownout/internal/history"
)

// A canaryDetour routes the canaries around a leader that has been replaced, but still claims to lead. The first
// writes of its successor are the most likely to be lost, and the load's many clients find that successor first.
// The zero value is ready for concurrent use.
type canaryDetour struct {
	mu           sync.Mutex
	isOutage     bool  // whether a replica is down or cut off
	isWaiting    bool  // whether the latest canary is still without an acknowledgement
	waitingSince int64 // the call of that canary
	node         string
}

// handleNotice ends the detour with the outage.
func (d *canaryDetour) handleNotice(n AuditNotice) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.isOutage = n.ReplicaOutage
	if !d.isOutage || n.Failover {
		d.node = ""
	}
}

// begin returns the node for a canary that is sent now, or "" for the leader.
func (d *canaryDetour) begin(now int64) (node string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.isWaiting = true
	d.waitingSince = now
	return d.node
}

func (d *canaryDetour) noteAcknowledgedCanary() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isWaiting = false
}

// noteLoadWrite begins a detour through the node of an acknowledged write, if that write has overtaken a canary by at
// least minLead ns. It reports whether it did. An outage has at most one detour.
func (d *canaryDetour) noteLoadWrite(write *history.Op, minLead int64) (hasBegun bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	hasOvertaken := d.isWaiting && write.Call >= d.waitingSince+minLead
	if !d.isOutage || !hasOvertaken || d.node != "" || write.Node == "" {
		return false
	}
	d.node = write.Node
	d.isWaiting = false
	return true
}

// clientVia returns the client that sends canaries to a node, or to the leader if node is "".
func (w *canaryWriter) clientVia(node string) *untimedClient {
	if node == "" {
		w.detourClient.close()
		return w.client
	}

	if w.detourClient == nil || w.detourClient.to.Routing != node {
		w.detourClient.close()
		w.detourClient = w.client.another()
		w.detourClient.to.Routing = node
	}
	return w.detourClient
}
