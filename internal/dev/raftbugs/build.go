package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// sourceDir is this command's directory, from the root of the repository.
const sourceDir = "internal/dev/raftbugs"

// switchSource is added to each library. The service reads the same variable.
const switchSource = `package raft

import "os"

var activeBug = os.Getenv("RAFT_BUG")
`

// prepare puts the scenarios into dir, and builds the service there with edited copies of the libraries.
func prepare(dir string) error {
	service := filepath.Join(dir, "source", "service")
	err := errors.Join(
		os.CopyFS(dir, os.DirFS(filepath.Join(sourceDir, "testdata"))),
		os.CopyFS(service, os.DirFS(filepath.Join(sourceDir, "service"))),
	)
	if err != nil {
		return err
	}
	if _, err := runGo(service, "mod", "download"); err != nil {
		return err
	}

	for library, module := range libraryModules {
		original, err := runGo(service, "list", "-m", "-f", "{{.Dir}}", module)
		if err != nil {
			return err
		}
		if err := plantBugs(library, original, filepath.Join(dir, "source", library)); err != nil {
			return err
		}
		if _, err := runGo(service, "mod", "edit", "-replace", module+"=../"+library); err != nil {
			return err
		}
	}

	_, err = runGo(service, "build", "-o", filepath.Join(dir, "service"), ".")
	return err
}

func runGo(dir string, args ...string) (output string, err error) {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr

	stdout, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(stdout)), nil
}

// plantBugs copies a library from the directory original to edited, with the edits of all its bugs.
func plantBugs(library, original, edited string) error {
	if err := os.CopyFS(edited, os.DirFS(original)); err != nil {
		return err
	}

	for _, b := range allBugs() {
		if b.library != library {
			continue
		}
		for _, e := range b.edits {
			file := filepath.Join(edited, e.file)
			source, err := os.ReadFile(file)
			if err == nil {
				source, err = e.apply(source, b.name)
			}
			if err == nil {
				err = os.WriteFile(file, source, 0o644)
			}
			if err != nil {
				return fmt.Errorf("plant %s in %s: %w", b.name, file, err)
			}
		}
	}
	return os.WriteFile(filepath.Join(edited, "active_bug.go"), []byte(switchSource), 0o644)
}

// apply returns the source with the edit of the named bug. The fragment must occur exactly once in the function.
func (e edit) apply(source []byte, bugName string) ([]byte, error) {
	file, err := parser.ParseFile(token.NewFileSet(), e.file, source, 0)
	if err != nil {
		return nil, err
	}

	for _, declaration := range file.Decls {
		function, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction || function.Name.Name != e.function {
			continue
		}

		start, end := function.Pos()-file.FileStart, function.End()-file.FileStart
		body := string(source[start:end])
		if count := strings.Count(body, e.fragment); count != 1 {
			return nil, fmt.Errorf("%s has %q %d times, want once", e.function, e.fragment, count)
		}

		variables := strings.NewReplacer("$0", e.fragment, "$BUG", fmt.Sprintf("(activeBug == %q)", bugName))
		body = strings.Replace(body, e.fragment, variables.Replace(e.replacement), 1)
		return bytes.Join([][]byte{source[:start], []byte(body), source[end:]}, nil), nil
	}
	return nil, fmt.Errorf("there is no function %s", e.function)
}
