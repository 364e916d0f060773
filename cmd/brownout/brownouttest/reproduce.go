package brownouttest

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
)

var (
	packageDir, _ = os.Getwd() // read before a test can change it
	plainWord     = regexp.MustCompile(`^[\w./=,-]+$`)
)

// reproduceCommand returns the shell command that repeats a test, from any directory of its module.
func reproduceCommand(testName string) string {
	words := []string{"go", "test", "-run", runPattern(testName), "-count=1"}
	if os.Geteuid() == 0 && os.Getenv("SUDO_UID") != "" {
		sudo := "sudo"
		if binary := os.Getenv(binaryVariable); binary != "" {
			sudo += ` env "` + binaryVariable + "=" + binary + `"`
		}
		words = append(words, "-exec", sudo)
	}
	words = append(words, buildArguments()...)

	for i, word := range words {
		words[i] = quoteForShell(word)
	}
	return strings.Join(words, " ")
}

// runPattern returns the value of -run that selects exactly one test or subtest.
func runPattern(testName string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(testName), "/", "$/^") + "$"
}

// buildArguments returns the flags and the package from which this test was built, as far as Go has recorded them.
func buildArguments() (args []string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return []string{packageDir}
	}
	for _, setting := range info.Settings {
		if setting.Key == "-race" || setting.Key == "-tags" {
			args = append(args, setting.Key+"="+setting.Value)
		}
	}

	importPath, isKnown := strings.CutSuffix(info.Path, ".test")
	if !isKnown || importPath == "command-line-arguments" {
		return append(args, packageDir)
	}
	return append(args, importPath)
}

func quoteForShell(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
