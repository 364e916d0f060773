package run

import "strings"

// Starts of the errors that the user's client program causes, and not the store. Stored histories contain them.
const (
	ClientExited  = "the client program exited"
	ClientGarbled = "the client program replied"
)

// IsClientCrash reports whether an error says that the client program exited or broke its protocol.
func IsClientCrash(text string) bool {
	return strings.Contains(text, ClientExited) || strings.Contains(text, ClientGarbled)
}
