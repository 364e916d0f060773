package kind

import "brownout/cluster"

// The paths at which the files of target.tls appear in the sandbox of a built-in target. The nodes use the same
// certificate as the clients.
const (
	CAFile   = "/run/tls/ca.pem"
	CertFile = "/run/tls/cert.pem"
	KeyFile  = "/run/tls/key.pem"
)

// WithTLSFiles adds the CA, certificate and key to the files of a node's command if n uses TLS, and returns files.
func WithTLSFiles(n *cluster.Node, files map[string][]byte) map[string][]byte {
	if a := n.Access(); a.HasTLS() {
		files[CAFile[1:]] = a.TLS.CA
		files[CertFile[1:]] = a.TLS.Cert
		files[KeyFile[1:]] = a.TLS.Key
	}
	return files
}
