package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"brownout/internal/dev/needs"
)

// A noiseMeter detects other work on the host. The errors of its methods describe that work.
type noiseMeter interface {
	// awaitQuiet waits a limited time for the host to become idle.
	awaitQuiet() error
	// checkQuietDuring calls work, and returns nil if nothing else ran meanwhile.
	checkQuietDuring(work func()) error
}

// runAccuracyTests makes the calls one at a time, and returns testgate's exit code. It discards the result of a call
// that noise may have changed, whether it passed or failed.
func runAccuracyTests(out io.Writer, flags []string, calls []goTestCall, host noiseMeter) int {
	var events bytes.Buffer
	var notMeasured []string
	goFailed := false
	for i, call := range calls {
		if err := host.awaitQuiet(); err != nil {
			notMeasured = append(notMeasured, fmt.Sprintf("%d remaining tests: %v", len(calls)-i, err))
			break
		}

		name := strings.Join(call, " ")
		fmt.Fprintf(out, "%d of %d: %s\n", i+1, len(calls), name)
		cmd := goCommand(slices.Concat(flags, call))
		cmd.Env = append(os.Environ(), needs.AccuracyVariable+"=1")
		var output []byte
		var goErr error
		if err := host.checkQuietDuring(func() { output, goErr = cmd.Output() }); err != nil {
			notMeasured = append(notMeasured, fmt.Sprintf("%s: %v", name, err))
			continue
		}
		events.Write(output)
		goFailed = goFailed || goErr != nil
	}

	code := exitCode(summarize(&events, out))
	if notMeasured != nil {
		fmt.Fprintf(out, "\n%s\nnot measured: repeat make accuracy on a quiet host\n", strings.Join(notMeasured, "\n"))
		code = exitNotMeasured
	}
	if goFailed {
		return exitFailed
	}
	return code
}
