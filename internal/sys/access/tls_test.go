package access_test

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"brownout/internal/sys/access"
	"brownout/internal/sys/access/accesstest"
)

// startServer runs an HTTP server, with mutual TLS unless files is nil.
func startServer(t *testing.T, files *access.TLS) (addr string) {
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	t.Cleanup(s.Close)
	if files == nil {
		s.Start()
		return s.Listener.Addr().String()
	}
	pair, err := tls.X509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	s.TLS = &tls.Config{
		Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert,
		ClientCAs: x509.NewCertPool(),
	}
	s.TLS.ClientCAs.AddCert(pair.Leaf)
	s.StartTLS()
	return s.Listener.Addr().String()
}

func httpGet(t *testing.T, dial access.DialFunc, addr string) error {
	conn, err := dial(t.Context(), "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	_, err = bufio.NewReader(conn).ReadString('\n')
	return err
}

func TestTLSHandshakeErrorNamesTheConfigFieldToFix(t *testing.T) {
	own := accesstest.TLS(t)
	other := accesstest.TLS(t)
	secure := startServer(t, own)
	for name, tt := range map[string]struct {
		files *access.TLS
		want  string
	}{
		"no server name configured":             {own, ""},
		"matching server name":                  {&access.TLS{CA: own.CA, Cert: own.Cert, Key: own.Key, ServerName: "db"}, ""},
		"wrong server name":                     {&access.TLS{CA: own.CA, ServerName: "web"}, "target.tls.server_name"},
		"server certificate from an unknown CA": {other, "target.tls.ca"},
		"no client certificate":                 {&access.TLS{CA: own.CA}, "add target.tls.cert"},
		"client certificate from an unknown CA": {&access.TLS{CA: own.CA, Cert: other.Cert, Key: other.Key}, "correct target.tls.cert"},
	} {
		a := &access.Access{TLS: tt.files}
		for _, dial := range []access.DialFunc{a.Dial(nil), a.DialAny(nil)} {
			err := httpGet(t, dial, secure)
			named := access.IsRefused(err) && strings.Contains(err.Error(), tt.want)
			if (err == nil) != (tt.want == "") || (err != nil && !named) {
				t.Errorf("%s: %v, want %q", name, err, tt.want)
			}
		}
	}
}

// Unlike DialAny, Dial must fail if the server does not use TLS.
func TestDialAnyFallsBackToPlaintext(t *testing.T) {
	plain := startServer(t, nil)
	a := &access.Access{TLS: accesstest.TLS(t)}
	if err := httpGet(t, a.DialAny(nil), plain); err != nil {
		t.Errorf("DialAny: %v", err)
	}
	if err := httpGet(t, a.Dial(nil), plain); !access.IsRefused(err) {
		t.Errorf("Dial: %v, want a refusal", err)
	}
	if err := new(access.Access).MissingTLS(t.Context(), nil, plain); err != nil {
		t.Errorf("MissingTLS: %v", err)
	}
}
