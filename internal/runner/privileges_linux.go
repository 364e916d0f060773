package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/cluster"
	"brownout/internal/report/text"
	"brownout/internal/sys/privileges"
)

// A privilegeError reports that this process lacks a privilege. It matches [errors.ErrUnsupported].
type privilegeError struct {
	action string // what this process cannot do
	lack   privileges.Lack
	// command is a shell command that repeats this process's command line with the privilege.
	command string
}

func (e *privilegeError) Error() string {
	advice := "Run:"
	if e.lack.IsConfined {
		advice = "Start this container as root with --privileged, or run this on its host:"
	}
	return fmt.Sprintf("cannot %s: %s\n%s\n  %s", e.action, e.lack.Why, advice, e.command)
}

func (e *privilegeError) Unwrap() error { return errors.ErrUnsupported }

// RequireClusterPrivileges returns an error with a remedy unless this process may start a cluster.
func RequireClusterPrivileges() error {
	lack := privileges.Check()
	if lack == nil {
		return nil
	}
	command := currentInvocation().withSudo()
	if lack.IsConfined {
		command = currentInvocation().inPrivilegedContainer()
	}
	return &privilegeError{"start a cluster", *lack, command}
}

// RequireCluster is like [RequireClusterPrivileges], and also tries the kernel features that every cluster needs.
func RequireCluster(ctx context.Context) error {
	if err := RequireClusterPrivileges(); err != nil {
		return err
	}
	return cluster.Probe(ctx)
}

// RequireRoot returns an error with a remedy unless this process runs as root. It is for commands that start no cluster.
func RequireRoot(command string) error {
	if os.Geteuid() == 0 {
		return nil
	}
	lack := privileges.Lack{Why: "not running as root"}
	return &privilegeError{"run " + command, lack, currentInvocation().withSudo()}
}

// An invocation describes how a process of brownout was started.
type invocation struct {
	argv       []string
	executable string // absolute path
	workDir    string
	image      string // the name of a container image that has brownout on its PATH, if the process runs in one
}

func currentInvocation() invocation {
	executable, err := os.Executable()
	if err != nil {
		executable = os.Args[0]
	}
	workDir, _ := os.Getwd() // without it, the executable counts as outside the working directory
	return invocation{os.Args, executable, workDir, os.Getenv("BROWNOUT_IMAGE")}
}

// sudoPath holds the directories in which sudo usually finds programs. It ignores the user's PATH.
var sudoPath = []string{"/usr/local/bin", "/usr/bin"}

func (i invocation) withSudo() string {
	program := i.argv[0]
	wasFoundOnPath := !strings.Contains(program, "/")
	if wasFoundOnPath && !slices.Contains(sudoPath, filepath.Dir(i.executable)) {
		program = i.executable
	}
	return "sudo " + i.commandLine(program)
}

// inPrivilegedContainer returns a docker command that shares the working directory with a new container. The binary is
// static, so it runs in any image.
func (i invocation) inPrivilegedContainer() string {
	const (
		dockerRun = `docker run --rm --privileged -v "$PWD:/work" -w /work`
		anyImage  = "debian:12"
	)
	if i.image != "" {
		return fmt.Sprintf("%s %s %s", dockerRun, text.QuoteCommand(i.image), i.commandLine("brownout"))
	}
	if relative, err := filepath.Rel(i.workDir, i.executable); err == nil && filepath.IsLocal(relative) {
		return fmt.Sprintf("%s %s %s", dockerRun, anyImage, i.commandLine("./"+relative))
	}
	volume := text.QuoteCommand(i.executable + ":/usr/local/bin/brownout:ro")
	return fmt.Sprintf("%s -v %s %s %s", dockerRun, volume, anyImage, i.commandLine("brownout"))
}

// commandLine returns the invocation's arguments after another name for the program.
func (i invocation) commandLine(program string) string {
	return RedactedCommandLine(append([]string{program}, i.argv[1:]...)...)
}
