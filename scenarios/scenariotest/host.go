package scenariotest

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"brownout/internal/runner"
	"brownout/internal/sys/privileges"
	"brownout/internal/sys/proc"
)

// requirePrivileges ends the test with a remedy unless this process may start a cluster.
func requirePrivileges(t testing.TB) {
	t.Helper()
	if err := runner.RequireClusterPrivileges(); err != nil {
		// The remedy in err starts this binary again. That suits ./store.test, but go test deletes the binary that it ran.
		if lack := privileges.Check(); lack != nil && filepath.IsAbs(os.Args[0]) && runtime.GOOS == "linux" {
			err = fmt.Errorf("cannot start a cluster: %s\n%s", lack.Why, goTestRemedy(*lack))
		}
		skipUnlessRequired(t, err)
	}
	logStealOnFailure(t)
}

// logStealOnFailure logs the CPU steal during the test if it fails, and if the host reports any CPU times.
func logStealOnFailure(t testing.TB) {
	readCPU := func() proc.CPU {
		text, _ := os.ReadFile("/proc/stat")
		host, _ := proc.ParseHost(text)
		return host.CPU
	}

	before := readCPU()
	t.Cleanup(func() {
		if during := readCPU().Sub(before); t.Failed() && during.Busy() > 0 {
			t.Logf("host: CPU steal was %.0f %% during the test", 100*during.StealFraction())
		}
	})
}

// isRootRequired reports whether BROWNOUT_REQUIRE forbids skipping a test that this host cannot run.
func isRootRequired() bool {
	names := strings.ReplaceAll(os.Getenv("BROWNOUT_REQUIRE"), ",", " ")
	return slices.Contains(strings.Fields(names), "root")
}

func goTestRemedy(lack privileges.Lack) string {
	if !lack.IsConfined {
		return "Run:\n  go test -exec sudo ./..."
	}
	return "Start this container as root with --privileged, or run this on its host, in the module's directory:\n" +
		`  docker run --rm --privileged -v "$PWD:/work" -w /work -e BROWNOUT_REQUIRE=root golang:1.27 go test ./...`
}

// skipUnlessRequired ends a test that this host cannot run. With BROWNOUT_REQUIRE=root the test fails, so that CI
// cannot pass without running anything.
func skipUnlessRequired(t testing.TB, why error) {
	t.Helper()
	if isRootRequired() {
		t.Fatalf("BROWNOUT_REQUIRE=root forbids skipping this test: %v", why)
	} else {
		t.Skipf("%v", why)
	}
}
