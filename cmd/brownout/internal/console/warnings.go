package console

import (
	"fmt"
	"os"
	"sync"
)

// PrintedWarnings holds the warnings that this process has printed.
var PrintedWarnings sync.Map

// WarnOnce prints each warning once, however often its scenario is loaded.
func WarnOnce(warnings []string) {
	for _, w := range warnings {
		if _, before := PrintedWarnings.LoadOrStore(w, true); !before {
			fmt.Fprintln(wrappingWriter{Stderr, OutputWidth(os.Stderr)}, "brownout: warning:", w)
		}
	}
}
