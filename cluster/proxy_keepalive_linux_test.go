package cluster

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"
)

func TestLiveSocketThatDropsBareACKsGetsDataButFailsAKeepalive(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keepalive := net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 1}
	listener, err := (&net.ListenConfig{KeepAliveConfig: keepalive}).Listen(t.Context(), "tcp4", "127.0.0.1:0")
	must(err)
	defer listener.Close()
	proxy, err := net.Dial("tcp4", listener.Addr().String())
	must(err)
	defer proxy.Close()
	callee, err := listener.Accept()
	must(err)
	defer callee.Close()
	must(proxy.SetDeadline(time.Now().Add(time.Minute)))
	must(callee.SetDeadline(time.Now().Add(time.Minute)))

	dropBareACKs(proxy.(*net.TCPConn))
	buf := []byte{1}
	_, err = callee.Write(buf)
	must(err)
	_, err = proxy.Read(buf)
	must(err)

	if _, err := callee.Read(buf); !errors.Is(err, syscall.ETIMEDOUT) {
		t.Errorf("the callee's read ended with %v, want a failed keepalive", err)
	}
}
