package requests

import (
	"fmt"
	"os"
	"path/filepath"

	"brownout/internal/sys/symbols"
)

// newRuntimeFinder returns a function that looks up the language runtime of a process in /proc.
func newRuntimeFinder() func(pid int) Runtime {
	var finder symbols.RuntimeFinder
	return func(pid int) Runtime {
		found := finder.Find(pid)
		return Runtime{
			IsGo: found.IsGo, HasGCThreads: found.IsJVM && hasGCThreads(pid),
			GILStart: found.PythonStateStart, GILEnd: found.PythonStateEnd,
		}
	}
}

// hasGCThreads reports whether a JVM has a thread that belongs to its garbage collector.
func hasGCThreads(pid int) bool {
	paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/comm", pid))
	for _, path := range paths {
		if name, err := os.ReadFile(path); err == nil && (isGCHelper(string(name)) || isGCDriver(string(name))) {
			return true
		}
	}
	return false
}
