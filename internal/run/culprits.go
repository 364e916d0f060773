package run

// Culprits are the reasons for which a replicated store gets slow or stands still, as diagnoses and
// expectations name them.
var Culprits = []string{
	CulpritNetwork, CulpritCPU, CulpritDisk, CulpritGC, CulpritSerialization, CulpritThrottling, CulpritLocks, CulpritDownstream, CulpritMemory, CulpritPause, CulpritDown,
}

// Words of [Culprits].
const (
	CulpritNetwork       = "network"       // a link delays, loses or limits packets
	CulpritCPU           = "cpu"           // other processes compete for the CPUs, or the program computes more
	CulpritDisk          = "disk"          // the disk answers late
	CulpritGC            = "gc"            // the garbage collector stops the program, or takes its CPU time
	CulpritSerialization = "serialization" // encoding and decoding take too long
	CulpritThrottling    = "throttling"    // a quota stops the processes
	CulpritLocks         = "locks"         // requests wait for a lock inside the program
	CulpritDownstream    = "downstream"    // another system, which the store calls, answers late
	CulpritMemory        = "memory"        // too little of it: the kernel reclaims pages
	CulpritPause         = "pause"         // the processes are stopped or frozen
	CulpritDown          = "down"          // there are none: they ended or were killed
)
