package text

import (
	"fmt"

	"brownout/internal/run"
)

// StayedDegraded reports whether the store did not return to normal by itself after the faults. r may be nil.
func StayedDegraded(r *run.Recovery) bool {
	return r != nil && (r.BeforeFix != nil || (r.Class != run.Recovered && r.Class != run.RecoveryUnknown))
}

// RecoveryLines describes in one line how the store recovered after the faults. If a mitigation was applied, it returns
// two lines: the recovery before the mitigation and after it.
func RecoveryLines(r *run.Recovery) []string {
	if r == nil {
		return nil
	}
	line := func(when string, r *run.Recovery) string { return fmt.Sprintf("%s%s: %s", r.Class, when, r.Why) }
	if r.BeforeFix == nil {
		return []string{line("", r)}
	}
	return []string{line(" before the fix", r.BeforeFix), line(" after the fix", r)}
}
