package livecluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/internal/sys/enter"
	"brownout/internal/sys/mount"
)

// nodeVariable is the environment variable that names the node which a command has entered.
const nodeVariable = "BROWNOUT_NODE"

// Enter runs argv (a shell if empty) inside the namespaces of a running
// cluster's node, or in the clients' network namespace if node is "client".
// It returns the command's exit code.
func Enter(ctx context.Context, info Info, node string, argv []string) (int, error) {
	join := []enter.Namespace{{Path: info.Client, Kind: unix.CLONE_NEWNET}}
	if node != "client" {
		n, err := info.findNode(node)
		if err != nil {
			return 0, err
		}
		join = enter.NamespacesOf(n.Init)
	}
	if len(argv) == 0 {
		argv = []string{"/bin/sh"}
		if sh := os.Getenv("SHELL"); sh != "" && node == "client" {
			argv[0] = sh
		}
	}
	code := 0
	err := enter.Do(join, func() (err error) {
		if node == "client" {
			if err := mountHostsFile(info); err != nil {
				return err
			}
		}
		code, err = runInside(ctx, node, argv, info.ControlURL)
		return err
	})
	if err != nil && code == 0 {
		return 0, fmt.Errorf("enter %s: %w", node, err)
	}
	return code, err
}

// mountHostsFile lets the calling thread and its child processes resolve the nodes' names. It bind-mounts the cluster's
// hosts file over /etc/hosts in a new mount namespace.
func mountHostsFile(info Info) error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("unshare mounts: %w", err)
	}
	if err := mount.MakePrivate(); err != nil {
		return err
	}
	return mount.Bind(info.Hosts, "/etc/hosts")
}

// runInside runs argv in the namespaces of the calling thread and returns its exit code, as a shell would report it.
func runInside(ctx context.Context, node string, argv []string, controlURL string) (int, error) {
	// The terminal also sends these signals to the command, which decides how to handle them. Catch them instead of
	// ignoring them, because an ignored signal stays ignored across execve(2).
	signal.Reset(os.Interrupt, syscall.SIGQUIT)
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, os.Interrupt, syscall.SIGQUIT)
	defer signal.Stop(caught)
	if node != cluster.ClientName {
		argv = cluster.Entered(argv)
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Env = append(os.Environ(), nodeVariable+"="+node)
	if node != "client" {
		cmd.Dir = "/"
	} else if controlURL != "" {
		cmd.Env = append(cmd.Env, ControlVariable+"="+controlURL)
	}
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if ws, ok := exit.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
			return 128 + int(ws.Signal()), nil
		}
		return exit.ExitCode(), nil
	}
	if err != nil {
		return 127, fmt.Errorf("enter %s: %w", node, err)
	}
	return 0, nil
}
