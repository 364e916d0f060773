// These are the tests of a user's module. Some fail on purpose; see gotest_linux_test.go.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"raftkv/internal/brownouttest"
	"strings"
	"syscall"
	"testing"
	"time"
)

const oneNode = "target: {kind: kvserver, nodes: 1}"

// write sends one request to n1, by its name.
func write(t *testing.T, c *brownouttest.Cluster) {
	t.Helper()
	_, port, _ := net.SplitHostPort(c.Leader(t).Addr)
	conn, err := c.DialTCP(context.Background(), "n1:"+port) // left open, as by a client's pool
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(conn, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n")
	if _, err := bufio.NewReader(conn).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
}

func TestSteers(t *testing.T) {
	c := brownouttest.Start(t, oneNode, brownouttest.SkipInconclusive())
	ctx := context.Background()
	write(t, c)

	if _, err := c.DialTCP(ctx, "n1:1"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a closed port: %v", err)
	}
	if _, err := c.DialTCP(ctx, "n9:1"); !errors.As(err, new(*net.DNSError)) {
		t.Errorf("an unknown node: %v", err)
	}
	err := c.Do(ctx, map[string]any{"verb": "add", "fault": "net.dely: {}"}, nil)
	if err == nil || !strings.Contains(err.Error(), "net.delay") {
		t.Errorf("a misspelt fault: %v", err)
	}

	t.Run("delay", func(t *testing.T) {
		// On a busy host, the delay may be too long to be verified.
		f := c.Add(t, "net.delay: {from: n1, to: client, add: 100ms}")
		_ = c.Do(ctx, map[string]any{"verb": "wait", "id": f.ID, "timeout": "2s"}, nil)

		impatient, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		defer cancel()
		start := time.Now()
		if _, err := c.DialTCP(impatient, c.Nodes(t)[0].Addr); err == nil && time.Since(start) < 100*time.Millisecond {
			t.Error("the handshake was not delayed")
		}
	})
	var list struct{ Faults []any }
	if err := c.Do(ctx, map[string]any{"verb": "list"}, &list); err != nil || len(list.Faults) > 0 {
		t.Errorf("after the subtest: %v, %v", list.Faults, err)
	}

	f := c.Add(t, "net.partition: {from: client, to: n1}")
	f.Wait(t)
	f.Heal(t)
	write(t, c)
}

func TestPanics(t *testing.T) {
	t.Run("it's a+b", func(t *testing.T) {
		write(t, brownouttest.Start(t, oneNode))
		panic("on purpose")
	})
}

func TestFailsACheck(t *testing.T) {
	write(t, brownouttest.Start(t, oneNode, brownouttest.Set("checks=[{name: never, command: 'false'}]")))
}

func TestIsKilled(t *testing.T) {
	brownouttest.Start(t, oneNode).Add(t, "net.delay: {from: n1, to: client, add: 20ms}")
	syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {}
}

func TestHasATypo(t *testing.T) {
	brownouttest.Check(t, `
		version: 1
		name: typo
		timeline:
		  basline: 1s
	`)
}
