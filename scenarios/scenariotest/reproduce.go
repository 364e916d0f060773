package scenariotest

import (
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"brownout/internal/report/text"
)

// reproduceCommand returns the command that runs only the test t again, from any directory of its module.
func reproduceCommand(t testing.TB) string {
	selection := []string{"-run", exactPattern(t.Name())}
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		selection = []string{"-run", "^$", "-bench", exactPattern(t.Name())}
	}
	return goTestCommand(ownBuild(), os.Getenv("SUDO_UID") != "", selection...)
}

func goTestCommand(build debug.BuildInfo, usesSudo bool, selection ...string) string {
	args := []string{"go", "test"}
	if usesSudo {
		args = append(args, "-exec", "sudo")
	}
	for _, setting := range build.Settings {
		switch setting.Key {
		case "-race", "-msan", "-asan":
			args = append(args, setting.Key)
		case "-tags", "-ldflags":
			args = append(args, setting.Key, setting.Value)
		}
	}

	pkg := strings.TrimSuffix(build.Path, ".test")
	if pkg == "" || pkg == "command-line-arguments" {
		pkg = "."
	}
	return text.QuoteCommand(slices.Concat(args, []string{"-count=1"}, selection, []string{pkg})...)
}

// exactPattern returns the value of -run that selects only the named test or subtest.
func exactPattern(name string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}

func ownBuild() debug.BuildInfo {
	if build, ok := debug.ReadBuildInfo(); ok {
		return *build
	}
	return debug.BuildInfo{}
}
