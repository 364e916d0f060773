package main

import (
	"fmt"
	"sync"
)

// warned holds the warnings that this process has printed.
var warned sync.Map

// warnOnce prints each warning once, however often its scenario is loaded.
func warnOnce(warnings []string) {
	for _, w := range warnings {
		if _, before := warned.LoadOrStore(w, true); !before {
			fmt.Fprintln(stderr, "brownout: warning:", w)
		}
	}
}
