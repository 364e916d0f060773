package plan

// Auth holds the credentials of brownout's clients and probes: a password with an optional user, or a token.
type Auth struct {
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Token    string `json:"token,omitempty"`
}

// TLS names the PEM files of brownout's clients and probes, relative to the scenario's directory.
type TLS struct {
	CA         string `json:"ca,omitempty"` // the CA certificates; "" means the host's root certificates
	Cert       string `json:"cert,omitempty"`
	Key        string `json:"key,omitempty"`
	ServerName string `json:"server_name,omitempty"` // name that the nodes' certificates must have; "" accepts any name
}
