package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

// OptionVirtualHost is the client option that holds the virtual host. An empty value means "/".
const OptionVirtualHost = "vhost"

// defaultLogin is both the user name and the password of a fresh RabbitMQ installation.
const defaultLogin = "guest"

// saslMechanisms returns the authentication mechanisms to offer, in order of preference.
func saslMechanisms(a *access.Access) []amqp091.Authentication {
	login := a.Login()
	plain := &amqp091.PlainAuth{
		Username: cmp.Or(login.User, defaultLogin), Password: cmp.Or(login.Password, login.Token, defaultLogin),
	}
	if a.HasTLS() && len(a.TLS.Cert) > 0 && !a.HasLogin() {
		return []amqp091.Authentication{&amqp091.ExternalAuth{}, plain}
	}
	return []amqp091.Authentication{plain}
}

func virtualHost(to workload.Cluster) string { return cmp.Or(to.Options[OptionVirtualHost], "/") }

// Admit implements [client.AccessChecker]. It tests the client's credentials by connecting. RabbitMQ refuses a login by
// closing the connection. During the load, a closed connection may also mean a crash, so only this method reports it as
// a refusal.
func (c *caller) Admit(ctx context.Context, addr, _ string) error {
	deadline, _ := ctx.Deadline()
	err := c.Open(ctx, addr, deadline)
	switch {
	case err == nil || ctx.Err() != nil || access.IsRefused(err):
		return err
	case errors.Is(err, amqp091.ErrVhost), replyCode(err) == amqp091.NotAllowed:
		return &access.RefusedError{
			What:   fmt.Sprintf("%s refuses the virtual host %q (%v)", addr, virtualHost(c.to), errors.Unwrap(err)),
			Remedy: "set target.database to a virtual host that the user may access",
		}
	case replyCode(err) == amqp091.AccessRefused:
		return c.to.Access.LoginRefused(addr, errors.Unwrap(err).Error())
	}
	return cmp.Or(c.to.Access.MissingTLS(ctx, c.to.Connect, addr), err)
}
