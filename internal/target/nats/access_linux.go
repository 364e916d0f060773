package nats

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/sys/access"
	"brownout/internal/target/kind"
)

// hasConfigBlock reports whether the configuration text conf contains one of the top-level keys, which are written as
// "a|b".
func hasConfigBlock(conf, keys string) bool {
	return conf != "" && regexp.MustCompile(`(?m)^\s*(`+keys+`)\s*[:={]`).MatchString(conf)
}

// accessConfigLines returns the configuration lines that require a login and TLS from clients. It omits either part if
// conf already configures it.
func accessConfigLines(a *access.Access, conf string) (lines string) {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	switch l := a.Login(); {
	case !a.HasLogin() || hasConfigBlock(conf, "authorization|accounts"):
	case l.Token != "":
		lines = fmt.Sprintf(`authorization { token: "%s" }`+"\n", quote(l.Token))
	default:
		lines = fmt.Sprintf(`authorization { users: [{user: "%s", password: "%s"}] }`+"\n",
			quote(l.User), quote(l.Password))
	}
	if a.HasTLS() && !hasConfigBlock(conf, "tls") {
		lines += fmt.Sprintf("tls { ca_file: %q, cert_file: %q, key_file: %q, verify: true }\n",
			kind.CAFile, kind.CertFile, kind.KeyFile)
	}
	return lines
}

// accountOf returns the NATS account that owns the bucket. The "conf" setting may put the user into a separate account.
func (s *Server) accountOf(ctx context.Context, n *cluster.Node) (string, error) {
	if !n.Access().HasLogin() || !hasConfigBlock(s.Config[settingConf], "accounts") {
		return defaultAccount, nil
	}
	body, err := s.monitor.Get(ctx, n, "http://"+n.Addr(monitorPort)+"/jsz?streams=true")
	if err != nil {
		return "", err
	}
	var state struct {
		Accounts []struct {
			ID      string     `json:"id"`
			Streams []struct{} `json:"stream_detail"`
		} `json:"account_details"`
	}
	if err := json.Unmarshal(body, &state); err != nil {
		return "", fmt.Errorf("query the accounts: %w", err)
	}
	for _, a := range state.Accounts {
		if len(a.Streams) > 0 {
			return a.ID, nil
		}
	}
	return "", errNoBucket
}

// Admit implements [cluster.Guarded]. It performs the NATS handshake on raw, including TLS and the login.
func (*Server) Admit(ctx context.Context, n *cluster.Node, raw net.Conn) (net.Conn, error) {
	c := newConn("ping", n.Access(), func(context.Context, string, string) (net.Conn, error) { return raw, nil })
	if err := c.Open(ctx, "", time.Time{}); err != nil {
		return nil, err
	}
	return c.To("").Conn, nil
}
