package main

import (
	"fmt"
	"os"
	"sync"
)

// printedWarnings holds the warnings that this process has printed.
var printedWarnings sync.Map

// warnOnce prints each warning once, however often its scenario is loaded.
func warnOnce(warnings []string) {
	for _, w := range warnings {
		if _, before := printedWarnings.LoadOrStore(w, true); !before {
			fmt.Fprintln(wrappingWriter{stderr, outputWidth(os.Stderr)}, "brownout: warning:", w)
		}
	}
}
