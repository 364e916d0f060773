package sqldb

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
)

func TestProbeKeepsItsSessionUntilDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed := make(chan struct{}, 1)
		dial := func(context.Context, string, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			go func() {
				new(fakePostgres).serve(theirs)
				closed <- struct{}{}
			}()
			return ours, nil
		}
		probe := Probe{Config: Config{Protocol: Postgres}}
		if _, err := probe.Role(t.Context(), dial, nil, "n1"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if len(closed) != 0 {
			t.Fatal("the session was not kept")
		}

		probe.Disconnect("n1")
		synctest.Wait()
		if len(closed) == 0 {
			t.Error("the session is still open")
		}
	})
}
