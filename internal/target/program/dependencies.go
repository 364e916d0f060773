package program

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"brownout/cluster"
)

// Dependencies finds the programs that texts mention, and returns in mounts the host files that a node needs to run
// them: interpreters, shared libraries and installation prefixes. It follows scripts to the programs that they call.
// texts may be command arguments, shell code, environment values or paths. pathDirs lists directories to append to the
// nodes' PATH, for programs that are named without a directory and are found only in the caller's PATH.
//
// The search reads scripts and never runs them, so it misses a path that a script computes.
func Dependencies(texts ...string) (mounts, pathDirs []string) {
	d := dependencyScanner{seen: map[string]bool{}}
	for _, text := range texts {
		d.scan(text, "")
	}
	slices.Sort(d.mounts)
	return slices.Compact(d.mounts), d.pathDirs
}

// A dependencyScanner collects the results of [Dependencies].
type dependencyScanner struct {
	mounts, pathDirs []string
	seen             map[string]bool // the words and files already examined
}

// maxScriptBytes limits how much of a script is searched for dependencies.
const maxScriptBytes = 256 << 10

// scan adds the programs that the words of text name. If text is a script file, dir is its directory; otherwise dir is
// "".
func (d *dependencyScanner) scan(text, dir string) {
	separator := func(r rune) bool { return strings.ContainsRune(" \t\r\n\"'`;:=|&<>(){},", r) }
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") && !strings.HasPrefix(line, "#!") {
			continue
		}
		for word := range strings.FieldsFuncSeq(line, separator) {
			variable, rest, hasSlash := strings.Cut(word, "/")
			switch {
			case variable == "-": // The word is the default value in a shell expansion such as ${VAR:-/default}.
				d.add(word[1:])
			case !hasSlash:
				d.addFromCallerPath(word)
			case variable == "":
				d.add(word)
			}
			// The word may be a path relative to the script, such as $(dirname $0)/server or $HERE/server.
			if hasSlash && dir != "" && (variable == "" || variable[0] == '$') {
				d.add(filepath.Join(dir, rest))
			}
		}
	}
}

// addFromCallerPath adds the program name if it is in the caller's PATH but not in the nodes' default PATH.
func (d *dependencyScanner) addFromCallerPath(name string) {
	if d.seen[name] {
		return
	}
	d.seen[name] = true
	file, err := exec.LookPath(name)
	if err != nil || !filepath.IsAbs(file) {
		return
	}
	for _, dir := range filepath.SplitList(cluster.SearchPath) {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return
		}
	}
	if !slices.Contains(d.pathDirs, filepath.Dir(file)) {
		d.pathDirs = append(d.pathDirs, filepath.Dir(file))
	}
	d.add(file)
}

// add adds path if it is a program, a library, a directory of either, or an installation prefix. Other files may be the
// user's data, and are mounted only if the scenario lists them under "show".
func (d *dependencyScanner) add(path string) {
	path = filepath.Clean(strings.TrimSuffix(path, "/*")) // A Java class path may end in a wildcard.
	top, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	// Skip the directories of which each node has its own copy.
	if d.seen[path] || slices.Contains([]string{"data", "dev", "proc", "sys"}, top) {
		return
	}
	d.seen[path] = true
	st, err := os.Stat(path)
	switch {
	case err != nil:
	case st.IsDir() && isInstallPrefix(path):
		d.mounts = append(d.mounts, path)
	case st.IsDir() && isBinDir(path):
		d.mounts = append(d.mounts, path)
		d.add(filepath.Dir(path))
	case st.IsDir() && strings.HasPrefix(filepath.Base(path), "lib") && hasLibraries(path),
		st.Mode().IsRegular() && isLibrary(path):
		d.mounts = append(d.mounts, path)
	case st.Mode().IsRegular() && st.Mode()&0o111 != 0:
		d.addProgram(path)
	}
}

func (d *dependencyScanner) addProgram(path string) {
	needs, err := InspectBinary(path)
	if err != nil && len(needs) == 0 {
		return
	}
	d.mounts = append(append(d.mounts, path), needs...)
	if dir := filepath.Dir(path); isBinDir(dir) {
		d.add(filepath.Dir(dir))
	}
	if real, err := filepath.EvalSymlinks(path); err == nil {
		d.add(real)
	}
	f, err := os.Open(path)
	if err != nil {
		return
	}
	defer f.Close()
	if text, _ := io.ReadAll(io.LimitReader(f, maxScriptBytes)); bytes.HasPrefix(text, []byte("#!")) {
		d.scan(string(text[2:]), filepath.Dir(path))
	}
}

func isLibrary(name string) bool {
	return filepath.Ext(name) == ".jar" || strings.Contains(filepath.Base(name)+".", ".so.")
}

func hasLibraries(dir string) bool {
	entries, _ := os.ReadDir(dir) // An unreadable directory counts as empty.
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return isLibrary(e.Name()) })
}

func isBinDir(dir string) bool { return filepath.Base(dir) == "bin" || filepath.Base(dir) == "sbin" }

// isInstallPrefix reports whether dir is the installation directory of one product or environment. Such a directory
// holds programs and their libraries, as a conda environment, a virtualenv, a JDK and most release archives do. A home
// directory is not a prefix.
func isInstallPrefix(dir string) bool {
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			_, err := os.Stat(filepath.Join(dir, name))
			return err == nil
		})
	}
	return dir != "/" && dir != "/root" && filepath.Dir(dir) != "/home" && !has(".ssh", ".profile") &&
		filepath.Base(dir) != ".local" && has("bin", "sbin") && has("lib", "lib64", "libs", "libexec", "conda-meta")
}
