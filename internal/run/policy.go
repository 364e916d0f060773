package run

// PolicyDenied is the event of an access that the host's security policy denies a process of the run. Its Text names
// the policy and a remedy, and its data is [DenialData].
const PolicyDenied EventType = "policy.denied"

// DenialData is the data of a [PolicyDenied] event.
type DenialData struct {
	Policy string `json:"policy"` // "AppArmor", "SELinux" or "permissions"
	// Nodes means that the process may be a node's. Otherwise it is a load tool, a client program or a check command.
	Nodes bool `json:"nodes"`
}
