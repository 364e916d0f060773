package stacks

import (
	"strings"

	"brownout/internal/run"
	"brownout/internal/sys/symbols"
)

// An originFunc returns the origin of one of a node's functions.
type originFunc func(name string) symbols.Origin

var originLetters = map[symbols.Origin]byte{
	symbols.FromApplication: run.OriginApplication,
	symbols.FromLibrary:     run.OriginLibrary,
	symbols.FromRuntime:     run.OriginRuntime,
}

// letters returns the value of [run.Stack.Origins] for frames.
func (origin originFunc) letters(frames string) string {
	var letters []byte
	for name := range strings.SplitSeq(frames, ";") {
		letters = append(letters, originLetters[origin(name)])
	}
	return string(letters)
}

// upToApplication returns frames up to the innermost function of the application or, without one, of a library. The
// result ends with a semicolon. It is empty if all frames are the runtime's.
func (origin originFunc) upToApplication(frames string) string {
	best := symbols.FromLibrary
	end, at := 0, 0
	for name := range strings.SplitSeq(frames, ";") {
		at += len(name) + 1
		if o := origin(name); o >= best {
			best = o
			end = at
		}
	}
	return (frames + ";")[:end]
}

// A nameCoverage describes how well the stacks of a JVM, Node.js or CPython could be named in one interval.
type nameCoverage struct {
	runtime    symbols.VM
	hasNames   bool // whether the generated code has a source of names, such as a perf map
	isStripped bool // whether the runtime's internal functions have no names
	// Numbers of on-CPU samples: all, those whose innermost generated code has no name, and those that end in generated
	// code without a caller.
	samples, unnamed, withoutCallers int
	requestWaits                     int // number of polls that found a thread waiting while it served a request
}

// missing returns the lines for [run.StackSample.Missing]. A process that is nearly idle has none.
func (c nameCoverage) missing(node string) (lines []string) {
	const minSamples = 5
	if c.samples+c.requestWaits < minSamples {
		return nil
	}
	isFrequent := func(count int) bool { return count >= minSamples && 2*count > c.samples }
	add := func(what, remedy string) { lines = append(lines, what+" on "+node+": "+remedy) }
	const writeJVMMap = "run `jcmd PID Compiler.perfmap` while the JVM is under load"
	switch {
	case c.runtime == symbols.JVM && !c.hasNames:
		add("the names of Java methods", "start java with -XX:+PreserveFramePointer, and "+writeJVMMap)
	case c.runtime == symbols.JVM && isFrequent(c.withoutCallers):
		add("the callers of Java methods", "start java with -XX:+PreserveFramePointer")
	case c.runtime == symbols.JVM && isFrequent(c.unnamed):
		add("the names of Java methods that were compiled after the perf map was written", writeJVMMap)
	case c.runtime == symbols.NodeJS && !c.hasNames:
		add("the names of JavaScript functions", "start node with --perf-basic-prof --interpreted-frames-native-stack")
	case c.runtime == symbols.Python && !c.hasNames:
		add("the names of Python functions", "start Python 3.12 or later with -X perf, or with PYTHONPERFSUPPORT=1")
	}
	if c.runtime == symbols.Python && c.isStripped {
		add("the names of the interpreter's internal functions", "use a build of Python that has a symbol table")
	}
	return lines
}
