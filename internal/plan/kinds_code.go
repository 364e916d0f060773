package plan

import (
	"fmt"
	"strings"
	"unicode"
)

// CodeDelay is the fault that delays the calls of a function.
const CodeDelay = "code.delay"

// codeKinds are the faults that act on a function of an unmodified program.
var codeKinds = []Kind{
	{
		Name: CodeDelay, Doc: "delay the calls of one function in a Go, C, C++ or Rust program",
		Subsystem: SubsystemProcess,
		Effects:   always(DelaysCode | LoadsHostCPU),
		Check:     checkFunctionName,
		Culprit:   "blocked",
		Providers: []Provider{{Name: "ptrace", Needs: "an x86-64 host with ptrace and hardware breakpoints"}},
		Mechanism: "brownout sets a hardware breakpoint at the function's entry, and holds the thread that " +
			"reaches it. In Go it holds only the goroutine, as a blocking system call would. A function that " +
			"runs under a lock thus causes lock contention, and an encoder causes slow serialization. The " +
			"fault covers shared libraries, forked workers and restarts. At the heal, the held calls continue " +
			"and brownout detaches. The fault has these limits:\n" +
			"\n" +
			"- **The function needs an address.** A JIT-compiled or interpreted method has none, nor has an " +
			"inlined call. A stripped Go program keeps all names, but other stripped programs keep only the " +
			"exported ones. The node must have loaded the function's file before the fault begins.\n" +
			"- **It needs x86-64, and Go 1.18 to 1.27.** The whole thread is held in Go's runtime, in assembly, " +
			"and under `GODEBUG=gcstoptheworld`.\n" +
			"- **Every call stops briefly**, even if `percent` spares it. The result reports that cost.\n" +
			"- **A node has four breakpoints.** A generic or overloaded function takes one for each version. At " +
			"most 4000 calls wait at one time, and each takes a thread.\n" +
			"- **A trigger on the same function lets its own call pass.** Put the trigger on a caller instead.\n" +
			"- **The node is traced.** Signals and forks take longer, and no debugger can attach. The injection " +
			"and the heal interrupt epoll_wait, as SIGSTOP does",
		Probe: "brownout counts the node's own calls of the function, and measures how long each was held. The " +
			"median must be within 10% of `add`, or within 0.3 ms. It sends no request of its own",
		Met: "the node calls the function during the fault",
		Advice: Advice{
			NoAffectedCall: "name a function that this node calls under the workload, such as one in the report's stacks",
			TooShort:       "raise percent",
		},
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "function", Type: Text, Required: true,
				Doc: "the name of the function, or an end of it that no other function has, such as " +
					"`(*storeTxnWrite).put`, `setCommand` or `DBImpl::Write`",
			},
			{
				Name: "add", Type: Duration, Required: true, Min: "500us", Max: "1h", Worse: HigherIsWorse,
				Doc: "how long each delayed call waits. If this is at least the fault's `for`, the calls wait " +
					"until the heal",
			},
			{
				Name: "percent", Type: Percent, Default: "100%", Min: "0.001%", Max: "100%",
				Phrase: "%s of calls",
				Doc:    "the percentage of the calls that are delayed, chosen at random",
			},
		},
	},
}

// maxFunctionNameBytes bounds the search for similar names, whose cost grows with a name's length.
const maxFunctionNameBytes = 1024

func checkFunctionName(f Fault) []Problem {
	name := f.Params.String("function")
	if len(name) > maxFunctionNameBytes {
		why := fmt.Sprintf("the name has %d bytes; write only its end, in at most %d", len(name), maxFunctionNameBytes)
		return reject("function", why)
	}

	if !f.Params.Has("function") || strings.ContainsFunc(name, unicode.IsLetter) {
		return nil // The name is looked up when the nodes run.
	}
	return []Problem{{
		Param: "function",
		Why:   fmt.Sprintf("%q is not the name of a function", name),
		Hint:  "name one function of the node's program, such as (*Server).Put, setCommand or DBImpl::Write",
	}}
}
