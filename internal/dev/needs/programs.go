package needs

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// baseTools are the programs that `make test` may use: those that the README asks for, and those of a minimal Linux
// installation.
var baseTools = []string{
	"go", "git", "make",
	"awk", "bash", "getent", "ldd", "setpriv", "sh", "sleep", "tar", "true",
}

// Node and Python require an interpreter, in at least the oldest version that the examples and their libraries support.
var (
	Node   = ProgramVersion("node", "20")
	Python = ProgramVersion("python3", "3.10")
)

// Program returns the requirement for an executable, given by its path or by its name on the PATH. The same string
// names the requirement in BROWNOUT_REQUIRE.
func Program(name string) Need {
	return Need{Name: name, External: !slices.Contains(baseTools, name), Check: func() string {
		if _, err := exec.LookPath(name); err != nil {
			return err.Error()
		}
		return ""
	}}
}

// ProgramVersion is like [Program], for a program whose --version must print at least minVersion, such as "10.11".
func ProgramVersion(name, minVersion string) Need {
	need := Program(name)
	need.Check = func() string {
		out, err := exec.Command(name, "--version").CombinedOutput()
		if err != nil {
			return err.Error()
		}
		match := dottedVersionPattern.FindStringSubmatch(string(out))
		if match == nil {
			return fmt.Sprintf("%s --version printed no version: %.80q", name, out)
		}
		if err := CheckMinVersion(name, match[1], minVersion); err != nil {
			return err.Error()
		}
		return ""
	}
	return need
}

// CheckMinVersion returns an error that matches [errors.ErrUnsupported] if a program's version is older than
// minVersion.
func CheckMinVersion(program, version, minVersion string) error {
	if slices.Compare(versionNumbers(version), versionNumbers(minVersion)) < 0 {
		return fmt.Errorf("%w: %s is version %s, and the test needs %s or later",
			errors.ErrUnsupported, program, version, minVersion)
	}
	return nil
}

// dottedVersionPattern matches a version that starts a word, which excludes the digits in a program's path.
var dottedVersionPattern = regexp.MustCompile(`(?:^|[\s=])v?(\d+(?:\.\d+)+)`)

func versionNumbers(version string) []int {
	var numbers []int
	for part := range strings.SplitSeq(version, ".") {
		n, _ := strconv.Atoi(part) // a suffix such as "0-rc" counts as 0
		numbers = append(numbers, n)
	}
	return numbers
}

// checkTestName fails a test that needs a third-party program but whose name lacks [ExternalPrefix]. The result of
// `make test` would otherwise depend on what the host has installed.
func (n Need) checkTestName(tb testing.TB) {
	tb.Helper()
	name := tb.Name()
	mayBeExternal := PrefixOf(name) == ExternalPrefix || PrefixOf(name) == AccuracyPrefix
	if n.External && strings.HasPrefix(name, "Test") && !mayBeExternal {
		tb.Fatalf("%s is a third-party program: rename this test to %s…, so that make test-stores runs it",
			n.Name, ExternalPrefix)
	}
}
