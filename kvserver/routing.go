package kvserver

import (
	"strconv"
	"strings"

	"brownout/kvserver/internal/resp"
	"brownout/kvserver/slots"
)

// forEachKey calls each with every name that determines the command's shard: its keys and its session id, since a
// session exists only in the shard of its id.
func (o *op) forEachKey(each func([]byte)) {
	if o.session != nil {
		each(o.session)
	}
	switch o.kind {
	case opDBSize:
	case opMSet:
		for i := 0; i < len(o.args); i += 2 {
			each(o.args[i])
		}
	case opDel, opMGet, opExists:
		for _, k := range o.args {
			each(k)
		}
	default:
		each(o.args[0])
	}
}

// replyCrossSlot is the reply to a command whose keys are on several shards.
const replyCrossSlot = "CROSSSLOT keys in request are not on the same shard"

// route sets the command's shard, or rejects the command if its keys are on several shards.
func (c *parsedCommand) route(shards int) {
	switch {
	case c.errReply != "" || c.op.kind == 0:
		return
	case c.op.kind == opDBSize:
		c.spec = &commandSpec{local: shardedDBSizeCommand}
		c.op = op{}
		return
	}
	at := -1
	c.op.forEachKey(func(key []byte) {
		switch to := slots.ShardOf(key, shards); at {
		case -1, to:
			at = to
		default:
			c.errReply = replyCrossSlot
		}
	})
	c.shard = max(at, 0)
}

// shardedDBSizeCommand answers DBSIZE if there are several shards. Like a Redis Cluster node, it counts the keys of the
// shards that this node leads, in its local state.
func shardedDBSizeCommand(f *frontEnd, w *resp.Writer, _ *client, _ [][]byte) {
	n := 0
	for _, g := range f.groups {
		if _, leads := g.reads.leaderTerm(); leads {
			n += g.fsm.keys.Reader().Size()
		}
	}
	w.Number(int64(n))
}

// movedPrefix starts the redirect with which a node that is not the leader names the leader. The redirect's hash slot
// depends on the command's key, so withSlot inserts it when the reply is written.
const movedPrefix = "MOVED "

// withSlot inserts the hash slot of o's first key into a MOVED reply. It returns other replies unchanged.
func withSlot(refusal string, o *op) string {
	to, ok := strings.CutPrefix(refusal, movedPrefix)
	if !ok {
		return refusal
	}
	slot := -1
	o.forEachKey(func(key []byte) {
		if slot < 0 {
			slot = slots.Of(key)
		}
	})
	return movedPrefix + strconv.Itoa(max(slot, 0)) + " " + to
}
