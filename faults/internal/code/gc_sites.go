package code

import (
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/sys/symbols"
)

// A collector describes where a garbage collector can be held.
type collector struct {
	name string
	// marker is a function that the collector's runtime keeps even if it is stripped.
	marker string
	// function runs once in each collection, within the pause that the runtime logs and measures. Its callers are in
	// other source files or it is large, so compilers do not inline it.
	function string
	// thread begins the name of a thread that only this collector has. A JVM contains many collectors, and runs one.
	thread string
}

const jvmMarker = "JVM_MonitorWait"

var (
	goCollector   = collector{name: "Go", marker: "runtime.gcStart", function: "runtime.gcMarkTermination"}
	nodeCollector = collector{
		name: "Node.js", marker: "napi_create_function",
		function: "v8::internal::Relocatable::PostGarbageCollectionProcessing",
	}
	// defaultJVMCollector covers Serial, Parallel and G1.
	defaultJVMCollector = collector{
		name: "the JVM", marker: jvmMarker, function: "ReferenceProcessor::process_discovered_references",
	}
	concurrentJVMCollectors = []collector{
		{name: "the JVM's ZGC", marker: jvmMarker, function: "ZMark::end", thread: "ZDirector"},
		// JDK 21 to 23 have this non-generational ZGC too.
		{name: "the JVM's ZGC", marker: jvmMarker, function: "XMark::end", thread: "XDirector"},
		{
			name: "the JVM's Shenandoah", marker: jvmMarker, function: "ShenandoahConcurrentMark::finish_mark",
			thread: "Shenandoah",
		},
	}
)

// jvmCollectorOf returns the collector of a JVM whose threads have the given names.
func jvmCollectorOf(threads []string) collector {
	for _, c := range concurrentJVMCollectors {
		if slices.ContainsFunc(threads, func(name string) bool { return strings.HasPrefix(name, c.thread) }) {
			return c
		}
	}
	return defaultJVMCollector
}

const (
	refusedFault    = "gc.pause by runtime"
	emulationRemedy = "set provider: emulated, which freezes any program"
)

// collectionSites returns the sites of those collectors that a node's programs contain. lookup returns the sites of a
// function in these programs.
func collectionSites(collectors []collector, lookup func(name string) []symbols.Site) ([]symbols.Site, error) {
	var all []symbols.Site
	for _, c := range collectors {
		sites := lookup(c.function)
		if sites == nil && lookup(c.marker) != nil {
			return nil, &fault.Unsupported{
				What: refusedFault,
				Why:  "this build of " + c.name + " is stripped or not supported: it has no symbol " + c.function,
				Cure: "use a current build that has its symbol table, or " + emulationRemedy,
			}
		}
		all = append(all, sites...)
	}

	if all == nil {
		return nil, &fault.Unsupported{
			What: refusedFault, Cure: emulationRemedy,
			Why: "the program has no garbage collector of Go (1.18 or later), the JVM or Node.js",
		}
	}
	return all, nil
}
