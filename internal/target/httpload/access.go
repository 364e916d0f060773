package httpload

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"brownout/internal/escape/secret"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

// dialFuncFor returns the function that opens a load's connections. The load's scheme, if set, decides whether they use
// TLS. Otherwise target.tls applies to the replicas, and any other server, such as an application in front of them, may
// or may not use TLS.
func dialFuncFor(load plan.HTTPLoad, to workload.Cluster) access.DialFunc {
	isReplica := func(n workload.Node) bool { return n.Replica && n.Addr == to.Endpoints[0].Addr }
	switch {
	case load.Scheme == "http":
		return to.Connect
	case load.Scheme == "https", to.Nodes == nil, slices.ContainsFunc(to.Nodes(), isReplica):
		return to.Access.Dial(to.Connect)
	}
	return to.Access.DialAny(to.Connect)
}

// Admit implements [client.AccessChecker]. It returns an [access.RefusedError] if the server refuses the credentials or
// the TLS settings of a request. It sends a request with possible side effects only after the server has refused a HEAD
// request for the same path.
//
// Only this method treats a 401 as a refusal. During the load, a fault in the application's user store can cause a 401.
func (c *caller) Admit(ctx context.Context, addr, key string) error {
	deadline, _ := ctx.Deadline()
	op := history.Request{Key: key, Value: "v0"}
	for _, name := range slices.Sorted(maps.Keys(c.requests)) {
		r := c.requests[name]
		harmless := r
		if !isRead(r) {
			harmless.Method = http.MethodHead
			harmless.Body = ""
		}
		resp, failed := c.send(ctx, addr, deadline, harmless, op, false)
		if resp.Status == http.StatusUnauthorized && !resp.IsInjected() && !isRead(r) {
			resp, failed = c.send(ctx, addr, deadline, r, op, false)
		}
		switch status := resp.Status; {
		case resp.IsInjected():
		case access.IsRefused(failed.Err):
			return failed.Err
		case failed.Err != nil:
			return c.access.MissingTLS(ctx, c.dialPlain, addr)
		case status == http.StatusBadRequest:
			if err := c.access.MissingTLS(ctx, c.dialPlain, addr); err != nil {
				return err
			}
		case status == http.StatusUnauthorized && !resp.HasStatus(r.Status):
			return c.loginRefusedError(addr, r)
		}
	}
	return nil
}

// loginRefusedError returns the error for a rejected login. The error names the scenario field that holds the request's
// credentials.
func (c *caller) loginRefusedError(addr string, r plan.HTTPRequest) error {
	answer := "HTTP 401 to the request " + r.Name
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		if secret.IsSecretName(name) {
			return &access.RefusedError{
				What:   addr + " refused the login (" + answer + ")",
				Remedy: "correct the header " + name + " in workload.requests or workload.headers",
			}
		}
	}
	return c.access.LoginRefused(addr, answer)
}
