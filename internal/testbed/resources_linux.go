package testbed

import (
	"fmt"
	"maps"
	"slices"
	"syscall"

	"brownout/internal/plan"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/unsupported"
	"brownout/internal/target/kind"
)

// checkHostResources returns an error for the first resource limit that exceeds the host's capacity, since such a limit
// would have no effect.
func checkHostResources(t plan.Target) error {
	cpus := len(proc.AllowedCPUs())
	memory, _ := proc.ReadMemInfo() // if this fails, the memory limits are not checked here
	var files syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) // cannot fail for a valid resource
	for _, name := range slices.Sorted(maps.Keys(t.Resources)) {
		var field, why string
		switch r := t.Resources[name]; {
		case r.CPU > 100*float64(cpus):
			field = "cpu"
			why = fmt.Sprintf("the limit is %.4g CPUs, and brownout may use %d", r.CPU/100, cpus)
		case memory.Total > 0 && r.MemoryBytes > int64(memory.Total):
			field = "memory"
			why = fmt.Sprintf("the limit is %d MiB, and the host has %d MiB", r.MemoryBytes>>20,
				memory.Total>>20)
		case uint64(r.Files) > files.Max:
			field = "files"
			why = fmt.Sprintf("the limit is %d open files, and the host allows %d (ulimit -Hn)", r.Files, files.Max)
		default:
			continue
		}
		group := name
		if name == plan.AllNodes {
			name = "each node"
		}
		return &kind.FieldError{Field: "resources", Group: group, Err: &unsupported.Error{
			What: "the " + field + " limit of " + name, Why: why, Cure: "lower the limit or remove it",
		}}
	}
	return nil
}
