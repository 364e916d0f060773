package install

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"brownout/internal/target/kind"
)

// DirEnv is the environment variable that overrides [Dir].
const DirEnv = "BROWNOUT_TARGETS"

// Dir returns the directory of built programs, by default in the user's cache.
func Dir() (string, error) {
	if dir := os.Getenv(DirEnv); dir != "" {
		return filepath.Abs(dir)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find the directory for built targets: %w (or set %s)", err, DirEnv)
	}
	return filepath.Join(cache, "brownout", "targets"), nil
}

// searchDirs returns the directories to search for built programs. A program is usually built by an ordinary user and
// run by root, so under sudo the result includes the invoking user's directory.
func searchDirs() (all []string) {
	if dir, err := Dir(); err == nil {
		all = append(all, dir)
	}
	if name := os.Getenv("SUDO_USER"); name != "" && os.Getenv(DirEnv) == "" {
		if u, err := user.Lookup(name); err == nil {
			if dir := filepath.Join(u.HomeDir, ".cache", "brownout", "targets"); !slices.Contains(all, dir) {
				all = append(all, dir)
			}
		}
	}
	return all
}

// A Program is a binary that [Recipe.Build] produced.
type Program struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Path    string `json:"path"`
}

// ListBuilt returns the built programs of the recipe called name, oldest version first.
func ListBuilt(name string) (all []Program) {
	for _, dir := range searchDirs() {
		files, _ := os.ReadDir(dir) // The directory may not exist.
		for _, f := range files {
			version, ok := strings.CutPrefix(f.Name(), name+"-")
			if ok && fullVersionPattern.MatchString(version) && f.Type().IsRegular() {
				all = append(all, Program{name, version, filepath.Join(dir, f.Name())})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Program) int { return compareVersions(a.Version, b.Version) })
	return all
}

// Find returns the newest built program that matches version (a prefix such as 3.6, or "" for any), or else the
// installed one. If there is none, the error matches [errors.ErrUnsupported] and names the build command.
func (r Recipe) Find(version string) (path, found string, err error) {
	if version == latestKeyword {
		version = ""
	}
	var others []string
	for _, p := range slices.Backward(ListBuilt(r.Name)) {
		if versionMatches(version, p.Version) {
			return p.Path, p.Version, checkArchitecture(p.Path)
		}
		others = append(others, p.Version)
	}
	if path, err = exec.LookPath(r.Program); err == nil {
		found, err = r.queryVersion(path)
		if err == nil && versionMatches(version, found) {
			return path, found, nil
		}
		if err == nil {
			others = append(others, found+" in "+path)
		}
	}
	what := r.Name
	build := r.Name
	if version != "" {
		what = what + " " + version
		build = build + "@" + version
	}
	what += " is not installed"
	if len(others) > 0 {
		what += "; found " + strings.Join(others, ", ")
	}
	if err != nil && !errors.Is(err, exec.ErrNotFound) {
		what += fmt.Sprintf(" (%v)", err)
	}
	return "", "", kind.NewMissingError("%s: brownout target build %s", what, build)
}

// versionQueryTimeout limits how long a program may take to print its version.
const versionQueryTimeout = 10 * time.Second

// queryVersion runs an installed program with --version and returns the version that it prints.
func (r Recipe) queryVersion(path string) (string, error) {
	if err := checkArchitecture(path); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), versionQueryTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, path, "--version").CombinedOutput()
	if v := versionInTextPattern.FindString(string(out)); v != "" {
		return v, nil
	}
	if err != nil {
		return "", fmt.Errorf("%s --version: %w", path, err)
	}
	return "", fmt.Errorf("%s --version: no version in its output", path)
}

// elfMachines maps each GOARCH value to its ELF machine type.
var elfMachines = map[string]elf.Machine{
	"386": elf.EM_386, "amd64": elf.EM_X86_64, "arm": elf.EM_ARM, "arm64": elf.EM_AARCH64,
	"loong64": elf.EM_LOONGARCH, "ppc64le": elf.EM_PPC64, "riscv64": elf.EM_RISCV, "s390x": elf.EM_S390,
}

// checkArchitecture returns an error if a program cannot be opened or was built for another processor architecture. It
// accepts a file that is not ELF, which may be a script.
func checkArchitecture(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	f, err := elf.NewFile(file)
	if err != nil {
		return nil
	}
	if want, ok := elfMachines[runtime.GOARCH]; ok && f.Machine != want {
		return kind.NewMissingError("%s is built for %v, but this host is %s: remove it and build it here",
			path, f.Machine, runtime.GOARCH)
	}
	return nil
}
