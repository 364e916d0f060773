package run

// PolicyDenied records that the host's security policy denied an access to a process of the run. Text names the policy
// and a remedy, and Data is a [DenialData].
const PolicyDenied EventType = "policy.denied"

// DenialData is the data of a [PolicyDenied] event.
type DenialData struct {
	Policy string `json:"policy"` // "AppArmor", "SELinux" or "permissions"
	// Nodes is set if the denied process may belong to a node. Otherwise the process is a load tool, a client program
	// or a check command.
	Nodes bool `json:"nodes"`
}
