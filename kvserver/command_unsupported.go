package kvserver

import (
	"strings"
	"sync"
)

// unsupportedByHint lists the Redis commands that kvserver does not support. Each key is a hint for the error reply,
// and its value holds the space-separated names of the commands that get this hint.
var unsupportedByHint = map[string]string{
	"values do not expire":                  "expire pexpire expireat pexpireat expiretime pexpiretime persist setex psetex getex",
	"GET the value, then CAS":               "incr incrby incrbyfloat decr decrby getset setrange",
	"GET, then DEL, which is not one step":  "getdel",
	"GET the whole value":                   "getrange substr lcs",
	"MSET is atomic, and so is SET with NX": "msetnx",
	"there are no transactions: MSET is atomic, CAS is a swap, a pipeline needs no MULTI": "multi exec discard watch unwatch",
	"there is no scripting: CAS is a swap":                                                "eval eval_ro evalsha evalsha_ro fcall fcall_ro script function",
	"there are no channels":                                                               "subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe publish spublish pubsub",
	"keys cannot be listed: DBSIZE counts them":                                           "keys scan randomkey sort sort_ro",
	"DEL the keys": "flushall flushdb",
	"a write is on a majority of the nodes when it is answered": "wait waitaof save bgsave bgrewriteaof",
	"values are strings": "lpush rpush lpop rpop lrange llen blpop brpop hset hget hmget hgetall hdel hincrby sadd srem smembers sismember zadd zrem zrange zscore xadd xread xrange setbit getbit bitcount pfadd pfcount geoadd",
}

// unsupportedHints returns a map from the name of an unsupported command to the reason, or to what to use instead.
var unsupportedHints = sync.OnceValue(func() map[string]string {
	out := map[string]string{}
	for why, names := range unsupportedByHint {
		for name := range strings.FieldsSeq(names) {
			out[name] = why
		}
	}
	return out
})
