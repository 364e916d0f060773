package main

import (
	"errors"
	"net/http"
	"time"

	"github.com/hashicorp/raft"
)

// maxTransferTime is far longer than the library's timeout for a transfer of the leadership.
const maxTransferTime = 5 * time.Second

// addOperatorRoutes adds the actions of testdata/operated.yaml that a new node's own requests do not need.
func (h *hashicorpReplica) addOperatorRoutes(mux *http.ServeMux) {
	handle := func(pattern string, act func(name string) error) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := act(r.PathValue("name")); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}

	handle("POST /leader/{name}", h.transferTo)
	handle("DELETE /members/{name}", func(name string) error {
		return h.raft.RemoveServer(raft.ServerID(name), 0, requestTimeout).Error()
	})
	handle("GET /removed/{name}", func(name string) error {
		if h.hasMember(name) {
			return errors.New("still a member")
		}
		return nil
	})
}

func (h *hashicorpReplica) transferTo(name string) error {
	transfer := h.raft.LeadershipTransferToServer(raft.ServerID(name), raft.ServerAddress(name+raftPort))
	err := transfer.Error()
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		h.lastTransfer.Store(hostTime())
	}
	return err
}

// noteBlockedWrite records a write that is refused for a transfer which has long ended.
func (h *hashicorpReplica) noteBlockedWrite(err error) {
	endedAt := h.lastTransfer.Load()
	hasLongEnded := endedAt > 0 && time.Duration(hostTime()-endedAt) > maxTransferTime
	if errors.Is(err, raft.ErrLeadershipTransferInProgress) && hasLongEnded {
		recordStuck("transfer")
	}
}
