package sqldb

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/cluster"
)

// A binlogState describes the binary log of a MySQL or MariaDB server, and what it has applied of other servers' logs.
type binlogState struct {
	serverID          string
	enabled, readOnly bool
	channels          []channel // empty if the user may not list them
	isFiltered        bool      // the server passes on only some of its source's transactions
	hasAdvanced       bool      // replicated has changed between two polls

	// executed is nil without GTIDs. replicated leaves out a MariaDB server's local transactions, which take their
	// numbers from the same sequence as those of its source.
	executed, replicated gtidSet

	// These fields are used without GTIDs.
	written      coordinates   // the end of the log
	earlierFiles []coordinates // the last end that was seen of each earlier file
}

// A channel is a replica's connection to a source.
type channel struct {
	sourceID string // "0" until the replica has connected
	applied  coordinates
}

// coordinates are a file number and an offset in a binary log.
type coordinates struct{ file, offset uint64 }

func parseCoordinates(file, offset string) (coordinates, error) {
	number, fileErr := strconv.ParseUint(strings.TrimPrefix(path.Ext(file), "."), 10, 64)
	bytes, offsetErr := strconv.ParseUint(offset, 10, 64)
	if fileErr != nil || offsetErr != nil {
		return coordinates{}, fmt.Errorf("%.100q at %.30q is no position in a binary log", file, offset)
	}
	return coordinates{number, bytes}, nil
}

// Continue carries over what the same server's previous states have shown.
func (s *LogState) Continue(previous LogState) {
	s.binlog.hasAdvanced = previous.binlog.hasAdvanced || !maps.Equal(s.binlog.replicated, previous.binlog.replicated)

	// The position must keep growing when the server starts a new file.
	files := append(slices.Clone(previous.binlog.earlierFiles), previous.binlog.written)
	s.binlog.earlierFiles = slices.DeleteFunc(files, func(c coordinates) bool { return c.file >= s.binlog.written.file })
}

// binlogPosition returns a server's position in the log of its source. A source is its own source.
func (c Config) binlogPosition(own LogState, peers []LogState) (uint64, cluster.Replication) {
	sources := slices.DeleteFunc(append([]LogState{own}, peers...), func(s LogState) bool { return !s.isSource() })
	source, delay := own.followChannels(peers)
	replication := cluster.Replication{
		Known: true, Unit: unitTransactions, Delay: delay, MaxPause: own.reconnectTime, Log: source.Node,
	}
	if len(sources) == 1 && !c.ManyLeaders {
		source = sources[0]
		replication.Log = "" // The log continues across a failover.
	}

	switch {
	case !source.isSource():
		return 0, cluster.Replication{Problem: "the position of its source is unknown"}
	case source.log != "" && source.binlog.executed != nil: // The source is a replication group.
		replication.Log = source.log
		return own.binlog.executed[source.log].count, replication
	case !source.binlog.enabled:
		return 0, cluster.Replication{Problem: source.Node + " reports no binary log"}
	case own.mayFollowFilteredLog(source, peers):
		return 0, cluster.Replication{Problem: "it may follow a replica that filters transactions"}
	}
	if own.hidesDelay && !own.binlog.hasAdvanced {
		replication.PauseReason = "it may be delayed, and the user lacks the privilege to read SQL_Delay"
	}

	position, follows := own.transactionsOf(source)
	if source.binlog.executed == nil || own.binlog.executed == nil {
		position, follows = own.bytesOf(source)
		replication.Unit = unitBytes
		replication.Log = source.Node
	}
	if !follows {
		return 0, cluster.Replication{Problem: "it reports no position in the binary log of " + source.Node}
	}
	return position, replication
}

func (s LogState) isSource() bool {
	if s.Role != "" {
		return s.Role == cluster.RoleLeader
	}
	return !s.isReplica && !s.binlog.readOnly
}

// mayFollowFilteredLog reports whether s may get the source's transactions through a replica that drops some. It then
// never reaches the source's position.
func (s LogState) mayFollowFilteredLog(source LogState, peers []LogState) bool {
	isDirect := s.Node == source.Node || s.channelFrom(source.binlog.serverID) >= 0
	return !isDirect && slices.ContainsFunc(peers, func(peer LogState) bool {
		return peer.Node != source.Node && peer.binlog.isFiltered
	})
}

// followChannels returns the first server of the replication chain that ends at s, and the sum of its delays.
func (s LogState) followChannels(peers []LogState) (first LogState, delay time.Duration) {
	for range len(peers) + 1 { // The chain may be a ring.
		if s.isSource() {
			break
		}
		delay += s.delay

		i := slices.IndexFunc(peers, func(peer LogState) bool { return s.channelFrom(peer.binlog.serverID) >= 0 })
		if i < 0 {
			break
		}
		s = peers[i]
	}
	return s, delay
}

// channelFrom returns the index of the channel from a server, or -1.
func (s LogState) channelFrom(serverID string) int {
	return slices.IndexFunc(s.binlog.channels, func(c channel) bool { return c.sourceID == serverID })
}

// transactionsOf adds up how far s has come in each of the source's GTID sequences. That leaves out errant
// transactions, and ignores the gap of a replica that began in the middle of the log.
func (s LogState) transactionsOf(source LogState) (position uint64, follows bool) {
	for name, sequence := range source.binlog.executed {
		if s.binlog.executed[name] == sequence {
			position += sequence.last
		} else {
			position += s.binlog.replicated[name].last
		}
	}
	isMeantToFollow := s.isReplica || s.binlog.readOnly || s.Node == source.Node
	return position, isMeantToFollow || position > 0
}

// bytesOf returns how many bytes of the source's log s has applied. Only a direct replica reports that.
func (s LogState) bytesOf(source LogState) (position uint64, follows bool) {
	applied := s.binlog.written
	if s.Node != source.Node {
		i := s.channelFrom(source.binlog.serverID)
		if i < 0 {
			i = s.channelFrom("0")
		}
		if i < 0 {
			return 0, false
		}
		applied = s.binlog.channels[i].applied
	}

	for _, end := range source.binlog.earlierFiles {
		if applied.file == end.file {
			return position + min(applied.offset, end.offset), true
		}
		if applied.file > end.file {
			position += end.offset
		}
	}
	if applied.file < source.binlog.written.file { // The source has closed this file between two polls.
		return position, true
	}
	if applied.file > source.binlog.written.file { // The source has started this file since its last poll.
		position += source.binlog.written.offset
	}
	return position + applied.offset, true
}
