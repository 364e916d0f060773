package kvserver

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"runtime/debug"
	"sync"
	"time"
)

// A gcStorm is a fault that keeps the garbage collector busy. It combines a large live heap full of pointers (the
// ballast), a low GOGC, a memory limit and a constant rate of garbage.
type gcStorm struct {
	mu               sync.Mutex
	cancel           context.CancelFunc // cancels the active fault; nil if there is none
	done             chan struct{}
	savedGOGC        int // the GOGC to restore when the fault ends
	savedMemoryLimit int64
}

// StormRequest is the body of POST /fault/gcstorm, which starts a fault that keeps the garbage collector busy. A
// HeapBytes of 0 ends the fault.
type StormRequest struct {
	HeapBytes  int64 `json:"heap_bytes"`
	GOGC       int64 `json:"gogc"`
	AllocPerS  int64 `json:"alloc_bytes_per_s"`
	LimitBytes int64 `json:"limit_bytes"` // GOMEMLIMIT; 0 keeps the current limit
}

const (
	maxBallastBytes = 64 << 30
	gcOff           = -1 // the GOGC value that disables the garbage collector
)

// handleFaultRequest handles POST /fault/gcstorm.
func (g *gcStorm) handleFaultRequest(_ context.Context, in json.RawMessage) (any, error) {
	var req StormRequest
	if err := json.Unmarshal(in, &req); err != nil {
		return nil, fmt.Errorf("%w: %v", errBadRequest, err)
	}
	if req.HeapBytes < 0 || req.HeapBytes > maxBallastBytes || req.AllocPerS < 0 || req.LimitBytes < 0 ||
		(req.HeapBytes > 0 && (req.GOGC < 1 || req.GOGC > 10_000)) {
		return nil, fmt.Errorf("%w: heap_bytes must be in 0..%d, gogc in 1..10000, and the other fields not negative",
			errBadRequest, int64(maxBallastBytes))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stop()
	if req.HeapBytes > 0 {
		g.start(req)
	}
	return okReply, nil
}

// start starts the fault and returns at once. The heap ballast grows in the background. The caller holds mu.
func (g *gcStorm) start(req StormRequest) {
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	g.done = make(chan struct{})
	// Disable the GC while the ballast grows, because with the fault's low GOGC it would scan the ballast repeatedly.
	g.savedGOGC = debug.SetGCPercent(gcOff)
	g.savedMemoryLimit = debug.SetMemoryLimit(-1)
	if req.LimitBytes > 0 {
		debug.SetMemoryLimit(req.LimitBytes)
	}
	go func() {
		defer close(g.done)
		ballast := growBallast(ctx, req.HeapBytes)
		if operatorGOGC := debug.SetGCPercent(int(req.GOGC)); operatorGOGC != gcOff {
			debug.SetGCPercent(operatorGOGC) // keep a GOGC that an operator set while the ballast grew
		}
		makeGarbage(ctx, req.AllocPerS)
		ballast.keepAlive()
	}()
}

// stop ends the active fault, if any, and releases its memory. The caller holds mu.
func (g *gcStorm) stop() {
	if g.cancel == nil {
		return
	}
	g.cancel()
	<-g.done
	g.cancel = nil
	debug.SetGCPercent(g.savedGOGC)
	debug.SetMemoryLimit(g.savedMemoryLimit)
	go debug.FreeOSMemory() // this runs a collection, which the caller need not wait for
}

// A ballastNode is 64 bytes of pointers, all of which the garbage collector has to scan.
type ballastNode struct{ pointers [8]*ballastNode }

const ballastNodeBytes = 64

// A ballast is live heap memory that exists only to give the garbage collector work. It holds the heads of linked
// lists.
type ballast []*ballastNode

// growBallast allocates linked lists of nodes until they total size bytes or ctx ends.
func growBallast(ctx context.Context, size int64) ballast {
	const chain = 4096
	var b ballast
	var last *ballastNode
	for n := size / ballastNodeBytes; n > 0 && ctx.Err() == nil; n -= chain {
		var head *ballastNode
		for range min(n, chain) {
			head = &ballastNode{[8]*ballastNode{head, last}}
			if head.pointers[0] == nil {
				head.pointers[0] = head
			}
		}
		b = append(b, head)
		last = head
	}
	return b
}

// keepAlive keeps the ballast reachable until this call.
func (b ballast) keepAlive() {
	for _, p := range b {
		p.pointers[7] = p
	}
}

// garbageInterval is the time between two bursts of garbage allocation.
const garbageInterval = time.Millisecond

// A garbageObject is as large as a ballastNode but holds no pointers, so the garbage collector scans only the ballast,
// however much garbage is allocated.
type garbageObject [ballastNodeBytes]byte

// makeGarbage allocates bytesPerSecond bytes of garbage per second until ctx ends. If GC assists delay it, it catches
// up on at most 0.1 s of allocations.
func makeGarbage(ctx context.Context, bytesPerSecond int64) {
	tick := time.NewTicker(garbageInterval)
	defer tick.Stop()
	var keep [64]*garbageObject
	last := time.Now()
	owed := 0.0
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			owed += math.Min(now.Sub(last).Seconds(), 0.1) * float64(bytesPerSecond) / ballastNodeBytes
			last = now
			for ; owed >= 1; owed-- {
				keep[int(owed)%len(keep)] = &garbageObject{}
			}
		}
	}
}
