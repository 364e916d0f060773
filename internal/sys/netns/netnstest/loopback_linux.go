// Package netnstest makes network namespaces for tests.
package netnstest

import (
	"os"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/link"
	"brownout/internal/sys/netns"
)

// Loopback returns a new network namespace in which only lo is up. It skips the test if it is not run as root.
func Loopback(t testing.TB) *os.File {
	t.Helper()
	needs.Host(t, needs.Root)
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ns.Close() })
	c, err := link.OpenIn(ns)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const loopback = 1
	if err := c.SetUp(loopback); err != nil {
		t.Fatal(err)
	}
	return ns
}
