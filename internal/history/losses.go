package history

import "fmt"

// DescribeLosses completes a phrase such as "7 acknowledged writes". A stale read can explain mayBeStale of the missing
// writes.
func DescribeLosses(missing, mayBeStale int) string {
	switch mayBeStale {
	case 0:
		return "lost"
	case missing:
		return "lost or stale"
	}
	return fmt.Sprintf("lost or stale (at least %d lost)", missing-mayBeStale)
}
