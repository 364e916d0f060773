package target_test

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/sys/access/accesstest"
	"brownout/internal/target"
	"brownout/internal/target/client"
	"brownout/internal/target/targettest"
)

// TestExternalStoresAcceptCredentialsAndRefuseAnonymousClients runs one node of each real store with TLS. A client with
// the correct credentials must be served, and a client without credentials must be refused.
func TestExternalStoresAcceptCredentialsAndRefuseAnonymousClients(t *testing.T) {
	needs.Host(t, needs.Root)
	for _, name := range []string{"redis", "etcd", "nats", "zookeeper"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			groups, err := target.NewGroups(plan.Target{Kind: name, Nodes: 1}, ".")
			needs.Supported(t, err)
			validAccess := &access.Access{Auth: access.Login{User: "app", Password: `a "b" \$c`}, TLS: accesstest.TLS(t)}
			groups[0].Access = validAccess
			c := targettest.StartCluster(t, nil,
				cluster.Config{Groups: groups, Disk: cluster.DiskPlain, Ready: 2 * time.Minute})
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			to := targettest.ClientConfig(c)
			dialer, _ := target.LookupDialer(name)
			writer, err := dialer.Dial(ctx, to)
			if err != nil {
				t.Fatal(err)
			}
			defer writer.Close()
			put := history.Request{Kind: history.Put, Key: "k0", Value: "v"}
			if rep := writer.Do(ctx, put); rep.Outcome != history.OK {
				t.Fatalf("put: %v", rep.Err)
			}
			to.Access = &access.Access{TLS: validAccess.TLS}
			err = dialer.(*client.Dialer).CheckAccess(ctx, to, to.Endpoints[0].Addr, put.Key)
			if err == nil || !strings.Contains(err.Error(), "target.auth") {
				t.Errorf("without the login: %v, want a refusal that names target.auth", err)
			}
			if name != "etcd" { // Only etcd's logins outlive a connection, so only etcd needs the restart below.
				return
			}
			n := c.Nodes()[0]
			if err := errors.Join(n.Kill(ctx, syscall.SIGKILL), n.Start(ctx), c.WaitReady(ctx)); err != nil {
				t.Fatal(err)
			}
			if rep := writer.Do(ctx, history.Request{Kind: history.Get, Key: put.Key}); rep.Found == nil {
				t.Errorf("get after a restart: %+v", rep)
			}
		})
	}
}
