package main

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"brownout/internal/dev/needs"
)

const module = "brownout/"

// A suite selects the tests of one package that run in the virtual machine.
type suite struct {
	pkg    string // import path
	run    string // pattern of test names
	asUser bool   // true if the tests run as the ordinary user and call sudo themselves
}

// kernelSuites are the tests that need kernel features that developers' hosts often lack: netem, the device mapper and
// a pure cgroup v2 hierarchy.
var kernelSuites = []suite{
	{pkg: module + "internal/sys/cgroup", run: "."},
	{pkg: module + "internal/sys/link", run: "."},
	{pkg: module + "internal/sys/qdisc", run: "."},
	{pkg: module + "internal/sys/dm", run: "."},
	{pkg: module + "internal/sys/tracepoint", run: "Verifier"},
	{pkg: module + "internal/sys/tracer", run: "HeldGoroutinesSurvive"},
	{pkg: module + "cluster", run: "HasItsOwnNamespaces|KilledNode|SeesItsOwnCgroup"},
	{pkg: module + "cluster/network", run: "GSOSegments"},
}

// providerGroups are the groups of fault providers to test. "cpu" and "pin" are left out: CPU burners keep the probe
// from starting on an emulated CPU, pinning needs two CPUs, and the freezer-based quota behaves the same on every host.
// TestGuestScenarios covers the io controller.
var providerGroups = []string{"netem", "dm-delay", "dm-flakey", "quota", "memory"}

// faultsSuite returns the tests of providers in the tiers with the given prefixes.
func faultsSuite(prefixes ...string) suite {
	patterns := []string{"^TestLiveBlockProviders"}
	for _, prefix := range prefixes {
		patterns = append(patterns, "^"+prefix+"Netem")
		for _, group := range providerGroups {
			patterns = append(patterns, "^"+prefix+"Providers/^"+group+"$")
		}
	}
	return suite{pkg: module + "faults", run: strings.Join(patterns, "|")}
}

// A selection holds the command-line flags that choose the tests to run.
type selection struct {
	pkgFilter, run  string
	fullRuns, quick bool
}

// suites returns the selected tests. The first suite is this package's guest_*_test.go, which runs brownout as a user
// would.
func (sel selection) suites() []suite {
	guest := suite{pkg: module + "internal/dev/vmtest", run: "^TestGuest", asUser: true}
	switch {
	case !sel.fullRuns:
		guest.run = "^TestGuestDoctor"
	case sel.quick:
		guest.run = "^TestGuestDoctor|^TestGuestScenarios$/^readme$"
	}

	// The machine has its own clock, so tolerances hold in it even on a busy host.
	faults := faultsSuite(needs.LivePrefix, needs.AccuracyPrefix)
	if sel.quick {
		faults = faultsSuite(needs.LivePrefix)
	}

	var chosen []suite
	for _, s := range slices.Concat([]suite{guest}, kernelSuites, []suite{faults}) {
		if sel.run != "" {
			s.run = sel.run
		}
		if strings.Contains(s.pkg, sel.pkgFilter) {
			chosen = append(chosen, s)
		}
	}
	return chosen
}

// dir returns the directory of the suite's binary and testdata, relative to the user's home.
func (s suite) dir() string { return "tests/" + path.Base(s.pkg) }

// command returns the shell command that runs the suite. BROWNOUT_REQUIRE makes a test fail instead of skip if a
// capability that the machine should provide is missing.
func (s suite) command() string {
	env := "env TMPDIR=/home/tmp BROWNOUT_VMTEST=1 BROWNOUT_ACCURACY=1 " +
		"BROWNOUT_REQUIRE=root,netem,dm,cgroup2,vmtest"
	if !s.asUser {
		env = "sudo " + env
	}
	const flags = "-test.v=test2json -test.paniconexit0 -test.timeout=30m -test.short -test.parallel=1"
	return fmt.Sprintf("cd %s && %s ./test %s %s", s.dir(), env, flags, shellQuote("-test.run="+s.run))
}

// testScript returns the shell script that runs suites in the machine.
func testScript(kernel string, suites []suite) string {
	var script strings.Builder
	for _, s := range suites {
		script.WriteString(withMarkers(s.pkg+"@"+kernel, s.command()))
	}
	return script.String() + "sync; echo " + shellQuote(markAllDone) + "\n"
}

// userScript returns a shell script that runs the user's commands in text. The script always reports a failure, because
// the test summary prints output only for failures.
func userScript(kernel, text string) string {
	return withMarkers("script@"+kernel, "sh -c "+shellQuote(text)+"; false") + "sync; echo " + shellQuote(markAllDone) + "\n"
}

// withMarkers returns shell code that runs a command between the markers that [convertOutput] reads.
func withMarkers(name, command string) string {
	return fmt.Sprintf("echo %s\nif (%s); then result=ok; else result=fail; fi\necho\necho %s$result\n",
		shellQuote(markBegin+name), command, shellQuote(markEnd))
}

func shellQuote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
