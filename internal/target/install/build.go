package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Build downloads a version of the program from the Go module proxy and compiles it into [Dir], unless it is already
// there. version may be a prefix of a known version. Build writes progress messages to progress.
func (r Recipe) Build(ctx context.Context, version string, progress io.Writer) (Program, error) {
	name := r.Name
	version, err := r.resolveVersion(version)
	if err != nil {
		return Program{}, err
	}
	dir, err := Dir()
	if err != nil {
		return Program{}, err
	}
	p := Program{name, version, filepath.Join(dir, name+"-"+version)}
	if _, err := os.Stat(p.Path); err == nil {
		return p, checkArchitecture(p.Path)
	}
	env := goEnv()
	tool, err := findGo(ctx, goCandidates(), env)
	if err != nil {
		return Program{}, err
	}
	if err := mkdirAllInheritingOwner(dir); err != nil {
		return Program{}, err
	}
	// Build in the destination directory, so that the result can be renamed into place.
	work, err := os.MkdirTemp(dir, ".build-")
	if err != nil {
		return Program{}, err
	}
	defer os.RemoveAll(work)
	inheritOwner(work) // The user must be able to remove the directory if brownout is killed.
	g := goTool{toolchain: tool, dir: work, env: env}
	fmt.Fprintf(progress, "building %s %s from %s: one to three minutes the first time\n", name, version, r.Package)
	if err := os.WriteFile(filepath.Join(work, "go.mod"), []byte("module target\n"), 0o644); err != nil {
		return Program{}, err
	}
	if err := g.run(ctx, "get", r.Package+"@v"+version); err != nil {
		return Program{}, fmt.Errorf("get %s %s: %w (known to work: %s)", name, version, err,
			strings.Join(r.KnownVersions, ", "))
	}
	made := filepath.Join(work, r.Program)
	if err := g.run(ctx, "build", "-trimpath", "-o", made, r.Package); err != nil {
		return Program{}, fmt.Errorf("build %s %s: %w", name, version, err)
	}
	inheritOwner(made)
	return p, errors.Join(os.Chmod(made, 0o755), os.Rename(made, p.Path))
}

// goEnv returns the environment for the go command. brownout builds in a temporary module of its own, so it overrides
// the settings that the user has for other modules and Go installations. It disables cgo, so that the program runs with
// any C library.
func goEnv() []string {
	return append(withRootCaches(os.Environ()),
		"GOFLAGS=-mod=mod -buildvcs=false", "GOWORK=off", "GOROOT=",
		"CGO_ENABLED=0", "GOOS=linux", "GOARCH="+runtime.GOARCH)
}

// A goTool runs the go command in the directory of a module.
type goTool struct {
	toolchain
	dir string
	env []string
}

func (g goTool) run(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, g.path, args...)
	cmd.Dir = g.dir
	cmd.Env = g.env
	// Interrupt the go command instead of killing it, so that it stops its compiler processes.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil && containsAny(string(out), "requires go >=", "toolchain not available", "download go1") {
		return fmt.Errorf("%w: %v, which is too old and did not switch to a newer Go (%s): %s",
			errors.ErrUnsupported, g.toolchain, summarizeOutput(string(out)), installGoHint)
	}
	if err != nil {
		return &goError{summarizeOutput(string(out)), err}
	}
	return nil
}

// A goError is a failure of the go command, with the relevant part of its output.
type goError struct {
	output string
	err    error
}

func (e *goError) Error() string {
	switch {
	case e.output == "":
		return e.err.Error()
	case e.isProxyUnreachable():
		return "the module proxy cannot be reached: " + e.output
	case containsAny(e.output, "unknown revision", "404 Not Found", "410 Gone", "403 Forbidden"):
		return "the module proxy has no such version: " + e.output
	}
	return e.output
}

func (e *goError) Unwrap() error { return e.err }

// Is makes the error match [errors.ErrUnsupported] if the module proxy is unreachable.
func (e *goError) Is(target error) bool {
	return target == errors.ErrUnsupported && e.isProxyUnreachable()
}

func (e *goError) isProxyUnreachable() bool {
	return containsAny(e.output, "dial tcp", "proxyconnect", "GOPROXY=off", "i/o timeout", "TLS handshake",
		"connection reset")
}

// containsAny reports whether text contains any of the substrings.
func containsAny(text string, substrings ...string) bool {
	return slices.ContainsFunc(substrings, func(substring string) bool { return strings.Contains(text, substring) })
}

// summarizeOutput returns up to 10 lines of the go command's output, joined into one. It omits progress messages, such
// as those about downloads.
func summarizeOutput(out string) string {
	var lines []string
	for line := range strings.Lines(out) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "go: downloading ") && !strings.HasPrefix(line, "go: added ") &&
			!strings.HasPrefix(line, "go: upgraded ") {
			lines = append(lines, strings.TrimPrefix(line, "go: "))
		}
	}
	return strings.Join(lines[:min(len(lines), 10)], "; ")
}
