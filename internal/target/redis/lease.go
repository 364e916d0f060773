package redis

import (
	"fmt"
	"strconv"

	"brownout/internal/history"
	"brownout/internal/target/resp"
	"brownout/internal/workload/catalog"
)

// leaseScripts holds the Lua scripts that implement a lock as a key that expires, with a counter for its fencing token.
// KEYS holds the lock and the counter. ARGV holds the lock's holder and the TTL in milliseconds.
var leaseScripts = map[history.Kind]string{
	catalog.Acquire: `if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 0 end
return redis.call('INCR', KEYS[2])`,
	catalog.Renew:   luaRequireHolder + `return redis.call('PEXPIRE', KEYS[1], ARGV[2])`,
	catalog.Release: luaRequireHolder + `return redis.call('DEL', KEYS[1])`,
	catalog.Inspect: luaRequirePrimary + `return redis.call('GET', KEYS[1])`,
}

const (
	// luaRequirePrimary makes a script fail on a replica, which rejects PERSIST as a write. On the primary, the command
	// has no effect.
	luaRequirePrimary = "redis.call('PERSIST', KEYS[2])\n"
	luaRequireHolder  = luaRequirePrimary + "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end\n"
)

// leaseCommand returns the Redis command for an operation of the lease workload.
func leaseCommand(req history.Request) []string {
	want := catalog.LeaseOf(req)
	return []string{
		"EVAL", leaseScripts[req.Kind], "2", req.Key, "{" + req.Key + "}:token", want.Holder,
		strconv.FormatInt(want.TTLMS, 10),
	}
}

// leaseReply converts the reply to a lease operation to its history payload.
func leaseReply(req history.Request, r resp.Reply) (any, error) {
	switch {
	case req.Kind == catalog.Inspect && r.Null:
		return catalog.Inspection{}, nil
	case req.Kind == catalog.Inspect && r.Kind == '$':
		return catalog.Inspection{Holder: &r.Text}, nil
	case req.Kind == catalog.Inspect || r.Kind != ':':
		return nil, fmt.Errorf("unexpected reply of type %q to %s", r.Kind, req.Kind)
	case req.Kind == catalog.Acquire:
		return catalog.Acquisition{Acquired: r.N > 0, Token: r.N}, nil
	}
	return catalog.Renewal{Held: r.N > 0}, nil
}
