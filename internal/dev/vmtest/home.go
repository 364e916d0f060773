package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

const (
	guestUser = "sre" // the ordinary user that image.sh creates
	homeSize  = "2G"  // size of the home disk, which is a sparse file
)

// fillHome builds the contents of the virtual machine's /home in the directory tree: a tmp directory, and the user's
// directory with brownout and the test binaries.
func fillHome(ctx context.Context, tree string, suites []suite) error {
	home := filepath.Join(tree, guestUser)
	tmp := filepath.Join(tree, "tmp")
	err := errors.Join(os.MkdirAll(home, 0o750), os.Mkdir(tmp, 0o700),
		os.Chmod(tree, 0o755), os.Chmod(tmp, 0o777|fs.ModeSticky))
	if err != nil {
		return err
	}
	if err := runProgram(ctx, "go", "build", "-ldflags=-w", "-o", home, "./cmd/brownout"); err != nil || len(suites) == 0 {
		return err
	}
	args := []string{"test", "-c", "-vet=off", "-ldflags=-w", "-o", home + "/"}
	for _, s := range suites {
		args = append(args, s.pkg)
	}
	if err := runProgram(ctx, "go", args...); err != nil {
		return err
	}
	for _, s := range suites {
		dir := filepath.Join(home, s.dir())
		binary := filepath.Join(home, path.Base(s.pkg)+".test")
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.Rename(binary, filepath.Join(dir, "test"))); err != nil {
			return err
		}
		testdata := filepath.Join(strings.TrimPrefix(s.pkg, module), "testdata")
		if _, err := os.Stat(testdata); err != nil {
			continue
		}
		if err := os.CopyFS(filepath.Join(dir, "testdata"), os.DirFS(testdata)); err != nil {
			return err
		}
	}
	return nil
}

// writeHomeImage writes an ext4 image of the directory tree, with the script that the virtual machine runs after
// booting.
func writeHomeImage(ctx context.Context, image, tree, script string) error {
	if err := os.WriteFile(filepath.Join(tree, guestUser, "run.sh"), []byte(script), 0o644); err != nil {
		return err
	}
	return runProgram(ctx, "/sbin/mkfs.ext4", "-q", "-F", "-b", "4096", "-J", "size=16", "-d", tree, image, homeSize)
}

// runProgram runs a program. It keeps the caller's GOFLAGS, so that the go command can reuse what `make test` has
// compiled.
func runProgram(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
