package zookeeper

import (
	"context"
	"errors"
	"fmt"

	"brownout/internal/sys/access"
	"brownout/internal/target/client"
)

// The request that adds credentials to a connection, and the errors of a client without valid ones.
const (
	typeAuth = 100
	authXID  = -4

	codeNoAuth       code = -102
	codeAuthFailed   code = -115
	codeAuthRequired code = -124
)

// logIn sends the login in the digest scheme. Each connection needs it, also one of a session that has moved.
func logIn(a *access.Access, conn *client.Conn) error {
	if !a.HasLogin() {
		return nil
	}
	f := newFrame(nil)
	f.int(authXID)
	f.int(typeAuth)
	f.int(0)
	f.string("digest")
	f.string(a.Auth.User + ":" + a.Auth.Password)
	if _, err := conn.Write(f.end()); err != nil {
		return err
	}
	m, err := readMessage(conn.In)
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	m.int()
	m.long()
	if answer := code(m.int()); answer != codeOK {
		return refusal(a, conn.RemoteAddr().String(), codeError(answer))
	}
	return m.err
}

// refusal turns an error that refuses the login or a permission into an [access.RefusedError].
func refusal(a *access.Access, addr string, err error) error {
	switch answer, _ := errors.AsType[codeError](err); code(answer) {
	case codeAuthFailed, codeAuthRequired:
		return a.LoginRefused(addr, err.Error())
	case codeNoAuth:
		return access.Forbidden(addr, err.Error())
	}
	return err
}

// Admit implements [client.Admitter].
func (c *caller) Admit(ctx context.Context, addr, key string) error {
	if c.to.Access == nil && c.to.Options[optionCustom] == "" {
		return nil
	}
	deadline, _ := ctx.Deadline()
	o := op{c: c, ctx: ctx, addr: addr, deadline: deadline, path: pathOf(key)}
	_, _, err := o.get(false)
	return refusal(c.to.Access, addr, err)
}

// optionCustom is set if the scenario's own settings may make the nodes require a login.
const optionCustom = "custom"
