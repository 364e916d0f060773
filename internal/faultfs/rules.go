package faultfs

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/internal/seed"
)

// An Op is a class of file system operations, to which a fault rule can apply.
type Op string

// These are the classes of file system operations.
const (
	Read   Op = "read"
	Write  Op = "write"
	Fsync  Op = "fsync" // fsync, fdatasync, and fsync of a directory
	Open   Op = "open"  // open and create
	Rename Op = "rename"
	Meta   Op = "meta" // truncate, fallocate, unlink, mkdir, rmdir, link, symlink, chmod, chown
	All    Op = "all"  // matches every class in a rule; a delay for a specific class overrides it
)

// Ops lists all classes except [All]. Lookups, stat and readdir belong to no class, because they are cached on a slow
// disk, too.
var Ops = []Op{Read, Write, Fsync, Open, Rename, Meta}

// Rules are the active faults of a disk. The zero value injects nothing.
type Rules struct {
	Seed    uint64         `json:"seed,omitempty"`
	Delay   map[Op][]Delay `json:"delay,omitempty"` // delays of one class add up
	Hang    []Op           `json:"hang,omitempty"`  // classes of operations that block while these rules are active
	Limit   []Limit        `json:"limit,omitempty"`
	Error   []Error        `json:"error,omitempty"`
	Corrupt []Corrupt      `json:"corrupt,omitempty"`
	Full    []Full         `json:"full,omitempty"`
	Lie     bool           `json:"lie,omitempty"` // fsync only pretends to sync, which durability tests must catch
	// operations that are waiting when these rules are set continue at once
	Release bool        `json:"release,omitempty"`
	Scoped  []Scoped    `json:"scoped,omitempty"`
	Faults  []Selection `json:"faults,omitempty"` // the faults whose calls are tallied

	NoVolume bool `json:"no_volume,omitempty"` // the baseline latency and limits of the [Volume] do not apply
}

// A Limit caps throughput or IOPS by queueing operations. Exactly one of Bytes and Ops is set.
type Limit struct {
	ID    int     `json:"id"` // identifies the fault, so that its state survives changes to other faults
	Op    Op      `json:"op"`
	Bytes float64 `json:"bytes_per_s,omitempty"`
	Ops   float64 `json:"ops_per_s,omitempty"`

	Part Parts `json:"-"` // the field of the [Volume] that this limit implements; 0 for a fault's limit
}

// An Error is a rule that makes operations fail without being performed.
type Error struct {
	ID    int           `json:"id"`
	Op    Op            `json:"op"`
	Errno syscall.Errno `json:"errno"`
	Share float64       `json:"share,omitempty"` // failure probability, 0..1
	After int64         `json:"after,omitempty"` // if Share is 0, the number of successes before all operations fail
}

// A Corrupt is a rule that flips bits in the data that is read.
type Corrupt struct {
	ID    int     `json:"id"`
	Share float64 `json:"share"` // probability that a read is corrupted, 0..1
	Bits  int     `json:"bits"`  // bits flipped in each corrupted read
}

// A Full is a rule that simulates a nearly full disk: all files together may grow by at most Free bytes.
type Full struct {
	ID   int   `json:"id"`
	Free int64 `json:"free"`
}

// A Dist is a distribution of delays.
type Dist string

// These are the distributions of delays. Delays are clamped to 0..[MaxDelay].
const (
	Constant Dist = "constant" // the delay is always Add
	Uniform  Dist = "uniform"  // the delay is uniform in Add ± Jitter
	Normal   Dist = "normal"   // the delay has the mean Add and the standard deviation Jitter
	// Pareto gives a delay of Add + Jitter·(u^(-2/3) - 1) for a uniform u. The minimum is Add, the median is Add +
	// 0.59·Jitter, the mean is Add + 2·Jitter, and the variance is infinite.
	Pareto Dist = "pareto"
)

// A Delay is a wait before an operation.
type Delay struct {
	Add    time.Duration `json:"add_ns"`
	Jitter time.Duration `json:"jitter_ns,omitempty"`
	Dist   Dist          `json:"dist,omitempty"` // default: constant without jitter, uniform with it

	// Trace, if set, replaces the other fields: one delay per operation, replayed in a loop.
	Trace []time.Duration `json:"trace_ns,omitempty"`
	// TraceInterval, if set, is the time for which each delay of Trace applies to all operations.
	TraceInterval time.Duration `json:"trace_interval_ns,omitempty"`

	Part Parts `json:"-"`            // the field of the [Volume] that this delay implements; 0 for a fault's delay
	ID   int   `json:"id,omitempty"` // of the fault; see [Selection]
}

// MaxDelay is the longest delay, so that no delay blocks forever.
const MaxDelay = time.Minute

// Validate returns all errors in r.
func (r Rules) Validate() error {
	var errs []error
	bad := func(format string, a ...any) { errs = append(errs, fmt.Errorf(format, a...)) }
	class := func(what string, op Op) {
		if op != All && !slices.Contains(Ops, op) {
			bad("%s %q: unknown operation class; use one of %v or %s", what, op, Ops, All)
		}
	}
	for _, op := range slices.Sorted(maps.Keys(r.Delay)) {
		class("delay", op)
		for _, d := range r.Delay[op] {
			if err := d.validate(); err != nil {
				bad("delay %s: %w", op, err)
			}
		}
	}
	for _, op := range r.Hang {
		class("hang", op)
	}
	for _, l := range r.Limit {
		class("limit", l.Op)
		if (l.Bytes > 0) == (l.Ops > 0) || !(l.Bytes >= 0 && l.Ops >= 0) {
			bad("limit %s: %v bytes and %v operations per second; exactly one must be above 0", l.Op, l.Bytes, l.Ops)
		}
	}
	for _, e := range r.Error {
		class("error", e.Op)
		if e.Errno == 0 || !(e.Share >= 0 && e.Share <= 1) || e.After < 0 {
			bad("error %s: invalid errno %d, share %v or count %d", e.Op, e.Errno, e.Share, e.After)
		}
	}
	for _, c := range r.Corrupt {
		if !(c.Share >= 0 && c.Share <= 1) || c.Bits < 1 {
			bad("corrupt: invalid bit count %d or share %v", c.Bits, c.Share)
		}
	}
	for _, f := range r.Full {
		if f.Free < 0 {
			bad("full: invalid free space of %d bytes", f.Free)
		}
	}
	return errors.Join(errs...)
}

func (d Delay) validate() error {
	var errs []error
	for _, t := range d.Trace {
		if t < 0 || t > MaxDelay {
			return fmt.Errorf("trace delay %v is not in 0s..%v", t, MaxDelay)
		}
	}
	if d.Add < 0 || d.Add > MaxDelay {
		errs = append(errs, fmt.Errorf("add %v is not in 0s..%v", d.Add, MaxDelay))
	}
	if d.Jitter < 0 || d.Jitter > MaxDelay {
		errs = append(errs, fmt.Errorf("jitter %v is not in 0s..%v", d.Jitter, MaxDelay))
	}
	switch d.Dist {
	case "", Constant, Uniform, Normal, Pareto:
	default:
		errs = append(errs, fmt.Errorf("distribution %q is not %s, %s, %s or %s", d.Dist, Constant, Uniform, Normal,
			Pareto))
	}
	if d.Dist == Constant && d.Jitter != 0 {
		errs = append(errs, fmt.Errorf("a constant delay cannot have a jitter of %v", d.Jitter))
	}
	return errors.Join(errs...)
}

// A Decision is what happens to one operation.
type Decision struct {
	Hang        bool          // the operation blocks for as long as a hang rule is active
	QueuedUntil time.Duration // time at which the rate limits let the operation begin, on the caller's clock; 0 for no wait
	Throttled   bool          // the rate limit of a fault delays an operation of the node
	Delay       time.Duration // how long to wait before the operation
	Errno       syscall.Errno // error to return instead of performing the operation
	FakeSync    bool          // report success without performing the operation
	FlipBits    []uint64      // offsets of bits to flip, modulo the length read

	limits []*limitState // the rate limits of faults that apply to an operation of the node
	delays []faultDelay
}

// An Engine applies one set of rules. It is safe for concurrent use. A decision depends only on the rules, the earlier
// calls and the time.
type Engine struct {
	rules          Rules
	classes        [6]classRules // indexed by opIndex
	spaceLimits    []*freeSpaceState
	mu             sync.Mutex // guards the state in errors and corruptions
	limits         []*limitState
	errors         []*errorState
	corruptions    []*corruptState
	hasSharedRules bool // there is at least one limit, error or corruption rule
	scopes         []*scopedEngine
	traceStarts    map[int]time.Duration // by fault ID: when a trace with an interval began
}

// classRules holds the hang and delay rules for one class of operations.
type classRules struct {
	hang   bool
	delays []*delayState
}

type delayState struct {
	Delay
	mu         sync.Mutex
	rng        *rand.Rand // nil if the delay is not random
	traceIndex int        // number of Trace entries used so far
}

type errorState struct {
	Error
	opCount opCounts
	rng     *rand.Rand
}

type corruptState struct {
	Corrupt
	rng *rand.Rand
}

type freeSpaceState struct {
	Full
	freeBytes  atomic.Int64
	probeBytes atomic.Int64 // by how much the files of probes have grown
}

// NewEngine returns an engine for valid rules. Faults that were active in the previous engine, which may be nil, keep
// their state.
func NewEngine(r Rules, before *Engine) (*Engine, error) {
	if err := r.Validate(); err != nil {
		return nil, err
	}
	if before == nil {
		before = &Engine{}
	}
	e := &Engine{rules: r, hasSharedRules: len(r.Limit)+len(r.Error)+len(r.Corrupt) > 0}
	e.traceStarts = map[int]time.Duration{}
	for i, op := range Ops {
		c := &e.classes[i]
		c.hang = slices.Contains(r.Hang, op) || slices.Contains(r.Hang, All)
		ds, named := r.Delay[op]
		if !named {
			ds = r.Delay[All]
		}
		for j, d := range ds {
			if d.Dist == "" {
				d.Dist = Constant
				if d.Jitter > 0 {
					d.Dist = Uniform
				}
			}
			if start, hasBegun := before.traceStarts[d.ID]; hasBegun {
				e.traceStarts[d.ID] = start
			}
			x := &delayState{Delay: d}
			if d.Dist != Constant && d.Jitter > 0 {
				name := "slowfs " + string(op)
				if j > 0 {
					name += fmt.Sprint(" ", j)
				}
				x.rng = seed.Stream(r.Seed, name)
			}
			if d.Add > 0 || d.Jitter > 0 || d.Trace != nil {
				c.delays = append(c.delays, x)
			}
		}
	}
	for _, s := range r.Scoped {
		x, err := newScopedEngine(s, r.Seed, before.scopes)
		if err != nil {
			return nil, err
		}
		e.scopes = append(e.scopes, x)
	}
	before.mu.Lock()
	defer before.mu.Unlock()
	for _, l := range r.Limit {
		e.limits = append(e.limits, newLimitState(l, before.limits))
	}
	for _, f := range r.Error {
		x := &errorState{Error: f, rng: seed.Stream(r.Seed, fmt.Sprint("slowfs error ", f.ID))}
		if i := slices.IndexFunc(before.errors, func(o *errorState) bool { return o.ID == f.ID }); i >= 0 {
			x.opCount = before.errors[i].opCount
			x.rng = before.errors[i].rng
		}
		e.errors = append(e.errors, x)
	}
	for _, c := range r.Corrupt {
		e.corruptions = append(e.corruptions,
			&corruptState{c, seed.Stream(r.Seed, fmt.Sprint("slowfs corrupt ", c.ID))})
	}
	for _, f := range r.Full {
		x := &freeSpaceState{Full: f}
		x.freeBytes.Store(f.Free)
		if i := slices.IndexFunc(before.spaceLimits, func(o *freeSpaceState) bool { return o.Full == f }); i >= 0 {
			x = before.spaceLimits[i]
		}
		e.spaceLimits = append(e.spaceLimits, x)
	}
	return e, nil
}

// opIndex returns the index of op in [Ops].
func opIndex(op Op) int {
	switch op {
	case Read:
		return 0
	case Write:
		return 1
	case Fsync:
		return 2
	case Open:
		return 3
	case Rename:
		return 4
	default:
		return 5
	}
}

func (o Op) covers(op Op) bool { return o == op || o == All }

// Hangs reports whether operations of a class hang.
func (e *Engine) Hangs(op Op) bool { return e.classes[opIndex(op)].hang }

// HasRulesFor reports whether any rule may apply to a class of operations.
func (e *Engine) HasRulesFor(op Op) bool {
	c := &e.classes[opIndex(op)]
	return c.hang || c.delays != nil || e.hasSharedRules ||
		slices.ContainsFunc(e.scopes, func(x *scopedEngine) bool { return x.engine.HasRulesFor(op) })
}

// HasRateLimit reports whether a throughput or IOPS limit applies to a class of operations.
func (e *Engine) HasRateLimit(op Op) bool {
	return slices.ContainsFunc(e.rules.Limit, func(l Limit) bool { return l.Op.covers(op) })
}

// A Call is an operation that is about to begin.
type Call struct {
	Op    Op
	Bytes int
	Own   bool // the call was made by the store under test, not by a probe that verifies a fault
	// Part is set if the request continues a system call that the kernel has split. The delay, IOPS and errors of that
	// call are already decided.
	Part bool

	Name string // the call's name, such as fsync, create or unlink; "" for changes of attributes
	// File is the path below the root, and To is the new path of a rename. They may be empty if no [Filter] or
	// [Watcher] needs them.
	File, To string

	exemptParts Parts // the baseline speed limits of the [Volume] that do not apply to the call
	// For a write that a [Watcher] observes: whether it crosses a sector boundary, and whether it extends its file.
	tearable, appends bool
}

// Decide returns what happens to the next operation of the node.
func (e *Engine) Decide(op Op, bytes int, now time.Duration) Decision {
	return e.decide(Call{Op: op, Bytes: bytes, Own: true}, now)
}

// DecideForProbe returns what happens to the next operation of a probe, which does not spend the node's budgets.
func (e *Engine) DecideForProbe(op Op, bytes int, now time.Duration) Decision {
	return e.decide(Call{Op: op, Bytes: bytes}, now)
}

func (e *Engine) decide(call Call, now time.Duration) Decision {
	op := call.Op
	c := &e.classes[opIndex(op)]
	d := Decision{Hang: c.hang, FakeSync: e.rules.Lie && op == Fsync}
	if !call.Part {
		for _, x := range c.delays {
			if x.Part&call.exemptParts == 0 {
				length := x.nextDelay(now - e.traceStarts[x.ID])
				d.Delay = min(d.Delay+length, MaxDelay)
				if x.ID != 0 {
					d.delays = append(d.delays, faultDelay{x.ID, length})
				}
			}
		}
	}
	if e.hasSharedRules {
		e.applySharedRules(call, now, &d)
	}
	for _, x := range e.scopes {
		x.decide(call, now, &d)
	}
	return d
}

// StartTraces begins the replay of each new trace with an interval. Call it before the engine is shared.
func (e *Engine) StartTraces(now time.Duration) {
	for _, delays := range e.rules.Delay {
		for _, d := range delays {
			if _, hasBegun := e.traceStarts[d.ID]; d.TraceInterval > 0 && !hasBegun {
				e.traceStarts[d.ID] = now
			}
		}
	}
	for _, x := range e.scopes {
		x.engine.StartTraces(now)
	}
}

func (s *delayState) nextDelay(sinceTraceStart time.Duration) time.Duration {
	if s.Trace == nil && s.rng == nil {
		return s.Add
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.TraceInterval > 0 {
		s.traceIndex = int(max(sinceTraceStart, 0) / s.TraceInterval)
	}
	if s.Trace != nil {
		d := s.Trace[s.traceIndex%len(s.Trace)]
		s.traceIndex++
		return d
	}
	return clampDelay(float64(s.Add) + sampleJitter(s.Dist, s.rng)*float64(s.Jitter))
}

// applySharedRules adds to d the effects of limits, errors and corruptions, whose state several classes can share.
func (e *Engine) applySharedRules(call Call, now time.Duration, d *Decision) {
	op := call.Op
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, x := range e.limits {
		x.enqueue(call, now, d)
	}
	if d.QueuedUntil <= now {
		d.QueuedUntil = 0
	}
	for _, x := range e.errors {
		if !x.Op.covers(op) || call.Part {
			continue
		}
		number := x.opCount.add(call)
		if (x.Share > 0 && randomUnitFloat(x.rng) < x.Share) || (x.Share == 0 && number > x.After) {
			d.Errno = x.Errno
		}
	}
	if op != Read {
		return
	}
	for _, x := range e.corruptions {
		if randomUnitFloat(x.rng) >= x.Share {
			continue
		}
		for range x.Bits {
			d.FlipBits = append(d.FlipBits, x.rng.Uint64())
		}
	}
}

// ReserveSpace reports whether files may grow by n bytes, and if so deducts n from the simulated free space.
func (e *Engine) ReserveSpace(n int64) bool {
	for i, x := range e.spaceLimits {
		if x.freeBytes.Add(-n) < 0 {
			for _, y := range e.spaceLimits[:i+1] {
				y.freeBytes.Add(n)
			}
			return false
		}
	}
	return true
}

// Free returns the remaining free space in bytes, or -1 if it is unlimited.
func (e *Engine) Free() int64 {
	free := int64(-1)
	for _, x := range e.spaceLimits {
		if left := max(x.freeBytes.Load(), 0); free < 0 || left < free {
			free = left
		}
	}
	return free
}

// randomUnitFloat returns a uniformly distributed number in the open interval (0,1).
func randomUnitFloat(rd *rand.Rand) float64 { return (float64(rd.Uint64()>>11) + 0.5) / (1 << 53) }

// flipBits flips the given bits of data in place, and returns data. Bit offsets wrap around.
func flipBits(data []byte, bits []uint64) []byte {
	if len(data) > 0 {
		for _, b := range bits {
			b %= uint64(len(data)) * 8
			data[b/8] ^= 1 << (b % 8)
		}
	}
	return data
}

// Quantile returns the q-quantile of the delay's distribution.
func (d Delay) Quantile(q float64) time.Duration {
	if d.Trace != nil {
		t := slices.Sorted(slices.Values(d.Trace))
		return t[min(int(q*float64(len(t))), len(t)-1)]
	}
	x := 0.0
	switch dist := d.Dist; {
	case d.Jitter == 0:
	case dist == Normal:
		x = math.Sqrt2 * math.Erfinv(2*min(max(q, 1e-9), 1-1e-9)-1)
	case dist == Pareto:
		x = math.Pow(1-min(q, 1-1e-9), -1/1.5) - 1
	default:
		x = 2*q - 1
	}
	return clampDelay(float64(d.Add) + x*float64(d.Jitter))
}

func clampDelay(ns float64) time.Duration {
	return time.Duration(max(0, min(ns, float64(MaxDelay))))
}

// sampleJitter returns a random factor by which to multiply the jitter. It uses only rd.Uint64 and its own arithmetic,
// so that a seed gives the same delays in every release of Go.
func sampleJitter(d Dist, rd *rand.Rand) float64 {
	u := func() float64 { return randomUnitFloat(rd) }
	switch d {
	case Uniform:
		return 2*u() - 1
	case Normal: // the Box-Muller transform (1958)
		return math.Sqrt(-2*math.Log(u())) * math.Cos(2*math.Pi*u())
	case Pareto:
		return math.Pow(u(), -1/1.5) - 1
	}
	return 0
}
