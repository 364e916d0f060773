package access

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// TLS holds a client's TLS settings, with certificates and key as PEM text. A server's certificate must chain to CA.
// Its name is checked only against ServerName, because no real certificate has the addresses of a testbed.
type TLS struct {
	CA         []byte `json:"ca,omitempty"` // nil means the host's root certificates
	Cert       []byte `json:"cert,omitempty"`
	Key        []byte `json:"key,omitempty"`
	ServerName string `json:"server_name,omitempty"`

	parseOnce sync.Once // ensures that Check parses the PEM text only once; Check sets the fields below
	roots     *x509.CertPool
	keyPair   tls.Certificate
	// invalidField is the name of the scenario field that parseErr refers to: "ca", "cert" or "key".
	invalidField string
	parseErr     error
}

// Check parses the PEM text. If the text is unusable, Check returns the name of the invalid field and an error.
func (t *TLS) Check() (field string, err error) {
	t.parseOnce.Do(func() { t.invalidField, t.parseErr = t.parsePEM() })
	return t.invalidField, t.parseErr
}

func (t *TLS) parsePEM() (field string, err error) {
	errNoCert := errors.New("the file has no PEM certificate")
	if t.CA != nil {
		t.roots = x509.NewCertPool()
		if !t.roots.AppendCertsFromPEM(t.CA) {
			return "ca", errNoCert
		}
	}
	if t.Cert == nil {
		return "", nil
	}
	if !x509.NewCertPool().AppendCertsFromPEM(t.Cert) {
		return "cert", errNoCert
	}
	if t.keyPair, err = tls.X509KeyPair(t.Cert, t.Key); err != nil {
		return "key", fmt.Errorf("want the unencrypted PEM key of cert: %w", err)
	}
	return "", nil
}

// verifyServerChain checks the certificate chain that the server at addr presented. If the chain is not valid, it
// returns a [RefusedError] with a remedy.
func (t *TLS) verifyServerChain(addr string, chain []*x509.Certificate) error {
	options := x509.VerifyOptions{Roots: t.roots, DNSName: t.ServerName, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(options)
	if err == nil {
		return nil
	}
	remedy := "set target.tls.ca to the CA that signed it"
	switch err.(type) {
	case x509.HostnameError:
		remedy = "correct target.tls.server_name"
	case x509.CertificateInvalidError:
		remedy = "give the node a valid server certificate from target.tls.ca"
	}
	return &RefusedError{fmt.Sprintf("the certificate of %s does not verify (%v)", addr, err), remedy}
}

func dialOrDefault(dial DialFunc) DialFunc {
	if dial == nil {
		return new(net.Dialer).DialContext
	}
	return dial
}

// Dial returns a function that connects with base, and then calls [Access.Secure].
func (a *Access) Dial(base DialFunc, alpn ...string) DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		raw, err := dialOrDefault(base)(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return a.Secure(ctx, raw, alpn...)
	}
}

// DialAny is like [Access.Dial], but falls back to plaintext if the server does not speak TLS. It is meant for an HTTP
// port that may lack TLS although the store uses TLS, such as the port of a metrics exporter.
func (a *Access) DialAny(base DialFunc) DialFunc {
	base = dialOrDefault(base)
	if !a.HasTLS() {
		return base
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		raw, err := base(ctx, network, addr)
		if _, plain := a.plaintextAddrs.Load(addr); plain || err != nil {
			return raw, err
		}
		conn, err := a.handshake(ctx, raw, nil)
		if _, plain := errors.AsType[tls.RecordHeaderError](err); plain {
			a.plaintextAddrs.Store(addr, true)
			return base(ctx, network, addr)
		}
		return conn, err
	}
}

// Secure starts TLS on raw, or returns raw if TLS is not configured. It closes raw on error. In TLS 1.3, a server
// refuses the client's certificate after the handshake, so the first read or write may return the [RefusedError].
func (a *Access) Secure(ctx context.Context, raw net.Conn, alpn ...string) (net.Conn, error) {
	if !a.HasTLS() {
		return raw, nil
	}
	conn, err := a.handshake(ctx, raw, alpn)
	if _, plain := errors.AsType[tls.RecordHeaderError](err); plain {
		return nil, NewTLSUnsupportedError(raw.RemoteAddr().String())
	}
	return conn, err
}

func (a *Access) handshake(ctx context.Context, raw net.Conn, alpn []string) (net.Conn, error) {
	t := a.TLS
	if _, err := t.Check(); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	c := &tlsConn{settings: t, addr: raw.RemoteAddr().String()}
	c.Conn = tls.Client(raw, c.newTLSConfig(alpn))
	if err := c.HandshakeContext(ctx); err != nil {
		_ = raw.Close() // the handshake error is the one to report
		return nil, c.convertAlertToRefusal(err)
	}
	return c, nil
}

// ForDriver returns the configuration for a driver that starts TLS on raw itself, or nil without TLS. explain turns an
// error of the driver's login into a [RefusedError] if a certificate is the cause.
func (a *Access) ForDriver(raw net.Conn) (config *tls.Config, explain func(error) error) {
	if !a.HasTLS() {
		return nil, func(err error) error { return err }
	}
	_, _ = a.TLS.Check() // the call only parses the PEM text, which was validated when the files were read
	c := &tlsConn{settings: a.TLS, addr: raw.RemoteAddr().String()}
	return c.newTLSConfig(nil), c.convertAlertToRefusal
}

// A tlsConn is a TLS connection that converts the server's handshake alerts to a [RefusedError].
type tlsConn struct {
	*tls.Conn
	settings      *TLS
	addr          string
	certRequested bool        // the server requested a client certificate; constant after the handshake
	receivedData  atomic.Bool // true once the server has sent data; a TLS alert after that is not a refusal
	refusal       atomic.Pointer[RefusedError]
}

func (c *tlsConn) newTLSConfig(alpn []string) *tls.Config {
	t := c.settings
	return &tls.Config{
		ServerName: t.ServerName, NextProtos: alpn,
		InsecureSkipVerify: true, // VerifyConnection replaces the default check, which requires a server name
		VerifyConnection: func(s tls.ConnectionState) error {
			return t.verifyServerChain(c.addr, s.PeerCertificates)
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			c.certRequested = true
			return &t.keyPair, nil
		},
	}
}

func (c *tlsConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.receivedData.Store(true)
	}
	return n, c.convertAlertToRefusal(err)
}

func (c *tlsConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if err != nil && !c.receivedData.Load() && !errors.Is(err, os.ErrDeadlineExceeded) {
		// The server has closed the connection. Try to read the TLS alert that it may have sent before.
		_ = c.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		if _, alert := c.Read(make([]byte, 1)); IsRefused(alert) {
			return n, alert
		}
	}
	return n, err
}

// Close closes the socket without sending close_notify, which would block if a fault has filled the send buffer.
func (c *tlsConn) Close() error { return c.NetConn().Close() }

// convertAlertToRefusal converts a TLS alert that refuses the handshake to a [RefusedError] and records it for
// [ConnRefusalError]. It returns other errors unchanged.
func (c *tlsConn) convertAlertToRefusal(err error) error {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "remote error" || c.receivedData.Load() {
		return err
	}
	alert := op.Err.Error()
	addr := c.addr
	var e RefusedError
	switch {
	case strings.Contains(alert, "record"), strings.Contains(alert, "internal error"):
		// An injected fault can also cause these alerts, so they do not count as a refusal.
		return err
	case !c.certRequested:
		e = RefusedError{addr + " refused the TLS handshake", "check target.tls; the node must support TLS 1.2 or 1.3"}
	case c.settings.Cert == nil:
		e = RefusedError{addr + " requires a client certificate", "add target.tls.cert and target.tls.key"}
	default:
		e = RefusedError{addr + " refused the client certificate", "correct target.tls.cert and target.tls.key"}
	}
	e.What += " (" + alert + ")"
	c.refusal.Store(&e)
	return &e
}

// ConnRefusalError returns the [RefusedError] that occurred while reading from conn, or nil. It is for use with
// libraries that flatten errors to text.
func ConnRefusalError(conn net.Conn) error {
	if c, ok := conn.(*tlsConn); ok && c.refusal.Load() != nil {
		return c.refusal.Load()
	}
	return nil
}

// UnderlyingConn returns the underlying connection of a TLS connection, or conn itself if it does not use TLS.
func UnderlyingConn(conn net.Conn) net.Conn {
	if c, ok := conn.(*tlsConn); ok {
		return c.NetConn()
	}
	return conn
}

// NewTLSRequiredError returns the error for a server that requires TLS when the client has none configured.
func NewTLSRequiredError(addr string) error {
	return &RefusedError{addr + " requires TLS", "add target.tls with ca, and with cert and key for mutual TLS"}
}

// NewTLSUnsupportedError returns the error for a server that does not support TLS when the client has it configured.
func NewTLSUnsupportedError(addr string) error {
	return &RefusedError{addr + " does not speak TLS", "remove target.tls, or set port to the node's TLS port"}
}

// detectTLSTimeout is the timeout of [Access.MissingTLS]. A server without TLS may never answer a handshake.
const detectTLSTimeout = 200 * time.Millisecond

// MissingTLS checks whether the client should have used TLS. It returns the error of [NewTLSRequiredError] if TLS is
// not configured but the server at addr presents a certificate, and nil otherwise. Call it after the server has dropped
// a request, which is the only symptom that a client without TLS sees.
func (a *Access) MissingTLS(ctx context.Context, base DialFunc, addr string) error {
	if a.HasTLS() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, detectTLSTimeout)
	defer cancel()
	raw, err := dialOrDefault(base)(ctx, "tcp", addr)
	if err != nil {
		return nil
	}
	defer raw.Close()
	err = tls.Client(raw, &tls.Config{ServerName: "brownout", RootCAs: x509.NewCertPool()}).HandshakeContext(ctx)
	if _, presented := errors.AsType[*tls.CertificateVerificationError](err); presented {
		return NewTLSRequiredError(addr)
	}
	return nil
}
