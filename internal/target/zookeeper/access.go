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

	codeNoAuth       replyCode = -102
	codeAuthFailed   replyCode = -115
	codeAuthRequired replyCode = -124
)

// logIn authenticates with the digest scheme. Every connection must log in, even if it resumes an existing session.
func logIn(a *access.Access, conn *client.Conn) error {
	if !a.HasLogin() {
		return nil
	}
	f := newFrame(nil)
	f.writeInt(authXID)
	f.writeInt(typeAuth)
	f.writeInt(0)
	f.writeString("digest")
	f.writeString(a.Auth.User + ":" + a.Auth.Password)
	if _, err := conn.Write(f.finish()); err != nil {
		return err
	}
	m, err := readMessage(conn.In)
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	m.readInt()
	m.readLong()
	if answer := replyCode(m.readInt()); answer != codeOK {
		return asAccessRefusal(a, conn.RemoteAddr().String(), codeError(answer))
	}
	return m.err
}

// asAccessRefusal converts an authentication or permission error to an [access.RefusedError]. It returns other errors
// unchanged.
func asAccessRefusal(a *access.Access, addr string, err error) error {
	switch answer, _ := errors.AsType[codeError](err); replyCode(answer) {
	case codeAuthFailed, codeAuthRequired:
		return a.LoginRefused(addr, err.Error())
	case codeNoAuth:
		return access.NewForbiddenError(addr, err.Error())
	}
	return err
}

// Admit implements [client.AccessChecker]. It tests the client's credentials by reading key, unless the nodes cannot
// require any.
func (c *caller) Admit(ctx context.Context, addr, key string) error {
	if c.to.Access == nil && c.to.Options[optionCustomConfig] == "" {
		return nil
	}
	deadline, _ := ctx.Deadline()
	o := operation{caller: c, ctx: ctx, addr: addr, deadline: deadline, path: znodePath(key)}
	_, _, err := o.get(false)
	return asAccessRefusal(c.to.Access, addr, err)
}

// optionCustomConfig is the client option that is set if the scenario has its own zoo_cfg or jvm settings, which may
// make the nodes require a login.
const optionCustomConfig = "custom"
