package program

import (
	"context"
	"errors"
	"net/http"
	"os"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/inside"
)

// isProbedOverTLS reports whether the leader probe connects to n's client port with TLS. In that case a plain TCP
// readiness probe adds no information, and the node would log each such connection as an error.
func (t *Target) isProbedOverTLS(n *cluster.Node) bool {
	return n.Access().HasTLS() && n.Serves() && !t.spec.Leader.Asked() && plan.ProtocolOf(t.clientProtocol).Roles &&
		t.hasRoles.Load()
}

// httpAccessRefusal returns the [access.RefusedError] that caused an HTTP probe's error, or nil. lenient is true for a
// probe that accepts any status below 500. For such a probe, a status is a refusal only if it is a 401 that rejects the
// scenario's credentials.
func httpAccessRefusal(ctx context.Context, n *cluster.Node, addr string, lenient bool, err error) error {
	a := n.Access()
	e, answered := errors.AsType[*inside.StatusError](err)
	switch {
	case answered && e.Code == http.StatusUnauthorized && (!lenient || (a.HasLogin() && n.Serves())):
		return a.LoginRefused(addr, "HTTP status 401 for "+e.URL)
	case answered && e.Code == http.StatusForbidden && !lenient:
		return access.NewForbiddenError(addr, "HTTP status 403 for "+e.URL)
	case answered && (lenient || e.Code != http.StatusBadRequest), err == nil, os.IsTimeout(err), n.Lives() > 1:
		return nil
	}
	return a.MissingTLS(ctx, inside.Dialer(n), addr)
}
