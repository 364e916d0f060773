package scenarios

import (
	"encoding/json"
	"slices"
	"sync"

	"brownout/internal/plan"
	"brownout/internal/workload"
)

// maxOpsCacheEntries is the maximum number of entries in opsCache.
const maxOpsCacheEntries = 64

// An opsCacheKey holds the inputs that determine the operations of a plan.
type opsCacheKey struct {
	load string // the load encoded as JSON
	seed uint64
}

var (
	opsCacheMu sync.Mutex // guards opsCache; not held while operations are hashed
	opsCache   = map[opsCacheKey]plan.Ops{}
)

// describeOpsCached is like [workload.Describe], but caches its results. Hashing the generated operations takes most of
// the time needed to resolve a plan, and the plans of a test suite or a series of runs often have the same load.
func describeOpsCached(l plan.Load, seed uint64) plan.Ops {
	encoded, err := json.Marshal(l)
	if err != nil {
		return workload.Describe(l, seed)
	}
	key := opsCacheKey{string(encoded), seed}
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
