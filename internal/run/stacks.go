package run

// A StackSample is one line of stacks.jsonl: a node's on-CPU and off-CPU profile over one interval.
type StackSample struct {
	T          int64   `json:"t_ns"`   // end of the interval
	IntervalNS int64   `json:"for_ns"` // length of the interval
	Node       string  `json:"node"`
	OnCPU      []Stack `json:"on"`  // on-CPU stacks, in descending order of time
	OffCPU     []Stack `json:"off"` // off-CPU stacks: waits for something other than a CPU
	// Goroutines holds the waits of a Go program's goroutines that were serving a request. OffCPU cannot show them,
	// because a waiting goroutine does not occupy a thread.
	Goroutines []GoroutineStack `json:"goroutines,omitempty"`
	// GCPauses holds the pauses for garbage collection that the samples show, in runtimes that collect on the thread
	// that serves requests.
	GCPauses Pauses `json:"gc_pauses,omitzero"`
	// Missing describes the stacks or function names that could not be read, each with what would provide them.
	Missing []string `json:"missing,omitempty"`
}

// A Stack is a call stack and the time that threads spent in it.
type Stack struct {
	Frames string `json:"stack"` // function names, outermost first, separated by ";"
	NS     int64  `json:"ns"`    // time in this stack, summed over threads
}

// A GoroutineStack is a call stack at which goroutines waited. Its time is summed over the goroutines.
type GoroutineStack struct {
	Stack
	Wait GoroutineWait `json:"wait"`
}

// A GoroutineWait is what a goroutine waits for.
type GoroutineWait string

// Values of [GoroutineWait].
const (
	WaitMutex   GoroutineWait = "mutex"   // a sync.Mutex or sync.RWMutex
	WaitPool    GoroutineWait = "pool"    // a free connection of a pool, or a slot of a semaphore
	WaitChannel GoroutineWait = "channel" // a channel, condition variable or wait group that the program itself uses
	WaitSleep   GoroutineWait = "sleep"   // a timer, as in time.Sleep or a rate limiter
	WaitNetwork GoroutineWait = "network" // a socket, or the reply that a client library reads from one
	WaitGC      GoroutineWait = "gc"      // the garbage collector
	WaitOther   GoroutineWait = "other"
)

// Pauses summarizes the times at which a process stopped serving requests.
type Pauses struct {
	Count int64 `json:"count"`
	NS    int64 `json:"ns"` // total length
	Max   int64 `json:"max_ns"`
}

// A Place is the code in a node's program at which requests spend time.
type Place struct {
	// Function is the application's own function. It is empty if the stacks have only a runtime's frames.
	Function string `json:"function,omitempty"`
	// Path is a short call path from Function to the runtime's or library's frame, outermost first.
	Path []string `json:"path,omitempty"`
}
