package kind

import "brownout/cluster"

// Paths of the files of target.tls in the sandbox of a built-in target, whose nodes use the clients' certificate.
const (
	CAFile   = "/run/tls/ca.pem"
	CertFile = "/run/tls/cert.pem"
	KeyFile  = "/run/tls/key.pem"
)

// WithTLSFiles adds those files to a command's, if n has TLS.
func WithTLSFiles(n *cluster.Node, files map[string][]byte) map[string][]byte {
	if a := n.Access(); a.HasTLS() {
		files[CAFile[1:]] = a.TLS.CA
		files[CertFile[1:]] = a.TLS.Cert
		files[KeyFile[1:]] = a.TLS.Key
	}
	return files
}
