package zookeeper

import (
	"context"
	"errors"
	"fmt"

	"brownout/internal/sys/access"
	"brownout/internal/target/client"
)

// The type and xid of the request that adds credentials to a connection, and the error codes for missing or invalid
// credentials.
const (
	typeAuth = 100
	authXID  = -4

	codeNoAuth       code = -102
	codeAuthFailed   code = -115
	codeAuthRequired code = -124
)

// logIn authenticates with the digest scheme. Every connection must log in, even if it resumes an existing session.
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

// asRefusal converts an authentication or permission error to an [access.RefusedError]. It returns other errors
// unchanged.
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

// optionCustom is the client option that is set if the scenario has its own zoo_cfg or jvm settings, which may make the
// nodes require a login.
const optionCustom = "custom"
