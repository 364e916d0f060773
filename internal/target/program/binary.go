package program

import (
	"bytes"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
)

const (
	formatHeaderBytes   = 256 // formatHeaderBytes is how much of a file the kernel reads to recognize its format.
	maxInterpreterDepth = 5   // the longest chain of script interpreters, as in execve(2)
)

// InspectBinary returns the interpreter and shared libraries that a host program needs, or an error if a node cannot
// run the program. The list is best effort: a program that the kernel can execute is accepted even if it cannot be
// read. libraryPath holds the directories of the node's LD_LIBRARY_PATH.
func InspectBinary(path string, libraryPath ...string) (needs []string, err error) {
	return inspect(path, libraryPath, 0)
}

// A formatError describes why a file does not look like a program for this host. It is ignored if the kernel executes
// the file anyway.
type formatError struct{ error }

func inspect(path string, libraryPath []string, depth int) (needs []string, err error) {
	st, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("%s: no such file", path)
	case err != nil:
		return nil, err
	case st.IsDir():
		return nil, fmt.Errorf("%s is a directory", path)
	case !st.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", path)
	case st.Mode()&0o001 == 0:
		return nil, notExecutableError(path)
	case depth > maxInterpreterDepth:
		return nil, fmt.Errorf("%s: scripts name each other as interpreters more than %d times", path,
			maxInterpreterDepth)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, nil // The kernel can execute a file that is not readable.
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, formatHeaderBytes))
	switch {
	case err != nil:
		return nil, err
	case len(head) == 0:
		return nil, fmt.Errorf("%s is empty", path)
	case bytes.HasPrefix(head, []byte("#!")):
		if st.Mode()&0o004 == 0 { // The interpreter must be able to read the script.
			return nil, notExecutableError(path)
		}
		return inspectScript(path, head, libraryPath, depth)
	case bytes.HasPrefix(head, []byte(elf.ELFMAG)):
		needs, err = sharedLibraries(path, f, libraryPath)
	default:
		err = formatError{unknownFormatError(path, head)}
	}
	if _, isFormatErr := errors.AsType[formatError](err); !isFormatErr {
		return needs, err
	}
	loaded, executes := tryExec(path)
	if !executes {
		return nil, err
	}
	for _, file := range loaded {
		more, _ := inspect(file, libraryPath, depth+1) // Errors do not matter, because the kernel has loaded the file.
		needs = slices.Concat(needs, []string{file}, more)
	}
	return needs, nil
}

func notExecutableError(path string) error {
	return fmt.Errorf("%s is not executable by all users, and each node has its own user: chmod a+rx %[1]s", path)
}

// inspectScript reads the #! line as the kernel does: only spaces and tabs separate words.
func inspectScript(path string, head []byte, libraryPath []string, depth int) (needs []string, err error) {
	interpreter := strings.TrimLeft(string(head[2:]), " \t")
	if end := strings.IndexAny(interpreter, " \t\n\x00"); end >= 0 {
		interpreter = interpreter[:end]
	}
	switch {
	case interpreter == "":
		return nil, fmt.Errorf("%s names no interpreter after #!; write #!/bin/sh", path)
	case strings.HasSuffix(interpreter, "\r"):
		return nil, fmt.Errorf(`%s has Windows line endings, so the kernel looks for the interpreter %q: `+
			`sed -i 's/\r$//' %[1]s`, path, interpreter)
	case !strings.HasPrefix(interpreter, "/"):
		return nil, nil // The path is relative to the node's working directory, so it cannot be checked.
	}
	needs, err = inspect(interpreter, libraryPath, depth+1)
	if err != nil {
		return nil, fmt.Errorf("%s is a script for %s: %w", path, interpreter, err)
	}
	return append([]string{interpreter}, needs...), nil
}

func unknownFormatError(path string, head []byte) error {
	switch {
	case bytes.HasPrefix(head, []byte("MZ")):
		return fmt.Errorf("%s is a program for Windows; build one for linux/%s", path, runtime.GOARCH)
	case bytes.HasPrefix(head, []byte{0xcf, 0xfa, 0xed, 0xfe}), bytes.HasPrefix(head, []byte{0xca, 0xfe, 0xba, 0xbe}):
		return fmt.Errorf("%s is a program for macOS, or a Java class; build one for linux/%s", path, runtime.GOARCH)
	}
	return fmt.Errorf("%s is neither a program nor a script with a #! line", path)
}
