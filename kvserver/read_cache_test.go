package kvserver

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"
)

// TestColdCacheFillsUnderOverloadOnlyIfQueueWaitIsLimited checks that an empty cache fills at a low read rate. At a
// high rate its misses time out, so it fills only if the queue wait is limited.
func TestColdCacheFillsUnderOverloadOnlyIfQueueWaitIsLimited(t *testing.T) {
	const keys, ms = 500, Duration(time.Millisecond)
	for name, tt := range map[string]struct {
		perS         int
		maxQueueWait Duration
		warms        bool
	}{
		"fewer reads than the loader serves":                            {150, 0, true},
		"more reads than the loader serves":                             {600, 0, false},
		"more reads than the loader serves, with a limit on queue wait": {600, 50 * ms, true},
	} {
		t.Run(name, func(t *testing.T) {
			rc := newReadCache(Config{CacheMiss: 5 * ms, CacheTimeout: 100 * ms, MaxQueueWait: tt.maxQueueWait}, true)
			random, now := rand.New(rand.NewPCG(1, 2)), time.Now()
			for range 30 * tt.perS {
				now = now.Add(time.Second / time.Duration(tt.perS))
				rc.lookUp([]byte(strconv.Itoa(random.IntN(keys))), now)
			}
			if n := len(rc.loadedAt); (tt.warms && n < keys*9/10) || (!tt.warms && n > keys/4) {
				t.Errorf("%d of %d keys are cached after 30s", n, keys)
			}
		})
	}
	if newReadCache(Config{CacheMiss: ms}, false) != nil {
		t.Error("a node's first start has a cold cache")
	}
}
