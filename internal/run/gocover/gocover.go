// Package gocover stores the coverage data of nodes that were built with "go build -cover".
package gocover

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"brownout/internal/run/owner"
)

// Paths in a run's directory.
const (
	Dir         = "coverage"           // the data of all nodes, as input for "go tool covdata"
	MissingFile = Dir + "/missing.txt" // the nodes that wrote no counters at the end of the run, one on each line
)

// DirVariable is the environment variable that names the directory to which a Go program writes its coverage data.
const DirVariable = "GOCOVERDIR"

// The test binary of package scenariotest has ExitVariable in its environment while it runs as an instrumented node. It
// then exits normally after ExitSignal, even if the server in it does not handle SIGTERM.
const (
	ExitVariable = "BROWNOUT_EXITS_ON_REQUEST"
	ExitSignal   = syscall.Signal(50) // a real-time signal, which the server is unlikely to use
)

// A program writes its metadata when it starts, and a new file of counters whenever it exits normally.
const (
	metaPrefix     = "covmeta."
	countersPrefix = "covcounters."
)

const maxFileBytes = 256 << 20

// CountExits returns how many processes have written their counters to a directory.
func CountExits(dir fs.FS) int { return len(listFiles(dir, countersPrefix)) }

// HasMetadata reports whether an instrumented program has used a directory.
func HasMetadata(dir fs.FS) bool { return listFiles(dir, metaPrefix) != nil }

// Copy adds the coverage data in from to the directory to. It creates that directory if there is any data.
func Copy(from fs.FS, to string) error {
	for _, name := range slices.Concat(listFiles(from, metaPrefix), listFiles(from, countersPrefix)) {
		if err := copyFile(from, name, to); err != nil {
			return fmt.Errorf("copy coverage data to %s: %w", to, err)
		}
	}
	return nil
}

// WriteMissing writes the [MissingFile] of a run, unless nodes is empty.
func WriteMissing(runDir string, nodes []string) error {
	if len(nodes) == 0 {
		return nil
	}
	return createFile(filepath.Join(runDir, MissingFile), strings.NewReader(strings.Join(nodes, "\n")+"\n"))
}

// ReadMissing returns the nodes in the [MissingFile] of a run.
func ReadMissing(runDir fs.FS) []string {
	text, _ := fs.ReadFile(runDir, MissingFile) // most runs have no such file
	return strings.Fields(string(text))
}

func listFiles(dir fs.FS, prefix string) (names []string) {
	entries, _ := fs.ReadDir(dir, ".") // a missing directory has no files
	for _, e := range entries {
		if e.Type().IsRegular() && strings.HasPrefix(e.Name(), prefix) {
			names = append(names, e.Name())
		}
	}
	return names
}

func copyFile(from fs.FS, name, to string) error {
	f, err := from.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return createFile(filepath.Join(to, name), f)
}

// createFile leaves an existing file alone, because the name of a coverage file identifies its content.
func createFile(path string, content io.Reader) error {
	if err := owner.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := owner.OpenFile(path, os.O_WRONLY|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}

	size, err := io.Copy(f, io.LimitReader(content, maxFileBytes+1))
	if size > maxFileBytes {
		err = fmt.Errorf("%s exceeds %d MiB", filepath.Base(path), maxFileBytes>>20)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
