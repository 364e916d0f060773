package redis

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"time"

	"brownout/internal/sys/access"
	"brownout/internal/target/client"
	"brownout/internal/target/resp"
	"brownout/internal/workload"
)

// newAuthenticatedConns returns a set of connections that use the TLS settings and the credentials in a.
func newAuthenticatedConns(a *access.Access, base access.DialFunc) client.Conns {
	if a == nil {
		return client.Conns{Connect: base}
	}
	return client.Conns{Connect: a.Dial(base), Handshake: func(conn *client.Conn) error { return logIn(a, conn) }}
}

// logIn sends AUTH. Without credentials it sends PING, whose reply shows that the server has accepted the certificate.
func logIn(a *access.Access, conn *client.Conn) error {
	command := []string{"PING"}
	if l := a.Login(); l.User != "" {
		command = []string{"AUTH", l.User, l.Password}
	} else if a.HasLogin() {
		command = []string{"AUTH", cmp.Or(l.Password, l.Token)}
	}
	if _, err := conn.Write(resp.AppendCommand(nil, command...)); err != nil {
		return err
	}
	r, err := resp.Read(conn.In)
	if r.IsConnectionLimit() {
		return workload.MarkError(errors.New(r.Text), workload.ErrConnectionLimit)
	}
	if err != nil || r.Kind != '-' || !a.HasLogin() {
		return err
	}
	addr := conn.RemoteAddr().String()
	text := strings.ToLower(r.Text)
	switch { // Do not quote these two replies in the error, because they may contain the password.
	case isUnknownCommand(text), strings.Contains(text, "without any password"), strings.Contains(text,
		"no password is"):
		return &access.RefusedError{What: addr + " has no password", Remedy: "remove target.auth, or add its user"}
	case strings.HasPrefix(text, "err wrong number"):
		return &access.RefusedError{What: addr + " has no users", Remedy: "remove target.auth.user"}
	}
	return cmp.Or(asAccessRefusal(a, addr, r), errors.New(r.Text))
}

// asAccessRefusal returns an [access.RefusedError] if r rejects the login or denies a permission, and nil otherwise.
func asAccessRefusal(a *access.Access, addr string, r resp.Reply) error {
	word, _, _ := strings.Cut(r.Text, " ")
	switch {
	case r.Kind != '-':
	case word == "NOPERM":
		return access.NewForbiddenError(addr, r.Text)
	case word == "NOAUTH", word == "WRONGPASS", strings.Contains(r.Text, "invalid password"):
		return a.LoginRefused(addr, strings.TrimSuffix(r.Text, "."))
	}
	return nil
}

// plaintextPingTimeout bounds the PING that detects a server without TLS.
const plaintextPingTimeout = 150 * time.Millisecond

// explainTLSMismatch takes the error of a request that got no reply. It returns an [access.RefusedError] if only one
// side uses TLS, and err otherwise. Neither mismatch gets a reply: a server without TLS waits for a line ending in the
// handshake, and a server with TLS drops a plaintext request.
func explainTLSMismatch(ctx context.Context, a *access.Access, base access.DialFunc, addr string, err error) error {
	switch {
	case access.IsRefused(err), errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, os.ErrDeadlineExceeded):
		return err
	case !a.HasTLS():
		return cmp.Or(a.MissingTLS(ctx, base, addr), err)
	}
	plain := client.Conns{Connect: base}
	defer plain.Close()
	var r resp.Reply
	_, failed := plain.RoundTrip(ctx, addr, time.Now().Add(plaintextPingTimeout), resp.AppendCommand(nil, "PING"),
		resp.ReadInto(&r))
	if failed == nil && (r.Text == "PONG" || asAccessRefusal(a, addr, r) != nil) {
		return access.NewTLSUnsupportedError(addr)
	}
	return err
}

// Admit implements [client.AccessChecker]. It tests whether the server accepts the client. With credentials it reads a
// key, which also checks the user's permissions.
func (c *caller) Admit(ctx context.Context, addr, key string) error {
	request := resp.AppendCommand(nil, "PING")
	if c.to.Access.HasLogin() && c.to.Workload == "" && key != "" {
		request = resp.AppendCommand(nil, "GET", key)
	}
	deadline, _ := ctx.Deadline()
	var r resp.Reply
	if _, err := c.conns.RoundTrip(ctx, addr, deadline, request, resp.ReadInto(&r)); err != nil {
		return explainTLSMismatch(ctx, c.to.Access, c.to.Connect, addr, err)
	}
	// No workload needs the permission for PING, so its absence is not an error.
	if strings.Contains(r.Text, "'ping'") {
		return nil
	}
	return asAccessRefusal(c.to.Access, addr, r)
}
