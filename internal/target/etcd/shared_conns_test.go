package etcd

import (
	"testing"
	"time"

	"google.golang.org/grpc/connectivity"
)

func TestSharedConnectionServes64CallersAndClosesAfterTheLast(t *testing.T) {
	const addr = "127.0.0.1:1" // never dialed
	var shared sharedConns
	acquire := func() *conn {
		c, err := shared.acquire(addr, func() (*conn, error) {
			return newConn(loginFor(nil, addr, ""), nil, time.Second)
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}

	first := acquire()
	for i := 2; i <= 65; i++ {
		if joined := acquire() == first; joined != (i <= 64) {
			t.Fatalf("caller %d joined the first connection: %t", i, joined)
		}
	}
	for left := 63; left >= 0; left-- {
		err := shared.release(addr, first)
		if closed := first.GetState() == connectivity.Shutdown; err != nil || closed != (left == 0) {
			t.Fatalf("with %d callers left: closed %t, %v", left, closed, err)
		}
	}

	dropped := acquire()
	if err := shared.release(addr, dropped); err != nil || acquire() == dropped {
		t.Errorf("a caller joined a connection that another has dropped (%v)", err)
	}
}
