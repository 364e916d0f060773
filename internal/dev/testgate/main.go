// Command testgate runs each test of a suite once, and prints failures, slow tests and the reasons for skips.
//
//	testgate PACKAGES            run the tests of logic, recorded runs and kernel state
//	testgate -live PACKAGES      run the tests on real clusters
//	testgate -stores PACKAGES    run the tests that need a third-party program
//	testgate -race PACKAGES      run the short tests under the race detector
//	testgate -accuracy PACKAGES  run the tests of tolerances, while the host is quiet
//	testgate -run NAME PACKAGES  run the tests of any suite that match NAME, as go test -run does
//	testgate -summary            print a summary of the stream of `go test -json` on standard input
//
// The exit code is 1 if a test failed, a package did not build, or no test ran. It is 4 if the host was too noisy for
// -accuracy.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
)

// These are testgate's exit codes, which match brownout's.
const (
	exitPassed      = 0
	exitFailed      = 1
	exitNotMeasured = 4
)

func main() {
	race := flag.Bool("race", false, "run go test -race -short")
	stores := flag.Bool("stores", false, "run the tests that need third-party programs")
	live := flag.Bool("live", false, "run the tests on real clusters")
	accuracy := flag.Bool("accuracy", false, "run the tests of tolerances")
	pattern := flag.String("run", "", "run the tests of any suite that match this `pattern`")
	wrapper := flag.String("toolexec", "", "path of a program through which go test runs the compiler and the linker")
	only := flag.Bool("summary", false, "summarize standard input")
	flag.Parse()
	if *only {
		os.Exit(exitCode(summarize(os.Stdin, os.Stdout)))
	}

	flags := []string{"test", "-count=1", "-vet=off", "-timeout", "20m", "-json"} // make lint runs vet
	if *wrapper != "" {
		flags = append(flags, "-toolexec", `"`+*wrapper+`"`)
	}
	selected := defaultSuite
	switch {
	case *race:
		selected = raceSuite
	case *stores:
		selected = storesSuite
	case *live:
		selected = liveSuite
	case *accuracy:
		selected = accuracySuite
	}
	packages, err := listTestedPackages(flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, "testgate:", err)
		os.Exit(exitFailed)
	}

	calls := scheduleTests(packages, selected)
	if *pattern != "" {
		calls = callForPattern(packages, *pattern)
	}
	if selected == accuracySuite {
		os.Exit(runAccuracyTests(os.Stdout, flags, calls, realHost{}))
	}
	os.Exit(exitCode(runGoTests(os.Stdout, flags, calls)))
}

func goCommand(args []string) *exec.Cmd {
	cmd := exec.Command(cmp.Or(os.Getenv("GO"), "go"), args...)
	cmd.Stderr = os.Stderr
	return cmd
}

// runGoTests runs the go command once for each of the calls, in order, and summarizes all their output.
func runGoTests(out io.Writer, flags []string, calls []goTestCall) (summary, error) {
	stream, w := io.Pipe()
	defer stream.Close()
	var failed atomic.Bool
	go func() {
		defer w.Close()
		for _, args := range calls {
			cmd := goCommand(slices.Concat(flags, args))
			cmd.Stdout = w
			if cmd.Run() != nil {
				failed.Store(true)
			}
		}
	}()
	sum, err := summarize(stream, out)
	sum.failedOutsideTests = sum.failedOutsideTests || failed.Load()
	return sum, err
}

// exitCode returns testgate's exit code for a summary of tests. It prints err, if there is one.
func exitCode(sum summary, err error) int {
	if err != nil {
		fmt.Fprintln(os.Stderr, "testgate:", err)
		return exitFailed
	}
	if sum.failedOutsideTests || len(sum.failures) > 0 || sum.passed == 0 {
		return exitFailed
	}
	return exitPassed
}
