package run

import "time"

// MinLengthForAnyLoad is the length from which a period has a rate, whatever its counts.
const MinLengthForAnyLoad = int64(time.Second)

// A RatePeriod holds what decides whether a period has a rate. Its counts cover all kinds of operation.
type RatePeriod struct {
	Length         int64
	IsOpenLoop     bool  // the counts matter only if this is set
	Due, Completed int64 // the requests that became due in the period, and the successes in it
}

// IsTooShort reports whether a rate over the period would show chance, or the backlog of an earlier period. No view
// shows such a rate, and no limit is judged by it.
func (p RatePeriod) IsTooShort() bool {
	const (
		minLength = int64(100 * time.Millisecond)
		minDue    = 10
	)

	switch {
	case p.Length <= 0, p.Length >= MinLengthForAnyLoad:
		return false
	case p.Length < minLength:
		return true
	}
	return p.IsOpenLoop && (p.Due < minDue || p.Completed > 2*p.Due)
}
