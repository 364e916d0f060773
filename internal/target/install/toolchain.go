package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	goversion "go/version"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	// preferredGoVersion can build every tested version of every store. It is the version in brownout's go.mod.
	preferredGoVersion = "go1.27.0"
	// minSwitchingGoVersion is the first Go version that downloads a newer toolchain when a module requires one.
	minSwitchingGoVersion = "go1.21.0"
)

// systemGoRoots and homeGoRoots are glob patterns for the usual Go installation directories, most of which are not on
// sudo's secure_path. The script .ci/find-go has the same lists.
var (
	systemGoRoots = []string{
		"/usr/local/go", "/usr/local", "/usr/lib/go*", "/snap", "/opt/go*", "/opt/hostedtoolcache/go/*/*",
		"/opt/homebrew", "/home/linuxbrew/.linuxbrew",
	}
	homeGoRoots = []string{
		"sdk/go*", "go", ".go", ".local/go", ".local", ".nix-profile", ".gvm/gos/*", ".goenv/versions/*",
		".asdf/installs/golang/*/go", ".local/share/mise/installs/go/*", "go/pkg/mod/golang.org/toolchain@*",
	}
)

// A toolchain is an installed go command.
type toolchain struct {
	path    string
	version string // such as go1.27.0; empty if the command does not work
}

func (t toolchain) String() string {
	return t.path + " is " + cmp.Or(t.version, "not a working Go")
}

// goCandidates returns the possible paths of the go command, in order of preference. If $GO is set, it is the only
// candidate.
func goCandidates() []string {
	if name := os.Getenv("GO"); name != "" {
		return []string{name}
	}
	var paths []string
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if filepath.IsAbs(dir) {
			paths = append(paths, filepath.Join(dir, "go"))
		}
	}
	homes := []string{os.Getenv("HOME")}
	if u, err := user.Lookup(os.Getenv("SUDO_USER")); err == nil {
		homes = append(homes, u.HomeDir)
	}
	roots := slices.Clone(systemGoRoots)
	for _, home := range homes {
		if !filepath.IsAbs(home) {
			continue
		}
		for _, root := range homeGoRoots {
			roots = append(roots, filepath.Join(home, root))
		}
	}
	for _, root := range roots {
		matches, _ := filepath.Glob(filepath.Join(root, "bin", "go")) // A bad pattern matches nothing.
		paths = append(paths, matches...)
	}
	return paths
}

// findGo returns the first candidate whose version is at least [preferredGoVersion], or else the newest one that can
// switch toolchains. If there is neither, the error matches [errors.ErrUnsupported]. The candidates run with the
// environment env.
func findGo(ctx context.Context, candidates, env []string) (toolchain, error) {
	var newest toolchain
	var found []string
	for _, name := range candidates {
		path, err := exec.LookPath(name)
		if err == nil {
			path, err = filepath.Abs(path)
		}
		if err != nil {
			continue
		}
		t := toolchain{path, goVersion(ctx, path, env)}
		if goversion.Compare(t.version, preferredGoVersion) >= 0 {
			return t, nil
		}
		if goversion.Compare(t.version, newest.version) > 0 {
			newest = t
		}
		if !slices.Contains(found, t.String()) {
			found = append(found, t.String())
		}
	}
	if ctx.Err() != nil {
		return toolchain{}, context.Cause(ctx)
	}
	if goversion.Compare(newest.version, minSwitchingGoVersion) >= 0 {
		return newest, nil
	}
	problem := "there is none on the PATH or in the usual places"
	if len(found) > 0 {
		problem = strings.Join(found, ", ")
	} else if name := os.Getenv("GO"); name != "" {
		problem = "GO=" + name + " is not a command"
	}
	return toolchain{}, fmt.Errorf("%w: building a target needs Go %s or newer, but %s: %s",
		errors.ErrUnsupported, strings.TrimPrefix(preferredGoVersion, "go"), problem, installGoHint)
}

const installGoHint = "unpack Go from https://go.dev/dl/ as /usr/local/go, or set GO=/path/to/bin/go"

var goVersionInTextPattern = regexp.MustCompile(`\bgo\d+\.\d+(\.\d+|(rc|beta)\d+)?`)

// goVersion returns the version of a go command itself, not of a toolchain that it would switch to.
func goVersion(ctx context.Context, path string, env []string) string {
	ctx, cancel := context.WithTimeout(ctx, versionQueryTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, "version")
	cmd.Env = slices.Concat(env, []string{"GOTOOLCHAIN=local"})
	out, _ := cmd.Output() // A broken command prints no version.
	return goVersionInTextPattern.FindString(string(out))
}
