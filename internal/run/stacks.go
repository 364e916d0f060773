package run

// A StackSample is one line of stacks.jsonl: a node's on-CPU and off-CPU profile over one interval.
type StackSample struct {
	T          int64   `json:"t_ns"`   // end of the interval
	IntervalNS int64   `json:"for_ns"` // length of the interval
	Node       string  `json:"node"`
	OnCPU      []Stack `json:"on"`  // on-CPU stacks, in descending order of time
	OffCPU     []Stack `json:"off"` // off-CPU stacks: waits for something other than a CPU
	// Hz is the number of on-CPU samples per second and CPU. Older runs lack it; see [StackSample.OnCPUHz].
	Hz int `json:"hz,omitempty"`
	// Goroutines holds the waits of a Go program's goroutines that were serving a request. OffCPU cannot show them,
	// because a waiting goroutine does not occupy a thread.
	Goroutines []GoroutineStack `json:"goroutines,omitempty"`
	// GCPauses holds the pauses for garbage collection that the samples show, in runtimes that collect on the thread
	// that serves requests.
	GCPauses Pauses `json:"gc_pauses,omitzero"`
	// Statements holds the SQL statements that a PostgreSQL server was running, if the user asked for them.
	Statements []Statement `json:"statements,omitempty"`
	// StatementsSkipped is true if the node runs PostgreSQL, but the user did not ask for its statements.
	StatementsSkipped bool `json:"statements_skipped,omitempty"`
	// Missing describes the stacks or function names that could not be read, each with what would provide them.
	Missing []string `json:"missing,omitempty"`
}

// OnCPUHz returns the number of on-CPU samples per second and CPU, also for runs that did not record it.
func (s StackSample) OnCPUHz() int {
	const hzOfOlderRuns = 49
	if s.Hz <= 0 {
		return hzOfOlderRuns
	}
	return s.Hz
}

// A Stack is a call stack and the time that threads spent in it.
type Stack struct {
	Frames string `json:"stack"` // function names, outermost first, separated by ";"
	NS     int64  `json:"ns"`    // time in this stack, summed over threads
	// Origins has one letter for each of the frames, which shows whose code the frame is. Older runs lack it.
	Origins string `json:"origins,omitempty"`
}

// The letters of [Stack.Origins].
const (
	OriginApplication = 'a' // the program's own code
	OriginLibrary     = 'l' // a dependency or a framework
	OriginRuntime     = 'r' // the language's runtime or standard library, the kernel, or a frame without a name
)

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

// A Statement is an SQL statement and the time that a database's backends spent running it in one state.
type Statement struct {
	Text  string         `json:"text"` // the statement without its literals; "" in the state [StatementIdleInTransaction]
	State StatementState `json:"state"`
	NS    int64          `json:"ns"` // time in this statement and state, summed over the backends
	// DuringLockWaitNS is the time for which at least one backend was in this statement and state while another backend
	// waited for a lock on a row, a table or another object of the database.
	DuringLockWaitNS int64 `json:"during_lock_wait_ns,omitempty"`
}

// A StatementState is what a backend was doing for its statement.
type StatementState string

// Values of [StatementState].
const (
	StatementOnCPU  StatementState = "cpu"  // running, or waiting for a CPU
	StatementOnLock StatementState = "lock" // waiting for a lock
	StatementOnDisk StatementState = "disk" // reading, writing or syncing a file
	StatementOther  StatementState = "other"
	// StatementIdleInTransaction is the state between two statements of a transaction. It is sampled only while another
	// backend waits for a lock.
	StatementIdleInTransaction StatementState = "idle_in_transaction"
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
