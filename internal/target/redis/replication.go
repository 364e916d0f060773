package redis

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/cluster"
)

// fullSyncPause is the extra time that a replica gets while it copies all data, since its offset moves only afterwards.
const fullSyncPause = time.Minute

// A replicationInfo is a server's reply to INFO replication. Unlike ROLE, it has a replica's offset while the link to
// the primary is down.
type replicationInfo struct {
	node      string
	isPrimary bool
	upstream  string // the node that a replica replicates, or "" if its address belongs to no node
	linkUp    bool
	isCopying bool // a full synchronization is in progress

	// An offset counts the bytes of one history. A primary starts a new history when it is promoted or restarted.
	history string
	offset  uint64
	// The server shares the first forkOffset bytes with previousHistory.
	previousHistory string
	forkOffset      uint64
}

// parseInfo returns the fields of a reply to INFO.
func parseInfo(text string) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}

// newReplicationInfo converts the fields of INFO replication. The caller sets node and upstream.
func newReplicationInfo(fields map[string]string) (replicationInfo, error) {
	offset, err := strconv.ParseUint(fields["master_repl_offset"], 10, 64)
	hasUsualRole := fields["role"] == "master" || fields["role"] == "slave"
	if err != nil || !hasUsualRole || fields["master_replid"] == "" {
		return replicationInfo{}, errors.New("the reply to INFO has no replication offset")
	}

	firstOwnByte, _ := strconv.ParseInt(fields["second_repl_offset"], 10, 64) // It is missing or -1 without a fork.
	return replicationInfo{
		isPrimary: fields["role"] == "master", linkUp: fields["master_link_status"] == "up",
		isCopying: fields["master_sync_in_progress"] == "1",
		history:   fields["master_replid"], offset: offset,
		previousHistory: fields["master_replid2"], forkOffset: uint64(max(firstOwnByte-1, 0)),
	}, nil
}

// position returns the server's position in the history of its primary. primaries holds the latest replies of the other
// running primaries. singlePrimary is true if all servers are meant to follow the same one.
func (r replicationInfo) position(primaries []replicationInfo, singlePrimary bool) (uint64, cluster.Replication) {
	if r.isPrimary {
		primaries = append([]replicationInfo{r}, primaries...)
	}

	replication := cluster.Replication{Known: true, Unit: "bytes"}
	if r.isCopying {
		replication.MaxPause = fullSyncPause
		replication.PauseReason = "its full synchronization is still running"
	}
	if singlePrimary && len(primaries) == 1 {
		return r.offsetIn(primaries[0]), replication
	}

	i := slices.IndexFunc(primaries, func(p replicationInfo) bool { return p.node == r.upstream })
	if i < 0 {
		i = slices.IndexFunc(primaries, func(p replicationInfo) bool {
			return r.history == p.history || r.history == p.previousHistory
		})
	}
	if i < 0 {
		replication.Log = r.history
		return r.offset, replication
	}
	replication.Log = primaries[i].node
	return r.offsetIn(primaries[i]), replication
}

// offsetIn returns how much of a primary's history the server holds. A primary's offset stays 0 until its first replica
// connects, whatever it stores. So a copy of its data counts as at least 1, and 0 means that the server has no copy.
func (r replicationInfo) offsetIn(primary replicationInfo) uint64 {
	switch {
	case r.history == primary.history, r.linkUp && r.upstream == primary.node:
		return max(r.offset, 1)
	case r.history == primary.previousHistory:
		return min(r.offset, primary.forkOffset)
	}
	return 0
}
