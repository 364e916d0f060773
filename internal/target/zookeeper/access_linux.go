package zookeeper

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"

	"brownout/cluster"
	"brownout/internal/sys/access"
	"brownout/internal/target/kind"
)

const keyStoreFile = "run/tls/keystore.pem"

// accessConfigLines returns the zoo.cfg lines for a login and for TLS. The client port still accepts plaintext for the
// four-letter commands: each command needs a new connection, and that many TLS handshakes would load the node.
func accessConfigLines(a *access.Access) (lines string) {
	if a.HasLogin() {
		lines = "enforce.auth.enabled=true\nenforce.auth.schemes=digest\n"
	}
	if a.HasTLS() {
		lines += "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n" +
			"authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider\n" +
			"client.portUnification=true\nssl.hostnameVerification=false\n" +
			"ssl.keyStore.location=/" + keyStoreFile + "\nssl.trustStore.location=" + kind.CAFile + "\n"
	}
	return lines
}

// withKeyStore adds the files that n needs for TLS to files, and returns files. ZooKeeper reads a key only as PKCS #8,
// in one file with its certificate.
func withKeyStore(n *cluster.Node, files map[string][]byte) map[string][]byte {
	if a := n.Access(); a.HasTLS() {
		pair, _ := tls.X509KeyPair(a.TLS.Cert, a.TLS.Key) // The key pair was validated when its files were read.
		// MarshalPKCS8PrivateKey accepts every key type that package tls accepts.
		key, _ := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
		files[keyStoreFile] = append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), a.TLS.Cert...)
	}
	return kind.WithTLSFiles(n, files)
}
