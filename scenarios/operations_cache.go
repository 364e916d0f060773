package scenarios

import (
	"encoding/json"
	"slices"
	"sync"

	"brownout/internal/plan"
	"brownout/internal/workload"
)

// maxOpsCacheEntries is the maximum size of the cache of [describeOps].
const maxOpsCacheEntries = 64

type loadAndSeed struct {
	load string // the load encoded as JSON
	seed uint64
}

var (
	opsCacheMu sync.Mutex // guards opsCache; not held while operations are hashed
	opsCache   = map[loadAndSeed]plan.Ops{}
)

// describeOps is [workload.Describe] with a cache. Hashing the operations is most of the cost of a plan, and the plans
// of a suite or a campaign often share their load.
func describeOps(l plan.Load, seed uint64) plan.Ops {
	encoded, err := json.Marshal(l)
	if err != nil {
		return workload.Describe(l, seed)
	}
	key := loadAndSeed{string(encoded), seed}
	opsCacheMu.Lock()
	ops, ok := opsCache[key]
	opsCacheMu.Unlock()
	if !ok {
		ops = workload.Describe(l, seed)
		opsCacheMu.Lock()
		if len(opsCache) >= maxOpsCacheEntries {
			clear(opsCache)
		}
		opsCache[key] = ops
		opsCacheMu.Unlock()
	}
	ops.Rows = slices.Clone(ops.Rows) // copy the rows, because the plan may modify them
	return ops
}
