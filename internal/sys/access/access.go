// Package access is the dialer that all of brownout's clients and probes share. It holds a target's credentials, adds
// TLS to connections, and tells a refused login or certificate from a failure of the store. Each protocol sends the
// login itself.
package access

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
)

// An Access is what a client needs to be admitted. A nil *Access has neither a login nor TLS, and all methods accept
// it. Its JSON has the secrets: it goes to helper processes, and never into a file.
type Access struct {
	Auth Login `json:"auth,omitzero"`
	TLS  *TLS  `json:"tls,omitempty"`

	plain sync.Map // addresses that answered a handshake without TLS; see [Access.DialAny]
}

// A Login is a password with an optional user, or a token.
type Login struct {
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Token    string `json:"token,omitempty"`
}

// A DialFunc opens a connection. Where one is a parameter, nil stands for a [net.Dialer].
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// Login returns the credentials; the zero value if there are none.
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
	case req.Header.Get("Authorization") != "":
	case l.Token != "":
		req.Header.Set("Authorization", "Bearer "+l.Token)
	case l.Password != "":
		req.SetBasicAuth(l.User, l.Password)
	}
}

// A RefusedError is a refused login or certificate. The scenario is wrong, not the store, and no retry helps.
type RefusedError struct {
	What   string // what happened, with the server's answer
	Remedy string // names the scenario's field
}

func (e *RefusedError) Error() string { return e.What + "; " + e.Remedy }

// Refused reports whether err wraps a [RefusedError].
func Refused(err error) bool {
	_, ok := errors.AsType[*RefusedError](err)
	return ok
}

// LoginRefused returns the error for a server that rejects the credentials, or their absence, with an answer.
func (a *Access) LoginRefused(addr, answer string) error {
	e := &RefusedError{What: addr + " refused the login (" + answer + ")"}
	switch l := a.Login(); {
	case l.Token != "":
		e.Remedy = "correct target.auth.token"
	case l.User != "":
		e.Remedy = "correct target.auth.user or target.auth.password"
	case l.Password != "":
		e.Remedy = "correct target.auth.password, or add target.auth.user"
	default:
		e.What = addr + " requires a login (" + answer + ")"
		e.Remedy = "add target.auth, with user and password or with token"
	}
	return e
}

// Forbidden returns the error for a server that admits the client and denies it a request.
func Forbidden(addr, answer string) error {
	return &RefusedError{addr + " denied a request (" + answer + ")", "set target.auth to a user with that permission"}
}
