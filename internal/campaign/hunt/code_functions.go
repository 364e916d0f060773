package hunt

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"path"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/run"
)

// This file chooses the functions to hold from the stacks of a fault-free run. Names decide only their order.

// A candidate is a function of the application or of a library that the stacks show.
type candidate struct {
	name          string
	node          string // a node that ran it
	isApplication bool
	stacks        int             // number of stacks that contain it
	asLoop        int             // number of those in which it seems never to return
	loops         map[string]int  // number of its stacks, by the loop of their thread or goroutine
	callees       map[string]bool // only the direct ones
	starter       *candidate      // its caller, if a stack has only closures above it
	callers       map[string]bool

	// These count the functions that rank before it.
	earlierOnStack, earlierInPackage int
	score                            float64 // without regard to them
}

var (
	loopName       = regexp.MustCompile(`(^|[.:_])(?i:run|serve|main|start)$|\.(run|serve)[A-Z][a-zA-Z]*$|(?i:loop)$|Main$`)
	storageName    = regexp.MustCompile(`(?i)raft|paxos|bolt|\bwal\b|pebble|badger|leveldb|rocksdb|sql|mdb_|stor(e|age)`)
	monitoringName = regexp.MustCompile(`(?i)prometheus|metric|telemetry|histogram|stat(s|us)\b|pprof|zap\b|logger`)
	majorVersion   = regexp.MustCompile(`^v\d+\.`)
	typeArguments  = regexp.MustCompile(`\[.+]`)
	closureName    = regexp.MustCompile(`\.(func|gowrap|deferwrap)\d`)
)

// maxLoopDepth is the number of outermost frames among which a name such as "run" means a loop that never returns.
const maxLoopDepth = 6

// candidates holds functions by name.
type candidates map[string]*candidate

// findCandidates returns the functions on the stacks of some nodes.
func findCandidates(samples []run.StackSample, nodes []string) candidates {
	all := candidates{}
	for _, sample := range samples {
		if !slices.Contains(nodes, sample.Node) {
			continue
		}
		for _, stack := range slices.Concat(sample.OnCPU, sample.OffCPU) {
			all.addStack(sample.Node, stack)
		}
		for _, waiting := range sample.Goroutines {
			all.addStack(sample.Node, waiting.Stack)
		}
	}
	return all
}

func (all candidates) addStack(node string, stack run.Stack) {
	var frames []*candidate
	loop := 0
	for i, name := range strings.Split(stack.Frames, ";") {
		if i >= len(stack.Origins) || stack.Origins[i] == run.OriginRuntime {
			continue
		}
		if all[name] == nil {
			all[name] = &candidate{
				name: name, node: node, isApplication: stack.Origins[i] == run.OriginApplication,
				loops: map[string]int{}, callers: map[string]bool{}, callees: map[string]bool{},
			}
		}
		if len(frames) < maxLoopDepth && loopName.MatchString(name) {
			loop = len(frames)
		}
		frames = append(frames, all[name])
	}

	for i, c := range frames {
		c.stacks++
		c.loops[frames[loop].name]++
		if i <= loop {
			c.asLoop++
		}
		c.addCallers(frames[:i])
	}
}

func (c *candidate) addCallers(callers []*candidate) {
	if len(callers) == 0 {
		return
	}
	areClosures := true
	for _, caller := range callers {
		c.callers[caller.name] = true
		areClosures = areClosures && closureName.MatchString(caller.name)
	}

	direct := callers[len(callers)-1]
	direct.callees[c.name] = true
	if areClosures {
		c.starter = direct
	}
}

// seemsEndless reports whether the function is probably entered only once, as the body of a thread or goroutine.
func (c *candidate) seemsEndless() bool {
	isGoroutineBody := c.starter != nil && len(c.starter.callees) == 1
	return isGoroutineBody || 2*c.asLoop > c.stacks
}

// ranked yields the functions, the most promising first. Each one lowers the rank of its callers, its callees and its
// package, since holding those is likely to show the same.
func (all candidates) ranked() iter.Seq[*candidate] {
	return func(yield func(*candidate) bool) {
		left := slices.Collect(maps.Values(all))
		for _, c := range left {
			c.score = c.weight() * math.Log2(float64(2+c.stacks))
		}

		for len(left) > 0 {
			best := slices.MaxFunc(left, func(a, b *candidate) int {
				return cmp.Or(cmp.Compare(a.priority(), b.priority()), cmp.Compare(b.name, a.name))
			})
			if !yield(best) {
				return
			}
			left = slices.DeleteFunc(left, func(c *candidate) bool { return c == best })
			for _, c := range left {
				c.rankAfter(best)
			}
		}
	}
}

// weight returns how much a function of this kind promises, from 0 to 1.
func (c *candidate) weight() float64 {
	switch {
	case c.seemsEndless():
		return 0.001
	case monitoringName.MatchString(c.name): // mostly called for brownout's own queries
		return 0.01
	case !c.isApplication && !storageName.MatchString(c.name):
		return 0.1
	case closureName.MatchString(c.name): // its name says little
		return 0.3
	}
	return 1
}

func (c *candidate) priority() float64 {
	return c.score / (1 + float64(c.earlierOnStack)/2 + float64(c.earlierInPackage)/8)
}

func (c *candidate) rankAfter(earlier *candidate) {
	if c.callers[earlier.name] || earlier.callers[c.name] {
		c.earlierOnStack++
	}
	if packageOf(c.name) == packageOf(earlier.name) {
		c.earlierInPackage++
	}
}

// usualLoop returns the short name of the loop below which the function mostly runs.
func (c *candidate) usualLoop() string {
	names := slices.Sorted(maps.Keys(c.loops))
	return withoutDirectory(slices.MaxFunc(names, func(a, b string) int { return c.loops[a] - c.loops[b] }))
}

// withoutDirectory shortens the name of a Go function, to "wal.Open" or "raft/v3.StartNode".
func withoutDirectory(name string) string {
	dir, short := path.Split(typeArguments.ReplaceAllString(name, ""))
	if dir != "" && majorVersion.MatchString(short) {
		return path.Base(dir) + "/" + short
	}
	return short
}

// packageOf returns the Go package of a function, its class or module in C++ and Rust, or "" in C.
func packageOf(name string) string {
	name, _, _ = strings.Cut(name, "[")
	base := strings.LastIndex(name, "/") + 1
	dot := strings.Index(name[base:], ".")
	if dot >= 0 {
		return name[:base+dot]
	}
	return name[:max(strings.LastIndex(name, "::"), 0)]
}
