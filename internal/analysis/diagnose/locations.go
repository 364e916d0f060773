package diagnose

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A codeLocation is the place in a node's program that a stack sample shows.
type codeLocation struct {
	node string
	// kind is "on." or "off." (CPU) followed by the stack's kind, as in "on.gc" and "off.fsync", or "goroutines."
	// followed by the goroutines' wait.
	kind string
	// functions holds the application's innermost functions, outermost first and separated by ";". It is empty if the
	// stack has only a runtime's frames.
	functions string
	// callees holds the frames after functions, separated by ";". An ellipsis replaces the middle of a long list.
	callees string
}

const (
	maxLocationFunctions = 16 // number of application functions that a location keeps
	ellipsis             = "…"
)

// Kinds of location that refine the kinds of [run.StackKind].
const (
	kindAllocation  = "on.allocation"
	kindRequestWait = "off.request" // a wait of a thread that is serving a request, if no other kind describes it
	kindSleep       = "off.sleep"
	kindReplyWait   = "off.reply"
	// kindRuntimeWait is a wait for the GIL or at a JVM's safepoint. The waiting function is arbitrary, and is never
	// reported.
	kindRuntimeWait = "off.runtime"

	// These are waits at a breakpoint: in the garbage collector, in a codec, and in any other function.
	kindHeldInGC    = "off.held_gc"
	kindHeldInCodec = "off.held_serialization"
	kindHeld        = "off.held"
)

var breakpointKinds = map[string]string{run.StackGC: kindHeldInGC, run.StackSerialization: kindHeldInCodec}

// specificWaitKinds are the kinds of off-CPU stack that name a specific wait.
var specificWaitKinds = []string{"off.lock", "off.gc", "off.fsync", "off.file"}

// Substrings of the frames that indicate the refined kinds of location.
var (
	allocationFrames = []string{
		";runtime.mallocgc", ";MemAllocator::", ";OptoRuntime::new_", ";Runtime1::new_", "::Runtime_Allocate",
	}
	runtimeWaitFrames = []string{
		";take_gil", ";PyEval_RestoreThread", ";PyEval_AcquireThread", ";_PyThreadState_Attach",
		";SafepointSynchronize::", ";SafepointMechanism::", ";VMThread::",
	}
	sleepFrames = []string{"nanosleep", ";JVM_Sleep", ";java.lang.Thread.sleep", ";time_sleep", ";pg_usleep"}
	// replyFrames shows a wait for a socket with a timeout, or for the threads of Java's HTTP client.
	replyFrames = []string{";do_sys_poll", ";do_poll", ".HttpClientImpl.send"}
)

// stackKind returns the kind of a thread's stack for a [codeLocation].
func stackKind(frames string, onCPU bool) string {
	kind := run.StackKind(frames, onCPU)
	switch {
	case onCPU && kind == run.StackOther && hasAnyFrame(frames, allocationFrames):
		return kindAllocation
	case onCPU:
		return "on." + kind
	case strings.HasSuffix(frames, run.BreakpointFrame):
		return cmp.Or(breakpointKinds[kind], kindHeld)
	case !strings.HasPrefix(frames, run.RequestFrame), slices.Contains(specificWaitKinds, "off."+kind):
		return "off." + kind
	case hasAnyFrame(frames, runtimeWaitFrames):
		return kindRuntimeWait
	case hasAnyFrame(frames, sleepFrames):
		return kindSleep
	case kind == run.StackNetwork, hasAnyFrame(frames, replyFrames):
		return kindReplyWait
	}
	return kindRequestWait
}

// locate returns the location of a stack, without its node and kind. If the stack has no function of the application,
// a library's functions take their place, as in the background threads of a storage engine.
func locate(stack run.Stack) codeLocation {
	names := strings.Split(stack.Frames, ";")
	origins := stack.Origins
	if len(origins) != len(names) {
		origins = guessOrigins(names)
	}
	for i, name := range names {
		if origins[i] == run.OriginRuntime && entersKernel(name) {
			names = names[:i]
			origins = origins[:i]
			break
		}
	}
	own := byte(run.OriginApplication)
	innermost := strings.LastIndexByte(origins, own)
	if innermost < 0 && !slices.ContainsFunc(names, mayHideApplication) {
		own = run.OriginLibrary
		innermost = strings.LastIndexByte(origins, own)
	}
	var functions, callees []string
	for i, name := range names {
		name = shortFunctionName(name)
		switch {
		case i == innermost+1 && mayHideApplication(name):
			callees = append(callees, "[unnamed]")
		case i > innermost && !strings.HasPrefix(name, "["):
			callees = append(callees, name)
		case i <= innermost && origins[i] == own && !slices.Contains(functions, name):
			functions = append(functions, name)
		}
	}
	if len(functions) == 0 {
		return codeLocation{}
	}
	// A program's own wrappers of a wait are the same for all waits, so name their caller.
	for n := len(functions); n > 1 && hasAnyPrefix(functions[n-1], waitWrapperPrefixes); n-- {
		callees = slices.Insert(callees, 0, functions[n-1])
		functions = functions[:n-1]
	}
	// The callback in items.map(item => ...) is easier to find by the function that contains it.
	if n := len(functions); n > 1 && isAnonymous(functions[n-1]) && !isAnonymous(functions[n-2]) {
		callees = slices.Insert(callees, 0, functions[n-1])
		functions = functions[:n-1]
	}
	callees = slices.DeleteFunc(callees, isCallGlue)
	if len(callees) > 3 {
		callees = []string{callees[0], ellipsis, callees[len(callees)-1]}
	}
	functions = functions[max(0, len(functions)-maxLocationFunctions):]
	return codeLocation{functions: strings.Join(functions, ";"), callees: strings.Join(callees, ";")}
}

// waitWrapperPrefixes match the functions through which PostgreSQL and MySQL perform every wait.
var waitWrapperPrefixes = []string{
	"WaitEventSetWait", "WaitLatch", "ProcSleep", "PGSemaphoreLock", "os_event", "ConditionVariable",
}

// entersKernel reports whether a function is an entry point of system calls or interrupts.
func entersKernel(name string) bool {
	return strings.Contains(name, "_sys_") || hasAnyPrefix(name, []string{"ksys_", "asm_", "el0"})
}

// mayHideApplication reports whether a frame stands for code whose function is not known.
func mayHideApplication(name string) bool {
	return name == "[unknown]" || name == "Interpreter" || name == "Builtins_InterpreterEntryTrampoline"
}

func isAnonymous(name string) bool { return strings.HasPrefix(name, "anonymous@") }

// callGlueFrames lists substrings of the frames that only pass a call on inside a runtime.
var callGlueFrames = []string{
	"Vectorcall", "vectorcall", "_PyEval_", "_PyObject_MakeTpCall", "cfunction_call", "Builtins_CEntry",
	"complete_monitor_locking", "py_trampoline", "_PyObject_Call", "_Py_HandlePending", ".gopark",
}

// isCallGlue reports whether a frame would say nothing in a call path.
func isCallGlue(name string) bool {
	return mayHideApplication(name) || hasAnyFrame(name, callGlueFrames)
}

// hasAnyFrame reports whether frames contains one of the substrings.
func hasAnyFrame(frames string, substrings []string) bool {
	return slices.ContainsFunc(substrings, func(part string) bool { return strings.Contains(frames, part) })
}

// javaPackage matches the package before a class and its method, if the package has several elements.
var javaPackage = regexp.MustCompile(`^(?:[a-z][a-z0-9_]*\.){2,}([A-Z][^.]*\.[^.]+)$`)

// shortFunctionName removes the directories of a Go package, the type arguments of a Go function, and a Java package.
// It keeps a name of C++ or Rust, in which brackets and slashes may be operators.
func shortFunctionName(name string) string {
	if strings.Contains(name, "::") {
		return name
	}
	if from, to := strings.IndexByte(name, '['), strings.LastIndexByte(name, ']'); from > 0 && to > from {
		name = name[:from] + name[to+1:]
	}
	if path, _, _ := strings.Cut(name, "("); strings.Contains(path, "/") {
		return name[strings.LastIndexByte(path, '/')+1:]
	}
	if match := javaPackage.FindStringSubmatch(name); match != nil {
		return match[1]
	}
	return name
}

// guessOrigins returns [run.Stack.Origins] for a stack of an older run, which has only the functions' names.
func guessOrigins(names []string) string {
	origins := make([]byte, len(names))
	for i, name := range names {
		origins[i] = run.OriginApplication
		if hasAnyPrefix(name+";", runtimeNamePrefixes) || entersKernel(name) || strings.HasSuffix(name, " stub") {
			origins[i] = run.OriginRuntime
		}
	}
	return string(origins)
}

// runtimeNamePrefixes lists how the names of common functions of runtimes begin. A ";" matches the end of a name.
var runtimeNamePrefixes = []string{
	"[", "_", "runtime.", "syscall.", "os.", "time.", "sync.", "net.", "net/", "io.", "bufio.", "bytes.", "strings.",
	"strconv.", "reflect.", "encoding/", "compress/", "crypto/", "database/", "internal/", "golang.org/x/",
	"std::", "core::", "pthread_", "clock_", "futex", "epoll_", "pread", "pwrite", "mem",
	"fsync;", "fdatasync;", "read;", "write;", "syscall;", "poll;", "ppoll;", "select;", "nanosleep;",
	"java.", "jdk.", "sun.", "com.sun.", "os::", "Object", "JavaCalls::", "SharedRuntime::", "Platform", "Interpreter",
	"Parker::", "Unsafe_", "JVM_", "v8::", "node::", "Builtins_", "uv_", "Py",
	"thread_native_entry;", "thread_entry;", "Thread::", "JavaThread::", "Java_", "StubRoutines", "I2C/C2I ",
}
