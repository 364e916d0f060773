package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	clusternet "brownout/cluster/network"
	"brownout/internal/sys/netns"
)

// A network is one switch with a network namespace for each node, and one for the clients. The compared systems share
// the node namespaces, and use different ports.
type network struct {
	sw     *clusternet.Switch
	nodes  []*os.File
	addrs  []netip.Addr
	client *os.File
	closed chan struct{}
	wg     sync.WaitGroup
}

func newNetwork(ctx context.Context, nodes int) (n *network, err error) {
	n = &network{closed: make(chan struct{})}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.close())
		}
	}()
	if n.sw, err = clusternet.NewSwitch(ctx, clusternet.SwitchConfig{}); err != nil {
		return n, err
	}
	for i := range nodes + 1 {
		ns, err := netns.New()
		if err != nil {
			return n, err
		}
		name := fmt.Sprint("n", i+1)
		if i == nodes {
			n.client = ns
			name = "clients"
		} else {
			n.nodes = append(n.nodes, ns)
			n.addrs = append(n.addrs, clusternet.IP4(i))
		}
		if _, err := n.sw.Plug(ctx, i, name, ns); err != nil {
			return n, err
		}
	}
	return n, nil
}

// close kills all started processes and removes the network.
func (n *network) close() error {
	close(n.closed)
	n.wg.Wait()
	if n.sw == nil {
		return nil
	}
	return n.sw.Close()
}

// start runs a program in a node's namespace until the network is closed. Pdeathsig kills the program if this process
// dies. That signal is tied to the thread that started the program, so the thread stays alive until the network is
// closed.
func (n *network) start(node int, dir, name string, argv ...string) (pid int, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return 0, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return 0, err
	}
	defer log.Close()
	cmd := exec.Command(name, argv[1:]...)
	cmd.Args = argv
	cmd.Dir = dir
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error, 1)
	n.wg.Go(func() {
		runtime.LockOSThread() // never unlocked, so the thread exits when this function returns
		if err := unix.Setns(int(n.nodes[node].Fd()), unix.CLONE_NEWNET); err != nil {
			started <- fmt.Errorf("enter namespace: %w", err)
			return
		}
		err := cmd.Start()
		started <- err
		if err != nil {
			return
		}
		<-n.closed
		cmd.Process.Kill()
		cmd.Wait()
	})
	if err := <-started; err != nil {
		return 0, fmt.Errorf("start %s: %w", argv[0], err)
	}
	return cmd.Process.Pid, nil
}

// dial connects from the clients' namespace.
func (n *network) dial(ctx context.Context, addr string) (net.Conn, error) {
	return netns.Dial(ctx, n.client, "tcp", addr)
}

// retryUntilSuccess calls try until it succeeds, for at most 30 seconds.
func retryUntilSuccess(ctx context.Context, what string, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", what, err)
		case <-tick.C:
		}
	}
}
