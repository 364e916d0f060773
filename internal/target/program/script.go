package program

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"brownout/cluster"
)

// shellArgv is the command prefix that runs a script and stops at the first command that fails.
var shellArgv = []string{"/bin/sh", "-ec"}

// shellWords are the keywords and built-ins that need a shell if a command starts with them.
var shellWords = strings.Fields("! . : { case cd eval exec exit export for if set ulimit umask unset until while")

// ScriptArgv returns the arguments that run text, which is in shell syntax. A text that consists only of words and
// quotes is split into arguments instead, so that the node needs no shell.
func ScriptArgv(text string) ([]string, error) {
	text = strings.TrimSpace(text)
	if needsShell(text) {
		return append(slices.Clone(shellArgv), text), nil
	}
	return SplitCommand(text)
}

func needsShell(text string) bool {
	text = placeholderPattern().ReplaceAllStringFunc(text, func(m string) string {
		if m[0] == '$' {
			return m
		}
		return "x"
	})
	if first := strings.Fields(text + " x")[0]; slices.Contains(shellWords, first) ||
		(strings.Contains(first, "=") && !strings.Contains(first[:strings.Index(first, "=")], "/")) {
		return true
	}
	quote := rune(0)
	for _, r := range text {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote == '\'':
		case strings.ContainsRune("$`\\", r):
			return true
		case quote != 0:
		case r == '"' || r == '\'':
			quote = r
		case strings.ContainsRune("|&;<>()*?~#\n", r):
			return true
		}
	}
	return false
}

func isScript(argv []string) bool { return len(argv) == 3 && slices.Equal(argv[:2], shellArgv) }

// scriptPathPattern matches a relative path in a script, with the character before it.
var scriptPathPattern = regexp.MustCompile(`(^|[\s<=(;&|@"'])\.\.?/[^\s;&|<>()'"]+`)

// ReplacePaths applies replace to each path in a script that begins with ./ or ../ and exists in dir.
func ReplacePaths(script, dir string, replace func(path string) string) string {
	var out strings.Builder
	done := 0
	for _, m := range scriptPathPattern.FindAllStringSubmatchIndex(script, -1) {
		path := script[m[3]:m[1]]
		if _, err := os.Stat(filepath.Join(dir, path)); err != nil {
			continue
		}
		path = replace(path)
		if _, unclosed := SplitCommand(script[:m[3]]); unclosed == nil &&
			strings.ContainsAny(path, " '\"$`\\|&;<>()*?[#") {
			path = "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
		}
		out.WriteString(script[done:m[3]] + path)
		done = m[1]
	}
	return out.String() + script[done:]
}

// SearchPath returns the PATH of a node: the directories of env's PATH, then the default ones.
func SearchPath(env map[string]string) string {
	var dirs []string
	for _, dir := range filepath.SplitList(env["PATH"] + ":" + cluster.SearchPath) {
		if dir != "" && dir != "$PATH" && dir != "${PATH}" && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return strings.Join(dirs, ":")
}

// StepArgv returns the arguments of a command to run on n, with its placeholders expanded. If the command is a setup
// step, its paths are replaced with the resolved host paths.
func StepArgv(n *cluster.Node, argv []string) []string {
	if t, ok := n.Target().(interface{ withResolvedPaths([]string) []string }); ok {
		argv = t.withResolvedPaths(argv)
	}
	return ExpandArgsForNode(argv, n)
}
