package main

import (
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
)

// blockedSendTime is far longer than the transport's timeout, and than a pause that a hunt injects.
const blockedSendTime = 8 * time.Second

// A hashicorpTransport avoids two bugs of the library, unless they are switched on.
type hashicorpTransport struct{ *raft.NetworkTransport }

func newHashicorpTransport(name string) (hashicorpTransport, error) {
	address, err := net.ResolveTCPAddr("tcp4", name+raftPort)
	if err != nil {
		return hashicorpTransport{}, err
	}

	transport, err := raft.NewTCPTransport(raftPort, address, connsPerPeer, time.Second, os.Stderr)
	return hashicorpTransport{transport}, err
}

// SetHeartbeatHandler leaves the heartbeats to Raft's main loop.
func (t hashicorpTransport) SetHeartbeatHandler(handler func(raft.RPC)) {
	if planted("raft-695") {
		t.NetworkTransport.SetHeartbeatHandler(handler)
	}
}

// AppendEntriesPipeline makes the leader wait for the reply to each append.
func (t hashicorpTransport) AppendEntriesPipeline(
	id raft.ServerID, to raft.ServerAddress,
) (raft.AppendPipeline, error) {
	if !planted("raft-612") {
		return nil, raft.ErrPipelineReplicationNotSupported
	}

	pipeline, err := t.NetworkTransport.AppendEntriesPipeline(id, to)
	return watchedPipeline{pipeline}, err
}

// A watchedPipeline records a send that does not return.
type watchedPipeline struct{ raft.AppendPipeline }

func (p watchedPipeline) AppendEntries(
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	defer time.AfterFunc(blockedSendTime, func() { recordStuck("pipeline") }).Stop()
	return p.AppendPipeline.AppendEntries(request, response)
}
