package redis

import (
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/target/resp"
	"brownout/internal/workload/catalog"
)

// consumerCount counts the clients of this process, to give each a unique name in the consumer group.
var consumerCount atomic.Int64

// queueScripts holds the Lua scripts that implement a queue as a stream with one consumer group. ARGV begins with the
// names of the group and the consumer.
var queueScripts = map[history.Kind]string{
	// ARGV continues with the batch size and the ack timeout. The result is the number of unacknowledged messages,
	// followed by ids and values.
	history.Dequeue: `local key, group = KEYS[1], ARGV[1]
if redis.pcall('XPENDING', key, group).err then redis.call('XGROUP', 'CREATE', key, group, 0, 'MKSTREAM') end
local entries = redis.call('XAUTOCLAIM', key, group, ARGV[2], ARGV[4], 0, 'COUNT', ARGV[3])[2]
if #entries == 0 then
  local new = redis.call('XREADGROUP', 'GROUP', group, ARGV[2], 'COUNT', ARGV[3], 'STREAMS', key, '>')
  if new then entries = new[1][2] end
end
local out = {redis.call('XPENDING', key, group)[1]}
for _, entry in ipairs(entries) do
  if entry then
    table.insert(out, entry[1])
    table.insert(out, entry[2][2])
  end
end
return out`,
	// ARGV continues with the IDs of the messages to acknowledge.
	history.Ack: `redis.call('XACK', KEYS[1], ARGV[1], unpack(ARGV, 3))
return redis.call('XDEL', KEYS[1], unpack(ARGV, 3))`,
}

// queueCommand returns the Redis command for an operation of the queue workload.
func queueCommand(req history.Request, consumer string) []string {
	script := []string{"EVAL", queueScripts[req.Kind], "1", req.Key, groupName, consumer}
	switch req.Kind {
	case history.Enqueue:
		return []string{"XADD", req.Key, "*", "value", req.Value}
	case history.Dequeue:
		p := catalog.PullOf(req)
		return append(script, strconv.Itoa(p.Max), strconv.FormatInt(p.AckTimeoutMS, 10))
	case history.Nack: // An old delivery time lets any consumer claim the messages.
		claim := []string{"XCLAIM", req.Key, groupName, consumer, "0"}
		return slices.Concat(claim, catalog.MessageIDsOf(req), []string{"TIME", "1", "JUSTID"})
	default:
		return append(script, catalog.MessageIDsOf(req)...)
	}
}

// queueReply converts the Redis reply to a queue operation to a history reply.
func queueReply(req history.Request, r resp.Reply) (history.Reply, error) {
	rep := history.Reply{Outcome: history.OK}
	switch {
	case req.Kind == history.Enqueue && r.Text == "", req.Kind == history.Dequeue && len(r.List)%2 != 1:
		return rep, fmt.Errorf("unexpected reply to %s: %.100s", req.Kind, r)
	case req.Kind != history.Dequeue:
		return rep, nil
	}
	batch := payload.Pulled{Messages: []payload.Item{}, Empty: new(r.List[0].N == 0)}
	for pair := range slices.Chunk(r.List[1:], 2) {
		batch.Messages = append(batch.Messages, payload.Item{ID: pair[0].Text, Value: pair[1].Text})
	}
	rep.Data = catalog.Encode(batch)
	return rep, nil
}
