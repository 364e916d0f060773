package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"brownout/internal/sys/access"
	"brownout/internal/target/client"
	"brownout/internal/workload"
)

// connectLine returns the CONNECT command for a login. It enables headers, without which a server would not report "no
// responders".
func connectLine(l access.Login) string {
	fields := map[string]any{
		"verbose": false, "pedantic": false, "headers": true, "no_responders": true, "protocol": 0,
		"name": "brownout", "lang": "go", "version": "1",
	}
	for name, value := range map[string]string{"user": l.User, "pass": l.Password, "auth_token": l.Token} {
		if value != "" {
			fields[name] = value
		}
	}
	b, _ := json.Marshal(fields) // Strings, numbers and booleans cannot fail to encode.
	return "CONNECT " + string(b) + "\r\n"
}

// handshake sets up a new connection: it reads the server's INFO, starts TLS, logs in and subscribes to the inbox.
func (c *conn) handshake(to *client.Conn) error {
	line, err := to.In.ReadString('\n')
	if err != nil {
		return fmt.Errorf("read greeting: %w", err)
	}
	text, ok := strings.CutPrefix(line, "INFO ")
	var info struct {
		Required  bool `json:"tls_required"`
		Available bool `json:"tls_available"`
	}
	addr := to.RemoteAddr().String()
	switch {
	case !ok || json.Unmarshal([]byte(text), &info) != nil:
		return fmt.Errorf("%w: %.40q", errProtocol, line)
	case info.Required && !c.access.HasTLS():
		return access.NewTLSRequiredError(addr)
	case !c.access.HasTLS():
	case !info.Required && !info.Available:
		return access.NewTLSUnsupportedError(addr)
	default:
		// No context is needed, because the connection has a deadline.
		secured, err := c.access.Secure(context.Background(), to.Conn)
		if err != nil {
			return err
		}
		to.SetConn(secured)
	}
	if _, err := io.WriteString(to, connectLine(c.login)+"SUB "+c.inbox+"* 1\r\nPING\r\n"); err != nil {
		return err
	}
	for {
		line, err := to.In.ReadString('\n')
		line = strings.TrimSpace(line)
		switch {
		case err != nil || line == "PONG":
			return err
		case strings.HasPrefix(line, "-ERR 'Authorization Violation"):
			return c.access.LoginRefused(addr, line)
		case strings.HasPrefix(line, "-ERR"):
			return serverError(addr, line)
		}
	}
}

// serverError returns the error of an -ERR line.
func serverError(from, line string) error {
	if strings.HasPrefix(line, "-ERR 'Permissions Violation") {
		return access.NewForbiddenError(from, line)
	}
	if strings.Contains(strings.ToLower(line), "connections exceeded") {
		return workload.MarkError(errors.New(line), workload.ErrConnectionLimit)
	}
	return errors.New(line)
}
