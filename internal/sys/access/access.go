// Package access is the dialer that all of brownout's clients and probes share. It holds a target's credentials, adds
// TLS to connections, and distinguishes a refused login or certificate from a failure of the store. Each protocol sends
// the login itself.
package access

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
)

// An Access holds the credentials and TLS settings that a client needs to connect to a target. A nil *Access has
// neither a login nor TLS, and all methods accept it. Its JSON encoding contains the secrets: it is sent to helper
// processes, and must never be written to a file.
type Access struct {
	// Auth holds the credentials; it is the zero value if the target needs no login.
	Auth Login `json:"auth,omitzero"`
	TLS  *TLS  `json:"tls,omitempty"`
	// SignsOnly is set if Auth holds a key that signs requests, as for S3. Such a key is never sent to a server.
	SignsOnly bool `json:"signs_only,omitempty"`

	plaintextAddrs sync.Map // set of addresses that turned out not to use TLS; see [Access.DialAny]
}

// A Login is a password with an optional user, or a token.
type Login struct {
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Token    string `json:"token,omitempty"`
}

// A DialFunc opens a connection. A nil DialFunc argument means the default [net.Dialer].
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// Login returns the credentials, or the zero value if there are none.
func (a *Access) Login() Login {
	if a == nil {
		return Login{}
	}
	return a.Auth
}

// HasLogin reports whether there are credentials.
func (a *Access) HasLogin() bool { return a.Login() != Login{} }

// HasTLS reports whether connections use TLS.
func (a *Access) HasTLS() bool { return a != nil && a.TLS != nil }

// Authorize adds the credentials to a request that has none: a token as Bearer, a password as Basic.
func (a *Access) Authorize(req *http.Request) {
	switch l := a.Login(); {
	case req.Header.Get("Authorization") != "", a != nil && a.SignsOnly:
	case l.Token != "":
		req.Header.Set("Authorization", "Bearer "+l.Token)
	case l.Password != "":
		req.SetBasicAuth(l.User, l.Password)
	}
}

// A RefusedError reports a refused login or certificate. It indicates a mistake in the scenario rather than a failure
// of the store, so a retry does not help.
type RefusedError struct {
	What   string // the failure, including the server's reply
	Remedy string // how to fix the failure, naming the scenario field to change
}

func (e *RefusedError) Error() string { return e.What + "; " + e.Remedy }

// IsRefused reports whether err wraps a [RefusedError].
func IsRefused(err error) bool {
	_, ok := errors.AsType[*RefusedError](err)
	return ok
}

// LoginRefused returns the error for a server that rejects the credentials, or that requires a login when none is
// configured. The error quotes serverReply.
func (a *Access) LoginRefused(addr, serverReply string) error {
	e := &RefusedError{What: addr + " refused the login (" + serverReply + ")"}
	switch l := a.Login(); {
	case l.Token != "":
		e.Remedy = "correct target.auth.token"
	case l.User != "":
		e.Remedy = "correct target.auth.user or target.auth.password"
	case l.Password != "":
		e.Remedy = "correct target.auth.password, or add target.auth.user"
	default:
		e.What = addr + " requires a login (" + serverReply + ")"
		e.Remedy = "add target.auth, with user and password or with token"
	}
	return e
}

// NewForbiddenError returns the error for a server that accepts the login but denies a request.
func NewForbiddenError(addr, serverReply string) error {
	return &RefusedError{
		addr + " denied a request (" + serverReply + ")",
		"set target.auth to a user with that permission",
	}
}
