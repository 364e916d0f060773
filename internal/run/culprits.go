package run

// Culprits lists the possible root causes of a slowdown or stall, by the names that diagnoses and expectations use.
var Culprits = []string{
	CulpritNetwork, CulpritCPU, CulpritDisk, CulpritGC, CulpritSerialization, CulpritThrottling, CulpritLocks,
	CulpritDownstream, CulpritMemory, CulpritPause, CulpritDown,
	CulpritOverload, CulpritHotKey, CulpritLargeValues, CulpritBackground, CulpritElection, CulpritRecovery,
	CulpritRefused, CulpritBlocked, CulpritProxy,
}

// Values of [Culprits].
const (
	CulpritNetwork       = "network"       // a link delays, loses or limits packets
	CulpritCPU           = "cpu"           // other processes compete for the CPUs, or the program computes more
	CulpritDisk          = "disk"          // high disk latency
	CulpritGC            = "gc"            // GC pauses or GC CPU time
	CulpritSerialization = "serialization" // encoding and decoding take too long
	CulpritThrottling    = "throttling"    // a CPU quota throttles the processes
	CulpritLocks         = "locks"         // requests wait for a lock inside the program
	CulpritDownstream    = "downstream"    // a downstream dependency is slow
	CulpritMemory        = "memory"        // memory pressure: the kernel reclaims pages
	CulpritPause         = "pause"         // the processes are stopped or frozen
	CulpritDown          = "down"          // the processes exited or were killed
	CulpritBlocked       = "blocked"       // requests wait inside the program: for a timer, another thread or a child process

	CulpritOverload    = "overload"     // more load is offered than the store serves
	CulpritHotKey      = "hot_key"      // requests queue for one key or shard
	CulpritLargeValues = "large_values" // the size of the values dominates a request's time
	CulpritBackground  = "background"   // a snapshot, compaction or defragmentation
	CulpritElection    = "election"     // requests wait for a new leader
	CulpritRecovery    = "recovery"     // a restarted node replays its log
	CulpritRefused     = "refused"      // the store rejects requests with an error
	CulpritProxy       = "proxy"        // a proxy in front of a node delays or fails requests
)

// CulpritUnknown is the culprit of a [Bottleneck] whose cause no measurement identifies.
const CulpritUnknown = "unknown"
