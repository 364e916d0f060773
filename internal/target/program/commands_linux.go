package program

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target/kind"
)

// selfCommand is the command that runs brownout's own binary, which is available in every sandbox.
const selfCommand = "brownout"

// resolveCommands resolves the program's commands and the setup steps on this host. It records the nodes' PATH and the
// host files to mount into the nodes.
func (t *Target) resolveCommands(dir string, setup []plan.Step) (err error) {
	var dirs []string
	for _, d := range filepath.SplitList(SearchPath(t.spec.Env)) {
		if t.spec.Image == "" && isDotRelative(d) {
			d = resolvePath(dir, d)
		}
		dirs = append(dirs, d)
	}
	t.path = strings.Join(dirs, ":")
	texts := slices.Concat(t.mounts, []string{t.path}, slices.Sorted(maps.Values(t.spec.Env)))
	resolve := func(field string, argv *[]string) {
		if err != nil || len(*argv) == 0 {
			return
		}
		found, file, e := t.resolveCommand(dir, *argv, field == "command")
		if e != nil {
			err = &kind.FieldError{Field: field, Err: e}
		}
		*argv, t.programPath, texts = found, cmp.Or(t.programPath, file), append(texts, found...)
	}
	resolve("command", &t.spec.Command)
	resolve("init", &t.spec.Init)
	resolve("ready.command", &t.spec.Ready.Command)
	resolve("leader.command", &t.spec.Leader.Command)
	resolve("position.command", &t.spec.Position.Command)
	for i, s := range setup {
		key := fmt.Sprintf("%q", s.Command)
		resolve(fmt.Sprintf("setup[%d]", i), &s.Command)
		t.resolvedCommands[key] = s.Command
	}
	if t.spec.Image == "" {
		mounts, path := Dependencies(texts...)
		t.mounts = append(t.mounts, mounts...)
		t.path = strings.Join(append(dirs, path...), ":")
	}
	slices.Sort(t.mounts)
	t.mounts = slices.Compact(t.mounts)
	return err
}

// withResolvedPaths returns a setup or action command with its host paths resolved, or argv itself if the command was
// never resolved.
func (t *Target) withResolvedPaths(argv []string) []string {
	if found, ok := t.resolvedCommands[fmt.Sprintf("%q", argv)]; ok {
		return found
	}
	return argv
}

func isDotRelative(path string) bool {
	return strings.HasPrefix(path, "./") || strings.HasPrefix(path, "../")
}

// resolveCommand adds the host files that a command names to the nodes' mounts. It returns the command with absolute
// paths, and the host path of its program. main is true for the node's main command, whose program must be found. For
// other commands, an absolute program path may exist only inside the running node.
func (t *Target) resolveCommand(dir string, command []string, main bool) (argv []string, file string, err error) {
	argv = slices.Clone(command)
	for i, a := range argv[1:] {
		// Resolve only an existing host path that starts with ./ or ../, because any other argument may be a path in
		// the sandbox.
		if _, err := os.Stat(resolvePath(dir, a)); err == nil && isDotRelative(a) {
			argv[i+1] = resolvePath(dir, a)
			t.mounts = append(t.mounts, argv[i+1])
		}
	}
	if !main && isScript(argv) {
		argv[2] = ReplacePaths(argv[2], dir, func(path string) string {
			t.mounts = append(t.mounts, resolvePath(dir, path))
			return resolvePath(dir, path)
		})
	}
	name := argv[0]
	_, missing := os.Stat(name)
	switch {
	case name == selfCommand:
		file, _ = os.Executable() // The path is only recorded in the run's manifest, so an error does not matter.
		return argv, file, nil
	case !main && (strings.Contains(name, "{") || (filepath.IsAbs(name) && (missing != nil || t.spec.Image != ""))):
		return argv, "", nil
	case t.spec.Image != "" && (filepath.IsAbs(name) || !strings.Contains(name, "/")):
		argv[0], file, err = findInImage(t.spec.Image, name, t.path)
		return argv, file, err
	case strings.Contains(name, "/"):
		argv[0] = resolvePath(dir, name)
		if _, err := os.Stat(argv[0]); err != nil {
			return nil, "", fmt.Errorf("%s: no such file; paths are relative to the scenario's directory, %s",
				name, dir)
		}
	default:
		if argv[0], err = t.lookPath(name); err != nil {
			return nil, "", fmt.Errorf("%w; add its directory with env: {PATH: DIR}, or write ./%s for a file next to "+
				"the scenario", err, name)
		}
	}
	t.mounts = append(t.mounts, argv[0])
	if t.spec.Image != "" {
		return argv, argv[0], nil
	}
	needs, err := InspectBinary(argv[0], filepath.SplitList(t.spec.Env["LD_LIBRARY_PATH"])...)
	t.mounts = append(t.mounts, needs...)
	return argv, argv[0], err
}

// lookPath searches for a program in the scenario's PATH if it sets one, then in the caller's PATH, then in the nodes'
// default PATH.
func (t *Target) lookPath(name string) (string, error) {
	onHost, err := exec.LookPath(name)
	if err != nil || t.spec.Env["PATH"] != "" {
		for _, dir := range filepath.SplitList(t.path) {
			if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil && filepath.IsAbs(path) {
				return path, nil
			}
		}
	}
	if err != nil {
		return "", err
	}
	return filepath.Abs(onHost)
}
