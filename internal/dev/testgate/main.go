// Command testgate runs tests on CI hosts that share their CPUs with other tenants. It retries failed tests one at a
// time, and distinguishes tests that only ever failed on a busy host from those that passed or failed.
//
//	testgate PACKAGES        run the tests of packages
//	testgate -race PACKAGES  run their short tests under the race detector
//	testgate -summary        print a summary of the stream of `go test -json` on standard input
//
// The exit code is 1 if a test failed. It is 4 if a test never passed because the host was
// busy; without BROWNOUT_REQUIRE a few such tests are only listed.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// few failures are tried again on any host. More are no accident, unless the
	// host was busy.
	few = 5
	// busy is the stolen share of the CPU time that a test wanted, in percent, from
	// which on its failure may be the host's. One that fails twice below it has failed.
	busy = 10
	// tries is how often a test may fail on a busy host before it is given up. If every
	// test is required to pass, only patience limits the tries.
	tries = 4
	// patience is how long tests are tried again, together.
	patience = 20 * time.Minute
)

// Exit codes, as brownout's own.
const (
	exitPassed    = 0
	exitFailed    = 1
	exitNotJudged = 4
)

func main() {
	race := flag.Bool("race", false, "run go test -race -short")
	only := flag.Bool("summary", false, "summarize standard input")
	flag.Parse()
	if *only {
		if _, err := summarize(os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "testgate:", err)
			os.Exit(2)
		}
		return
	}
	flags := []string{"test", "-count=1", "-vet=off", "-timeout", "20m", "-json"} // make lint runs vet
	if *race {
		flags = append(flags, "-race", "-short")
	}
	packages, err := listTested(flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, "testgate:", err)
		os.Exit(exitFailed)
	}
	run := func(out io.Writer, calls ...[]string) (summary, error) { return goTest(out, flags, calls) }
	os.Exit(judge(os.Stdout, run, os.Getenv("BROWNOUT_REQUIRE") != "", schedule(packages, *race)...))
}

func goCommand(args []string) *exec.Cmd {
	cmd := exec.Command(cmp.Or(os.Getenv("GO"), "go"), args...)
	cmd.Stderr = os.Stderr
	return cmd
}

// goTest runs go once for each of the calls, in order, and summarizes all their output.
func goTest(out io.Writer, flags []string, calls [][]string) (summary, error) {
	stream, w := io.Pipe()
	defer stream.Close()
	var failed atomic.Bool
	go func() {
		defer w.Close()
		for _, args := range calls {
			cmd := goCommand(slices.Concat(flags, args))
			if cmd.Stdout = w; cmd.Run() != nil {
				failed.Store(true)
			}
		}
	}()
	sum, err := summarize(stream, out)
	if failed.Load() && len(sum.failures) == 0 {
		sum.crashed = true // go itself, or a build
	}
	return sum, err
}

// judge runs the tests, retries those that failed, and returns the exit code. With required,
// every test has to pass once.
func judge(out io.Writer, run func(io.Writer, ...[]string) (summary, error), required bool, calls ...[]string) int {
	sum, err := run(out, calls...)
	if err != nil {
		fmt.Fprintln(out, "testgate:", err)
		return exitFailed
	}
	unexplained := 0 // failures that the host cannot be blamed for
	for _, f := range sum.failures {
		if f.stolen < busy {
			unexplained++
		}
	}
	if sum.crashed || unexplained > few || sum.passed+sum.failed == 0 {
		return exitFailed
	}
	var flaky, unjudged []string
	until := time.Now().Add(patience)
	for _, f := range sum.failures {
		unexcused := 0
		for try := 1; ; try++ {
			if f.stolen < busy {
				unexcused++
			}
			late := time.Now().After(until)
			if unexcused == 2 || late && f.stolen < busy {
				return exitFailed
			}
			if late || try == tries && !required {
				unjudged = append(unjudged, fmt.Sprintf("%s %s: %.0f %% of its CPU time was stolen", f.pkg, f.test, f.stolen))
				break
			}
			fmt.Fprintf(out, "\n=== tried again, alone: %s %s ===\n", f.pkg, f.test)
			again, err := run(out, []string{"-run", pattern(f.test), f.pkg})
			if err != nil || again.crashed {
				return exitFailed
			}
			if len(again.failures) == 0 {
				if again.passed == 0 || again.skipped > 0 { // neither is a pass
					return exitFailed
				}
				flaky = append(flaky, f.pkg+" "+f.test)
				break
			}
			f.stolen = again.failures[0].stolen
		}
	}
	printList(out, "FLAKY: failed first, passed when tried again alone; see above why", flaky)
	printList(out, "NOT JUDGED: this host's CPUs were busy with others each time", unjudged)
	if len(unjudged) > few || required && len(unjudged) > 0 {
		return exitNotJudged
	}
	return exitPassed
}

func printList(out io.Writer, what string, tests []string) {
	if tests != nil {
		fmt.Fprintf(out, "\n=== %s ===\n%s\n", what, strings.Join(tests, "\n"))
	}
}
