package run

import "fmt"

// Attempts accounts for the attempts of an HTTP load's requests that have read-backs, whatever their status was. The
// last three counts add up to Sent.
type Attempts struct {
	Sent       int `json:"sent"`
	Proved     int `json:"proved"`  // all effects were found
	Refuted    int `json:"refuted"` // an effect is missing, or the attempt got no connection
	Unobserved int `json:"unobserved"`
}

// Describe returns the counts as a phrase, or "" if there were no attempts.
func (a Attempts) Describe() string {
	if a.Sent == 0 {
		return ""
	}

	noun := "attempts"
	if a.Sent == 1 {
		noun = "attempt"
	}
	return fmt.Sprintf("%d %s: %d proved, %d refuted, %d unobserved", a.Sent, noun, a.Proved, a.Refuted, a.Unobserved)
}
