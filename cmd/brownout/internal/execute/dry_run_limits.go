package execute

import (
	"fmt"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/sys/cputime"
)

// These are the resource limits of --dry-run, which must finish within 5 s and 500 MB. Validation rejects the known
// kinds of oversized input, with their line numbers. These limits catch the other kinds, such as input that causes
// expensive work in a library. They are lower than 5 s and 500 MB because usage can grow between two checks.
const (
	dryRunMaxCPU         = 4 * time.Second
	dryRunMaxStall       = 3 * time.Second
	dryRunMaxMemoryBytes = 224 << 20
	dryRunCheckInterval  = 10 * time.Millisecond
	// dryRunProgressCPU is the CPU time above which a dry run counts as making progress. A stalled dry run stays below
	// it, although checking these limits also uses some CPU time.
	dryRunProgressCPU  = 200 * time.Millisecond
	DryRunUnlimitedEnv = "BROWNOUT_DRY_RUN_UNLIMITED"
)

// raceSlowdown is the divisor for the CPU time that is charged to a dry run. Tests raise it under the race detector.
var raceSlowdown time.Duration = 1

// A dryRunBudget decides when a dry run has used too many resources. It counts CPU time and ticks instead of wall-clock
// time, so that a busy host does not cause a valid file to be rejected.
type dryRunBudget struct {
	numFiles       int
	allocatedBytes uint64        // total bytes allocated when progress was last seen
	cpu            time.Duration // total CPU time when progress was last seen
	stallTime      time.Duration
}

// exceededLimit describes the limit that the process has exceeded, or returns "" if it is within all limits. Call it
// once per dryRunCheckInterval.
func (b *dryRunBudget) exceededLimit(cpu time.Duration, memory, allocated uint64, printing bool) string {
	b.stallTime += dryRunCheckInterval
	// A process that is printing does not count as stalled, because a pager may block its output.
	if allocated != b.allocatedBytes || cpu-b.cpu > dryRunProgressCPU || printing {
		b.stallTime = 0
		b.allocatedBytes = allocated
		b.cpu = cpu
	}
	switch limit := dryRunMaxCPU * time.Duration(max(b.numFiles, 1)); {
	case memory > dryRunMaxMemoryBytes:
		return fmt.Sprintf("needs more than %d MiB of memory", dryRunMaxMemoryBytes>>20)
	case cpu > limit:
		return fmt.Sprintf("needs more than %v of CPU time", limit)
	case b.stallTime > dryRunMaxStall:
		return fmt.Sprintf("made no progress for %v, as when a file is a pipe or a device", dryRunMaxStall)
	}
	return ""
}

// LimitDryRun starts enforcing the resource limits if cmd is a dry run of scenario files. Exceeding a limit exits the
// process immediately, which is safe because a dry run has nothing to clean up.
func LimitDryRun(cmd *cobra.Command, files []string) {
	dry, _ := cmd.Flags().GetBool("dry-run") // false if the command has no such flag
	// "brownout test" calls watchDryRun itself, after it has counted the matching files.
	if dry && len(files) > 0 && cmd.Name() != "test" {
		watchDryRun(files, len(files))
	}
}

// watchDryRun starts a goroutine that exits the process if it exceeds the resource limits for n scenario files. files
// are the user's arguments, which the error message names.
func watchDryRun(files []string, n int) {
	if os.Getenv(DryRunUnlimitedEnv) != "" {
		return
	}
	debug.SetMemoryLimit(dryRunMaxMemoryBytes * 3 / 4) // make the GC run before garbage can exceed the limit
	go func() {
		budget := dryRunBudget{numFiles: n}
		samples := []metrics.Sample{
			{Name: "/memory/classes/total:bytes"},
			{Name: "/memory/classes/heap/released:bytes"},
			{Name: "/gc/heap/allocs:bytes"},
		}
		for range time.Tick(dryRunCheckInterval) {
			metrics.Read(samples)
			memory := samples[0].Value.Uint64() - samples[1].Value.Uint64()
			cpu := cputime.Process() / raceSlowdown
			why := budget.exceededLimit(cpu, memory, samples[2].Value.Uint64(), console.TrackedStdout.HasWritten.Load())
			if why != "" {
				fmt.Fprintf(console.Stderr, "brownout: %s: the dry run %s; check the scenario and the files that it "+
					"names, or set %s=1 if you trust them\n", strings.Join(files, ", "), why, DryRunUnlimitedEnv)
				os.Exit(console.ExitUsage)
			}
		}
	}()
}
