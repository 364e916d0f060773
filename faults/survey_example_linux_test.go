package faults_test

import (
	"context"
	"fmt"
	"os"

	"brownout/faults"
)

// Survey reports which faults this host can inject. Most need root.
func Example() {
	// The probes execute this binary again.
	if code, isHelper := faults.RunHelper(os.Args); isHelper {
		os.Exit(code)
	}

	for _, row := range faults.Survey(context.Background()) {
		if row.Verdict == faults.RowUnavailable {
			fmt.Printf("%s is unavailable: %s\n", row.Kind, row.Why)
		} else {
			fmt.Printf("%s is injected by %s\n", row.Kind, row.Provider)
		}
	}
}
